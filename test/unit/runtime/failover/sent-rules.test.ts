// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { packRules, unpackRules } from "../../../../src/runtime/failover/sent-rules.ts";
import { NOTHING_DESIRED } from "../../../../src/steering/planning/state.ts";
import { policy } from "../../../support/table/tables.ts";

test("only new and changed policies are sent, and the others stay the same objects", () => {
  const [a, b, c, d] = [..."abcd"].map((id) => policy(id, "geo"));
  const [added, changed] = [policy("b2", "geo"), policy("c", "geo", { spread: 2 })];
  const before = { ...NOTHING_DESIRED, policies: [a, b, c, d] };
  const state = { ...NOTHING_DESIRED, policies: [b, added, changed, d] };

  const sent = packRules(state, before);
  assert.deepEqual(sent.policies, [1, added, changed, 3]);
  const { policies } = unpackRules(structuredClone(sent), before);
  assert.deepEqual(policies, state.policies);
  assert.equal(policies[3], d);
});
