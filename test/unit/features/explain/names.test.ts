// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { findNames, type NamesQuery } from "../../../../src/features/explain/names.ts";
import { toPackedNames } from "../../../../src/steering/resource/steered-names.ts";

const row = (owner: string, policy: string) => ({ owner, types: ["A"], policy });
const many = Array.from({ length: 3000 }, (_, i) => row(`n${i}.b.`, i === 2500 ? "rare" : "www"));
const ZONES = [
  { steered: [row("alias.a.", "~alias A 60 x."), row("www.a.", "www")] },
  { steered: [] },
  { steered: toPackedNames(many) },
];

function found(query: Partial<NamesQuery>) {
  const work = findNames(ZONES, { policy: "", find: "", limit: 20, ...query });
  for (let steps = 0; ; steps += 1) {
    const { done, value } = work.next();
    if (done) return { steps, names: value.map(({ name }) => name) };
  }
}

test("names are found by text and policy, without those of an ALIAS", () => {
  assert.deepEqual(found({ find: "N2999" }).names, ["n2999.b."]);
  assert.deepEqual(found({ find: ".a." }).names, ["www.a."]);
  assert.deepEqual(found({ policy: "rare" }).names, ["n2500.b."]);
  assert.deepEqual(found({ policy: "rare", find: "n1" }).names, []);
});

test("the search pauses within a large zone, and ends at its limit", () => {
  assert.ok(found({ find: "nothing" }).steps > ZONES.length);
  assert.deepEqual(found({ limit: 1 }), { steps: 1, names: ["www.a."] });
});
