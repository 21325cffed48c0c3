// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createCore } from "../../../../src/reconciler/core/core.ts";
import { shareReport } from "../../../../src/reconciler/live-review/shared-report.ts";
import { reloadAll } from "../../../../src/reconciler/service-host/settled.ts";

test("a reload does not succeed while zones are unsigned because their keys are late", async () => {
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
    review: { beginReport: () => async () => [] },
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

test("without the watcher, a reload waits for the last step of a rebase", async () => {
  const loaded = { node: { watch: false } };
  const state = { loaded, isConfigured: true, faults: [], credentialFaults: [], unapplied: [] };
  const rows = { unsettled: new Set(), rebasing: new Set(["a.example."]) };
  const parts = {
    configuration: { state, reload: () => true },
    review: { beginReport: () => async () => [] },
    files: { check() {}, isChecking: () => false },
    loop: {
      core: createCore(),
      serving: { awaited: () => null, hasNewSteering: () => false, leaving: new Set() },
      overridden: new Map(),
      signing: { keys: { missed: () => [], whyUnsaved: () => null } },
      rows,
    },
  };
  setImmediate(() => rows.rebasing.clear());
  await reloadAll(parts);
  assert.equal(rows.rebasing.size, 0);
});

test("each of two overlapping reloads gets the warnings, and a later one does not", async () => {
  const loaded = { node: {} };
  const state = { loaded, isConfigured: true, faults: [], credentialFaults: [], unapplied: [] };
  const harms = ["shop.example.org. has no records left"];
  let awaited: "job" | null = "job";
  const parts = {
    configuration: { state, reload: () => true },
    review: { beginReport: shareReport(async () => harms.splice(0)) },
    files: { check() {}, isChecking: () => false },
    loop: {
      core: createCore(),
      serving: { awaited: () => awaited, hasNewSteering: () => false, leaving: new Set() },
      overridden: new Map([["example.org.", ["www.example.org. A"]]]),
      signing: { keys: { missed: () => [], whyUnsaved: () => null } },
    },
  };
  const wanted = [...harms, "The files override changes made at run time: www.example.org. A"];

  const reloads = [reloadAll(parts), reloadAll(parts)];
  awaited = null;
  for (const { warnings } of await Promise.all(reloads))
    assert.deepEqual(new Set(warnings), new Set(wanted));
  assert.deepEqual((await reloadAll(parts)).warnings, []);
});
