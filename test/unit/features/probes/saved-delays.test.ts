// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { readDelays } from "../../../../src/features/probes/delays-file.ts";
import { createSavedDelays } from "../../../../src/features/probes/saved-delays.ts";
import { createCore, step } from "../../../../src/reconciler/core/core.ts";
import type { ControlEvent } from "../../../../src/reconciler/core/event.ts";
import { createLog } from "../../../../src/runtime/telemetry/log.ts";
import type { EndpointDelays } from "../../../../src/steering/health/delay.ts";
import { createFolder } from "../../../support/control.ts";

const OUT = new Map<string, EndpointDelays>([
  ["web/fra1", { v4: { phase: "out", since: 0, returnedAt: null } }],
]);

function open(stateFolder: string) {
  const core = createCore();
  const clock = { now: 0 };
  const feed = (event: ControlEvent): void => void step(core, event);
  const log = createLog({ thread: "test", level: "silent" });
  const now = () => clock.now;
  const kept = createSavedDelays({ loop: { core, feed }, stateFolder, log, now, unixNow: now });
  return { core, clock, feed, kept };
}

const saved = (folder: string) => [...readDelays(folder, 0, 0).delays.keys()];

test("changed delays are saved at once, then at most once a second, and at shutdown", (t) => {
  const { folder } = createFolder(t);
  const { clock, feed, kept } = open(folder);
  kept.tick();
  assert.ok(!existsSync(join(folder, "delays.json")));
  feed({ kind: "delays", now: 0, delays: OUT });
  kept.tick();
  assert.deepEqual(saved(folder), ["web/fra1"]);
  feed({ kind: "delays", now: 0, delays: new Map() });
  clock.now = 999;
  kept.tick();
  assert.deepEqual(saved(folder), ["web/fra1"]);
  kept.close();
  assert.deepEqual(saved(folder), []);
});

test("the next server continues from the saved delays", (t) => {
  const { folder } = createFolder(t);
  const first = open(folder);
  first.feed({ kind: "delays", now: 0, delays: OUT });
  first.kept.close();
  assert.deepEqual([...open(folder).core.delays], [...OUT]);
});

test("a failed write is retried", (t) => {
  const { folder } = createFolder(t);
  const state = join(folder, "state");
  writeFileSync(state, "a file where the folder should be");
  const { clock, feed, kept } = open(state);
  feed({ kind: "delays", now: 0, delays: OUT });
  kept.tick();
  rmSync(state);
  mkdirSync(state);
  clock.now = 1000;
  kept.tick();
  assert.deepEqual(saved(state), ["web/fra1"]);
});

test("a file from the future is rewritten", (t) => {
  const { folder, write } = createFolder(t);
  const since = new Date(5000).toISOString();
  const row = { endpoint: "web/fra1", way: "v4", phase: "out", since };
  write("delays.json", JSON.stringify({ endpoints: [row] }));
  assert.ok(readDelays(folder, 0, 0).isAhead);
  open(folder).kept.tick();
  assert.ok(!readDelays(folder, 0, 0).isAhead);
  assert.deepEqual(saved(folder), ["web/fra1"]);
});
