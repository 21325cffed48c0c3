// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  changeState,
  diffStates,
  findResource,
  findZoneByApex,
} from "../../../../src/steering/resource/changes.ts";
import { createFolder, desiredState } from "../../../support/control.ts";

test("changes of zones and policies are found and applied, and other changes give null", (t) => {
  const state = desiredState(createFolder(t).folder);
  const policy = { ...state.policies[0]!, ttlSecs: 7 };
  const zone = { ...state.zones[0]!, apex: "a.example." };
  const changes = {
    zones: { removed: ["example.org."], put: [zone] },
    policies: { removed: [], put: [policy] },
  };
  const next = changeState(state, changes);
  assert.deepEqual(diffStates(state, next), { ...changes, fileDigest: state.fileDigest });
  assert.deepEqual(
    [findZoneByApex(next, "a.example."), findZoneByApex(next, "example.org.")],
    [zone, undefined],
  );
  assert.equal(findResource(next.policies, policy.id), policy);
  assert.equal(changeState(state, {}), state);
  assert.equal(diffStates(state, { ...next, pops: [...state.pops] }), null);
});
