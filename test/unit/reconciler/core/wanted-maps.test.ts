// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createCore } from "../../../../src/reconciler/core/core.ts";
import { compileChangedMaps } from "../../../../src/reconciler/core/wanted-maps.ts";
import { CONFIG, createFolder, desiredState } from "../../../support/control.ts";

test("a map is compiled if it is new, or if its rules or the places of POPs have changed", (t) => {
  const { folder } = createFolder(t);
  const core = createCore();
  const want = (text: string): number => {
    core.desired = desiredState(folder, text);
    return compileChangedMaps(core).length;
  };
  assert.deepEqual([want(CONFIG), want(CONFIG)], [1, 0]);
  assert.equal(want(CONFIG.replace("port: 80", "port: 81")), 0);
  assert.equal(want(CONFIG.replace("longitude: 8", "longitude: 9")), 1);
  assert.equal(want(CONFIG.replace("default: EU", "default: NA")), 1);
  core.desired = { ...core.desired, maps: [] };
  assert.deepEqual([compileChangedMaps(core).length, core.maps.size], [0, 0]);
});
