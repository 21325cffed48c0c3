// SPDX-License-Identifier: Apache-2.0
/** Pools with sources: their checks, their endpoints, a staged revision, and the limits. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createLimiter } from "../../../../src/reconciler/desired/outside-limits.ts";
import { buildMemberId, buildSourceMembers } from "../../../../src/steering/discovery/members.ts";
import { expandPools } from "../../../../src/steering/discovery/pools.ts";
import { withStaged } from "../../../../src/steering/resource/staged.ts";
import type { DesiredState } from "../../../../src/steering/resource/types.ts";
import {
  finder,
  listOf,
  load,
  SECTIONS,
  stateOf,
  targets,
} from "../../../support/steering/discovery.ts";

const idsOf = ({ pools }: DesiredState): string[] =>
  pools.flatMap((pool) => pool.endpoints.map(({ id }) => `${pool.id}/${id}`));
const { eu } = SECTIONS.sources;
const plain = stateOf();

test("checks take into account which endpoints a source can supply", () => {
  const keysOf = (sections: object) => load(sections).faults.map(({ key }) => key);
  const steered = (types: string[]) => ({
    zones: { "example.org": { file: "z", steer: { www: { policy: "www", types } } } },
  });
  const v6 = { a: { pop: "fra", v6: "2001:db8::1" } };
  assert.deepEqual(
    keysOf({ pools: { own: { discover: "eu", endpoints: v6 } }, ...steered(["A"]) }),
    [],
  );
  assert.deepEqual(keysOf(steered(["TXT"])), ["CONFIG_STEER_KIND"]);
  assert.deepEqual(keysOf({ sources: { eu: { ...eu, pops: { a: "ams" } } } }), [
    "CONFIG_REFERENCE",
  ]);
  assert.deepEqual(keysOf({ sources: { eu: { pop: "fra" } } }), ["CONFIG_KEY_MISSING"]);
});

test("labels give POP, weight and capacity, and bad ones leave the target out", () => {
  const state = stateOf({
    sources: { eu: { ...eu, labels: { pop: "zone" }, pops: { east: "iad" } } },
  });
  const labels = [
    { zone: "east", weight: "7", capacity: "2.5" },
    {},
    { zone: "constructor" },
    { weight: `\u001b${"9".repeat(500)}` },
    { capacity: "-1" },
  ];
  const found = listOf(targets(5).map((one, i) => ({ ...one, labels: labels[i] as never })));
  const { endpoints, leftOut } = buildSourceMembers(state.sources![0]!, found, state.pops);
  const values = endpoints.map(({ pop, weight, capacity }) => `${pop} ${weight} ${capacity}`);
  assert.deepEqual(values, ["iad 7 2.5", "fra 100 0"]);
  assert.equal(leftOut.length, 3);
  for (const line of leftOut) assert.match(line, /^[ -~]{1,140}$/);
  assert.match(buildMemberId("eu~3", "a/b~1@c"), /^eu:a_b_1_c-\w+$/);
  assert.notEqual(buildMemberId("eu", "a/b"), buildMemberId("eu", "a b"));
});

test("P2: unchanged resources stay the same objects", () => {
  const first = expandPools(plain, finder({ eu: listOf(targets(2)) }));
  assert.equal(expandPools(plain, finder({ eu: listOf(targets(2)) })), first);
  const next = expandPools(plain, finder({ eu: listOf(targets(2, 2)) }));
  assert.deepEqual(idsOf(next), ["own/eu:t2", "own/eu:t3"]);
  assert.equal(next.pools[0]!.endpoints[0], first.pools[0]!.endpoints[1]);
  assert.equal(next.policies, plain.policies);
  assert.equal(expandPools(plain, finder({})).policies[0]!.isPending, true);
});

test("a name is looked up in turn, and a repeated address is one endpoint", () => {
  const [one] = targets(1);
  const list = listOf([
    { ...one!, id: "old", phase: "leaving" },
    one!,
    { id: "lb", host: "lb.example." },
  ]);
  const host = listOf(["192.0.2.7", "10.0.0.7"].map((v4) => ({ id: v4, v4 })));
  const state = expandPools(plain, finder({ eu: list, "lb.example.": host }));
  assert.deepEqual(idsOf(state), ["own/eu:lb", "own/eu:lb@192.0.2.7", "own/eu:t1"]);
});

test("a staged revision has its own sources and allowed addresses", () => {
  const find = finder({ eu: listOf([...targets(1), { id: "in", v4: "10.0.0.1" }]) });
  const staged = (sections: object) =>
    expandPools(withStaged(plain, { revision: 2, share: 9, state: stateOf(sections) }).state, find);
  assert.deepEqual(idsOf(staged({})), ["own/eu:t1"]);
  const allowing = staged({ allowAddresses: ["10.0.0.0/8"] });
  assert.deepEqual(idsOf(allowing), ["own/eu:t1", "own~2/eu:in", "own~2/eu:t1"]);
  const moved = staged({ sources: { eu: { ...eu, pop: "iad" } } });
  assert.deepEqual(
    moved.pools.map(({ endpoints }) => endpoints[0]!.pop),
    ["fra", "iad"],
  );
});

test("limits leave out the newest endpoints of the largest source", () => {
  const state = stateOf({
    sources: { eu, us: eu },
    pools: { own: { discover: ["eu", "us"] } },
    policies: { www: { pool: "own" } },
    zones: { "example.org": { file: "z", dnssec: "on", steer: { www: "www" } } },
  });
  const large = listOf(targets(9).map((one, i) => ({ ...one, sinceMs: 9 - i })));
  const small = listOf(targets(1, 20).map((one) => ({ ...one, sinceMs: 99 })));
  const expanded = expandPools(state, finder({ eu: large, us: small }));
  // Five signatures are three addresses, and a proof of no data for each family.
  for (const limits of [{ variantsMax: 99, endpointsMax: 3 }, { variantsMax: 5 }]) {
    const { state: limited, cuts } = createLimiter()(expanded, limits);
    assert.deepEqual(idsOf(limited), ["own/eu:t8", "own/eu:t9", "own/us:t20"]);
    assert.deepEqual(
      cuts.map(({ from, count }) => [from, count]),
      [[{ source: "eu" }, 7]],
    );
  }
  assert.equal(createLimiter()(expanded, { variantsMax: 99 }).state, expanded);
});

test("an identity gives the ids of endpoints, and belongs to the target that is ready", () => {
  const found = listOf([
    { id: "a", v4: "192.0.2.1", labels: { node: "n1" }, phase: "leaving" },
    { id: "b", v4: "192.0.2.2", labels: { node: "n1" } },
    { id: "c", v4: "192.0.2.3" },
  ]);
  const shown = (identity: string) => {
    const state = expandPools(
      stateOf({ sources: { eu: { ...eu, identity } } }),
      finder({ eu: found }),
    );
    return state.pools[0]!.endpoints.map(({ id, v4 }) => `${id} ${v4!.at(-1)}`);
  };
  assert.deepEqual(shown("node"), ["eu:c 3", "eu:n1 2"]);
  assert.deepEqual(shown("address"), ["eu:192.0.2.1 1", "eu:192.0.2.2 2", "eu:192.0.2.3 3"]);
});
