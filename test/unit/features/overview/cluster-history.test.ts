// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createTally, mergeTally, tallyFromPart } from "../../../../src/cluster/survey/tally.ts";
import {
  createClusterHistory,
  historyToSums,
} from "../../../../src/features/overview/cluster-history.ts";
import { createHistory, type History } from "../../../../src/runtime/telemetry/history.ts";
import type { HistoryQuestion } from "../../../../src/state/documents/survey.ts";

const START = Date.UTC(2027, 0, 1);
const MINUTE = 60_000;

/** Samples of a steady rate; the times are after START. */
function run(history: History, rate: number, fromMs: number, toMs: number): History {
  for (let ms = fromMs; ms <= toMs; ms += 5000) {
    const queries = (rate * ms) / 1000;
    history.note({
      atMs: START + ms,
      queries,
      durations: [],
      parts: new Map([["pop:fra", queries]]),
    });
  }
  return history;
}

function clusterOf(servers: ReadonlyMap<string, History>) {
  const questions: HistoryQuestion[] = [];
  const history = createClusterHistory(async (question) => {
    questions.push(question);
    const tally = createTally();
    for (const [name, own] of servers)
      mergeTally(tally, tallyFromPart(name, { sums: historyToSums(own, question) }));
    const coverage = { counted: servers.size, missing: [], missingCount: 0 };
    return { ...tally, coverage, freshMs: 1000 };
  });
  const rates = async (span: "hour" | "day") =>
    (await history.steps(span)).points.map(({ queriesPerSecond }) => queriesPerSecond);
  return {
    ...history,
    rates,
    secsAsked: () => questions.map((one) => (one.toMs - one.fromMs) / 1000),
  };
}

test("steps that are not aligned add up, and past ones are asked for once", async (t) => {
  t.mock.timers.enable({ apis: ["Date"], now: START + 70 * MINUTE });
  const [a, b] = [
    run(createHistory(), 100, 1000, 70 * MINUTE),
    run(createHistory(), 10, 8000, 70 * MINUTE),
  ];
  const servers = new Map([
    ["a", a],
    ["b", b],
  ]);
  const { rates, secsAsked, finest } = clusterOf(servers);
  assert.deepEqual(new Set((await rates("hour")).slice(1)), new Set([110]));
  await rates("hour");
  run(a, 100, 70 * MINUTE + 1000, 70 * MINUTE + 10_000);
  run(b, 10, 70 * MINUTE + 3000, 70 * MINUTE + 10_000);
  t.mock.timers.tick(10_000);
  assert.deepEqual(await rates("hour"), Array(360).fill(110));
  assert.deepEqual(secsAsked(), [3600, 40]);
  const { stepMs, breakdown } = await finest("week", "");
  assert.deepEqual([stepMs, breakdown.columns.get("pop:fra")![5]], [4 * MINUTE, 110]);
  servers.delete("b");
  t.mock.timers.tick(1000);
  assert.deepEqual(new Set((await rates("hour")).slice(1)), new Set([100]));
});

test("a server adds nothing to the time in which it did not run", async (t) => {
  t.mock.timers.enable({ apis: ["Date"], now: START + 20 * MINUTE });
  const servers = new Map([
    ["steady", run(createHistory(), 100, 0, 20 * MINUTE)],
    ["new", run(createHistory(), 40, 19 * MINUTE, 20 * MINUTE)],
    ["stopped", run(createHistory(), 7, 0, 4 * MINUTE)],
  ]);
  assert.deepEqual(await clusterOf(servers).rates("day"), [107, 100, 100, 100, 110]);
});
