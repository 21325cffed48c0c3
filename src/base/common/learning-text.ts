// SPDX-License-Identifier: Apache-2.0
/**
 * Describes, for the command line and the console, the results of a policy that learns the best POP
 * of each region from measured latencies: how much time clients gain, and which regions have moved.
 */

/** A region with this latency to its best POP would gain from a new POP. */
export const SLOW_MS = 100;

interface Totals {
  readonly isInForce: boolean;
  readonly gainMs: number;
  readonly trialCostMs: number;
  readonly comparedRatio: number;
}

export const formatMs = (ms: number): string => `${ms.toFixed(Math.abs(ms) < 10 ? 1 : 0)} ms`;

export function describeGain({ isInForce, gainMs, trialCostMs, comparedRatio }: Totals): string {
  const gain = `${isInForce ? "gains" : "would gain"} ${formatMs(gainMs)} compared with the map alone`;
  const cost = `loses ${formatMs(Math.max(0, trialCostMs))} by trying other POPs`;
  const compared = `POPs are compared for ${Math.round(100 * comparedRatio)} % of the traffic`;
  return `The average client ${gain}, and ${cost}. ${compared}.`;
}

interface RegionState {
  readonly mapPop: string;
  readonly bestPop: string;
  readonly movedRatio: number;
  readonly triedPop: string | null;
  readonly triedNetworks: number | null;
  readonly neededNetworks: number | null;
  readonly isSlow: boolean;
}

/**
 * Returns a text such as `moved; tries ams (3 of 8 networks)`, or "" for a region that stays at the
 * POP that the map gives.
 */
export function describeRegion(region: RegionState, isInForce: boolean): string {
  const { mapPop, bestPop, movedRatio, triedPop, triedNetworks, neededNetworks, isSlow } = region;
  const progress = neededNetworks ? ` (${triedNetworks} of ${neededNetworks} networks)` : "";
  const moved = movedRatio === 1 ? "moved" : `${Math.round(100 * movedRatio)} % moved`;
  const notes = [
    bestPop !== mapPop && (isInForce ? moved : "would move"),
    triedPop !== null && `tries ${triedPop}${progress}`,
    isSlow && "slow from every POP",
  ];
  return notes.filter(Boolean).join("; ");
}
