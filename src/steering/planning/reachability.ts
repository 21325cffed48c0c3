// SPDX-License-Identifier: Apache-2.0
/**
 * Decides from the reports of browsers which POPs and CDNs a region cannot reach. Both are called
 * destinations here, and a "pair" is a region with a destination. Anybody can send a report, so the
 * traffic that reports can move is bounded.
 *
 * Each client network has one of SLOTS slots, the same on all servers. A slot has the last results of one
 * network. Servers exchange their slots, so reports count once, whichever servers got them.
 *
 * Invariants
 *   R1  A slot has one vote. It belongs to the recent network with the lowest keyed checksum, so sending
 *       more reports gains nothing.
 *   R2  A destination is left out only with at least `networksMin` networks and `samplesMin`
 *       samples (the "floors"), and only while another one of the region works by the same floors.
 *       So the last one is never left out.
 *   R3  It returns at half the failure ratio, or below half the floors.
 *   R4  At most `popsMax` destinations of a region are left out, in at most `regionsMaxRatio` of the regions.
 *       Those that are out already keep their place; among the others the worst come first.
 */
import { type Cache, createCache } from "../../base/common/cache.ts";
import type { Reachability } from "../resource/types.ts";

export const SLOTS = 64;
/** The number of recent results that are kept for one network. */
const RESULTS_MAX = 3;
/** The most pairs that are kept. Each takes about 1 KiB. */
export const PAIRS_MAX = 20_000;
/** The most pairs in the summary of a server, which is written to the store repeatedly. */
const SUMMARY_MAX = 1000;
/** A region is included in the summary from this many failing networks. */
const SUSPECT_NETWORKS = 2;

export interface Pair {
  readonly map: string;
  readonly region: string;
  /** The id of a POP, or `pool/endpoint` of an endpoint by name. */
  readonly destination: string;
}

/** The recent results of one pair. */
interface Tally extends Pair {
  /** By slot: the checksum of the network that has it. */
  readonly networks: Int32Array;
  /**
   * By slot: a leading 1, then one bit for each result, with 1 for a failure. So 0b101 is a success
   * and then a failure. 0 if there is none.
   */
  readonly results: Uint8Array;
  /** By slot: when its last result came. */
  readonly times: Float64Array;
  /** When the newest result leaves the window. */
  endsAt: number;
}

/** Mutable, with one owner. When it is full, the pair with the oldest last report is dropped. */
export type Tallies = Cache<Tally>;

export const createTallies = (): Tallies => createCache(PAIRS_MAX);

export interface Sample {
  /** Keyed checksum of the client's network. */
  readonly network: number;
  readonly slot: number;
  readonly failed: boolean;
}

/** The recent results that one server has received for a pair. */
export interface PairSummary extends Pair {
  /** `results` of each slot as a hexadecimal digit. */
  readonly slots: string;
}

export interface Figures extends Pair {
  /** The slots with a recent result. */
  readonly networks: number;
  readonly samples: number;
  /** The mean of the failure ratios of the networks. */
  readonly failureRatio: number;
}

export interface Decision {
  readonly leftOut: readonly Pair[];
  /** The pairs that fail too, but stay in service because of the limits of R4. */
  readonly heldBack: readonly Pair[];
}

export const pairKey = ({ map, region, destination }: Pair): string =>
  `${map}\n${region}\n${destination}`;

export const regionKey = ({ map, region }: Pair): string => `${map}\n${region}`;

/** Records one result of a browser. */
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
  tallies.set(key, tally);

  const { networks, results, times } = tally;
  const isTaken = times[slot]! > now - windowMs;
  // A slot belongs to the recent network with the lowest checksum (R1).
  if (isTaken && networks[slot]! < (network | 0)) return;

  // Append the result, and keep only the last RESULTS_MAX. A network that is new in the slot starts
  // from 1, the leading bit alone. `| 0` converts the checksum as the Int32Array has.
  const before = isTaken && networks[slot] === (network | 0) ? results[slot]! : 1;
  const appended = 2 * before + Number(failed);
  const leadingBit = 2 ** RESULTS_MAX;
  // With one result too many, the oldest is dropped: 0b1_0111 becomes 0b1_111.
  results[slot] = appended < 2 * leadingBit ? appended : leadingBit + (appended % leadingBit);
  networks[slot] = network;
  times[slot] = now;
  tally.endsAt = now + windowMs;
}

/** The recent results of all pairs. Forgets the pairs that have none. */
export function summarizeTallies(
  tallies: Tallies,
  now: number,
  windowMsOf: (map: string) => number,
): readonly PairSummary[] {
  const summaries: PairSummary[] = [];
  const codes: number[] = [];

  for (const [key, { map, region, destination, results, times, endsAt }] of [
    ...tallies,
  ].reverse()) {
    const since = now - windowMsOf(map);
    // A window of 0 also drops the pair.
    if (endsAt <= now || since === now) {
      tallies.delete(key);
      continue;
    }

    for (let slot = 0; slot < SLOTS; slot += 1) {
      codes[slot] = DIGITS.charCodeAt(times[slot]! > since ? results[slot]! : 0);
    }
    summaries.push({ map, region, destination, slots: String.fromCharCode(...codes) });
  }
  return summaries;
}

const DIGITS = "0123456789abcdef";
/**
 * RESULTS decodes a digit by its character code. SAMPLES and FAILURES count the results and the
 * failures in a value.
 */
const RESULTS = Array.from({ length: 128 }, (_, code) => DIGITS.indexOf(String.fromCharCode(code)));
const SAMPLES = Array.from(DIGITS, (_, results) => Math.max(0, 31 - Math.clz32(results)));
const FAILURES = Array.from(DIGITS, (_, results) => results.toString(2).split("1").length - 2);

/** Keys of the regions in which some networks fail to reach a destination, the worst first. */
export function listSuspectRegions(summaries: readonly PairSummary[]): readonly string[] {
  const suspects = summaries.flatMap((summary) => {
    // Most pairs have no failure: 2, 4 and 8 are runs of successes.
    if (!/[^0248]/.test(summary.slots)) return [];

    const { networks, failureRatio } = computeFigures([summary]);
    const failing = networks * failureRatio;
    // At least SUSPECT_NETWORKS networks must fail, and at least one in twenty.
    return failing < Math.max(SUSPECT_NETWORKS, networks / 20) ? [] : [{ summary, failing }];
  });

  suspects.sort((a, b) => b.failing - a.failing);
  return [...new Set(suspects.map(({ summary }) => regionKey(summary)))];
}

/** The summaries of these regions, in their order, as far as there is room. */
export function selectRegionSummaries(
  summaries: readonly PairSummary[],
  regions: Iterable<string>,
): readonly PairSummary[] {
  const byRegion = Map.groupBy(summaries, regionKey);
  return [...new Set(regions)].flatMap((key) => byRegion.get(key) ?? []).slice(0, SUMMARY_MAX);
}

/** Merges the summaries of all servers into one set of figures for each pair. */
export function mergeSummaries(summaries: readonly PairSummary[]): readonly Figures[] {
  return Array.from(Map.groupBy(summaries, pairKey).values(), computeFigures);
}

/**
 * Computes the figures of one pair from the summaries of all servers. Each slot counts as one
 * network.
 */
function computeFigures(summaries: readonly PairSummary[]): Figures {
  let [networks, samples, failing] = [0, 0, 0];
  for (let slot = 0; slot < SLOTS; slot += 1) {
    let [maxSamples, count, failures] = [0, 0, 0];
    for (const { slots } of summaries) {
      const results = RESULTS[slots.charCodeAt(slot)] ?? 0;
      // Below 2, the value has no result behind its leading bit.
      if (results < 2) continue;
      // The maximum and not the sum, because the same report may have gone to each server.
      maxSamples = Math.max(maxSamples, SAMPLES[results]!);
      count += SAMPLES[results]!;
      failures += FAILURES[results]!;
    }

    if (count === 0) continue;
    networks += 1;
    samples += maxSamples;
    failing += failures / count;
  }

  const { map, region, destination } = summaries[0]!;
  return { map, region, destination, networks, samples, failureRatio: failing / (networks || 1) };
}

/**
 * Decides which pairs of one map are left out. `before` are those that are left out now, and
 * `regions` is the number of regions in the map.
 */
export function decideReachability(
  figures: readonly Figures[],
  before: readonly Pair[],
  rule: Reachability,
  regions: number,
): Decision {
  const outBefore = new Set(before.map(pairKey));
  const wasOut = (pair: Pair): boolean => outBefore.has(pairKey(pair));
  const hasEnoughReports = (pair: Figures, factor: number): boolean =>
    pair.networks >= rule.networksMin * factor && pair.samples >= rule.samplesMin * factor;

  const failing = [...Map.groupBy(figures, regionKey).values()].flatMap((regionPairs) =>
    regionPairs.filter((pair) => {
      // A pair that is already left out is judged by half the thresholds (R3).
      const factor = wasOut(pair) ? 0.5 : 1;
      const works = (other: Figures): boolean =>
        hasEnoughReports(other, factor) && other.failureRatio < rule.failureRatio / 2;
      // Another destination of the region must work (R2).
      return (
        hasEnoughReports(pair, factor) &&
        pair.failureRatio >= rule.failureRatio * factor &&
        regionPairs.some(works)
      );
    }),
  );

  failing.sort(
    (a, b) =>
      Number(wasOut(b)) - Number(wasOut(a)) ||
      b.failureRatio * b.networks - a.failureRatio * a.networks ||
      (pairKey(a) < pairKey(b) ? -1 : 1),
  );

  // Apply the limits in this order: the pairs that are already left out, then the worst (R4).
  const regionsMax = Math.max(1, Math.floor(regions * rule.regionsMaxRatio));
  const counts = new Map<string, number>();
  const [leftOut, heldBack]: [Pair[], Pair[]] = [[], []];
  for (const { map, region, destination } of failing) {
    const count = counts.get(region) ?? 0;
    // The first destination of a region needs room among the regions, and each further one within
    // the region.
    const hasRoom = count === 0 ? counts.size < regionsMax : count < rule.popsMax;
    if (hasRoom) counts.set(region, count + 1);
    (hasRoom ? leftOut : heldBack).push({ map, region, destination });
  }
  return { leftOut, heldBack };
}
