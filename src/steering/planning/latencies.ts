// SPDX-License-Identifier: Apache-2.0
/**
 * Collects the latencies between regions and POPs that browsers of users and agents on the edges
 * measure. A "figure" is the aggregated latency of a network or a region. These figures show how
 * slow a region is. Which POP is faster is decided by src/steering/learn, which compares the same
 * networks.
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
 *   Y3  An agent's measurement of a network is clamped to between 1/JUMP and JUMP times its last
 *       figure.
 *   Y5  A report is refused whole if one of its figures is far below what the speed of light
 *       allows: it is false, or its user is not where the map places it. If another map places the
 *       user near enough, it is only left out of this one.
 */

import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import { distanceKm } from "../geo/distance.ts";
import type { clientSources } from "../geo/latency.ts";
import type { Region } from "../geo/types.ts";
import { findLightSpeedMs } from "../rules/score.ts";
import type { LatencyDocument } from "./report-shapes.ts";
import type { MapFacts, MeasuredLatencies, SteeringCore } from "./state.ts";

/** With fewer networks, the median depends too much on chance. */
const NETWORKS_MIN = 20;
/** The slots of a pair (Y2). */
const NETWORKS_MAX = 64;
export const PAIRS_MAX = 20_000;
/** How long a measurement counts. Milliseconds. */
export const LATENCY_MAX_AGE_MS = 24 * 3_600_000;
/**
 * How far the figure of a network moves towards a slower (RISE) or a faster (FALL) measurement. At
 * 19 to 1, it settles near the 95th percentile.
 */
const RISE = 0.38;
const FALL = 0.02;
/** The largest factor by which one measurement of an agent changes a figure (Y3). */
const JUMP = 3;
/** λ: the part of the old figure of a region that is left after SMOOTHING_MS. */
export const SMOOTHING = 0.85;
const SMOOTHING_MS = 60_000;

/**
 * Extra allowance for the speed-of-light check (Y5). In a country like Russia, users are this much
 * farther from the centre.
 */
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
  /**
   * By slot: the checksum of a network, or 0 if the slot is empty. `figures` and `times` use the
   * same slots.
   */
  readonly networks: Int32Array;
  readonly figures: Float32Array;
  readonly times: Float64Array;
  /** When the last measurement came. */
  at: number;
  /** The figure of the region. Null while too few networks have measured. */
  ms: number | null;
  /** The unrounded figure, and when it was computed. */
  smooth: number;
  smoothAt: number;
}

/**
 * A mutable record with one owner. `pairs` is ordered by the time of the last measurement, the
 * newest last.
 */
export interface LatencyTable {
  readonly pairs: Map<string, Pair>;
  /** Measured since the last call of settleLatencies. */
  readonly changed: Set<Pair>;
}

/** `kept`: what was known before a restart. */
export function createLatencies(kept: readonly MeasuredLatency[] = []): LatencyTable {
  const table: LatencyTable = { pairs: new Map(), changed: new Set() };
  for (const latency of kept.toSorted((a, b) => a.at - b.at)) {
    const pair = touchPair(table, latency);
    pair.at = latency.at;
    pair.ms = latency.ms;
    pair.smooth = latency.ms;
    pair.smoothAt = latency.at;
  }
  return table;
}

/** Finds or creates a pair, and moves it to the end of the table as the most recent. */
function touchPair({ pairs }: LatencyTable, { map, region, pop, source }: LatencyPair): Pair {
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

type Place = Pick<LatencyPair, "map" | "region">;
type Report = readonly { readonly pop: string; readonly ms: number }[];

/**
 * `places` are a user's regions in all maps. Returns those for which its report counts, or null if
 * it is refused (Y5).
 */
export function listPossiblePlaces(
  core: CompiledMaps,
  places: readonly Place[],
  report: Report,
  isOfAgent: boolean,
): readonly Place[] | null {
  const verdicts = places.map((place) => isFasterThanLight(core, place, report, isOfAgent));
  if (verdicts.includes(true) && !verdicts.includes(false)) return null;
  return places.filter((_, i) => verdicts[i] !== true);
}

/** Null if the map does not know where the region's clients are: they can be anywhere. */
function isFasterThanLight(
  { maps, desired }: CompiledMaps,
  { map, region }: Place,
  report: Report,
  isOfAgent: boolean,
): boolean | null {
  const place = indexRegions(maps.get(map)?.regions ?? []).get(region);
  if (place === undefined || region === "default" || place.isUnplaced) return null;
  const { latitude, longitude } = place;
  if (latitude === null || longitude === null) return null;

  // An agent reports for many networks, so it gets no such allowance in a state or a city (a
  // location with more than two labels).
  const wideKm = isOfAgent && place.location.split("/").length > 2 ? 0 : WIDE_REGION_KM;
  return report.some(({ pop, ms }) => {
    const measuredPop = desired.pops.find(({ id }) => id === pop);
    if (measuredPop === undefined) return false;
    return (
      ms <
      findLightSpeedMs(
        distanceKm(latitude, longitude, measuredPop.latitude, measuredPop.longitude) - wideKm,
      )
    );
  });
}

/** Records one measurement. `network` is a checksum, and not 0. */
export function measureLatency(
  table: LatencyTable,
  names: LatencyPair,
  network: number,
  ms: number,
  now: number,
): void {
  const pair = touchPair(table, names);
  const { networks, figures, times } = pair;
  const slot = (network >>> 0) % NETWORKS_MAX;
  // A network that takes over a slot starts from its own measurement.
  const before = networks[slot] === network ? figures[slot]! : ms;

  networks[slot] = network;
  // An agent's value is taken as it is, within JUMP (Y3). A browser's only moves the figure towards
  // it.
  figures[slot] =
    names.source === "agents"
      ? Math.min(JUMP * before, Math.max(before / JUMP, ms))
      : before + (ms - before) * (ms > before ? RISE : FALL);
  times[slot] = now;
  pair.at = now;
  table.changed.add(pair);
}

/**
 * Updates the figures of the regions, and drops old pairs. Returns whether any figure has changed.
 * `smoothingOf` gives the λ of a map, if that sets one.
 */
export function settleLatencies(
  { pairs, changed }: LatencyTable,
  now: number,
  smoothingOf: (map: string) => number | undefined = () => undefined,
): boolean {
  let hasChanged = false;
  for (const pair of changed) {
    const { times, figures } = pair;
    const fresh = figures.filter((_, slot) => times[slot]! > now - LATENCY_MAX_AGE_MS);
    if (fresh.length < NETWORKS_MIN) continue;

    const median = fresh.sort()[fresh.length >> 1]!;
    const smoothing = smoothingOf(pair.map) ?? SMOOTHING;
    // The part of the old figure that stays. The first figure is the median itself.
    const kept = pair.ms === null ? 0 : smoothing ** ((now - pair.smoothAt) / SMOOTHING_MS);
    pair.smooth = pair.smooth * kept + median * (1 - kept);
    pair.smoothAt = now;

    // Rounded to a tenth of a millisecond, and at least that.
    const ms = Math.max(1, Math.round(10 * pair.smooth)) / 10;
    hasChanged ||= ms !== pair.ms;
    pair.ms = ms;
  }
  changed.clear();

  // The oldest pairs come first, so the loop ends at the first that may stay.
  for (const [key, { at, ms }] of pairs) {
    if (at > now - LATENCY_MAX_AGE_MS && pairs.size <= PAIRS_MAX) break;
    hasChanged ||= ms !== null;
    pairs.delete(key);
  }
  return hasChanged;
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

/** Lists every measured pair, with the number of its recent networks. */
export function listMeasuredPairs(
  { pairs }: LatencyTable,
  now: number,
): readonly LatencyDocument[] {
  return Array.from(pairs.values(), ({ map, region, pop, source, ms, times }) => {
    const networks = times.filter((at) => at > now - LATENCY_MAX_AGE_MS).length;
    return { map, region, pop, source, ms, networks };
  });
}

/** Lists the pairs that have a figure. */
export function listKnownLatencies({ pairs }: LatencyTable): readonly MeasuredLatency[] {
  return Array.from(pairs.values()).flatMap(({ map, region, pop, source, ms, at }) =>
    ms === null ? [] : [{ map, region, pop, source, ms, at }],
  );
}

/** The figure of one pair; null while it has none. */
export function findPairLatency({ pairs }: LatencyTable, pair: LatencyPair): number | null {
  return pairs.get(formatPairKey(pair))?.ms ?? null;
}

/** Figures in the form that steering reads. */
export function buildLatencyMatrices(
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
