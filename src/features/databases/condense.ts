// SPDX-License-Identifier: Apache-2.0
/**
 * Makes the built-in database from one of cities: countries, and the states of the large ones. That is a tenth of
 * the size, and chooses POPs as well.
 *
 * A network is not divided beyond what a client subnet tells, nor for a small minority in other states of the same
 * country. Equal input gives equal octets.
 */
import { continentOf } from "../../base/common/countries.ts";
import { meansOf } from "../../steering/geo/regions.ts";
import { stateCode, stateName } from "../../steering/geo/states.ts";
import type { GeoRecord, WalkedDatabase } from "../../steering/geo/types.ts";
import { type Branch, NOTHING, writeMmdb } from "../../steering/mmdb/write.ts";

/**
 * Prefix lengths. `most`: of the smallest network. Within one country, from `majority` on the state of MAJORITY counts
 * for a whole network, and from `plurality` on the most frequent one.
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

/** Sorted and disjoint. Starts and sizes count networks of the longest prefix length. */
interface Networks {
  readonly count: number;
  startAt(i: number): number;
  sizeAt(i: number): number;
  /** Its number among the places, or NOTHING. */
  placeAt(i: number): number;
}

/** `v4` and `v6` may be one database. */
export function condense(v4: WalkedDatabase, v6: WalkedDatabase): Uint8Array {
  const [places, numbers] = [[] as Place[], new Map<string, number>()];
  const numberOf = ({ country, subdivision: state }: GeoRecord): number => {
    if (continentOf(country) === null) return NOTHING;
    const key = `${country} ${state}`;
    if (!numbers.has(key)) numbers.set(key, places.push({ country, state }) - 1);
    return numbers.get(key)!;
  };
  const [four, six] = [withCodes(v4), withCodes(v6)];
  const [ofFour, ofSix] = [four.records.map(numberOf), six.records.map(numberOf)];
  const nodes: [Branch, Branch][] = [];
  const rootOf = (family: 4 | 6, networks: Networks) =>
    treeOf(networks, LENGTHS[family], places, nodes);
  const roots = {
    v4: rootOf(4, {
      count: v4.v4Starts.length,
      startAt: (i) => v4.v4Starts[i]! / 2 ** 8,
      sizeAt: (i) => 2 ** (24 - v4.v4Lengths[i]!),
      placeAt: (i) => ofFour[v4.v4Records[i]!]!,
    }),
    v6: rootOf(6, {
      count: v6.v6High.length,
      startAt: (i) => v6.v6High[i]! * 2 ** 16 + (v6.v6Low[i]! >>> 16),
      sizeAt: (i) => 2 ** (48 - v6.v6Lengths[i]!),
      placeAt: (i) => ofSix[v6.v6Records[i]!]!,
    }),
  };
  // IPv6 networks are handed out in far larger blocks than they are used.
  const means = meansOf({ ...four, v6Records: new Uint32Array(0) });
  const records = places.map(({ country, state }) => {
    const point = means.get(`${continentOf(country)}/${country}/${state}`);
    return {
      country_code: country,
      ...(point && { region_code: state, region: stateName(country, state), ...point }),
    };
  });
  const type = "Azimuth built-in, from DB-IP City Lite (db-ip.com, CC BY 4.0)";
  return writeMmdb({ nodes, ...roots, records, type, buildEpochSecs: v4.buildEpochSecs });
}

function withCodes(database: WalkedDatabase): WalkedDatabase {
  const records = database.records.map((one) => {
    return { ...one, city: "", subdivision: stateCode(one.country, one.subdivision) ?? "" };
  });
  return { ...database, records };
}

function treeOf(
  { count, startAt, sizeAt, placeAt }: Networks,
  lengths: (typeof LENGTHS)[4 | 6],
  places: readonly Place[],
  nodes: [Branch, Branch][],
): Branch {
  const majorityOf = (from: number, to: number, length: number): number | null => {
    const sizes = new Map<number, number>();
    for (let i = from; i < to; i += 1)
      sizes.set(placeAt(i), (sizes.get(placeAt(i)) ?? 0) + sizeAt(i));
    const [place, most] = [...sizes].reduce((best, one) => (one[1] > best[1] ? one : best));
    if (length === lengths.most) return place;
    const isOneCountry = sizes
      .keys()
      .every((one) => places[one]?.country === places[place]?.country);
    const least = length >= lengths.plurality ? 0 : MAJORITY * 2 ** (lengths.most - length);
    return isOneCountry && most >= least ? place : null;
  };
  /** The networks `from` to `to` are those in the block. */
  const branchOf = (start: number, length: number, from: number, to: number): Branch => {
    const size = 2 ** (lengths.most - length);
    if (from === to) return { record: NOTHING };
    if (sizeAt(from) >= size) return { record: placeAt(from) };
    const record = length >= lengths.majority ? majorityOf(from, to, length) : null;
    if (record !== null) return { record };
    let middle = from;
    while (middle < to && startAt(middle) < start + size / 2) middle += 1;
    const left = branchOf(start, length + 1, from, middle);
    const right = branchOf(start + size / 2, length + 1, middle, to);
    const isSame =
      typeof left === "object" && typeof right === "object" && left.record === right.record;
    return isSame ? left : nodes.push([left, right]) - 1;
  };
  return branchOf(0, 0, 0, count);
}
