// SPDX-License-Identifier: Apache-2.0
/**
 * Encodes the health of all endpoints that a cluster has agreed on ("beliefs") as one small table
 * for its followers: a letter for each probe target, and four octets for each endpoint that reports
 * its load. A "place" is a group of regions, for which some servers may judge a target differently
 * than the whole cluster.
 *
 * The table is always complete. A follower with the latest table needs no earlier one, and the work
 * is the same however many endpoints fail.
 *
 * Invariant
 *   L1  Targets and endpoints are known by their number in a sorted list, so a table is only read
 *       beside a list with the same digest.
 */
import { type AgreedTrack, listTargets } from "./agree.ts";
import type { LoadFact } from "./load.ts";
import type { PlaceStatuses } from "./speakers.ts";
import type { Track } from "./track.ts";
import type { MachineMarks, PlacedLatencies, TargetList } from "./types.ts";

export interface Beliefs {
  /** The digest of the list of targets (L1). */
  readonly digest: string;
  /** `u` up, `d` down, `n` without a verdict, `a` cannot be probed, `-` not known. */
  readonly statuses: string;
  /** Null if no endpoint reports its load. */
  readonly loads: LoadBeliefs | null;
  /** Absent if `statuses` applies to all regions. */
  readonly regions?: RegionBeliefs;
  /**
   * The latencies that the probes of servers measure, one row for each place. Absent if no server
   * has a location.
   */
  readonly latencies?: readonly PlacedLatencies[];
  readonly machines?: MachineMarks;
}

/** What differs in single regions (speakers.ts). */
export interface RegionBeliefs {
  readonly places: readonly string[];
  /**
   * The targets whose status differs between places: the number of each in the list, and its
   * statuses.
   */
  readonly divided: readonly (readonly [target: number, statuses: PlaceStatuses])[];
}

export interface LoadBeliefs {
  /** The digest of the list of endpoints (L1). */
  readonly digest: string;
  /**
   * For each endpoint its load and its capacity, in two octets each: the upper half of a 32-bit
   * float. The load is NaN if it is not known.
   */
  readonly octets: Uint8Array;
  /** The same for further resources, such as memory, by their names. Absent if there are none. */
  readonly resources?: readonly (readonly [name: string, octets: Uint8Array])[];
  /** Endpoints that want no new clients. */
  readonly draining: readonly string[];
}

/** Returns `Beliefs.statuses`: one letter for each target of the list. */
export function encodeStatuses(
  { keys }: TargetList,
  tracks: ReadonlyMap<
    string,
    Pick<Track, "status" | "noVerdict"> & Partial<Pick<Track, "abstained">>
  >,
): string {
  const letters = { up: "u", down: "d" } as const;
  const letterOf = (key: string): string => {
    const { status = "unknown", noVerdict, abstained } = tracks.get(key) ?? {};
    if (status !== "unknown") return letters[status];
    if (noVerdict) return "n";
    return abstained ? "a" : "-";
  };
  return keys.map(letterOf).join("");
}

export function encodeRegionBeliefs(
  { keys }: TargetList,
  places: readonly string[],
  agreed: ReadonlyMap<string, Pick<AgreedTrack, "places">>,
): RegionBeliefs | undefined {
  if (places.length === 0 || !agreed.values().some((target) => target.places)) return undefined;
  const divided = keys.flatMap((key, i) => {
    const byPlace = agreed.get(key)?.places;
    return byPlace === undefined ? [] : [[i, byPlace] as const];
  });
  return divided.length === 0 ? undefined : { places, divided };
}

/**
 * The most latencies of all places together. Each takes about ten octets, in a table that is sent
 * every second.
 */
export const LATENCIES_MAX = 4096;

/**
 * Merges the latencies of all servers by place, keeping the lowest. Places beyond LATENCIES_MAX are
 * left out, so distance decides there.
 */
export function packLatencies(
  servers: readonly PlacedLatencies[],
): readonly PlacedLatencies[] | undefined {
  const places = new Map<string, Record<string, number>>();
  for (const { location, ms } of servers) {
    const lowest = places.get(location) ?? {};
    places.set(location, lowest);
    for (const [pop, rttMs] of Object.entries(ms))
      lowest[pop] = Math.min(rttMs, lowest[pop] ?? rttMs);
  }

  let room = LATENCIES_MAX;
  const packed = [...places].sort().flatMap(([location, ms]) => {
    room -= Object.keys(ms).length;
    return room < 0 ? [] : [{ location, ms }];
  });
  return packed.length === 0 ? undefined : packed;
}

const OCTETS_PER_LOAD = 4;

/**
 * Encodes the loads; null if there are none, and nothing drains. `ids` are all endpoints that are
 * asked for their load, and `facts` has those whose load is known.
 */
export function packLoads(
  ids: Iterable<string>,
  facts: ReadonlyMap<string, LoadFact>,
  draining: ReadonlySet<string>,
): LoadBeliefs | null {
  if (facts.size + draining.size === 0) return null;

  const { keys, digest } = listTargets(ids);
  const names = new Set<string>();
  for (const { resources } of facts.values()) for (const name in resources) names.add(name);
  const resources = [...names].map(
    (name) => [name, pack(keys, (id) => facts.get(id)?.resources?.[name])] as const,
  );

  const octets = pack(keys, (id) => facts.get(id));
  return { digest, octets, draining: [...draining].sort(), ...(names.size > 0 && { resources }) };
}

function pack(keys: readonly string[], factOf: (id: string) => LoadFact | undefined): Uint8Array {
  const octets = new Uint8Array(keys.length * OCTETS_PER_LOAD);
  const view = new DataView(octets.buffer);
  keys.forEach((id, i) => {
    const { load, capacity } = factOf(id) ?? { load: Number.NaN, capacity: 0 };
    view.setUint16(i * OCTETS_PER_LOAD, upperHalf(load));
    view.setUint16(i * OCTETS_PER_LOAD + 2, upperHalf(capacity));
  });
  return octets;
}

/** Decodes the loads by endpoint. Null if the table is about other endpoints than `ids`. */
export function unpackLoads(
  ids: Iterable<string>,
  { digest, octets, resources = [] }: LoadBeliefs,
): ReadonlyMap<string, LoadFact> | null {
  const list = listTargets(ids);
  if (list.digest !== digest || octets.length !== list.keys.length * OCTETS_PER_LOAD) return null;

  // The loads themselves come first. A further resource is added only to endpoints with a load, and
  // is ignored if its length is wrong.
  const facts = unpack(list.keys, octets);
  for (const [name, resourceOctets] of resources) {
    for (const [id, amount] of resourceOctets.length === octets.length
      ? unpack(list.keys, resourceOctets)
      : []) {
      const fact = facts.get(id);
      if (fact) facts.set(id, { ...fact, resources: { ...fact.resources, [name]: amount } });
    }
  }
  return facts;
}

function unpack(keys: readonly string[], octets: Uint8Array): Map<string, LoadFact> {
  const view = new DataView(octets.buffer, octets.byteOffset, octets.length);
  const facts = new Map<string, LoadFact>();
  keys.forEach((id, i) => {
    const load = fromUpperHalf(view.getUint16(i * OCTETS_PER_LOAD));
    const capacity = fromUpperHalf(view.getUint16(i * OCTETS_PER_LOAD + 2));
    // An unknown load is NaN, which fails this test.
    if (load >= 0 && capacity >= 0) facts.set(id, { load, capacity });
  });
  return facts;
}

const scratch = new DataView(new ArrayBuffer(OCTETS_PER_LOAD));

/**
 * The upper 16 bits of a 32-bit float. That is exact to one part in 256, and load reports are never
 * more exact.
 */
function upperHalf(value: number): number {
  scratch.setFloat32(0, value);
  if (Number.isNaN(value)) return scratch.getUint16(0);
  // Adding half of the lowest kept bit rounds to the nearest. That cannot overflow, because the
  // largest accepted load is far from the end of the range.
  return (scratch.getUint32(0) + 0x8000) >>> 16;
}

function fromUpperHalf(half: number): number {
  scratch.setUint32(0, half * 0x10000);
  return scratch.getFloat32(0);
}
