// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { historyToColumns } from "../../../../src/features/overview/columns.ts";
import { collectHistoryPoints } from "../../../../src/features/overview/saved-history.ts";
import { createHistory, type History } from "../../../../src/runtime/telemetry/history.ts";

/** Six answers a second: three of fra, two of iad, one of gru. */
function run(history: History, fromSecs: number, toSecs: number, stepSecs = 10): History {
  for (let secs = fromSecs; secs <= toSecs; secs += stepSecs) {
    const rates = { "pop:gru": 1, "pop:fra": 3, "pop:iad": 2, "code:NOERROR": 6, "type:A": 6 };
    const parts = new Map(Object.entries(rates).map(([key, rate]) => [key, rate * secs]));
    history.note({ atMs: 1000 * secs, queries: 6 * secs, durations: [secs], parts });
  }
  return history;
}

test("the largest POPs and the requested one have their own series, and the others are summed", () => {
  const history = run(createHistory(), 0, 20);
  const largest = historyToColumns(history, { span: "hour", pops: 1 }, 20_000);
  assert.deepEqual(
    [largest.pops, largest.otherPops],
    [[{ name: "fra", perSecond: [3, 3] }], [3, 3]],
  );
  assert.deepEqual([largest.codes[0]?.name, largest.types[0]?.perSecond], ["NOERROR", [6, 6]]);
  const wanted = historyToColumns(history, { span: "hour", pops: 2, pop: "gru" }, 20_000);
  assert.deepEqual(
    [wanted.pops.map(({ name }) => name), wanted.otherPops],
    [["fra", "iad", "gru"], []],
  );
});

test("downtime is a gap, and history from an older version has totals only", () => {
  const first = run(createHistory(), 0, 20);
  const after = (saved: ReturnType<History["breakdowns"]> | null) =>
    historyToColumns(
      run(createHistory(collectHistoryPoints(first.list), 90_000, saved), 90, 100),
      { span: "hour", pops: 1 },
      100_000,
    );
  const { timesSecs, queriesPerSecond, p50Micros, pops } = after(first.breakdowns(8));
  assert.deepEqual(timesSecs, [10, 20, 60, 100]);
  assert.deepEqual(
    [queriesPerSecond, p50Micros, pops[0]?.perSecond],
    [
      [6, 6, -1, 6],
      [3, 3, -1, 3],
      [3, 3, -1, 3],
    ],
  );
  assert.deepEqual(after(null).pops[0]?.perSecond, [-1, -1, -1, 3]);
});

test("times rise although the clock was set back", () => {
  const first = run(createHistory(), 0, 50);
  const second = run(createHistory(collectHistoryPoints(first.list), 15_000), 15, 35);
  assert.deepEqual(
    historyToColumns(second, { span: "hour", pops: 1 }, 35_000).timesSecs,
    [10, 20, 25, 35],
  );
});

test("a short history has small steps in each span", () => {
  const stepAfter = (secs: number) =>
    historyToColumns(run(createHistory(), 0, secs, 240), { span: "week", pops: 1 }, 1000 * secs)
      .stepSecs;
  assert.deepEqual([960, 7200, 96_000].map(stepAfter), [10, 240, 1680]);
});
