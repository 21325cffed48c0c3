// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { DURATION_BOUNDS_MICROS } from "../../../../src/base/layout/counters.ts";
import { createHistory, POINTS_MAX } from "../../../../src/runtime/telemetry/history.ts";

const NO_TIMES = DURATION_BOUNDS_MICROS.map(() => 0);

const sample = (secs: number, queries: number, fra = 0, durations = NO_TIMES) => ({
  ...{ atMs: secs * 1000, queries, durations },
  parts: new Map([["pop:fra", fra]]),
});

test("a point is the mean rate of its step", () => {
  const history = createHistory();
  for (const [secs, queries] of [
    [0, 0],
    [5, 100],
    [10, 400],
    [15, 400],
    [20, 400],
  ]) {
    history.note(sample(secs!, queries!));
  }
  const none = { p50Micros: null, p99Micros: null };
  assert.deepEqual(history.list("hour"), [
    { at: "1970-01-01T00:00:10.000Z", queriesPerSecond: 40, ...none },
    { at: "1970-01-01T00:00:20.000Z", queriesPerSecond: 0, ...none },
  ]);
  assert.deepEqual(history.list("week"), []);
});

test("Y1: a counter reset gives no negative rate", () => {
  const history = createHistory();
  history.note(sample(0, 1000, 50));
  history.note(sample(10, 200, 20));
  assert.equal(history.list("hour")[0]?.queriesPerSecond, 20);
  assert.equal(history.answersPerSecond("fra"), 2);
});

test("Y2: each span keeps the same number of points, the newest ones", () => {
  const history = createHistory();
  for (let secs = 0; secs <= 8 * 86_400; secs += 240) history.note(sample(secs, secs));
  for (const span of ["hour", "day", "week"] as const) {
    const points = history.list(span);
    assert.equal(points.length, POINTS_MAX, span);
    assert.ok(points.every(({ queriesPerSecond }) => queriesPerSecond === 1));
  }
  const spanMs =
    Date.parse(history.list("day").at(-1)!.at) - Date.parse(history.list("day")[0]!.at);
  assert.equal(spanMs, 359 * 240_000);
});

test("times are those of the step alone, and spread evenly between two bounds", () => {
  const history = createHistory();
  const times = (...counts: readonly number[]) => NO_TIMES.map((_, i) => counts[i] ?? 0);
  history.note(sample(0, 0, 0, times(1000)));
  // 50 within 5 µs, 50 from 10 to 20 µs.
  history.note(sample(10, 0, 0, times(1050, 0, 50)));
  const slow = times(1050, 0, 50);
  slow[slow.length] = 1;
  history.note(sample(20, 0, 0, slow));
  const found = history.list("hour").map(({ p50Micros, p99Micros }) => [p50Micros, p99Micros]);
  assert.deepEqual(found, [
    [5, 20],
    [1_000_000, 1_000_000],
  ]);
});

test("the rate of a POP is that of the last samples", () => {
  const history = createHistory();
  assert.equal(history.answersPerSecond("fra"), null);
  history.note(sample(0, 0, 0));
  history.note(sample(5, 0, 1000));
  history.note(sample(10, 0, 1050));
  assert.equal(history.answersPerSecond("fra"), 10);
  assert.equal(history.answersPerSecond("iad"), 0);
});

test("the current step is shown, but not stored", () => {
  const history = createHistory();
  history.note(sample(0, 0, 0));
  history.note(sample(5, 100, 50));
  const { points, breakdown } = history.steps("day");
  assert.deepEqual([points[0]?.queriesPerSecond, breakdown.columns.get("pop:fra")?.[0]], [20, 10]);
  assert.deepEqual(
    [history.list("day"), history.breakdowns(8).day],
    [[], { times: [], columns: {} }],
  );
});

test("only a step with queries changes the saved breakdown", () => {
  const history = createHistory();
  for (const [secs, queries] of [
    [0, 0],
    [10, 0],
    [20, 5],
    [30, 5],
  ])
    history.note(sample(secs!, queries!));
  assert.equal(history.busyAtMs(), 20_000);
});
