// SPDX-License-Identifier: Apache-2.0
/**
 * Builds a map: combines databases and the operator's rules into one partition with regions.
 *
 *   default < continent < country < subdivision < city < geofeeds < resolvers < ASN < private < operator networks
 *
 * The first five come from one database with the most exact location of each network, so they are
 * one layer of disjoint networks and need no precedence among themselves. Networks of resolvers
 * have the location of their users instead of their own. Private blocks override ASNs, because a
 * database that places 10.0.0.0/8 is wrong. Networks of dynamic records keep the places below them.
 *
 * Invariants
 *   B1  Equal neighbours are merged before they become ECS scopes, and no scope
 *       reaches over a network with another answer (RFC 7871 §7.2.1).
 *   B2  The result depends on the contents of the input, not on the order of rules or records.
 *   B3  Regions are `default` and those in which some network lies.
 */

import type { Place } from "../../base/common/faults.ts";
import { hasError } from "../../base/common/faults.ts";
import { nameProviderRegion } from "../../base/common/provider-region.ts";
import { isRecordRegion, namePlacedRegion } from "../../base/common/record-network.ts";
import { bad, good, type Result } from "../../base/common/result.ts";
import { findLack, findLacks } from "./fields.ts";
import { type Geofeed, pathInMap } from "./geofeed.ts";
import { type GeoLayer, geoLayers, leafValue, REGION_COUNT_MAX } from "./layers.ts";
import {
  type Cover,
  combineSteps,
  coverOf,
  NONE,
  overlay,
  type Steps,
  stepsOf,
  sweep,
} from "./partition.ts";
import { type Placement, placeRules } from "./places.ts";
import { type Prefix, parsePrefix } from "./prefix.ts";
import { privatePrefixes } from "./private.ts";
import { chooseProviders } from "./providers.ts";
import {
  aliasesOf,
  layerOfPath,
  type Means,
  meansOf,
  pathAt,
  pathOfRecord,
  pointOfPath,
} from "./regions.ts";
import { placeResolvers, type ResolverList } from "./resolvers.ts";
import {
  type Findings,
  find,
  type PrefixValue,
  readAsnRules,
  readNetworkRules,
  stepsOfPrefixes,
} from "./rules.ts";
import type { StateCodes } from "./states.ts";
import type { FoldedMap, GeoRecord, MapRules, PlacedPop, Region, WalkedDatabase } from "./types.ts";

export interface FoldInput {
  readonly map: MapRules;
  /** The city or country database; null without one. */
  readonly geo: WalkedDatabase | null;
  readonly asn: WalkedDatabase | null;
  readonly pops: readonly PlacedPop[];
  /** Not given: none. */
  readonly resolvers?: Pick<ResolverList, "rows" | "uses">;
  /** The strongest last. */
  readonly feeds?: readonly Pick<Geofeed, "rows">[];
  /** Not given: those of the large countries. */
  readonly stateCodes?: StateCodes;
  /** Where the map stands in the configuration, for faults. */
  readonly place?: Place;
}

/** A region on its way: what a leaf means before regions are numbered. */
interface Slot {
  readonly name: string;
  readonly layer: GeoLayer;
  readonly parent?: string;
  /** For a network of dynamic records: the region that its clients would have without it. */
  readonly place?: string;
}

const DEFAULT_SLOT = 0;
const PRIVATE_SLOT = 1;

const privateList: readonly PrefixValue[] = privatePrefixes.map((text) => ({
  prefix: parsePrefix(text) as Prefix,
  value: PRIVATE_SLOT,
}));

/** The four layers of one family, weakest first. */
interface Layers {
  readonly geo: Steps;
  /** All layers but the operator's networks. */
  readonly located: Steps;
  readonly folded: Steps;
}

/** Pure; about half a second per million networks. Faults: rows MAP_… of the catalogue. */
export function foldMap(input: FoldInput): Result<FoldedMap> {
  const { map, geo } = input;
  const place = input.place ?? { file: "", line: 0, column: 0 };
  const findings: Findings = { faults: [], place, mapId: map.id };

  const slots: Slot[] = [
    { name: "default", layer: geoLayers.DEFAULT },
    { name: "default", layer: geoLayers.PRIVATE },
  ];
  const geoSlots = slotsOfGeo(input, slots, findings);
  const asnValues = slotsOfRules("asn", map.asns, geoLayers.ASN, slots, findings);
  const netValues = slotsOfRules("net", map.networks, geoLayers.NETWORK, slots, findings);
  const byAsn = readAsnRules(map.asns, asnValues, findings);
  const nets = readNetworkRules(map.networks, netValues, findings);
  const asnSlots = slotsOfAsns(input, byAsn, findings);
  const resolvers = slotsOfResolvers(input, slots);
  const [means, aliases] = [meansOf(geo), aliasesOf(geo, map.granularity, input.stateCodes)];
  const lists = { feeds: slotsOfFeeds(input, means, aliases, slots), resolvers, nets };

  const v4 = foldFamily(input, 4, geoSlots, asnSlots, lists);
  const v6 = foldFamily(input, 6, geoSlots, asnSlots, lists);

  const slotPaths = slots.map((s) => (s.name === "default" ? "" : s.name));
  const placed = placeRules({ map, pops: input.pops, means, v4, v6, slotPaths, findings });
  if (hasError(findings.faults)) return bad(findings.faults);

  const [stepsV4, stepsV6] = splitProviders(input, slots, ...splitRecordNetworks(slots, v4, v6));
  const byName = new Map(slots.map((slot) => [slot.name, slot]));
  const names = usedNames(slots, [stepsV4, stepsV6]);
  if (names.length > REGION_COUNT_MAX) {
    const detail = `the map has ${names.length} regions: choose a coarser granularity than ${map.granularity}`;
    find(findings, "MAP_REGIONS_TOO_MANY", detail);
    return bad(findings.faults);
  }
  const indexes = new Map(names.map((name, i) => [name, i]));
  const words = slots.map((s) => leafValue(indexes.get(s.name) ?? 0, s.layer));
  const coverV4 = coverOf(stepsV4, 32);
  const coverV6 = coverOf(stepsV6, 64);
  const regionOf = (name: string): Region => {
    const { parent, place } = byName.get(name)!;
    if (parent !== undefined) return { ...regionOf(parent), name, parent };
    if (place !== undefined) return { ...regionOf(place), name };

    const alias = aliases.get(name);
    const region = placed.get(name) ?? regionOfPath(name, pointOfPath(name, means));
    return alias === undefined ? region : { ...region, alias };
  };
  const folded: FoldedMap = {
    regions: names.map(regionOf),
    v4Starts: coverV4.highs,
    v4Leaves: leavesOf(coverV4, words),
    v6High: coverV6.highs,
    v6Low: coverV6.lows,
    v6Leaves: leavesOf(coverV6, words),
  };
  return good(folded, findings.faults);
}

/** One slot for each name that a record of the database has at the map's granularity. */
function slotsOfGeo(input: FoldInput, slots: Slot[], findings: Findings): Uint32Array {
  const { map, geo } = input;
  if (geo === null) return new Uint32Array(0);
  findLacks(geo, map.granularity, findings);
  findNoIpv6(geo, findings);
  const byPath = new Map<string, number>([["", NONE]]);
  return Uint32Array.from(geo.records, (record) => {
    const path = pathOfRecord(record, map.granularity);
    const known = byPath.get(path);
    if (known !== undefined) return known;
    byPath.set(path, slots.length);
    return slots.push({ name: path, layer: layerOfPath(path) }) - 1;
  });
}

/** For each feed its networks. They count as the database does, and share its regions. */
function slotsOfFeeds(
  { map, feeds = [] }: FoldInput,
  means: Means,
  aliases: ReadonlyMap<string, string>,
  slots: Slot[],
): PrefixValue[][] {
  if (feeds.length === 0) return [];
  const known = new Map([...means.keys()].map((path) => [path, path]));
  for (const [path, alias] of aliases) if (!known.has(alias)) known.set(alias, path);
  const byPath = new Map(
    slots.flatMap(({ name, layer }, i) => (layer <= geoLayers.CITY ? [[name, i] as const] : [])),
  );
  const byPlace = new Map<GeoRecord, number>();
  const slotOf = (place: GeoRecord): number => {
    const name = pathInMap(place, map.granularity, known);
    if (!byPath.has(name)) byPath.set(name, slots.push({ name, layer: layerOfPath(name) }) - 1);
    byPlace.set(place, byPath.get(name)!);
    return byPath.get(name)!;
  };
  return feeds.map(({ rows }) =>
    rows.map(({ prefix, place }) => ({ prefix, value: byPlace.get(place) ?? slotOf(place) })),
  );
}

/** The networks of resolvers, with slots for the places of their users at the map's granularity. */
function slotsOfResolvers({ map, geo, resolvers }: FoldInput, slots: Slot[]): PrefixValue[] {
  if (resolvers === undefined) return [];
  const byPath = new Map<string, number>();
  return placeResolvers(resolvers, geo, map.granularity).map(({ prefix, path }) => {
    const name = pathAt(path, map.granularity);
    const value = byPath.get(name) ?? slots.push({ name, layer: geoLayers.RESOLVERS }) - 1;
    byPath.set(name, value);
    return { prefix, value };
  });
}

function findNoIpv6(database: WalkedDatabase, findings: Findings): void {
  if (database.v6High.length > 0) return;
  const detail = `the database of type ${database.databaseType} has no IPv6 networks`;
  find(findings, "MAP_DATABASE_NO_IPV6", detail);
}

/** One slot for each rule, in their order. */
function slotsOfRules(
  kind: "net" | "asn",
  rules: readonly { readonly name: string }[],
  layer: GeoLayer,
  slots: Slot[],
  findings: Findings,
): readonly number[] {
  const names = new Set<string>();
  return rules.map((rule) => {
    const name = `${kind}/${rule.name}`;
    if (names.has(name)) find(findings, "MAP_RULE_TWICE", `${name} appears twice`);
    names.add(name);
    return slots.push({ name, layer }) - 1;
  });
}

function slotsOfAsns(
  input: FoldInput,
  byAsn: ReadonlyMap<number, number>,
  findings: Findings,
): Uint32Array {
  if (input.asn === null) {
    if (byAsn.size > 0)
      find(
        findings,
        "MAP_ASN_FILE_MISSING",
        `the map has rules for ${byAsn.size} AS numbers, but no ASN database`,
      );
    return new Uint32Array(0);
  }
  if (byAsn.size > 0) findNoIpv6(input.asn, findings);
  const seen = new Set(input.asn.records.map((r) => r.asn));
  const isBlind = seen.size === 0 || (seen.size === 1 && seen.has(0));
  if (isBlind && byAsn.size > 0) findLack(input.asn, ["asn"], findings);
  for (const asn of byAsn.keys()) {
    if (!isBlind && !seen.has(asn))
      find(findings, "MAP_ASN_UNSEEN", `AS${asn} is not in the ASN database`);
  }
  return Uint32Array.from(input.asn.records, (r) => byAsn.get(r.asn) ?? NONE);
}

interface Lists extends Readonly<Record<"resolvers" | "nets", readonly PrefixValue[]>> {
  readonly feeds: readonly (readonly PrefixValue[])[];
}

function foldFamily(
  input: FoldInput,
  family: 4 | 6,
  geoSlots: Uint32Array,
  asnSlots: Uint32Array,
  { feeds, resolvers, nets }: Lists,
): Layers {
  const geo = feeds.reduce(
    (under, feed) => overlay(under, stepsOfPrefixes(feed, family)),
    stepsOfDatabase(input.geo, family, geoSlots, DEFAULT_SLOT),
  );
  let folded = resolvers.length === 0 ? geo : overlay(geo, stepsOfPrefixes(resolvers, family));
  // A map without rules on ASNs need not pay for a walk through all of them.
  if (asnSlots.some((slot) => slot !== NONE)) {
    folded = overlay(folded, stepsOfDatabase(input.asn, family, asnSlots, NONE));
  }
  const located = overlay(folded, stepsOfPrefixes(privateList, family));
  return { geo, located, folded: overlay(located, stepsOfPrefixes(nets, family)) };
}

/**
 * Gives a network of dynamic records a slot for each place in it. Most policies of its map have no row for it, and
 * have to see where each client is, not where most of the network is.
 */
function splitRecordNetworks(slots: Slot[], v4: Layers, v6: Layers): [Steps, Steps] {
  const placesBySlot = slots.map(({ name }) => (isRecordRegion(name) ? new Set<string>() : null));
  if (placesBySlot.every((places) => places === null)) return [v4.folded, v6.folded];

  for (const { folded, located } of [v4, v6]) {
    sweep(folded, located, (_high, _low, slot, under) =>
      placesBySlot[slot]?.add(slots[under]!.name),
    );
  }

  const parts = placesBySlot.map((places, slot) => {
    if (places === null) return null;
    const { name: network, layer } = slots[slot]!;
    const addPart = (place: string): [string, number] => {
      const name = places.size === 1 ? network : namePlacedRegion(network, place);
      return [place, slots.push({ name, layer, place }) - 1];
    };
    return new Map([...places].map(addPart));
  });

  const findPart = (slot: number, under: number): number =>
    parts[slot]?.get(slots[under]!.name) ?? slot;
  const split = ({ folded, located }: Layers): Steps => combineSteps(folded, located, findPart);
  return [split(v4), split(v6)];
}

/** Gives large providers slots of their own. Rules, listed resolvers and unknown clients keep theirs. */
function splitProviders(
  { map, asn }: FoldInput,
  slots: Slot[],
  v4: Steps,
  v6: Steps,
): [Steps, Steps] {
  if (!map.splitsProviders || asn === null) return [v4, v6];

  const numbers = Uint32Array.from(asn.records, (record) => record.asn || NONE);
  const asnsV4 = stepsOfDatabase(asn, 4, numbers, NONE);
  const asnsV6 = stepsOfDatabase(asn, 6, numbers, NONE);
  const places = slots.map(({ name, layer }) =>
    layer >= geoLayers.CONTINENT && layer <= geoLayers.CITY ? name : "",
  );
  const room = Math.max(0, REGION_COUNT_MAX - slots.length);

  const bySlot: Map<number, number>[] = [];
  for (const { slot, parent, asn: number } of chooseProviders(v4, asnsV4, places).slice(0, room)) {
    (bySlot[slot] ??= new Map()).set(number, slots.length);
    slots.push({ name: nameProviderRegion(parent, number), layer: slots[slot]!.layer, parent });
  }

  const findSlot = (slot: number, number: number): number => bySlot[slot]?.get(number) ?? slot;
  return [combineSteps(v4, asnsV4, findSlot), combineSteps(v6, asnsV6, findSlot)];
}

/** `otherwise` applies where the database or `slots` has no value. */
export function stepsOfDatabase(
  database: WalkedDatabase | null,
  family: 4 | 6,
  slots: Uint32Array,
  otherwise: number,
): Steps {
  const empty = { highs: new Uint32Array(0), lows: null, lengths: new Uint8Array(0) };
  if (database === null) return stepsOf(empty, () => otherwise, otherwise);
  const isV4 = family === 4;
  const records = isV4 ? database.v4Records : database.v6Records;
  const networks = {
    highs: isV4 ? database.v4Starts : database.v6High,
    lows: isV4 ? null : database.v6Low,
    lengths: isV4 ? database.v4Lengths : database.v6Lengths,
  };
  const valueAt = (i: number): number => {
    const slot = slots[records[i]!]!;
    return slot === NONE ? otherwise : slot;
  };
  return stepsOf(networks, valueAt, otherwise);
}

/** Sorted by code units; `default` is always there (B3). */
function usedNames(slots: readonly Slot[], families: readonly Steps[]): readonly string[] {
  const used = new Uint8Array(slots.length);
  used[DEFAULT_SLOT] = 1;
  for (const { values } of families) {
    for (let i = 0; i < values.size; i += 1) used[values.items[i]!] = 1;
  }
  return [...new Set(slots.filter((_, i) => used[i] === 1).map((s) => s.name))].toSorted(
    byCodeUnit,
  );
}

function byCodeUnit(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

function regionOfPath(path: string, point: Placement["point"]): Region {
  const latitude = point?.latitude ?? null;
  return { name: path, location: path, latitude, longitude: point?.longitude ?? null };
}

function leavesOf(cover: Cover, words: readonly number[]): Uint32Array {
  const leaves = new Uint32Array(cover.values.length);
  for (let i = 0; i < leaves.length; i += 1) {
    leaves[i] = words[cover.values[i]!]! | (cover.lengths[i]! << 16);
  }
  return leaves;
}
