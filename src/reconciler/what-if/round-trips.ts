// SPDX-License-Identifier: Apache-2.0
/**
 * Rates the choice of POPs in two trials by round-trip times that the operator has measured from
 * client networks to POPs.
 */

import { getOrCompute } from "../../base/common/remembered.ts";
import { readTextFile } from "../../base/system/text-file.ts";
import type { Refusal } from "../../runtime/terminal/actions.ts";
import type { RoundTrips } from "../../state/documents/databases.ts";
import { computePercentile, readMeasurements } from "../../steering/geo/latency.ts";
import { networkAround } from "../../steering/geo/resolvers.ts";
import { LATENCY_SIZE_MAX } from "../compile/map.ts";

export interface MeasuredNetwork {
  readonly address: Uint8Array;
  /** The median round-trip time to each POP. */
  readonly ms: ReadonlyMap<string, number>;
}

/**
 * Reads the measurements, and groups them by network (/24 or /48) and POP. Lines for other POPs
 * than `pops` are skipped.
 */
export function readRoundTrips(file: string, pops: ReadonlySet<string>) {
  const text = readTextFile(file, LATENCY_SIZE_MAX);
  if (typeof text !== "string") return { error: `${file}: ${text.reason}` } satisfies Refusal;

  const byNetwork = new Map<string, { address: Uint8Array; byPop: Map<string, number[]> }>();
  const { skipped, firstSkipped, why } = readMeasurements(text, pops, (octets, pop, ms) => {
    const address = networkAround({ family: octets.length === 4 ? 4 : 6, octets }).octets;
    const network = getOrCompute(byNetwork, address.join(), () => ({ address, byPop: new Map() }));
    getOrCompute(network.byPop, pop, () => []).push(ms);
  });

  const firstProblem = `line ${firstSkipped}: ${why}`;
  if (byNetwork.size === 0) {
    const error = `${file} has no line with an address, a POP and milliseconds`;
    return { error: skipped > 0 ? `${error}; ${firstProblem}` : error };
  }

  const networks: MeasuredNetwork[] = Array.from(byNetwork.values(), ({ address, byPop }) => ({
    address,
    ms: new Map([...byPop].map(([pop, ms]) => [pop, computePercentile(ms, 0.5)])),
  }));
  return {
    networks,
    warnings: skipped === 0 ? [] : [`${file}: lines left out: ${skipped}; ${firstProblem}`],
  };
}

/** The trial before or after the change. */
interface TrialSide {
  /** Returns the POP of each endpoint in a client's answer. */
  readonly ask: (address: Uint8Array) => readonly string[];
  /** The POPs of its pools. */
  readonly pops: ReadonlySet<string>;
}

/**
 * Returns the mean round-trip time before and after, and `lostMs`, its excess over that of the best
 * POP. A network counts only if it has measurements for all POPs that it gets in both trials.
 */
export function compareRoundTrips(
  networks: readonly MeasuredNetwork[],
  sides: readonly TrialSide[],
): RoundTrips {
  const sums = { ms: [0, 0] as [number, number], lostMs: [0, 0] as [number, number] };
  let count = 0;
  for (const { address, ms } of networks) {
    // For each trial, the mean over the endpoints of the answer. It is NaN if the answer is empty,
    // or one of its POPs has no measurement.
    const meanMs = sides.map(({ ask }) => {
      const pops = ask(address);
      return pops.reduce((sum, pop) => sum + (ms.get(pop) ?? Number.NaN), 0) / pops.length;
    });
    if (meanMs.some(Number.isNaN)) continue;

    count += 1;
    for (const [i, { pops }] of sides.entries()) {
      let best = meanMs[i]!;
      for (const [pop, popMs] of ms) if (pops.has(pop)) best = Math.min(best, popMs);
      sums.ms[i]! += meanMs[i]!;
      sums.lostMs[i]! += meanMs[i]! - best;
    }
  }

  const mean = ([before, after]: readonly [number, number]) =>
    [before / (count || 1), after / (count || 1)] as const;
  return {
    networks: count,
    unmeasured: networks.length - count,
    ms: mean(sums.ms),
    lostMs: mean(sums.lostMs),
  };
}
