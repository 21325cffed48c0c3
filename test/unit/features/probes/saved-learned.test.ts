// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdirSync, readdirSync, rmdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { createSavedLearned } from "../../../../src/features/probes/saved-learned.ts";
import { createCore } from "../../../../src/reconciler/core/core.ts";
import type { Log } from "../../../../src/runtime/telemetry/log.ts";
import { createFolder, desiredState, drive } from "../../../support/control.ts";
import { until } from "../../../support/daemon.ts";

test("learned data is saved while the server runs; a failed save is logged once and retried", async (t) => {
  const { folder } = createFolder(t);
  const stateFolder = join(folder, "state");
  const core = createCore();
  drive(core, { kind: "configured", now: 0, state: desiredState(folder), tableInForce: false });
  core.scores = new Map([["key", 7]]);
  const errors: string[] = [];
  const log = { error: (_: unknown, text: string) => errors.push(text) } as unknown as Log;
  let ms = 0;
  const now = () => ms;
  const open = () =>
    createSavedLearned({ loop: { core, feed() {} }, stateFolder, log, now, unixNow: now });
  mkdirSync(join(stateFolder, "steering.json"), { recursive: true });
  const kept = open();
  assert.equal(kept.take(), null);
  mkdirSync(join(stateFolder, "steering.json"));
  await kept.close();
  await kept.close();
  assert.deepEqual(errors, [
    "steering.json of the state folder is damaged",
    "steering.json could not be saved",
  ]);
  rmdirSync(join(stateFolder, "steering.json"));
  assert.deepEqual(readdirSync(stateFolder), ["steering.json.damaged"]);

  ms = 5000;
  kept.tick();
  ms = 8000;
  const { learned, ageMs } = await until("it is saved", () => open().take());
  assert.deepEqual([learned.scores, ageMs], [[["key", 7]], 3000]);
  await kept.close();
});
