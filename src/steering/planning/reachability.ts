// SPDX-License-Identifier: Apache-2.0
/**
 * Decides from the reports of browsers which POPs and CDNs a region cannot reach. Both are called
 * destinations here. Anybody can send a report, so what reports can move is bounded.
 *
 * Each client network has one of SLOTS slots, the same on all servers. A slot has the last results of one
 * network. Servers exchange their slots, so reports count once, whichever servers got them.
 *
 * Invariants
 *   R1  A slot has one vote. It belongs to the recent network with the lowest keyed checksum, so sending
 *       more reports gains nothing.
 *   R2  A destination is left out only above the floors of networks and samples, and only while another
 *       one of the region works by the same floors. So the last one is never left out.
 *   R3  It returns at half the failure ratio, or below half the floors.
 *   R4  At most `popsMax` destinations of a region are left out, in at most `regionsMaxRatio` of the regions.
 *       Those that are out already keep their place; among the others the worst come first.
 */
import type { Reachability } from "../resource/types.ts";

export const SLOTS = 64;
/** Results that count of one network. */
const RESULTS_MAX = 3;
/** About 1 KiB each. */
export const PAIRS_MAX = 20_000;
/** Of one summary, which is written to the store again and again. */
const SUMMARY_MAX = 1000;
/** So many failing networks make a region worth a summary. */
const SUSPECT_NETWORKS = 2;

export interface Pair {
  readonly map: string;
  readonly region: string;
  /** The id of a POP, or `pool/endpoint` of an endpoint by name. */
  readonly destination: string;
}

interface Tally extends Pair {
  readonly networks: Int32Array;
  /** A leading 1, then a bit for each result, 1 for a failure; 0 for none. */
  readonly results: Uint8Array;
  readonly times: Float64Array;
  endsAt: number;
}

/** Mutable, with one owner. The pair that was reported last stands last. */
export type Tallies = Map<string, Tally>;

export interface Sample {
  /** Keyed checksum of the client's network. */
  readonly network: number;
  readonly slot: number;
  readonly failed: boolean;
}

/** What one server has got about a pair. */
export interface PairSummary extends Pair {
  /** `results` of each slot as a hexadecimal digit. */
  readonly slots: string;
}

export interface Figures extends Pair {
  readonly networks: number;
  readonly samples: number;
  /** The mean of the networks. */
  readonly failureRatio: number;
}

export interface Decision {
  readonly leftOut: readonly Pair[];
  /** They would be left out without R4. */
  readonly heldBack: readonly Pair[];
}

export const pairKey = ({ map, region, destination }: Pair): string =>
  `${map}\n${region}\n${destination}`;

export const regionKey = ({ map, region }: Pair): string => `${map}\n${region}`;

export function countSample(
  tallies: Tallies,
  pair: Pair,
  { network, slot, failed }: Sample,
  now: number,
  windowMs: number,
): void {
  const key = pairKey(pair);
  const tally = tallies.get(key) ?? {
    ...pair,
    networks: new Int32Array(SLOTS),
    results: new Uint8Array(SLOTS),
    times: new Float64Array(SLOTS).fill(Number.NEGATIVE_INFINITY),
    endsAt: 0,
  };
  tallies.delete(key);
  tallies.set(key, tally);
  if (tallies.size > PAIRS_MAX) tallies.delete(tallies.keys().next().value!);
  const { networks, results, times } = tally;
  const isTaken = times[slot]! > now - windowMs;
  // R1.
  if (isTaken && networks[slot]! < (network | 0)) return;
  const before = isTaken && networks[slot] === (network | 0) ? results[slot]! : 1;
  const all = 2 * before + Number(failed);
  const full = 2 ** RESULTS_MAX;
  results[slot] = all < 2 * full ? all : full + (all % full);
  networks[slot] = network;
  times[slot] = now;
  tally.endsAt = now + windowMs;
}

/** The recent results of all pairs. Forgets the pairs that have none. */
export function summarize(
  tallies: Tallies,
  now: number,
  windowMsOf: (map: string) => number,
): readonly PairSummary[] {
  const all: PairSummary[] = [];
  const codes: number[] = [];
  for (const [key, { map, region, destination, results, times, endsAt }] of tallies) {
    const since = now - windowMsOf(map);
    if (endsAt <= now || since === now) {
      tallies.delete(key);
      continue;
    }
    for (let slot = 0; slot < SLOTS; slot += 1) {
      codes[slot] = DIGITS.charCodeAt(times[slot]! > since ? results[slot]! : 0);
    }
    all.push({ map, region, destination, slots: String.fromCharCode(...codes) });
  }
  return all;
}

const DIGITS = "0123456789abcdef";
/** By character code. */
const RESULTS = Array.from({ length: 128 }, (_, code) => DIGITS.indexOf(String.fromCharCode(code)));
const SAMPLES = Array.from(DIGITS, (_, results) => Math.max(0, 31 - Math.clz32(results)));
const FAILURES = Array.from(DIGITS, (_, results) => results.toString(2).split("1").length - 2);

/** Keys of the regions in which some networks fail to reach a destination, the worst first. */
export function suspectRegions(summaries: readonly PairSummary[]): readonly string[] {
  const suspects = summaries.flatMap((one) => {
    // Most pairs have no failure: 2, 4 and 8 are runs of successes.
    if (!/[^0248]/.test(one.slots)) return [];
    const { networks, failureRatio } = figuresOf([one]);
    const failing = networks * failureRatio;
    return failing < Math.max(SUSPECT_NETWORKS, networks / 20) ? [] : [{ one, failing }];
  });
  suspects.sort((a, b) => b.failing - a.failing);
  return [...new Set(suspects.map(({ one }) => regionKey(one)))];
}

/** The summaries of these regions, in their order, as far as there is room. */
export function summariesOf(
  summaries: readonly PairSummary[],
  regions: Iterable<string>,
): readonly PairSummary[] {
  const byRegion = Map.groupBy(summaries, regionKey);
  return [...new Set(regions)].flatMap((key) => byRegion.get(key) ?? []).slice(0, SUMMARY_MAX);
}

/** The summaries of all servers together. */
export function mergeSummaries(summaries: readonly PairSummary[]): readonly Figures[] {
  return Array.from(Map.groupBy(summaries, pairKey).values(), figuresOf);
}

function figuresOf(all: readonly PairSummary[]): Figures {
  let [networks, samples, failing] = [0, 0, 0];
  for (let slot = 0; slot < SLOTS; slot += 1) {
    let [most, count, failures] = [0, 0, 0];
    for (const { slots } of all) {
      const results = RESULTS[slots.charCodeAt(slot)] ?? 0;
      if (results < 2) continue;
      // Not the sum: the same report may have gone to each server.
      most = Math.max(most, SAMPLES[results]!);
      count += SAMPLES[results]!;
      failures += FAILURES[results]!;
    }
    if (count === 0) continue;
    networks += 1;
    samples += most;
    failing += failures / count;
  }
  const { map, region, destination } = all[0]!;
  return { map, region, destination, networks, samples, failureRatio: failing / (networks || 1) };
}

/** For one map, which has `regions` regions. */
export function decide(
  figures: readonly Figures[],
  before: readonly Pair[],
  rule: Reachability,
  regions: number,
): Decision {
  const outBefore = new Set(before.map(pairKey));
  const wasOut = (one: Pair): boolean => outBefore.has(pairKey(one));
  const isAbove = (one: Figures, part: number): boolean =>
    one.networks >= rule.networksMin * part && one.samples >= rule.samplesMin * part;
  const failing = [...Map.groupBy(figures, regionKey).values()].flatMap((all) =>
    all.filter((one) => {
      // R3.
      const part = wasOut(one) ? 0.5 : 1;
      const works = (other: Figures): boolean =>
        isAbove(other, part) && other.failureRatio < rule.failureRatio / 2;
      // R2.
      return isAbove(one, part) && one.failureRatio >= rule.failureRatio * part && all.some(works);
    }),
  );
  failing.sort(
    (a, b) =>
      Number(wasOut(b)) - Number(wasOut(a)) ||
      b.failureRatio * b.networks - a.failureRatio * a.networks ||
      (pairKey(a) < pairKey(b) ? -1 : 1),
  );
  // R4.
  const regionsMax = Math.max(1, Math.floor(regions * rule.regionsMaxRatio));
  const counts = new Map<string, number>();
  const [leftOut, heldBack]: [Pair[], Pair[]] = [[], []];
  for (const { map, region, destination } of failing) {
    const count = counts.get(region) ?? 0;
    const hasRoom = count === 0 ? counts.size < regionsMax : count < rule.popsMax;
    if (hasRoom) counts.set(region, count + 1);
    (hasRoom ? leftOut : heldBack).push({ map, region, destination });
  }
  return { leftOut, heldBack };
}
