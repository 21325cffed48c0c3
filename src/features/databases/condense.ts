// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the built-in geographic database from a city database. It keeps only countries, and the
 * states of large countries. The result has a tenth of the size, and is as good for choosing POPs.
 *
 * No network is smaller than a client subnet (/24 or /48). A network is not split for a small
 * minority of addresses in other states of the same country. Equal input gives equal octets.
 */
import { continentOf } from "../../base/common/countries.ts";
import { computeMeanCoordinates } from "../../steering/geo/regions.ts";
import { findStateCode, findStateName } from "../../steering/geo/states.ts";
import type { GeoRecord, WalkedDatabase } from "../../steering/geo/types.ts";
import { type Branch, NOTHING, writeMmdb } from "../../steering/mmdb/write.ts";

/**
 * Prefix lengths by address family. `most` is that of the smallest network. A block within one
 * country is assigned to a single state: from length `majority` on if that state covers MAJORITY of
 * it, and from `plurality` on to the most frequent state.
 */
const LENGTHS = {
  4: { most: 24, majority: 18, plurality: 24 },
  6: { most: 48, majority: 32, plurality: 38 },
} as const;
const MAJORITY = 0.75;

interface Place {
  readonly country: string;
  readonly state: string;
}

/**
 * The networks of one family, sorted and disjoint. Starts and sizes are in units of the smallest
 * network (/24 or /48).
 */
interface Networks {
  readonly count: number;
  startAt(i: number): number;
  sizeAt(i: number): number;
  /** The network's index into the list of places, or NOTHING. */
  placeAt(i: number): number;
}

/** Returns the condensed database as an MMDB file. `v4` and `v6` may be the same database. */
export function condense(v4: WalkedDatabase, v6: WalkedDatabase): Uint8Array {
  const [places, placeIndexes] = [[] as Place[], new Map<string, number>()];
  const internPlace = ({ country, subdivision: state }: GeoRecord): number => {
    if (continentOf(country) === null) return NOTHING;
    const key = `${country} ${state}`;
    // `push` returns the new length, so the new place has the index one below it.
    if (!placeIndexes.has(key)) placeIndexes.set(key, places.push({ country, state }) - 1);
    return placeIndexes.get(key)!;
  };

  const [codedV4, codedV6] = [reduceToStateCodes(v4), reduceToStateCodes(v6)];
  const [v4Places, v6Places] = [codedV4.records.map(internPlace), codedV6.records.map(internPlace)];

  const nodes: [Branch, Branch][] = [];
  const buildRoot = (family: 4 | 6, networks: Networks) =>
    buildTree(networks, LENGTHS[family], places, nodes);
  // Starts are converted to units of the smallest network: the first 24 bits of an IPv4 address,
  // and the first 48 of an IPv6 address (32 from `v6High`, 16 from `v6Low`).
  const roots = {
    v4: buildRoot(4, {
      count: v4.v4Starts.length,
      startAt: (i) => v4.v4Starts[i]! / 2 ** 8,
      sizeAt: (i) => 2 ** (24 - v4.v4Lengths[i]!),
      placeAt: (i) => v4Places[v4.v4Records[i]!]!,
    }),
    v6: buildRoot(6, {
      count: v6.v6High.length,
      startAt: (i) => v6.v6High[i]! * 2 ** 16 + (v6.v6Low[i]! >>> 16),
      sizeAt: (i) => 2 ** (48 - v6.v6Lengths[i]!),
      placeAt: (i) => v6Places[v6.v6Records[i]!]!,
    }),
  };

  // The mean coordinates of a place come from IPv4 alone, because IPv6 is allocated in far larger
  // blocks than are used.
  const means = computeMeanCoordinates({ ...codedV4, v6Records: new Uint32Array(0) });
  const records = places.map(({ country, state }) => {
    const point = means.get(`${continentOf(country)}/${country}/${state}`);
    return {
      country_code: country,
      ...(point && { region_code: state, region: findStateName(country, state), ...point }),
    };
  });

  const type = "Azimuth built-in, from DB-IP City Lite (db-ip.com, CC BY 4.0)";
  return writeMmdb({ nodes, ...roots, records, type, buildEpochSecs: v4.buildEpochSecs });
}

/** Drops the cities, and replaces the names of states by their codes. */
function reduceToStateCodes(database: WalkedDatabase): WalkedDatabase {
  const records = database.records.map((record) => {
    return {
      ...record,
      city: "",
      subdivision: findStateCode(record.country, record.subdivision) ?? "",
    };
  });
  return { ...database, records };
}

/**
 * Builds the binary search tree of one family. Appends its inner nodes to `nodes`, and returns the
 * root.
 */
function buildTree(
  { count, startAt, sizeAt, placeAt }: Networks,
  lengths: (typeof LENGTHS)[4 | 6],
  places: readonly Place[],
  nodes: [Branch, Branch][],
): Branch {
  // Returns the place that may represent the whole block of the networks `from` to `to`, or null if
  // the block must be split.
  const findDominantPlace = (from: number, to: number, length: number): number | null => {
    const sizes = new Map<number, number>();
    for (let i = from; i < to; i += 1)
      sizes.set(placeAt(i), (sizes.get(placeAt(i)) ?? 0) + sizeAt(i));
    const [place, largestSize] = [...sizes].reduce((best, entry) =>
      entry[1] > best[1] ? entry : best,
    );
    // A block of the smallest size cannot be split, so its largest place wins.
    if (length === lengths.most) return place;

    const isOneCountry = sizes
      .keys()
      .every((other) => places[other]?.country === places[place]?.country);
    const requiredSize = length >= lengths.plurality ? 0 : MAJORITY * 2 ** (lengths.most - length);
    return isOneCountry && largestSize >= requiredSize ? place : null;
  };

  /**
   * Builds the subtree of the block at `start` with this prefix length. It contains the networks
   * from index `from` up to, but without, `to`.
   */
  const buildBranch = (start: number, length: number, from: number, to: number): Branch => {
    const size = 2 ** (lengths.most - length);
    if (from === to) return { record: NOTHING };
    // One network covers the whole block.
    if (sizeAt(from) >= size) return { record: placeAt(from) };

    const record = length >= lengths.majority ? findDominantPlace(from, to, length) : null;
    if (record !== null) return { record };

    let middle = from;
    while (middle < to && startAt(middle) < start + size / 2) middle += 1;
    const left = buildBranch(start, length + 1, from, middle);
    const right = buildBranch(start + size / 2, length + 1, middle, to);
    // A branch is either a leaf (an object) or the index of a node. Two equal leaves become one.
    const isSame =
      typeof left === "object" && typeof right === "object" && left.record === right.record;
    return isSame ? left : nodes.push([left, right]) - 1;
  };

  return buildBranch(0, 0, 0, count);
}
