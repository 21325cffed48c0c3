// SPDX-License-Identifier: Apache-2.0
/**
 * Computes answers per second over the last half minute, for each policy and each run of
 * consecutive regions.
 *
 * A snapshot of the answer counters (tallies.ts) is taken every ten seconds; without new answers
 * the previous counts are reused. Rates are computed only on request, as the difference between the
 * counters and the oldest snapshot.
 */

import type { Tallies } from "./tallies.ts";
import type { TallyRun } from "./tally-layout.ts";
import { answersByRun, countSteeredAnswers } from "./tally-sums.ts";

export interface PolicyRates {
  /** Number of the policy's regions. */
  readonly regions: number;
  /** By run of regions. */
  readonly perSecond: Float64Array;
  /** See TalliedPolicy. */
  readonly copyOf?: string | undefined;
}

export interface Rates {
  /** Takes a snapshot if one is due. Call it often. */
  tick(now: number): void;
  /**
   * Returns the rates by policy id. It omits policies that are not counted, or have been counted
   * for under a second.
   */
  read(now: number): ReadonlyMap<string, PolicyRates>;
}

interface Snapshot {
  readonly at: number;
  /** The total of steered answers. */
  readonly steered: number;
  /** The counts of all policies in one array, to avoid an object per policy. */
  readonly counts: Float64Array;
}

const SNAPSHOT_INTERVAL_MS = 10_000;
const SNAPSHOTS_MAX = 4;
/** A shorter time span gives no rate. */
const SPAN_MIN_MS = 1000;
/**
 * For this long after a change, the rates of the previous configuration are more accurate than new
 * ones.
 */
const PREVIOUS_RATES_MS = 5000;

export function createRates(tallies: Tallies, readers: number): Rates {
  let run: TallyRun | null = null;
  let snapshots: readonly Snapshot[] = [];
  let previousRates: ReadonlyMap<string, PolicyRates> = new Map();

  const takeSnapshot = (at: number): Snapshot => {
    const [steered, last] = [countSteeredAnswers(tallies, readers), snapshots.at(-1)];
    const counts = last?.steered === steered ? last.counts : answersByRun(tallies, readers);
    return { at, steered, counts };
  };

  const tick = (now: number): void => {
    // A new configuration has other counters, so its snapshots start afresh.
    if (run !== tallies.present) {
      if (snapshots.length > 1) previousRates = computeRates(run, snapshots[0]!, snapshots.at(-1)!);
      [run, snapshots] = [tallies.present, []];
    }

    const last = snapshots.at(-1);
    if (last === undefined || now >= last.at + SNAPSHOT_INTERVAL_MS) {
      snapshots = [...snapshots, takeSnapshot(now)].slice(-SNAPSHOTS_MAX);
    } else if (last.steered === 0 && countSteeredAnswers(tallies, readers) === 0) {
      // The time before the first query does not count.
      snapshots = [{ ...last, at: now }];
    }
  };

  return {
    tick,
    read(now) {
      tick(now);
      const first = snapshots[0]!;
      if (now - first.at >= PREVIOUS_RATES_MS) previousRates = new Map();

      const isKnown = now - first.at >= SPAN_MIN_MS || countSteeredAnswers(tallies, readers) === 0;
      const rates = isKnown ? computeRates(run, first, takeSnapshot(now)) : new Map();
      for (const [id, policyRates] of previousRates) {
        if (run?.policies.get(id)?.regions === policyRates.regions) rates.set(id, policyRates);
      }

      return rates;
    },
  };
}

function computeRates(
  run: TallyRun | null,
  from: Snapshot,
  to: Snapshot,
): Map<string, PolicyRates> {
  const secs = Math.max(1, to.at - from.at) / 1000;
  const allRates = to.counts.map((count, i) => (count - from.counts[i]!) / secs);
  return new Map(
    Array.from(run?.policies ?? [], ([id, { regions, copyOf, at, size }]) => {
      const { length } = run!.pops;
      return [
        id,
        { regions, copyOf, perSecond: allRates.subarray(at / length, (at + size) / length) },
      ];
    }),
  );
}
