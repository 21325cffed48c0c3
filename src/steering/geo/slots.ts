// SPDX-License-Identifier: Apache-2.0
/**
 * Takes the input of a map, and gives a "slot", a provisional region, to each location of the
 * database, the feeds and the resolvers, and to each rule. build.ts turns the slots that are used
 * into regions.
 */

import type { Place } from "../../base/common/faults.ts";
import { reportMissingFields, reportMissingLocationFields } from "./fields.ts";
import { findFeedPlacePath, type Geofeed } from "./geofeed.ts";
import { type GeoLayer, geoLayers } from "./layers.ts";
import { NONE } from "./partition.ts";
import { layerOfPath, type Means, pathOfRecord, truncatePath } from "./regions.ts";
import { placeResolvers, type ResolverList } from "./resolvers.ts";
import { addMapFault, type Findings, type PrefixValue } from "./rules.ts";
import type { StateCodes } from "./states.ts";
import type { GeoRecord, MapRules, PlacedPop, WalkedDatabase } from "./types.ts";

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
export interface Slot {
  readonly name: string;
  readonly layer: GeoLayer;
  /**
   * For the region of a provider (one large AS within a place): the region that it was split from.
   */
  readonly parent?: string;
  /** For a network of dynamic records: the region that its clients would have without it. */
  readonly place?: string;
}

export const DEFAULT_SLOT = 0;
export const PRIVATE_SLOT = 1;

/**
 * Adds a slot for each location in the database, at the map's granularity. Returns the slot of each
 * record.
 */
export function addGeoSlots(input: FoldInput, slots: Slot[], findings: Findings): Uint32Array {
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
export function addFeedSlots(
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
export function addResolverSlots({ map, geo, resolvers }: FoldInput, slots: Slot[]): PrefixValue[] {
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
export function addRuleSlots(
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
export function findAsnSlots(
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
