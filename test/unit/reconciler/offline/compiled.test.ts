// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { compileAll } from "../../../../src/reconciler/offline/compiled.ts";
import { trialFolder } from "../../../support/steering/trial.ts";

test("events after the start change the active state, as in a server", (t) => {
  const { folder } = trialFolder(t);
  const { compiled, faults } = compileAll(`${folder}/azimuth.yaml`);
  assert.ok(compiled !== null, JSON.stringify(faults));
  const { core, publisher } = compiled;
  assert.deepEqual([core.revision, publisher.image.zoneCount], [1, 2]);
  const by = { source: "verb", author: "", reason: "", since: null, until: null } as const;
  const states = [{ scope: "pop", id: "fra", state: "down", ...by } as const];
  const words = publisher.plans.words.slice();
  compiled.feed({ kind: "forced", now: 1, unixMs: 1, states, why: null });
  assert.notDeepEqual(publisher.plans.words, words);
});
