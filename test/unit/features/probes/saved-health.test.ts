// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { readHealth } from "../../../../src/features/probes/health-file.ts";
import { createSavedHealth } from "../../../../src/features/probes/saved-health.ts";
import { createCore, step } from "../../../../src/reconciler/core/core.ts";
import { createLog } from "../../../../src/runtime/telemetry/log.ts";
import { createFolder, desiredState, drive } from "../../../support/control.ts";

test("health changes are saved once a second, also after a failed write", (t) => {
  const { folder } = createFolder(t);
  const state = join(folder, "state");
  writeFileSync(state, "a file where the folder should be");
  const clock = { now: 0 };
  const now = () => clock.now;
  const core = createCore();
  const feed = (event: Parameters<typeof step>[1]): void => void step(core, event);
  const log = createLog({ thread: "test", level: "silent" });
  const open = () =>
    createSavedHealth({ loop: { core, feed }, stateFolder: state, log, now, unixNow: now });
  const kept = open();
  kept.tick();
  const wanted = { state: desiredState(folder), tableInForce: false };
  drive(core, { kind: "configured", now: 0, ...wanted });
  const probe = (passed: boolean): void => {
    const outcomes = [...core.probed.keys()].map((key) => {
      return { key, at: clock.now, passed, rttMs: 1, reason: "" };
    });
    feed({ kind: "probe-reported", now: clock.now, outcomes });
  };
  const saved = () => readHealth(state, 0, clock.now).targets.map(({ down }) => down);
  probe(false);
  kept.tick();
  rmSync(state);
  mkdirSync(state);
  clock.now = 500;
  kept.tick();
  assert.ok(!existsSync(join(state, "health.json")));
  clock.now = 1000;
  kept.tick();
  assert.deepEqual(saved(), [true, true]);
  for (let i = 0; i < 4; i += 1) probe(true);
  clock.now = 1500;
  kept.tick();
  assert.deepEqual(saved(), [true, true]);
  clock.now = 2000;
  kept.tick();
  assert.deepEqual(saved(), [false, false]);
  assert.deepEqual(open().earlier, readHealth(state, 0, clock.now).targets);
});

test("a damaged or future-dated file affects only one start", (t) => {
  const { folder, write } = createFolder(t);
  const now = () => 0;
  const log = createLog({ thread: "test", level: "silent" });
  const state = desiredState(folder);
  const core = createCore();
  drive(core, { kind: "configured", now: 0, state, tableInForce: false });
  const [target] = core.probed.keys();
  const row = { target, down: false, recoveredAt: new Date(5000).toISOString() };
  for (const text of ["{", JSON.stringify({ targets: [row] })]) {
    write("health.json", text);
    const next = createCore();
    const loop = { core: next, feed: () => {} };
    const kept = createSavedHealth({ loop, stateFolder: folder, log, now, unixNow: now });
    const { earlier } = kept;
    drive(next, { kind: "configured", now: 0, state, tableInForce: false, earlier });
    kept.tick();
    const read = readHealth(folder, 0, 0);
    assert.deepEqual([read.targets, read.isAhead, read.problem], [earlier, false, null]);
  }
});
