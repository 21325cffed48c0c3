// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { OVERLOAD_HEAD_XDP_INTERVAL_NS } from "../../../../../src/base/layout/gen/overload.ts";
import { writePriority } from "../../../../../src/runtime/dataplane/overload.ts";
import {
  countLostFrames,
  createBudgetKeeper,
} from "../../../../../src/runtime/dataplane/xdp/budget.ts";
import { createFolder } from "../../../../support/control.ts";

const CAPACITY = 600_000;
/** Of an answer. */
const DROP_COST = 0.15;
const STEP_SECS = 0.25;

/** A model of one processor behind a card that updates its counter every `reportSteps` steps. */
function createCard(reportSteps = 1) {
  const words = new Uint32Array(16);
  writePriority(words, true, 0);
  const sums = { steps: 0, taken: 0, lost: 0, reported: 0, dropped: 0 };
  const keep = createBudgetKeeper(words, {
    takeBusiest: () => sums.taken,
    lost: () => sums.reported,
    dropped: () => sums.dropped,
    now: () => sums.steps * STEP_SECS * 1000,
  });
  const intervalNs = (): number => words[OVERLOAD_HEAD_XDP_INTERVAL_NS >> 2]!;
  /** Gives the part of the frames that the card has lost. */
  const offer = (rate: number, secs: number): number => {
    const before = sums.lost;
    for (let i = 0; i < secs / STEP_SECS; i += 1) {
      const budget = 1e9 / intervalNs();
      const withDrops = budget + (CAPACITY - budget) / DROP_COST;
      const read = Math.min(rate, budget < CAPACITY ? withDrops : CAPACITY);
      sums.taken = Math.min(read, budget) * STEP_SECS;
      sums.dropped += read * STEP_SECS - sums.taken;
      sums.lost += (rate - read) * STEP_SECS;
      sums.steps += 1;
      if (sums.steps % reportSteps === 0) sums.reported = sums.lost;
      keep();
    }
    return (sums.lost - before) / (rate * secs);
  };
  return { words, sums, intervalNs, offer };
}

test("there is no budget below the capacity, nor after a single loss", () => {
  const { sums, offer, intervalNs } = createCard();
  offer(CAPACITY, 30);
  sums.lost += 50_000;
  offer(CAPACITY, 30);
  assert.deepEqual([intervalNs(), sums.dropped], [0, 0]);
});

for (const reportSteps of [1, 8]) {
  test(`at three times the capacity the card loses under 1 %, reporting every ${reportSteps} steps`, () => {
    const { offer, intervalNs } = createCard(reportSteps);
    offer(3 * CAPACITY, 10);
    const lost = offer(3 * CAPACITY, 300);
    assert.ok(lost < 0.01, `${lost}`);
    assert.ok(1e9 / intervalNs() > 0.4 * CAPACITY, "unknown clients get what is left");
    offer(CAPACITY / 4, 11);
    assert.equal(intervalNs(), 0);
  });
}

test("a configured rate applies at once, and no rate applies without priority", () => {
  const { words, offer, intervalNs } = createCard();
  writePriority(words, true, 1000);
  offer(1, STEP_SECS);
  assert.equal(intervalNs(), 1_000_000);
  writePriority(words, false, 1000);
  offer(3 * CAPACITY, 5);
  assert.equal(intervalNs(), 0);
});

test("frames that a driver counts twice are counted as lost once", (t) => {
  const { folder, write } = createFolder(t);
  write("eth0/statistics/rx_missed_errors", "7\n");
  write("eth0/statistics/rx_fifo_errors", "7\n");
  write("eth0/statistics/rx_dropped", "900\n");
  write("eth1/statistics/rx_over_errors", "2\n");
  assert.equal(countLostFrames(["eth0", "eth1", "gone"], folder), 9);
});
