// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { HIDDEN_ID } from "../../../../src/base/common/alias-id.ts";
import { createUserLocator } from "../../../../src/features/latency/users.ts";
import { compileAll } from "../../../../src/reconciler/offline/compiled.ts";
import { trialFolder } from "../../../support/steering/trial.ts";

test("a user has a region in each map, and shares a network id only with users of the same network", (t) => {
  const { publisher } = compileAll(`${trialFolder(t).folder}/azimuth.yaml`).compiled!;
  const userAt = createUserLocator(publisher);
  const user = userAt("44.0.1.1");
  assert.deepEqual(user.regions, [{ map: "world", region: "NA/US" }]);
  assert.equal(userAt("44.0.1.200").network, user.network);
  assert.notEqual(userAt("44.0.2.1").network, user.network);
  assert.notEqual(createUserLocator(publisher)("44.0.1.1").network, user.network, "other keys");
  assert.deepEqual(
    userAt.of({ tag: user.tag, checksum: user.checksum, regions: user.regions }),
    user,
  );
  assert.equal(userAt("2001:db8:1::1").network, userAt("2001:db8:2::1").network);
});

test("the hidden map of ALIAS records is not used to locate users", (t) => {
  const { image } = compileAll(`${trialFolder(t).folder}/azimuth.yaml`).compiled!.publisher;
  const maps = [...image.maps, { ...image.maps[0]!, id: HIDDEN_ID }];
  const { regions } = createUserLocator({ image: { ...image, maps } })("44.0.1.1");
  assert.deepEqual(regions, [{ map: "world", region: "NA/US" }]);
});
