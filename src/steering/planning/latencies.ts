// SPDX-License-Identifier: Apache-2.0
/**
 * Latencies between regions and POPs, as browsers of users measure them, and agents on the edges.
 * These figures say how slow a region is. Which POP is faster is decided by src/steering/learn, from the same networks.
 *
 * Anybody can send any number, so no single report is trusted. The figure of a network is about the
 * 95th percentile of its measurements, since a mean hides users with high latency. The figure of a
 * region is the median of its networks, so half of them would have to be wrong to change it. To
 * count each network once, a keyed checksum of it is kept for a day, but no address.
 *
 * An agent measures all networks of a region at once, so a bad minute of its machine concerns all of
 * them. Therefore the figure of a region follows slowly (EWMA).
 *
 * Invariants
 *   Y1  A pair of region and POP has a figure only if at least NETWORKS_MIN networks have measured it
 *       within a day; without one, distance decides.
 *   Y2  Memory has a bound: NETWORKS_MAX networks of each of PAIRS_MAX pairs. The checksum of a
 *       network determines its slot, so many measurements of one network displace hardly any
 *       others.
 *   Y3  What an agent says of a network counts at most as JUMP times its last figure, and at least as
 *       that part of it.
 *   Y5  A report is refused whole if one of its figures is far less than light needs: it is false, or its
 *       user is not where the map says.
 */

import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import { distanceKm } from "../geo/distance.ts";
import type { clientSources } from "../geo/latency.ts";
import type { Region } from "../geo/types.ts";
import { leastMs } from "../rules/score.ts";
import type { LatencyDocument } from "./report-shapes.ts";
import type { MapFacts, MeasuredLatencies, SteeringCore } from "./state.ts";

/** Below it a median is the luck of a few. */
const NETWORKS_MIN = 20;
const NETWORKS_MAX = 64;
export const PAIRS_MAX = 20_000;
/** How long a measurement counts. Milliseconds. */
export const LATENCY_MAX_AGE_MS = 24 * 3_600_000;
/**
 * How far the figure of a network follows a slower and a quicker measurement: 19 to 1, so that it rests
 * where one in twenty is slower.
 */
const RISE = 0.38;
const FALL = 0.02;
/** Y3 */
const JUMP = 3;
/** λ: the part of the old figure of a region that is left after SMOOTHING_MS. */
export const SMOOTHING = 0.85;
const SMOOTHING_MS = 60_000;

/** Y5. Users may be this much further from the centre of their region than leastMs allows: Russia. */
const WIDE_REGION_KM = 3000;

/** What became of the report of a browser. `unknown`: none of its POPs exists. */
export type ReportOutcome = "taken" | "unknown" | "impossible";

export interface LatencyPair {
  readonly map: string;
  readonly region: string;
  readonly pop: string;
  readonly source: (typeof clientSources)[number];
}

export interface MeasuredLatency extends LatencyPair {
  readonly ms: number;
  /** When the last measurement came, on the clock of the events. */
  readonly at: number;
}

interface Pair extends LatencyPair {
  /** Checksums by place; 0 for nobody. */
  readonly networks: Int32Array;
  readonly figures: Float32Array;
  readonly times: Float64Array;
  at: number;
  /** Null while too few have measured. */
  ms: number | null;
  /** The same before it was rounded, and when that was. */
  smooth: number;
  smoothAt: number;
}

/** A mutable record with one owner. The pair that was measured last stands last. */
export interface LatencyTable {
  readonly pairs: Map<string, Pair>;
  /** Measured since the last call of settleLatencies. */
  readonly changed: Set<Pair>;
}

/** `kept`: what was known before a restart. */
export function createLatencies(kept: readonly MeasuredLatency[] = []): LatencyTable {
  const table: LatencyTable = { pairs: new Map(), changed: new Set() };
  for (const one of kept.toSorted((a, b) => a.at - b.at)) {
    const pair = pairOf(table, one);
    pair.at = one.at;
    pair.ms = one.ms;
    pair.smooth = one.ms;
    pair.smoothAt = one.at;
  }
  return table;
}

function pairOf({ pairs }: LatencyTable, { map, region, pop, source }: LatencyPair): Pair {
  const key = formatPairKey({ map, region, pop, source });
  const pair = pairs.get(key) ?? {
    map,
    region,
    pop,
    source,
    at: 0,
    ms: null,
    smooth: 0,
    smoothAt: 0,
    networks: new Int32Array(NETWORKS_MAX),
    figures: new Float32Array(NETWORKS_MAX),
    times: new Float64Array(NETWORKS_MAX).fill(Number.NEGATIVE_INFINITY),
  };
  pairs.delete(key);
  pairs.set(key, pair);
  return pair;
}

/** Only the name of a region can have spaces. */
function formatPairKey({ map, region, pop, source }: LatencyPair): string {
  return `${source} ${map} ${pop} ${region}`;
}

const indexRegions = remembered(
  (regions: readonly Region[]) => new Map(regions.map((region) => [region.name, region])),
);

/** Y5 */
export function isImpossible(
  { maps, desired }: CompiledMaps,
  { map, region }: Pick<LatencyPair, "map" | "region">,
  report: readonly { readonly pop: string; readonly ms: number }[],
  isOfAgent = false,
): boolean {
  // Clients that the map does not know can be anywhere.
  if (region === "default") return false;
  const place = indexRegions(maps.get(map)?.regions ?? []).get(region);
  const { latitude = null, longitude = null } = place ?? {};
  if (latitude === null || longitude === null) return false;
  // An agent speaks for many networks, so it gets no such allowance in a state or a city.
  const wideKm = isOfAgent && place!.location.split("/").length > 2 ? 0 : WIDE_REGION_KM;
  return report.some(({ pop, ms }) => {
    const at = desired.pops.find(({ id }) => id === pop);
    if (at === undefined) return false;
    return ms < leastMs(distanceKm(latitude, longitude, at.latitude, at.longitude) - wideKm);
  });
}

/** Takes in one measurement. `network` is a checksum, and not 0. */
export function measureLatency(
  table: LatencyTable,
  of: LatencyPair,
  network: number,
  ms: number,
  now: number,
): void {
  const pair = pairOf(table, of);
  const { networks, figures, times } = pair;
  const place = (network >>> 0) % NETWORKS_MAX;
  const before = networks[place] === network ? figures[place]! : ms;
  networks[place] = network;
  figures[place] =
    of.source === "agents"
      ? Math.min(JUMP * before, Math.max(before / JUMP, ms))
      : before + (ms - before) * (ms > before ? RISE : FALL);
  times[place] = now;
  pair.at = now;
  table.changed.add(pair);
}

/**
 * Brings the figures up to date and forgets what is old; true if any is another one. `smoothingOf` gives
 * the λ of a map, if that has one.
 */
export function settleLatencies(
  { pairs, changed }: LatencyTable,
  now: number,
  smoothingOf: (map: string) => number | undefined = () => undefined,
): boolean {
  let isOther = false;
  for (const pair of changed) {
    const { times, figures } = pair;
    const fresh = figures.filter((_, place) => times[place]! > now - LATENCY_MAX_AGE_MS);
    if (fresh.length < NETWORKS_MIN) continue;
    const newest = fresh.sort()[fresh.length >> 1]!;
    const smoothing = smoothingOf(pair.map) ?? SMOOTHING;
    const kept = pair.ms === null ? 0 : smoothing ** ((now - pair.smoothAt) / SMOOTHING_MS);
    pair.smooth = pair.smooth * kept + newest * (1 - kept);
    pair.smoothAt = now;
    const ms = Math.max(1, Math.round(10 * pair.smooth)) / 10;
    isOther ||= ms !== pair.ms;
    pair.ms = ms;
  }
  changed.clear();
  for (const [key, { at, ms }] of pairs) {
    if (at > now - LATENCY_MAX_AGE_MS && pairs.size <= PAIRS_MAX) break;
    isOther ||= ms !== null;
    pairs.delete(key);
  }
  return isOther;
}

/** Drops the pairs that `isDropped` selects. */
export function dropLatencies(
  { pairs, changed }: LatencyTable,
  isDropped: (pair: LatencyPair) => boolean,
): void {
  for (const [key, pair] of pairs) {
    if (!isDropped(pair)) continue;
    pairs.delete(key);
    changed.delete(pair);
  }
}

/** Every pair that was measured. */
export function measuredPairs({ pairs }: LatencyTable, now: number): readonly LatencyDocument[] {
  return Array.from(pairs.values(), ({ map, region, pop, source, ms, times }) => {
    const networks = times.filter((at) => at > now - LATENCY_MAX_AGE_MS).length;
    return { map, region, pop, source, ms, networks };
  });
}

/** All figures. */
export function knownLatencies({ pairs }: LatencyTable): readonly MeasuredLatency[] {
  return Array.from(pairs.values()).flatMap(({ map, region, pop, source, ms, at }) =>
    ms === null ? [] : [{ map, region, pop, source, ms, at }],
  );
}

/** The figure of one pair; null while it has none. */
export function findLevel({ pairs }: LatencyTable, pair: LatencyPair): number | null {
  return pairs.get(formatPairKey(pair))?.ms ?? null;
}

/** Figures in the form that steering reads. */
export function latencyMatrices(
  figures: readonly MeasuredLatency[],
): Pick<MeasuredLatencies, "browsers" | "agents"> {
  const matrices = {
    browsers: new Map<string, Map<string, number>>(),
    agents: new Map<string, Map<string, number>>(),
  };
  for (const { map, region, pop, source, ms } of figures)
    getOrCompute(matrices[source], map, () => new Map()).set(`${region} ${pop}`, ms);
  return matrices;
}

interface CompiledMaps extends Pick<SteeringCore, "desired"> {
  readonly maps: ReadonlyMap<string, MapFacts>;
}
