// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { reloadAll } from "../../../src/host/settled.ts";
import { createCore } from "../../../src/reconcile/core.ts";

test("a reload is no success while zones are unsigned because their keys are late", async () => {
  const missed = ["a.example.", "b.example.", "c.example."];
  const state = {
    loaded: { node: {} },
    isConfigured: true,
    faults: [],
    credentialFaults: [],
    unapplied: [],
  };
  const parts = {
    configuration: { state, reload: () => true },
    review: { take: async () => [] },
    files: { check() {}, isChecking: () => false },
    loop: {
      core: createCore(),
      serving: { awaited: () => null, hasNewSteering: () => false, leaving: new Set() },
      overridden: new Map(),
      signing: { keys: { missed: () => missed, whyUnsaved: () => null } },
    },
  };
  const { ok, reasons } = await reloadAll(parts);
  assert.equal(ok, false);
  assert.match(reasons[0]!, /^a\.example\. and 2 more zones have no keys yet/);
  missed.length = 0;
  assert.equal((await reloadAll(parts)).ok, true);
});
