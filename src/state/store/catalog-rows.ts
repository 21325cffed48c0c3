// SPDX-License-Identifier: Apache-2.0
/**
 * Stores a catalog zone that this server produces (RFC 9432 §4): its records as RRset rows of the
 * store, and one row with its state.
 */
import { hash } from "node:crypto";
import { Type } from "../../dns/protocol/iana.ts";
import { nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { rdatasFromText } from "../../dns/protocol/rdata-text.ts";
import { serialNewer } from "../../dns/zone/serial.ts";
import { findMembership } from "../../steering/resource/catalog-membership.ts";
import type { ProducedCatalog, Zone } from "../../steering/resource/types.ts";
import type { StoreReader } from "./reader.ts";
import { nextCount, type Write } from "./transaction.ts";
import {
  baseOf,
  decodeRRset,
  putRRset,
  putSerial,
  RRSET_KEYS,
  readZoneHead,
  rowKey,
  writesOfNewZone,
  zoneScope,
} from "./zone-rows.ts";

/** The key of a row is the apex of a catalog. */
export const CATALOGS_SCOPE = "catalogs";

/**
 * `filling`: it still lacks members, and is not served, since a secondary would remove those zones.
 * `removed`: it has no records, and `serial` was its last serial.
 */
export type CatalogState =
  | { readonly phase: "filling" | "complete" }
  | { readonly phase: "removed"; readonly serial: number };

export function readCatalogStates(reader: StoreReader): ReadonlyMap<string, CatalogState> {
  const rows = reader.list(CATALOGS_SCOPE);
  return new Map(rows.map(({ key, value }) => [key, JSON.parse(Buffer.from(value).toString())]));
}

export function putCatalogState(apex: string, state: CatalogState): Write {
  const value = new TextEncoder().encode(JSON.stringify(state));
  return { kind: "put", scope: CATALOGS_SCOPE, key: apex, value };
}

/**
 * After the store `old` has been replaced, returns the writes that give the catalog `apex` a newer
 * serial than it had there, at once or when it is next produced. Its members need no writes, since
 * they follow from the zones.
 */
export function writesOfLaterSerial(reader: StoreReader, old: StoreReader, apex: string): Write[] {
  const readPhaseAndSerial = (store: StoreReader) => {
    const state = readCatalogStates(store).get(apex);
    const serial =
      state?.phase === "removed" ? state.serial : readZoneHead(store, zoneScope(apex)).serial;
    return state && { phase: state.phase, serial };
  };

  const { serial } = readPhaseAndSerial(old)!;
  const current = readPhaseAndSerial(reader);
  if (current !== undefined && serialNewer(current.serial, serial)) return [];

  const isProduced = current !== undefined && current.phase !== "removed";
  return [
    isProduced
      ? putSerial(zoneScope(apex), nextCount(serial))
      : putCatalogState(apex, { phase: "removed", serial }),
  ];
}

/** Refresh, retry, expire. A lost NOTIFY costs minutes; an expired catalog would stop all changes. */
const TIMERS = "300 60 2147483647";

/**
 * Returns the writes for an empty catalog. Its TTLs mean nothing, and the NS record only makes it a
 * valid zone (§4.1, §4.2.1).
 */
export function writesOfNewCatalog(apex: string, serial: number): Write[] {
  // `name` is relative to the apex.
  const createRRset = (name: string, type: number, text: string) => {
    const owner = nameFromText(name, nameFromText(apex)!)!;
    return { owner, type, ttl: 0, rdatas: rdatasFromText(type, [text])! };
  };
  return writesOfNewZone(apex, [
    createRRset("@", Type.SOA, `invalid. invalid. ${serial} ${TIMERS} 0`),
    createRRset("@", Type.NS, "invalid."),
    createRRset("version", Type.TXT, '"2"'),
  ]);
}

/**
 * Returns the label of a member zone. It depends on the name alone, because with another label a
 * secondary would drop the zone and fetch it again (§5.4).
 */
export function memberId(zone: string): string {
  return hash("sha1", nameFromText(zone)!);
}

/**
 * Returns the writes that bring the catalog's records for the zone `name` up to date. `zone` is
 * that zone, if it exists.
 */
export function writesOfMember(
  reader: StoreReader,
  catalog: ProducedCatalog,
  name: string,
  zone: Zone | undefined,
): Write[] {
  const membership = zone && findMembership(catalog, zone);
  if (membership === "undecided") return [];

  const scope = zoneScope(catalog.apex);
  const owner = nameFromText(`${memberId(name)}.zones.${catalog.apex}`)!;
  const isListed = zone !== undefined && membership === "listed";
  const groups = isListed ? (zone.transfer.catalogGroups ?? []) : [];
  const texts = groups.map((group) => Uint8Array.of(group.length, ...Buffer.from(group)));

  const wanted = [
    { owner, type: Type.PTR, ttl: 0, rdatas: isListed ? [nameFromText(name)!] : [] },
    { owner: nameFromText("group", owner)!, type: Type.TXT, ttl: 0, rdatas: texts },
  ];

  return wanted.flatMap((rrset) => {
    const key = rowKey(rrset);
    const value = reader.get({ scope, key })?.value;
    const present = value ? decodeRRset({ key, value }) : null;
    return baseOf(present) === baseOf(rrset) ? [] : [putRRset(scope, { ...rrset, base: "" })];
  });
}

/**
 * Reads one page of a catalog's member zones. `next` is the key after which the next page begins,
 * or null at the end.
 */
export function readCatalogMembers(
  reader: StoreReader,
  apex: string,
  page: { readonly after: string; readonly limit: number },
): { readonly zones: readonly string[]; readonly next: string | null } {
  const rows = reader.list(zoneScope(apex), RRSET_KEYS, page);
  const pointers = rows.map(decodeRRset).filter(({ type }) => type === Type.PTR);
  const zones = pointers.flatMap(({ rdatas }) => rdatas.map((rdata) => nameToText(rdata)));
  return { zones, next: rows.length < page.limit ? null : rows.at(-1)!.key };
}
