// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  closeFile,
  createStrategyFile,
  type Failure,
  runStrategyRound,
} from "../../../../src/features/strategies/strategy-file.ts";
import { createFolder } from "../../../support/control.ts";
import { until } from "../../../support/daemon.ts";

test("G3, G4: a strategy that never answers is terminated, retried later, and reported once", async (t) => {
  const reports: (Failure | null)[] = [];
  let now = 0;
  const host = {
    entry: new URL("../../../../workers/strategy/index.ts", import.meta.url),
    answerMs: 50,
    now: () => now,
    questions: () => [],
    scored: () => assert.fail("it has no scores"),
    isTaken: () => false,
    report: (_: unknown, failure: Failure | null) => void reports.push(failure),
  };
  const file = createStrategyFile(host, createFolder(t).write("loop.mjs", "for (;;);"));
  t.after(() => closeFile(file));
  const started: number[] = [];
  for (; now <= 20_000; now += 5000) {
    runStrategyRound(file, new Set());
    if (file.next !== null) started.push(now);
    await until("its thread is ended", () => file.next === null);
  }
  assert.deepEqual(started, [0, 5000, 15_000]);
  assert.deepEqual(
    reports.map((one) => one?.reason),
    ["no answer within 50 ms"],
  );
});
