// SPDX-License-Identifier: Apache-2.0
/**
 * What a cluster believes of all endpoints, as one small table: a letter for each target, and four
 * octets for each endpoint that reports its load.
 *
 * It is always complete. Whoever has the latest table needs no earlier one, and the work is the same
 * on a bad day as on a good one.
 *
 * Invariant
 *   L1  Targets and endpoints are known by their number in a sorted list, so a table is only read
 *       beside a list with the same digest.
 */
import { type AgreedTrack, listTargets } from "./agree.ts";
import type { LoadFact } from "./load.ts";
import type { PlaceStatuses } from "./speakers.ts";
import type { Track } from "./track.ts";
import type { PlacedLatencies, TargetList } from "./types.ts";

export interface Beliefs {
  /** Of the list of targets (L1). */
  readonly digest: string;
  /** `u` up, `d` down, `n` without a verdict, `a` cannot be probed, `-` not known. */
  readonly statuses: string;
  /** Null if no endpoint reports its load. */
  readonly loads: LoadBeliefs | null;
  /** Not given if all regions go by `statuses`. */
  readonly regions?: RegionBeliefs;
  /** As the probes of servers measure them, one row for each place. Not given if no server knows its place. */
  readonly latencies?: readonly PlacedLatencies[];
}

/** What differs in single regions (speakers.ts). */
export interface RegionBeliefs {
  readonly places: readonly string[];
  /** By the number of the target. */
  readonly divided: readonly (readonly [target: number, statuses: PlaceStatuses])[];
}

export interface LoadBeliefs {
  /** Of the list of endpoints (L1). */
  readonly digest: string;
  /** For each endpoint load and capacity, each the upper half of a 32-bit float; NaN if not known. */
  readonly octets: Uint8Array;
  /** The same for further resources, by their names; not given: there are none. */
  readonly resources?: readonly (readonly [name: string, octets: Uint8Array])[];
  /** Endpoints that want no new clients. */
  readonly draining: readonly string[];
}

export function statusesOf(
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
    return noVerdict ? "n" : abstained ? "a" : "-";
  };
  return keys.map(letterOf).join("");
}

export function regionsOf(
  { keys }: TargetList,
  places: readonly string[],
  agreed: ReadonlyMap<string, Pick<AgreedTrack, "places">>,
): RegionBeliefs | undefined {
  if (places.length === 0 || !agreed.values().some((target) => target.places)) return undefined;
  const divided = keys.flatMap((key, i) => {
    const found = agreed.get(key)?.places;
    return found === undefined ? [] : [[i, found] as const];
  });
  return divided.length === 0 ? undefined : { places, divided };
}

/** Figures for all places together: some ten octets each, in a table that is sent every second. */
export const LATENCIES_MAX = 4096;

/** `all`: of each server. Places beyond LATENCIES_MAX are left out: there distance decides. */
export function packLatencies(
  all: readonly PlacedLatencies[],
): readonly PlacedLatencies[] | undefined {
  const places = new Map<string, Record<string, number>>();
  for (const { location, ms } of all) {
    const own = places.get(location) ?? {};
    places.set(location, own);
    for (const [pop, one] of Object.entries(ms)) own[pop] = Math.min(one, own[pop] ?? one);
  }
  let left = LATENCIES_MAX;
  const packed = [...places].sort().flatMap(([location, ms]) => {
    left -= Object.keys(ms).length;
    return left < 0 ? [] : [{ location, ms }];
  });
  return packed.length === 0 ? undefined : packed;
}

const SIZE = 4;

/** `ids`: all endpoints that are asked for their load. */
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
  const octets = new Uint8Array(keys.length * SIZE);
  const view = new DataView(octets.buffer);
  keys.forEach((id, i) => {
    const { load, capacity } = factOf(id) ?? { load: Number.NaN, capacity: 0 };
    view.setUint16(i * SIZE, upperHalf(load));
    view.setUint16(i * SIZE + 2, upperHalf(capacity));
  });
  return octets;
}

/** By endpoint; null if the table is about other endpoints. */
export function unpackLoads(
  ids: Iterable<string>,
  { digest, octets, resources = [] }: LoadBeliefs,
): ReadonlyMap<string, LoadFact> | null {
  const list = listTargets(ids);
  if (list.digest !== digest || octets.length !== list.keys.length * SIZE) return null;
  const facts = unpack(list.keys, octets);
  for (const [name, own] of resources) {
    for (const [id, one] of own.length === octets.length ? unpack(list.keys, own) : []) {
      const fact = facts.get(id);
      if (fact) facts.set(id, { ...fact, resources: { ...fact.resources, [name]: one } });
    }
  }
  return facts;
}

function unpack(keys: readonly string[], octets: Uint8Array): Map<string, LoadFact> {
  const view = new DataView(octets.buffer, octets.byteOffset, octets.length);
  const facts = new Map<string, LoadFact>();
  keys.forEach((id, i) => {
    const load = fromUpperHalf(view.getUint16(i * SIZE));
    const capacity = fromUpperHalf(view.getUint16(i * SIZE + 2));
    if (load >= 0 && capacity >= 0) facts.set(id, { load, capacity });
  });
  return facts;
}

const scratch = new DataView(new ArrayBuffer(SIZE));

/** Right to one part in 256: reports of load are never more exact. */
function upperHalf(value: number): number {
  scratch.setFloat32(0, value);
  if (Number.isNaN(value)) return scratch.getUint16(0);
  // Rounded; the largest load that is accepted is far from the end of the range.
  return (scratch.getUint32(0) + 0x8000) >>> 16;
}

function fromUpperHalf(half: number): number {
  scratch.setUint32(0, half * 0x10000);
  return scratch.getFloat32(0);
}
