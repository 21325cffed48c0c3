// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { SHARE_STEP_MS } from "../../../../src/control/shares.ts";
import { counterBlock } from "../../../../src/dataplane/memory.ts";
import { createAnswerCounter } from "../../../../src/features/shares/service.ts";
import { COUNTER_DROPPED_LATE } from "../../../../src/layout/gen/counters.ts";
import { compileAll } from "../../../../src/reload/compiled.ts";
import { trialFolder } from "../../../support/trial.ts";

test("queries that are dropped are an overload for the core; nobody has asked for steered names", (t) => {
  const compiled = compileAll(`${trialFolder(t).folder}/azimuth.yaml`).compiled!;
  const readers = [{ name: "udp-0", reader: 0 }];
  const counter = createAnswerCounter({ readers, xdpReader: null }, compiled);
  counter.poll(1);
  counterBlock(compiled.memory.shared, 0)[COUNTER_DROPPED_LATE] = 5;
  counter.poll(2);
  assert.equal(compiled.core.overloadedSince, null, "it counts every few seconds");
  counter.poll(1 + SHARE_STEP_MS);
  assert.equal(compiled.core.overloadedSince, 1 + SHARE_STEP_MS);
  assert.deepEqual(counter.differences(), []);
  assert.ok(counter.metrics().every(({ samples }) => samples.length === 0));
});
