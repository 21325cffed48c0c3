// SPDX-License-Identifier: Apache-2.0
/**
 * Adapts the budget of the XDP program: the queries per second that a processor takes before it
 * drops those of unknown clients (native/xdp/triage.hh).
 *
 * The program cannot see that its queue is full, but the network card counts the frames that found no
 * room. So there is no budget until frames are lost. Then it is cut below the rate of the busiest
 * processor, and grows slowly until frames are lost again. The load of the processor is no such signal:
 * one that sleeps between few frames is nearly as busy as one that is overloaded.
 */
import { readFileSync } from "node:fs";
import * as at from "../../../base/layout/gen/overload.ts";

/** Queries per second. A processor that takes fewer is not the cause of lost frames. */
const RATE_MIN = 50_000;
/** Lost frames count only if they reach this fraction of the busiest processor's queries. */
const LOST_PART_MIN = 0.01;
/** After a loss, the budget is set to this fraction of the rate taken. */
const CUT = 0.75;
/** Slow, because some drivers update their counters only every two seconds. */
const GROWTH_PER_SEC = 0.02;
/** One loss may be a pause of the machine; a second one within this time is an overload. */
const REPEAT_SECS = 3;
/** The budget ends when nothing was lost or dropped for that long. */
const CALM_SECS = 10;

export interface Budget {
  /** Queries per second of a processor; 0 for no limit. */
  readonly rate: number;
  readonly secsSinceLoss: number;
  readonly secsSinceDrop: number;
}

export const NO_BUDGET: Budget = { rate: 0, secsSinceLoss: Infinity, secsSinceDrop: Infinity };

/** Measurements over the last `secs` seconds. */
export interface Interval {
  readonly secs: number;
  /** Queries that the busiest processor has answered or passed. */
  readonly busiest: number;
  /** Frames that the cards have lost. */
  readonly lost: number;
  /** Queries that the program has dropped. */
  readonly dropped: number;
}

export function adaptBudget(previous: Budget, { secs, busiest, lost, dropped }: Interval): Budget {
  const takenRate = busiest / secs;
  const isLoss =
    lost >= busiest * LOST_PART_MIN && (previous.rate > 0 ? lost > 0 : takenRate >= RATE_MIN);
  const secsSinceLoss = isLoss ? 0 : previous.secsSinceLoss + secs;
  const secsSinceDrop = dropped > 0 ? 0 : previous.secsSinceDrop + secs;

  let { rate } = previous;
  if (isLoss && (rate > 0 || previous.secsSinceLoss < REPEAT_SECS)) {
    rate = Math.max(RATE_MIN, CUT * Math.min(takenRate, rate || takenRate));
  } else if (Math.min(secsSinceLoss, secsSinceDrop) >= CALM_SECS) rate = 0;
  else rate *= 1 + GROWTH_PER_SEC * secs;
  return { rate, secsSinceLoss, secsSinceDrop };
}

/** Totals since the start, except for `takeBusiest`, which counts from its last call. */
export interface BudgetSources {
  readonly takeBusiest: () => number;
  readonly lost: () => number;
  readonly dropped: () => number;
  /** Milliseconds. */
  readonly now: () => number;
}

/** Shorter intervals have too few frames to judge by. */
const INTERVAL_MS_MIN = 200;

/**
 * Returns a function to call regularly. It adapts the budget and writes it to overload memory; a
 * configured rate takes precedence.
 */
export function createBudgetKeeper(words: Uint32Array, sources: BudgetSources): () => void {
  const readTotals = () => ({ at: sources.now(), dropped: sources.dropped() });
  let budget = NO_BUDGET;
  let last = readTotals();
  /** Null while there is little traffic: the counters of the cards are not read then. */
  let lastLost: number | null = null;

  const measure = (): void => {
    const next = readTotals();
    if (next.at - last.at < INTERVAL_MS_MIN) return;

    const secs = (next.at - last.at) / 1000;
    const busiest = sources.takeBusiest();
    const totalLost = budget.rate > 0 || busiest >= RATE_MIN * secs ? sources.lost() : null;
    const lost = totalLost === null || lastLost === null ? 0 : totalLost - lastLost;

    budget = adaptBudget(budget, { secs, busiest, lost, dropped: next.dropped - last.dropped });
    [last, lastLost] = [next, totalLost];
  };

  return () => {
    measure();
    const hasPriority = Atomics.load(words, at.OVERLOAD_HEAD_HAS_PRIORITY >> 2) !== 0;
    const rate = Atomics.load(words, at.OVERLOAD_HEAD_XDP_RATE >> 2) || budget.rate;
    const intervalNs = hasPriority && rate > 0 ? Math.round(1e9 / rate) : 0;
    Atomics.store(words, at.OVERLOAD_HEAD_XDP_INTERVAL_NS >> 2, intervalNs);
  };
}

/** Drivers use one or several of these. Not `rx_dropped`: some count there what the program drops. */
const LOSS_COUNTERS = ["rx_missed_errors", "rx_fifo_errors", "rx_over_errors"];

/** Sums the frames for which these interfaces had no room. A missing interface counts as 0. */
export function countLostFrames(interfaces: readonly string[], folder = "/sys/class/net"): number {
  const readCounter = (name: string, counter: string): number => {
    try {
      return Number(readFileSync(`${folder}/${name}/statistics/${counter}`, "utf8"));
    } catch {
      return 0;
    }
  };

  const countLost = (name: string): number =>
    Math.max(...LOSS_COUNTERS.map((counter) => readCounter(name, counter)));
  return interfaces.reduce((sum, name) => sum + countLost(name), 0);
}
