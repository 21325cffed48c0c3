// SPDX-License-Identifier: Apache-2.0
/**
 * Sets how many queries a processor takes at XDP before it drops those of unknown clients
 * (native/xdp/triage.hh).
 *
 * The program cannot see that its queue is full, but the network card counts the frames that found no
 * room. So there is no budget until frames are lost. Then it is cut below the rate of the busiest
 * processor, and grows slowly until frames are lost again. The load of the processor is no such signal:
 * one that sleeps between few frames is nearly as busy as one that is overloaded.
 */
import { readFileSync } from "node:fs";
import * as at from "../../../base/layout/gen/overload.ts";

/** Queries per second. A processor that takes fewer is not the reason of lost frames. */
const RATE_MIN = 50_000;
/** Of the queries of the busiest processor. */
const LOST_PART_MIN = 0.01;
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

/** What has happened in `secs`. */
export interface Interval {
  readonly secs: number;
  /** Queries that the busiest processor has answered or passed. */
  readonly busiest: number;
  /** Frames that the cards have lost. */
  readonly lost: number;
  /** Queries that the program has dropped. */
  readonly dropped: number;
}

export function nextBudget(before: Budget, { secs, busiest, lost, dropped }: Interval): Budget {
  const taken = busiest / secs;
  const isLoss =
    lost >= busiest * LOST_PART_MIN && (before.rate > 0 ? lost > 0 : taken >= RATE_MIN);
  const secsSinceLoss = isLoss ? 0 : before.secsSinceLoss + secs;
  const secsSinceDrop = dropped > 0 ? 0 : before.secsSinceDrop + secs;
  let { rate } = before;
  if (isLoss && (rate > 0 || before.secsSinceLoss < REPEAT_SECS)) {
    rate = Math.max(RATE_MIN, CUT * Math.min(taken, rate || taken));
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

/** Shorter intervals have too few frames. Milliseconds. */
const INTERVAL_MS_MIN = 200;

/** Gives a function that is called regularly, and writes the budget into overload memory. */
export function createBudgetKeeper(words: Uint32Array, sources: BudgetSources): () => void {
  const read = () => ({ at: sources.now(), dropped: sources.dropped() });
  let budget = NO_BUDGET;
  let last = read();
  /** Null while there is little traffic: the counters of the cards are not read then. */
  let lastLost: number | null = null;
  const measure = (): void => {
    const next = read();
    if (next.at - last.at < INTERVAL_MS_MIN) return;
    const secs = (next.at - last.at) / 1000;
    const busiest = sources.takeBusiest();
    const allLost = budget.rate > 0 || busiest >= RATE_MIN * secs ? sources.lost() : null;
    const lost = allLost === null || lastLost === null ? 0 : allLost - lastLost;
    budget = nextBudget(budget, { secs, busiest, lost, dropped: next.dropped - last.dropped });
    [last, lastLost] = [next, allLost];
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

/** Frames for which these interfaces had no room. One that does not exist has none. */
export function lostFrames(interfaces: readonly string[], folder = "/sys/class/net"): number {
  const read = (name: string, counter: string): number => {
    try {
      return Number(readFileSync(`${folder}/${name}/statistics/${counter}`, "utf8"));
    } catch {
      return 0;
    }
  };
  const lostAt = (name: string): number => Math.max(...LOSS_COUNTERS.map((one) => read(name, one)));
  return interfaces.reduce((sum, name) => sum + lostAt(name), 0);
}
