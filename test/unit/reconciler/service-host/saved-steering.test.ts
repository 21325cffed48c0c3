// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { compileAll } from "../../../../src/reconciler/offline/compiled.ts";
import { packLastGood, writeLastGood } from "../../../../src/reconciler/reload/last-good-packer.ts";
import {
  findSteering,
  listCandidateStates,
} from "../../../../src/reconciler/service-host/saved-steering.ts";
import { trialFolder } from "../../../support/steering/trial.ts";

test("the configuration that a table was made from is found: the wanted one, or the one before", (t) => {
  const { folder } = trialFolder(t);
  const file = `${folder}/azimuth.yaml`;
  const { publisher, loaded, core } = compileAll(file).compiled!;
  const { state } = loaded;
  const found = findSteering(publisher.image, listCandidateStates(state, folder, file));
  assert.equal(found?.state, state);
  for (const [id, { regions }] of core.maps) assert.deepEqual(found.regions.get(id), regions);

  const edited = { ...state, pops: state.pops.map((pop) => ({ ...pop, latitude: 1 })) };
  assert.equal(findSteering(publisher.image, listCandidateStates(edited, folder, file)), null);
  writeLastGood(folder, packLastGood(file, loaded));
  const before = findSteering(publisher.image, listCandidateStates(edited, folder, file));
  assert.deepEqual(before?.state.pops, state.pops);
});
