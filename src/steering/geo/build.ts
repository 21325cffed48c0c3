// SPDX-License-Identifier: Apache-2.0
/**
 * Builds a map, which assigns every client address to a region. It *folds* geographic databases and
 * the operator's rules into one partition of the address space. Where layers overlap, the stronger
 * one wins:
 *
 *   default < continent < country < subdivision < city < geofeeds < resolvers < ASN < private < operator networks
 *
 * The first five come from one database with the most exact location of each network, so they form
 * one layer of disjoint networks. Networks of resolvers get the location of their users instead of
 * their own. Private blocks override ASNs, because a database that places 10.0.0.0/8 is wrong. A
 * network of a dynamic record is split by the places that it covers. A layer is held as `Steps`:
 * sorted start addresses, each with a value that lasts until the next start. A *path* names a
 * place, such as `EU/DE`.
 *
 * Invariants
 *   B1  Neighbours with the same region are merged before they become ECS scopes, and no scope
 *       covers a network with another answer (RFC 7871 §7.2.1).
 *   B2  The result depends on the contents of the input, not on the order of rules or records.
 *   B3  The regions are `default` and those that contain at least one network.
 */

import type { Place } from "../../base/common/faults.ts";
import { hasError } from "../../base/common/faults.ts";
import { nameProviderRegion } from "../../base/common/provider-region.ts";
import { isRecordRegion, namePlacedRegion } from "../../base/common/record-network.ts";
import { bad, good, type Result } from "../../base/common/result.ts";
import { reportMissingFields, reportMissingLocationFields } from "./fields.ts";
import { findFeedPlacePath, type Geofeed } from "./geofeed.ts";
import { type GeoLayer, geoLayers, leafValue, REGION_COUNT_MAX } from "./layers.ts";
import {
  type Cover,
  combineSteps,
  coverFromSteps,
  NONE,
  overlaySteps,
  type Steps,
  stepsFromNetworks,
  sweepSteps,
} from "./partition.ts";
import { type Placement, placeRules } from "./places.ts";
import { type Prefix, parsePrefix } from "./prefix.ts";
import { privatePrefixes } from "./private.ts";
import { chooseProviders } from "./providers.ts";
import {
  buildPathAliases,
  computeMeanCoordinates,
  layerOfPath,
  type Means,
  pathOfRecord,
  pointOfPath,
  truncatePath,
} from "./regions.ts";
import { placeResolvers, type ResolverList } from "./resolvers.ts";
import {
  addMapFault,
  type Findings,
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
  /** Networks of public resolvers, with the places of their users. */
  readonly resolvers?: Pick<ResolverList, "rows" | "uses">;
  /** Geofeeds. A later one overrides an earlier one. */
  readonly feeds?: readonly Pick<Geofeed, "rows">[];
  /** If absent, the codes of the states of large countries are used. */
  readonly stateCodes?: StateCodes;
  /** The position of the map in the configuration, for faults. */
  readonly place?: Place;
}

/**
 * A provisional region. While the map is built, each network has the index of a slot as its value.
 * Regions are numbered at the end, and slots with one name become one region.
 */
interface Slot {
  readonly name: string;
  readonly layer: GeoLayer;
  /**
   * For the region of a provider (one large AS within a place): the region that it was split from.
   */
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

/** The partition of one address family at three stages. */
interface Layers {
  /** The database and the geofeeds only. */
  readonly geo: Steps;
  /** All layers but the operator's networks. */
  readonly located: Steps;
  /** All layers. */
  readonly folded: Steps;
}

/**
 * Pure. It takes about half a second per million networks. Its faults are the rows MAP_… of the
 * catalogue.
 */
export function foldMap(input: FoldInput): Result<FoldedMap> {
  // The steps: add slots for all sources; stack the layers of each family; find the places of the
  // rules; split regions by record networks and providers; number the regions in use; cut the steps
  // into CIDR networks.
  const { map, geo } = input;
  const place = input.place ?? { file: "", line: 0, column: 0 };
  const findings: Findings = { faults: [], place, mapId: map.id };

  const slots: Slot[] = [
    { name: "default", layer: geoLayers.DEFAULT },
    { name: "default", layer: geoLayers.PRIVATE },
  ];
  const geoSlots = addGeoSlots(input, slots, findings);
  const asnRuleSlots = addRuleSlots("asn", map.asns, geoLayers.ASN, slots, findings);
  const netRuleSlots = addRuleSlots("net", map.networks, geoLayers.NETWORK, slots, findings);
  const slotByAsn = readAsnRules(map.asns, asnRuleSlots, findings);
  const nets = readNetworkRules(map.networks, netRuleSlots, findings);
  const asnSlots = findAsnSlots(input, slotByAsn, findings);
  const resolvers = addResolverSlots(input, slots);
  // By path: the mean coordinates, and the other spelling (subdivision by name or by code).
  const [means, aliases] = [
    computeMeanCoordinates(geo),
    buildPathAliases(geo, map.granularity, input.stateCodes),
  ];
  const lists = { feeds: addFeedSlots(input, means, aliases, slots), resolvers, nets };

  const v4 = foldFamily(input, 4, geoSlots, asnSlots, lists);
  const v6 = foldFamily(input, 6, geoSlots, asnSlots, lists);

  const slotPaths = slots.map((slot) => (slot.name === "default" ? "" : slot.name));
  const placed = placeRules({ map, pops: input.pops, means, v4, v6, slotPaths, findings });
  if (hasError(findings.faults)) return bad(findings.faults);

  const [stepsV4, stepsV6] = splitProviders(input, slots, ...splitRecordNetworks(slots, v4, v6));
  const byName = new Map(slots.map((slot) => [slot.name, slot]));
  const names = listUsedNames(slots, [stepsV4, stepsV6]);
  if (names.length > REGION_COUNT_MAX) {
    const detail = `the map has ${names.length} regions: choose a coarser granularity than ${map.granularity}`;
    addMapFault(findings, "MAP_REGIONS_TOO_MANY", detail);
    return bad(findings.faults);
  }

  const indexes = new Map(names.map((name, i) => [name, i]));
  // By slot: the index of its region and its layer, packed. An unused slot may get region 0.
  const leafWords = slots.map((slot) => leafValue(indexes.get(slot.name) ?? 0, slot.layer));
  // Maps tell apart all 32 bits of an IPv4 address, and the first 64 of an IPv6 address.
  const coverV4 = coverFromSteps(stepsV4, 32);
  const coverV6 = coverFromSteps(stepsV6, 64);

  // A region that was split off copies the location and coordinates of its `parent` or `place`.
  const buildRegion = (name: string): Region => {
    const { parent, place } = byName.get(name)!;
    if (parent !== undefined) return { ...buildRegion(parent), name, parent };
    if (place !== undefined) return { ...buildRegion(place), name };

    const alias = aliases.get(name);
    const region = placed.get(name) ?? regionOfPath(name, pointOfPath(name, means));
    return alias === undefined ? region : { ...region, alias };
  };

  const folded: FoldedMap = {
    regions: names.map(buildRegion),
    v4Starts: coverV4.highs,
    v4Leaves: buildLeaves(coverV4, leafWords),
    v6High: coverV6.highs,
    v6Low: coverV6.lows,
    v6Leaves: buildLeaves(coverV6, leafWords),
  };
  return good(folded, findings.faults);
}

/**
 * Adds a slot for each location in the database, at the map's granularity. Returns the slot of each
 * record.
 */
function addGeoSlots(input: FoldInput, slots: Slot[], findings: Findings): Uint32Array {
  const { map, geo } = input;
  if (geo === null) return new Uint32Array(0);
  reportMissingLocationFields(geo, map.granularity, findings);
  reportMissingIpv6(geo, findings);

  // A record without a place has the path "", and gets no slot.
  const byPath = new Map<string, number>([["", NONE]]);
  return Uint32Array.from(geo.records, (record) => {
    const path = pathOfRecord(record, map.granularity);
    const existing = byPath.get(path);
    if (existing !== undefined) return existing;
    byPath.set(path, slots.length);
    return slots.push({ name: path, layer: layerOfPath(path) }) - 1;
  });
}

/**
 * Returns the networks of each feed with their slots. They use the layers and the regions of the
 * database.
 */
function addFeedSlots(
  { map, feeds = [] }: FoldInput,
  means: Means,
  aliases: ReadonlyMap<string, string>,
  slots: Slot[],
): PrefixValue[][] {
  if (feeds.length === 0) return [];

  // Maps each spelling of a place to the path that the database uses.
  const knownPaths = new Map([...means.keys()].map((path) => [path, path]));
  for (const [path, alias] of aliases) if (!knownPaths.has(alias)) knownPaths.set(alias, path);
  // The slots so far that are places: the layers up to CITY.
  const byPath = new Map(
    slots.flatMap(({ name, layer }, i) => (layer <= geoLayers.CITY ? [[name, i] as const] : [])),
  );

  const byPlace = new Map<GeoRecord, number>();
  const addPlaceSlot = (place: GeoRecord): number => {
    const name = findFeedPlacePath(place, map.granularity, knownPaths);
    if (!byPath.has(name)) byPath.set(name, slots.push({ name, layer: layerOfPath(name) }) - 1);
    byPlace.set(place, byPath.get(name)!);
    return byPath.get(name)!;
  };

  return feeds.map(({ rows }) =>
    rows.map(({ prefix, place }) => ({ prefix, value: byPlace.get(place) ?? addPlaceSlot(place) })),
  );
}

/** The networks of resolvers, with slots for the places of their users at the map's granularity. */
function addResolverSlots({ map, geo, resolvers }: FoldInput, slots: Slot[]): PrefixValue[] {
  if (resolvers === undefined) return [];
  const byPath = new Map<string, number>();
  return placeResolvers(resolvers, geo, map.granularity).map(({ prefix, path }) => {
    const name = truncatePath(path, map.granularity);
    const value = byPath.get(name) ?? slots.push({ name, layer: geoLayers.RESOLVERS }) - 1;
    byPath.set(name, value);
    return { prefix, value };
  });
}

function reportMissingIpv6(database: WalkedDatabase, findings: Findings): void {
  if (database.v6High.length > 0) return;
  const detail = `the database of type ${database.databaseType} has no IPv6 networks`;
  addMapFault(findings, "MAP_DATABASE_NO_IPV6", detail);
}

/** Adds a slot for each rule, and returns the slots in the order of the rules. */
function addRuleSlots(
  kind: "net" | "asn",
  rules: readonly { readonly name: string }[],
  layer: GeoLayer,
  slots: Slot[],
  findings: Findings,
): readonly number[] {
  const names = new Set<string>();
  return rules.map((rule) => {
    const name = `${kind}/${rule.name}`;
    if (names.has(name)) addMapFault(findings, "MAP_RULE_TWICE", `${name} appears twice`);
    names.add(name);
    return slots.push({ name, layer }) - 1;
  });
}

/**
 * Returns the slot of each record of the ASN database, or NONE. Reports rules that cannot match.
 */
function findAsnSlots(
  input: FoldInput,
  byAsn: ReadonlyMap<number, number>,
  findings: Findings,
): Uint32Array {
  if (input.asn === null) {
    if (byAsn.size > 0)
      addMapFault(
        findings,
        "MAP_ASN_FILE_MISSING",
        `the map has rules for ${byAsn.size} AS numbers, but no ASN database`,
      );
    return new Uint32Array(0);
  }

  if (byAsn.size > 0) reportMissingIpv6(input.asn, findings);
  const seen = new Set(input.asn.records.map((record) => record.asn));
  // A record without an AS number has 0.
  const lacksAsns = seen.size === 0 || (seen.size === 1 && seen.has(0));
  if (lacksAsns && byAsn.size > 0) reportMissingFields(input.asn, ["asn"], findings);
  for (const asn of byAsn.keys()) {
    if (!lacksAsns && !seen.has(asn))
      addMapFault(findings, "MAP_ASN_UNSEEN", `AS${asn} is not in the ASN database`);
  }

  return Uint32Array.from(input.asn.records, (record) => byAsn.get(record.asn) ?? NONE);
}

/**
 * The layers that are lists of networks, each with its slot. `nets` are the operator's networks.
 */
interface Lists extends Readonly<Record<"resolvers" | "nets", readonly PrefixValue[]>> {
  readonly feeds: readonly (readonly PrefixValue[])[];
}

/**
 * Stacks the layers of one family, the weakest first. `geoSlots` and `asnSlots` give the slot of
 * each record of their database.
 */
function foldFamily(
  input: FoldInput,
  family: 4 | 6,
  geoSlots: Uint32Array,
  asnSlots: Uint32Array,
  { feeds, resolvers, nets }: Lists,
): Layers {
  const geo = feeds.reduce(
    (under, feed) => overlaySteps(under, stepsOfPrefixes(feed, family)),
    stepsOfDatabase(input.geo, family, geoSlots, DEFAULT_SLOT),
  );
  let folded = resolvers.length === 0 ? geo : overlaySteps(geo, stepsOfPrefixes(resolvers, family));
  // A map without ASN rules skips the costly pass over the ASN database.
  if (asnSlots.some((slot) => slot !== NONE)) {
    folded = overlaySteps(folded, stepsOfDatabase(input.asn, family, asnSlots, NONE));
  }
  const located = overlaySteps(folded, stepsOfPrefixes(privateList, family));
  return { geo, located, folded: overlaySteps(located, stepsOfPrefixes(nets, family)) };
}

/**
 * Splits each network of a dynamic record into one slot per place that it covers. Most policies of
 * the map have no row for that network, and need the place of each client, not that of most of the
 * network.
 */
function splitRecordNetworks(slots: Slot[], v4: Layers, v6: Layers): [Steps, Steps] {
  // By slot: the places that its network covers. Null if the slot is not that of a dynamic record.
  const placesBySlot = slots.map(({ name }) => (isRecordRegion(name) ? new Set<string>() : null));
  if (placesBySlot.every((places) => places === null)) return [v4.folded, v6.folded];

  // `under` is the slot that the address would have without the operator's networks.
  for (const { folded, located } of [v4, v6]) {
    sweepSteps(folded, located, (_high, _low, slot, under) =>
      placesBySlot[slot]?.add(slots[under]!.name),
    );
  }

  // By slot: the new slot for each of its places. A network in only one place keeps its name.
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

/**
 * Gives large providers slots of their own. Networks of rules, of listed resolvers and of unknown
 * clients are not split.
 */
function splitProviders(
  { map, asn }: FoldInput,
  slots: Slot[],
  v4: Steps,
  v6: Steps,
): [Steps, Steps] {
  if (!map.splitsProviders || asn === null) return [v4, v6];

  // The values of these steps are AS numbers, not slots.
  const asnByRecord = Uint32Array.from(asn.records, (record) => record.asn || NONE);
  const asnsV4 = stepsOfDatabase(asn, 4, asnByRecord, NONE);
  const asnsV6 = stepsOfDatabase(asn, 6, asnByRecord, NONE);
  // By slot: its path, or "" if it is not to be split.
  const places = slots.map(({ name, layer }) =>
    layer >= geoLayers.CONTINENT && layer <= geoLayers.CITY ? name : "",
  );
  const room = Math.max(0, REGION_COUNT_MAX - slots.length);

  // By slot and AS number: the new slot of that provider.
  const bySlot: Map<number, number>[] = [];
  for (const { slot, parent, asn: number } of chooseProviders(v4, asnsV4, places).slice(0, room)) {
    (bySlot[slot] ??= new Map()).set(number, slots.length);
    slots.push({ name: nameProviderRegion(parent, number), layer: slots[slot]!.layer, parent });
  }

  const findSlot = (slot: number, number: number): number => bySlot[slot]?.get(number) ?? slot;
  return [combineSteps(v4, asnsV4, findSlot), combineSteps(v6, asnsV6, findSlot)];
}

/**
 * Partitions one family by the database. `slots` gives each record's value, and `otherwise` fills
 * the gaps.
 */
export function stepsOfDatabase(
  database: WalkedDatabase | null,
  family: 4 | 6,
  slots: Uint32Array,
  otherwise: number,
): Steps {
  const empty = { highs: new Uint32Array(0), lows: null, lengths: new Uint8Array(0) };
  if (database === null) return stepsFromNetworks(empty, () => otherwise, otherwise);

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
  return stepsFromNetworks(networks, valueAt, otherwise);
}

/** Lists the region names that some network has, and `default` (B3), sorted by code units. */
function listUsedNames(slots: readonly Slot[], families: readonly Steps[]): readonly string[] {
  const used = new Uint8Array(slots.length);
  used[DEFAULT_SLOT] = 1;
  for (const { values } of families) {
    for (let i = 0; i < values.size; i += 1) used[values.items[i]!] = 1;
  }
  return [...new Set(slots.filter((_, i) => used[i] === 1).map((slot) => slot.name))].toSorted(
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

/**
 * Packs a leaf for each network: the region in bits 0..15, the prefix length in bits 16..23, and
 * the layer above them. `leafWords` has region and layer by slot.
 */
function buildLeaves(cover: Cover, leafWords: readonly number[]): Uint32Array {
  const leaves = new Uint32Array(cover.values.length);
  for (let i = 0; i < leaves.length; i += 1) {
    leaves[i] = leafWords[cover.values[i]!]! | (cover.lengths[i]! << 16);
  }
  return leaves;
}
