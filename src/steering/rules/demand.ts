// SPDX-License-Identifier: Apache-2.0
/**
 * Estimates the demand of each region from the load of the groups.
 *
 * A group reports its load as a whole, not by region. Also known are the part of each region that
 * the group was given, and the number of addresses in a region. So the first estimate is by
 * addresses, and each report scales the regions that the group serves until the sum is right.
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
  /** By region: how much of the first load that is reported it is thought to be, in any unit. */
  readonly guess: Float64Array;
  /** By region, in the unit of the reports; 0 before the first report. */
  readonly asked: Float64Array;
  /** By region: the shares by which clients are where they are, since they keep answers for a while. */
  readonly settling: (readonly Share[])[];
  /** By region: the shares that the reported loads come from. */
  readonly present: (readonly Share[])[];
  /** By group: logarithm of what a client costs there, compared with elsewhere. */
  readonly trim: Float64Array;
  /** By group: what its smoothed load still lacks after a surge (surge.ts). */
  readonly lead: Float64Array;
  /** By region: the demand that a rise of its queries announces, and that from before; 0 without one. */
  readonly ahead: Float64Array;
  readonly onset: Float64Array;
  /** By region: its recent answers times their TTL, which compares the clients of different policies. */
  readonly clients: Float64Array;
  /** By group. */
  readonly trust: Trust[];
}

/** low: next to nothing, as with 0 or a wrong unit. frozen: the same number, though clients have come. */
export const doubtCauses = ["low", "frozen"] as const;

/** What is thought of the reports of one group (doubt.ts). */
export interface Trust {
  /** Its load for a client ÷ that of the other groups, from when its reports were plausible. */
  readonly cost: number;
  /** How long its reports have contradicted the answers. */
  readonly againstMs: number;
  /** Null: they are believed. */
  readonly cause: (typeof doubtCauses)[number] | null;
  /** The load that is used instead; 0 while they are believed. */
  readonly estimate: number;
}

export const TRUSTED: Trust = { cost: 1, againstMs: 0, cause: null, estimate: 0 };

/** How far a trim may go: half, or twice. */
const TRIM_MAX = 0.7;
const TRIM_STEP_MAX = 0.03;
/** Part of a trim that is forgotten at each step. */
const TRIM_LEAK = 0.002;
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
    lead: new Float64Array(groups),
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
  /** By region: how much it has asked of late, in any unit. */
  readonly guess?: readonly number[];
  /** By region: how long answers are kept. */
  readonly ttlMs: readonly number[];
  /** Time that reports take and are smoothed over. */
  readonly delayMs: number;
}

/** Takes in the loads of one moment. */
export function observeLoad(demand: Demand, observation: Observation): void {
  const { asked, settling, present, trim } = demand;
  const { load, shares, stepMs, ttlMs, delayMs } = observation;
  const reported = 1 - Math.exp(-stepMs / delayMs);
  // Smoothing begins with the first report, so it has nothing of the plans while POPs were coming up.
  const isFirst = asked.every((one) => one === 0);
  shares.forEach((next, region) => {
    const old = settling[region]!;
    const settled = 1 - Math.exp((-2 * stepMs) / ttlMs[region]!);
    if (old !== next) settling[region] = approach(old, next, settled);
    const [seen, soon] = [present[region]!, settling[region]!];
    if (seen !== soon) present[region] = isFirst ? soon : approach(seen, soon, reported);
  });
  if (observation.guess !== undefined) weighRegions(demand, observation.guess);
  beginRegions(demand, load);
  const ratio = compare(demand, load);
  present.forEach((groups, region) => {
    let factor = 0;
    let known = 0;
    for (const { group, part } of groups) {
      const one = ratio[group]!;
      if (Number.isNaN(one)) continue;
      factor += part * one;
      known += part;
    }
    if (known > 0) asked[region] = asked[region]! * (1 - known + factor);
  });
  const groupTtlMs = meanTtls(demand, ttlMs);
  compare(demand, load).forEach((one, group) => {
    const gain = (TRIM_GAIN * stepMs) / (groupTtlMs[group]! / 2 + delayMs);
    const change = Number.isNaN(one) ? 0 : gain * (one - 1);
    const bounded = Math.max(-TRIM_STEP_MAX, Math.min(TRIM_STEP_MAX, change));
    const next = trim[group]! * (1 - TRIM_LEAK) + bounded;
    trim[group] = Math.max(-TRIM_MAX, Math.min(TRIM_MAX, next));
  });
}

/** By group: the TTL of its clients, on average by their demand; NaN if it has none. */
function meanTtls({ asked, present, trim }: Demand, ttlMs: readonly number[]): Float64Array {
  const sum = new Float64Array(trim.length);
  const weighted = new Float64Array(trim.length);
  present.forEach((groups, region) => {
    for (const { group, part } of groups) {
      sum[group] = sum[group]! + part * asked[region]!;
      weighted[group] = weighted[group]! + part * asked[region]! * ttlMs[region]!;
    }
  });
  return weighted.map((one, group) => one / sum[group]!);
}

/** Part of what a group's regions ask for that is divided anew at each step. */
const WEIGHED = 0.2;
/**
 * All of it is, if the group has so many queries and this part is still with regions that have never
 * asked. Otherwise a crowd soon after the start is blamed on them, and moving them relieves nobody.
 */
const QUERIES_MIN = 50;
const UNSEEN_RATIO = 0.1;

/**
 * Brings the regions of each group nearer to how they compare by their queries. The sums stay. Where
 * no region of a group has asked this server, nothing is known, and nothing changes.
 */
function weighRegions(demand: Demand, queries: readonly number[]): void {
  const { guess, asked, present, clients } = demand;
  const counted = new Set<number>();
  present.forEach((shares, region) => {
    if (queries[region]! > 0) for (const { group } of shares) counted.add(group);
  });
  const groups = new Map<number, { asked: number; queries: number; unseen: number }>();
  present.forEach((shares, region) => {
    // A region that has never asked has no clients to speak of, and may get some.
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
      const byQueries = (guess[region]! * sum.asked) / sum.queries;
      const isGuess = sum.queries >= QUERIES_MIN && sum.unseen > UNSEEN_RATIO * sum.asked;
      change += part * (isGuess ? 1 : WEIGHED) * (byQueries - asked[region]!);
    }
    asked[region] = Math.max(0, asked[region]! + change);
  });
}

/** Regions of which nothing is known yet get what is reported beyond the others, by their guesses. */
function beginRegions({ guess, asked, present }: Demand, load: Float64Array): void {
  const sum = new Float64Array(load.length);
  const known = new Float64Array(load.length);
  let isNew = false;
  present.forEach((groups, region) => {
    for (const { group, part } of groups) {
      if (asked[region] === 0) sum[group] = sum[group]! + part * guess[region]!;
      else known[group] = known[group]! + part * asked[region]!;
    }
    isNew ||= asked[region] === 0 && groups.length > 0;
  });
  if (!isNew) return;
  present.forEach((groups, region) => {
    if (asked[region] !== 0) return;
    for (const { group, part } of groups) {
      const rest = load[group]! - known[group]!;
      if (rest > 0) asked[region] = asked[region]! + (part * guess[region]! * rest) / sum[group]!;
    }
  });
}

/** What the groups should have by now. */
export function expectedLoad({ asked, present, trim }: Demand): Float64Array {
  const sum = new Float64Array(trim.length);
  present.forEach((groups, region) => {
    for (const { group, part } of groups) sum[group] = sum[group]! + part * asked[region]!;
  });
  return sum.map((one, group) => one * Math.exp(trim[group]!));
}

/** Reported ÷ expected by group, bounded; NaN where one of them is not known. */
function compare(demand: Demand, load: Float64Array): Float64Array {
  return expectedLoad(demand).map((one, group) => {
    const most = demand.lead[group]! > 0 ? SURGE_GROWTH_MAX : GROWTH_MAX;
    return one > 0 ? Math.max(1 / GROWTH_MAX, Math.min(most, load[group]! / one)) : Number.NaN;
  });
}

/**
 * Shares on the way from `old` to `next`; `next` itself when they are as good as there. No shares mean
 * that nothing is known, not that there are no clients, so there is no way from them or to them.
 */
function approach(old: readonly Share[], next: readonly Share[], pace: number): readonly Share[] {
  if (old.length === 0 || next.length === 0 || pace > 0.999) return next;
  const parts = new Map(old.map(({ group, part }) => [group, part * (1 - pace)]));
  let apart = 0;
  for (const { group, part } of next) {
    const before = (parts.get(group) ?? 0) / (1 - pace);
    apart = Math.max(apart, Math.abs(part - before));
    parts.set(group, (parts.get(group) ?? 0) + part * pace);
  }
  const left = old.filter(({ group }) => !next.some((one) => one.group === group));
  apart = left.reduce((most, { part }) => Math.max(most, part), apart);
  return apart < 0.001 ? next : [...parts].map(([group, part]) => ({ group, part }));
}
