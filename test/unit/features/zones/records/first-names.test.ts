// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { nameFromText, nameToText } from "../../../../../src/dns/protocol/names.ts";
import { createFirstNames } from "../../../../../src/features/zones/records/first-names.ts";

const apex = nameFromText("z.")!;
const SORTED = ["@", "2", "9.2", "10.2", "10", "*", "0/25", "a", "z.a", "a\\000", "a\\.b", "b"];

test("every page is sorted, whatever the input order of its names", () => {
  const names = SORTED.map((one) => nameFromText(one, apex)!);
  for (const [at, from] of names.entries()) {
    for (const step of [1, 5, 11]) {
      const first = createFirstNames(apex, from, 3);
      for (let i = 0; i < 2 * names.length; i += 1) {
        const octets = names[(i * step) % names.length]!;
        const owner = { octets, at: 0, size: octets.length - apex.length };
        if (first.wants(owner)) first.take(owner);
      }
      const texts = (list: readonly Uint8Array[]) => list.map((one) => nameToText(one));
      assert.deepEqual(texts(first.names()), texts(names.slice(at, at + 3)));
    }
  }
});
