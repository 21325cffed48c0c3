// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { zonesWithOtherPools } from "../../../../src/features/discovery/signed.ts";
import { CONFIG, createFolder, desiredState } from "../../../support/control.ts";

test("every zone that gets the addresses of a kept pool is named, and no other", (t) => {
  const { folder } = createFolder(t);
  const text = `${CONFIG}  other.example: { file: plain.example.zone, steer: { www: nearest } }\n`;
  const state = desiredState(folder, text);
  const kept = desiredState(folder, text.replace("192.0.2.1", "192.0.2.2"));
  assert.deepEqual(zonesWithOtherPools(state, kept), ["example.org.", "other.example."]);
  assert.deepEqual(zonesWithOtherPools(state, desiredState(folder, text)), []);
});
