// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createUserLocator } from "../../../../src/features/latency/users.ts";
import { compileAll } from "../../../../src/offline/compiled.ts";
import { trialFolder } from "../../../support/trial.ts";

test("a user has a region in each map, and shares a number with neighbours alone", (t) => {
  const { publisher } = compileAll(`${trialFolder(t).folder}/azimuth.yaml`).compiled!;
  const userAt = createUserLocator(publisher);
  const user = userAt("44.0.1.1");
  assert.deepEqual(user.regions, [{ map: "world", region: "NA/US" }]);
  assert.equal(userAt("44.0.1.200").network, user.network);
  assert.notEqual(userAt("44.0.2.1").network, user.network);
  assert.notEqual(createUserLocator(publisher)("44.0.1.1").network, user.network, "other keys");
  assert.equal(userAt("2001:db8:1::1").network, userAt("2001:db8:2::1").network);
});
