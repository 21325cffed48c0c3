// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  collectPolicyReach,
  findInnerPolicies,
  listReferencedPolicyIds,
  policyIdFromEntry,
} from "../../../../src/steering/resource/chain.ts";
import type { Zone } from "../../../../src/steering/resource/types.ts";
import { policy } from "../rules/world.ts";

test("an entry of a list is a pool, or names a policy", () => {
  assert.deepEqual(["eu", "policy:eu", "policy"].map(policyIdFromEntry), [null, "eu", null]);
});

test("the pools of a policy are also those of the policies that it names", () => {
  const row = (...pools: string[]) => [{ location: "default", pools }];
  const inner = policy({ id: "inner", match: row("a", "policy:www") });
  const middle = policy({ id: "middle", match: row("b", "policy:inner") });
  const www = policy({ id: "www", match: row("policy:middle", "c", "policy:inner", "policy:?") });
  const byId = new Map([inner, middle, www].map((one) => [one.id, one]));
  assert.deepEqual(listReferencedPolicyIds(www), ["middle", "inner", "?"]);
  // It goes round in a circle, and is asked before anybody has refused that.
  const { policies, pools } = collectPolicyReach(www, byId);
  assert.deepEqual([...policies], [www, middle, inner]);
  assert.deepEqual([...pools], ["c", "policy:?", "b", "a"]);
});

test("policies that only others name have no clients of their own", () => {
  const row = (...pools: string[]) => [{ location: "default", pools }];
  const policies = [
    policy({ id: "own", match: row("a") }),
    policy({ id: "rented", match: row("b") }),
    policy({ id: "www", match: row("policy:own", "policy:rented") }),
    policy({ id: "spare", match: row("a") }),
  ];
  const steered = ["www", "rented"].map((id) => ({ owner: `${id}.z.`, types: [1], policy: id }));
  const zones = [{ steered }] as unknown as readonly Zone[];
  assert.deepEqual([...findInnerPolicies({ policies, zones })], ["own"]);
});
