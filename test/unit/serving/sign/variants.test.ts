// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { Type } from "../../../../src/dns/protocol/iana.ts";
import type { PoolsAndPolicies } from "../../../../src/serving/sign/offers.ts";
import {
  computePolicyVersion,
  countVariants,
  getPolicyVariants,
} from "../../../../src/serving/sign/variants.ts";
import { policy, pool } from "../../steering/rules/world.ts";
import { numbered, stateOf, variantTexts } from "./offered.ts";

const texts = (states: readonly PoolsAndPolicies[], type: number = Type.A) =>
  variantTexts(type, getPolicyVariants(states, "policy", type));

test("a free policy has every set of up to `answers` addresses, each once", () => {
  const state = stateOf([...numbered(3), ...numbered(1, () => ({ id: "again" }))], { answers: 2 });
  const [a, b, c] = ["10.0.0.0", "10.0.0.1", "10.0.0.2"];
  assert.deepEqual(texts([state]), [a, b, c, `${a} + ${b}`, `${a} + ${c}`, `${b} + ${c}`]);
  assert.equal(countVariants([state], "policy", Type.A), 6);
  assert.deepEqual(texts([state], Type.AAAA), []);
  assert.equal(countVariants([state], "none", Type.A), 0);
});

test("a policy is bundled beyond 32 variants for each endpoint", () => {
  const count = (n: number, answers: number) => {
    const state = stateOf(numbered(n), { answers });
    const listed = getPolicyVariants([state], "policy", Type.A).ends.length;
    assert.equal(countVariants([state], "policy", Type.A), listed);
    return listed;
  };
  assert.deepEqual([count(63, 2), count(64, 2)], [2016, 8 * 36]);
  assert.deepEqual([count(9, 4), count(10, 4)], [255, 2 * 30]);
  assert.deepEqual([count(8, 8), count(9, 8)], [255, 15 + 31]);
  assert.equal(countVariants([stateOf(numbered(4096), { picker: "all" })], "policy", 1), 130_560);
});

test("a CNAME has one target, and other types the union of the records, in canonical form", () => {
  const data = [["10 A.example."], ["10 a.example.", "5 b.example."], ["20 c.example."]];
  const fields = (i: number) => ({
    target: `T${i}.example.`,
    records: [{ type: "MX", data: data[i]! }],
  });
  const state = stateOf(numbered(3, fields), { answers: 2 });
  assert.deepEqual(texts([state], Type.CNAME), ["t0.example.", "t1.example.", "t2.example."]);
  const [a, b, c] = ["10 a.example.", "5 b.example.", "20 c.example."];
  assert.deepEqual(texts([state], Type.MX), [
    a,
    c,
    `${b} + ${a}`,
    `${a} + ${c}`,
    `${b} + ${a} + ${c}`,
  ]);
});

test("nested policies contribute their pools, pickers and TTLs", () => {
  const [first, second] = numbered(2);
  const match = (...pools: string[]) => [{ location: "default", pools }];
  const state = {
    pools: [pool("p", [first!]), pool("q", [{ ...second!, weight: 0 }]), pool("r", numbered(9))],
    policies: [
      policy({ id: "inner", match: match("q"), picker: "all", ttlMaxSecs: 900 }),
      policy({ match: match("p", "policy:inner") }),
    ],
  };
  assert.deepEqual(texts([state]), ["10.0.0.0", "10.0.0.1", "10.0.0.0 + 10.0.0.1"]);
  assert.equal(getPolicyVariants([state], "policy", Type.A).originalTtl, 900);
});

test("two states, or a staged twin, give the union, in either order", () => {
  const [old, next] = [stateOf(numbered(2)), stateOf(numbered(3).slice(1), { ttlSecs: 600 })];
  const both = getPolicyVariants([old, next], "policy", Type.A);
  assert.deepEqual(variantTexts(Type.A, both), ["10.0.0.0", "10.0.0.1", "10.0.0.2"]);
  assert.equal(both.originalTtl, 600);
  assert.equal(getPolicyVariants([next, old], "policy", Type.A), both);
  const staged = {
    pools: [...old.pools, { ...next.pools[0]!, id: "p~2" }],
    policies: [
      policy({ staged: { policy: "policy~2", share: 1 } }),
      policy({ id: "policy~2", ttlSecs: 600, match: [{ location: "default", pools: ["p~2"] }] }),
    ],
  };
  assert.deepEqual(getPolicyVariants([staged], "policy", Type.A), both);
  assert.equal(countVariants([staged], "policy", Type.A), 3);
  assert.notEqual(computePolicyVersion(staged, "policy"), computePolicyVersion(old, "policy"));
});

test("V2: the version changes with the variants, and with nothing else", () => {
  const version = (...given: Parameters<typeof stateOf>) =>
    computePolicyVersion(stateOf(...given), "policy");
  const first = version(numbered(3));
  const alike = [
    version(numbered(3).reverse()),
    version(numbered(3, (i) => ({ drain: true, weight: i, capacity: 5, pop: `pop${i}` }))),
    version(numbered(3), {
      map: "other",
      picker: "wrr",
      spread: 3,
      ttlDegradedSecs: 5,
      strategy: "own",
    }),
  ];
  assert.deepEqual(alike, [first, first, first]);
  const others = [
    version(numbered(4)),
    version(numbered(3), { answers: 2 }),
    version(numbered(3), { ttlMaxSecs: 301 }),
    version(numbered(3, (i) => ({ v6: `2001:db8::${i}` }))),
    version(numbered(3, (i) => ({ v6: `2001:db8::${2 - i}` }))),
    version(numbered(3, () => ({ records: [{ type: "TXT", data: ['"a"'] }] }))),
  ];
  assert.equal(new Set([first, ...others]).size, 7);
});
