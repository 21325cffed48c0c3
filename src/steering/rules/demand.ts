// SPDX-License-Identifier: Apache-2.0
/**
 * Estimates the demand of each region from the load of the groups.
 *
 * Here a "group" is a site (one pool at one POP), and a "region" is a row (one region of one
 * policy). A group reports its total load, not the load by region. The server also knows which part
 * of each region it has sent to the group, and how many addresses a region has. So the first
 * estimate divides the load by addresses, and each report scales the regions of the group until
 * their sum matches. For example, a group serves all of A (demand 60) and half of B (demand 80), so
 * 100 is expected. If it reports 120, A grows by 20% to 72, and B by 10% to 88.
 *
 * **Cached answers.** A client uses an old answer until its TTL ends, and reports are smoothed. So
 * loads are compared with the shares of that earlier time, not with the present ones: otherwise
 * clients that still use their old site would count as new demand. Each region has the TTL of its
 * own policy.
 *
 * **Trim.** The remaining difference between expected and reported load is attributed to the group:
 * a different machine, or an estimated capacity. This correction changes slowly, is limited and
 * decays, so it can correct an error and cannot start an oscillation.
 */
import type { Share } from "./spill.ts";

export interface Demand {
  /**
   * By region: its relative size, in any unit. It divides load among regions that have no estimate
   * yet.
   */
  readonly guess: Float64Array;
  /** By region: the estimated demand, in the unit of the reports. 0 before the first report. */
  readonly asked: Float64Array;
  /**
   * By region: where its clients are now. These shares lag behind the plan, because answers are
   * cached.
   */
  readonly settling: (readonly Share[])[];
  /**
   * By region: the shares that caused the reported loads. They lag behind `settling` by the delay
   * of the reports.
   */
  readonly present: (readonly Share[])[];
  /** By group: the logarithm of the load that a client causes there, relative to other groups. */
  readonly trim: Float64Array;
  /**
   * By group: how far its smoothed load still lags behind the real one after a surge (surge.ts).
   */
  readonly surgeLoad: Float64Array;
  /**
   * By region: the demand that a rise of its queries predicts, and (`onset`) its demand before the
   * rise. 0 without a rise.
   */
  readonly ahead: Float64Array;
  readonly onset: Float64Array;
  /** By region: its recent answers times their TTL, which compares the clients of different policies. */
  readonly clients: Float64Array;
  /** By group. */
  readonly trust: Trust[];
}

/**
 * Why a report is doubted. `low`: it is almost zero, as with a wrong unit. `frozen`: it stays the
 * same although clients have arrived.
 */
export const doubtCauses = ["low", "frozen"] as const;

/** How far the reports of one group are believed (doubt.ts). */
export interface Trust {
  /** Its load per client ÷ that of the other groups, measured while its reports were plausible. */
  readonly cost: number;
  /** How long its reports have contradicted the answers. */
  readonly againstMs: number;
  /** Why its reports are doubted. Null if they are believed. */
  readonly cause: (typeof doubtCauses)[number] | null;
  /** The load that is used instead; 0 while they are believed. */
  readonly estimate: number;
}

export const TRUSTED: Trust = { cost: 1, againstMs: 0, cause: null, estimate: 0 };

/** Bound of a trim. As e^0.7 is about 2, a client counts at least half and at most twice. */
const TRIM_MAX = 0.7;
/** A trim changes by at most this at each step. */
const TRIM_STEP_MAX = 0.03;
/** Part of a trim that is forgotten at each step. */
const TRIM_LEAK = 0.002;
/**
 * Part of the remaining difference that a trim takes up in the time that clients and reports need
 * to follow a change.
 */
const TRIM_GAIN = 0.5;
/** A region grows or shrinks by this factor at each step at most. */
const GROWTH_MAX = 2;
/** The same for growth in a surge, which several reports have confirmed. */
const SURGE_GROWTH_MAX = 4;

export function createDemand(
  guess: ArrayLike<number>,
  present: readonly (readonly Share[])[],
  groups: number,
): Demand {
  return {
    guess: Float64Array.from(guess),
    asked: new Float64Array(guess.length),
    settling: [...present],
    present: [...present],
    trim: new Float64Array(groups),
    surgeLoad: new Float64Array(groups),
    ahead: new Float64Array(guess.length),
    onset: new Float64Array(guess.length),
    clients: new Float64Array(guess.length),
    trust: new Array<Trust>(groups).fill(TRUSTED),
  };
}

export interface Observation {
  /** By group; NaN: not reported. */
  readonly load: Float64Array;
  /** By region: the shares in force since the last step. */
  readonly shares: readonly (readonly Share[])[];
  readonly stepMs: number;
  /** By region: its recent queries, in any unit. */
  readonly guess?: readonly number[];
  /** By region: the TTL of its answers. */
  readonly ttlMs: readonly number[];
  /** How far reports lag behind the real load, through transport and smoothing. */
  readonly delayMs: number;
}

/** Updates the demand, in place, from the loads of one moment. */
export function observeLoad(demand: Demand, observation: Observation): void {
  advanceShares(demand, observation);
  if (observation.guess !== undefined) weighRegions(demand, observation.guess);
  estimateNewRegions(demand, observation.load);
  scaleRegions(demand, observation.load);
  adjustTrims(demand, observation);
}

/** Moves the lagging shares, `settling` and `present`, one step towards those in force. */
function advanceShares(
  { asked, settling, present }: Demand,
  { shares, stepMs, ttlMs, delayMs }: Observation,
): void {
  // A pace is the part of the remaining way that an exponential approach covers in this step.
  const reportPace = 1 - Math.exp(-stepMs / delayMs);
  // Smoothing starts with the first report, so that report does not reflect the plans from while
  // POPs were coming up.
  const isFirst = asked.every((regionDemand) => regionDemand === 0);
  shares.forEach((next, region) => {
    const old = settling[region]!;
    // A cached answer has half of its TTL left on average, hence the 2.
    const settlePace = 1 - Math.exp((-2 * stepMs) / ttlMs[region]!);
    if (old !== next) settling[region] = interpolateShares(old, next, settlePace);
    const [seen, soon] = [present[region]!, settling[region]!];
    if (seen !== soon) present[region] = isFirst ? soon : interpolateShares(seen, soon, reportPace);
  });
}

/**
 * Scales each region by the ratio of reported to expected load at its groups. The ratios are
 * weighted by the region's shares; a share whose group has no ratio counts with 1.
 */
function scaleRegions(demand: Demand, load: Float64Array): void {
  const { asked, present } = demand;
  const ratio = computeLoadRatios(demand, load);
  present.forEach((groups, region) => {
    let factor = 0;
    let known = 0;
    for (const { group, part } of groups) {
      const groupRatio = ratio[group]!;
      if (Number.isNaN(groupRatio)) continue;
      factor += part * groupRatio;
      known += part;
    }
    if (known > 0) asked[region] = asked[region]! * (1 - known + factor);
  });
}

/** Attributes the difference that remains to the trims of the groups. */
function adjustTrims(demand: Demand, { load, stepMs, ttlMs, delayMs }: Observation): void {
  const { trim } = demand;
  const groupTtlMs = computeMeanTtls(demand, ttlMs);
  computeLoadRatios(demand, load).forEach((residualRatio, group) => {
    const gain = (TRIM_GAIN * stepMs) / (groupTtlMs[group]! / 2 + delayMs);
    const change = Number.isNaN(residualRatio) ? 0 : gain * (residualRatio - 1);
    const bounded = Math.max(-TRIM_STEP_MAX, Math.min(TRIM_STEP_MAX, change));
    const next = trim[group]! * (1 - TRIM_LEAK) + bounded;
    trim[group] = Math.max(-TRIM_MAX, Math.min(TRIM_MAX, next));
  });
}

/** By group: the TTL of its clients, on average by their demand; NaN if it has none. */
function computeMeanTtls({ asked, present, trim }: Demand, ttlMs: readonly number[]): Float64Array {
  const sum = new Float64Array(trim.length);
  const weighted = new Float64Array(trim.length);
  present.forEach((groups, region) => {
    for (const { group, part } of groups) {
      sum[group] = sum[group]! + part * asked[region]!;
      weighted[group] = weighted[group]! + part * asked[region]! * ttlMs[region]!;
    }
  });
  return weighted.map((weightedTtl, group) => weightedTtl / sum[group]!);
}

/** Part of a group's demand that is redistributed among its regions at each step. */
const REWEIGH_RATIO = 0.2;
/**
 * All of the demand is redistributed at once if the group has QUERIES_MIN queries, and more than
 * UNSEEN_RATIO of its demand is still attributed to regions that have never sent one. Otherwise a
 * surge soon after the start would be blamed on those regions, and moving them would relieve no
 * site.
 */
const QUERIES_MIN = 50;
const UNSEEN_RATIO = 0.1;

/**
 * Redistributes the demand of each group among its regions, towards the proportions of their
 * queries. The sums stay. A group none of whose regions has queried this server is left alone.
 */
function weighRegions(demand: Demand, queries: readonly number[]): void {
  const { guess, asked, present, clients } = demand;
  // The groups that serve at least one region with queries.
  const counted = new Set<number>();
  present.forEach((shares, region) => {
    if (queries[region]! > 0) for (const { group } of shares) counted.add(group);
  });

  // Sums by group. `unseen` is the demand of regions that have never sent a query.
  const groups = new Map<number, { asked: number; queries: number; unseen: number }>();
  present.forEach((shares, region) => {
    // A region without queries keeps a tiny weight, because it may get clients later.
    if (shares.some(({ group }) => counted.has(group))) guess[region] = queries[region]! + 1e-3;
    for (const { group, part } of shares) {
      const sum = groups.get(group) ?? { asked: 0, queries: 0, unseen: 0 };
      groups.set(group, sum);
      sum.asked += part * asked[region]!;
      sum.queries += part * guess[region]!;
      if (queries[region] === 0 && clients[region] === 0) sum.unseen += part * asked[region]!;
    }
  });

  present.forEach((shares, region) => {
    let change = 0;
    for (const { group, part } of shares) {
      if (!counted.has(group)) continue;
      const sum = groups.get(group)!;
      // The demand that the region would have if that of the group were divided by queries.
      const byQueries = (guess[region]! * sum.asked) / sum.queries;
      const isGuess = sum.queries >= QUERIES_MIN && sum.unseen > UNSEEN_RATIO * sum.asked;
      change += part * (isGuess ? 1 : REWEIGH_RATIO) * (byQueries - asked[region]!);
    }
    asked[region] = Math.max(0, asked[region]! + change);
  });
}

/**
 * Gives a first estimate to regions without one. The reported load that other regions do not
 * explain is divided among them in proportion to `guess`.
 */
function estimateNewRegions({ guess, asked, present }: Demand, load: Float64Array): void {
  const newGuesses = new Float64Array(load.length);
  const explainedLoad = new Float64Array(load.length);
  let hasNewRegions = false;
  present.forEach((groups, region) => {
    for (const { group, part } of groups) {
      if (asked[region] === 0) newGuesses[group] = newGuesses[group]! + part * guess[region]!;
      else explainedLoad[group] = explainedLoad[group]! + part * asked[region]!;
    }
    hasNewRegions ||= asked[region] === 0 && groups.length > 0;
  });
  if (!hasNewRegions) return;

  present.forEach((groups, region) => {
    if (asked[region] !== 0) return;
    for (const { group, part } of groups) {
      const rest = load[group]! - explainedLoad[group]!;
      if (rest > 0)
        asked[region] = asked[region]! + (part * guess[region]! * rest) / newGuesses[group]!;
    }
  });
}

/** By group: the load that it should report, according to the estimate. */
export function computeExpectedLoad({ asked, present, trim }: Demand): Float64Array {
  const sum = new Float64Array(trim.length);
  present.forEach((groups, region) => {
    for (const { group, part } of groups) sum[group] = sum[group]! + part * asked[region]!;
  });
  return sum.map((groupDemand, group) => groupDemand * Math.exp(trim[group]!));
}

/** Reported ÷ expected by group, bounded; NaN where one of them is not known. */
function computeLoadRatios(demand: Demand, load: Float64Array): Float64Array {
  return computeExpectedLoad(demand).map((expected, group) => {
    const maxGrowth = demand.surgeLoad[group]! > 0 ? SURGE_GROWTH_MAX : GROWTH_MAX;
    return expected > 0
      ? Math.max(1 / GROWTH_MAX, Math.min(maxGrowth, load[group]! / expected))
      : Number.NaN;
  });
}

/**
 * Moves shares from `old` towards `next` by the fraction `pace`, and returns `next` itself once
 * they are close. Empty shares mean "unknown", not "no clients", so nothing is interpolated from or
 * to them.
 */
function interpolateShares(
  old: readonly Share[],
  next: readonly Share[],
  pace: number,
): readonly Share[] {
  if (old.length === 0 || next.length === 0 || pace > 0.999) return next;

  const parts = new Map(old.map(({ group, part }) => [group, part * (1 - pace)]));
  let maxDifference = 0;
  for (const { group, part } of next) {
    // The old part, with the scaling above undone.
    const before = (parts.get(group) ?? 0) / (1 - pace);
    maxDifference = Math.max(maxDifference, Math.abs(part - before));
    parts.set(group, (parts.get(group) ?? 0) + part * pace);
  }

  const dropped = old.filter(({ group }) => !next.some((share) => share.group === group));
  maxDifference = dropped.reduce((most, { part }) => Math.max(most, part), maxDifference);
  return maxDifference < 0.001 ? next : [...parts].map(([group, part]) => ({ group, part }));
}
