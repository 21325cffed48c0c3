// SPDX-License-Identifier: Apache-2.0
/** The records of a produced catalog (RFC 9432 §4) as rows of the store, and the row of its state. */
import { hash } from "node:crypto";
import { Type } from "../../dns/protocol/iana.ts";
import { nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { rdatasFromText } from "../../dns/protocol/rdata-text.ts";
import { serialNewer } from "../../dns/zone/serial.ts";
import { labelsOf, zoneTest } from "../../steering/resource/name-pattern.ts";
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
 * `filling`: it lacks members, and is not served, since a secondary would remove those zones.
 * `removed`: it has no records, and `serial` was its last.
 */
export type CatalogState =
  | { readonly phase: "filling" | "complete" }
  | { readonly phase: "removed"; readonly serial: number };

export function readStates(reader: StoreReader): ReadonlyMap<string, CatalogState> {
  const rows = reader.list(CATALOGS_SCOPE);
  return new Map(rows.map(({ key, value }) => [key, JSON.parse(Buffer.from(value).toString())]));
}

export function putState(apex: string, state: CatalogState): Write {
  const value = new TextEncoder().encode(JSON.stringify(state));
  return { kind: "put", scope: CATALOGS_SCOPE, key: apex, value };
}

/**
 * For a store that has replaced `old`: its catalog `apex` gets a newer serial than that one had, now or
 * when it is produced. Its members follow from the zones.
 */
export function writesOfLaterSerial(reader: StoreReader, old: StoreReader, apex: string): Write[] {
  const stateIn = (store: StoreReader) => {
    const state = readStates(store).get(apex);
    const serial =
      state?.phase === "removed" ? state.serial : readZoneHead(store, zoneScope(apex)).serial;
    return state && { phase: state.phase, serial };
  };
  const { serial } = stateIn(old)!;
  const now = stateIn(reader);
  if (now !== undefined && serialNewer(now.serial, serial)) return [];
  const isProduced = now !== undefined && now.phase !== "removed";
  return [
    isProduced
      ? putSerial(zoneScope(apex), nextCount(serial))
      : putState(apex, { phase: "removed", serial }),
  ];
}

/** Refresh, retry, expire. A lost NOTIFY costs minutes; an expired catalog would stop all changes. */
const TIMERS = "300 60 2147483647";

/** §4.1, §4.2.1: TTLs mean nothing, and the NS only makes it a zone. */
export function writesOfNewCatalog(apex: string, serial: number): Write[] {
  const set = (name: string, type: number, text: string) => {
    const owner = nameFromText(name, nameFromText(apex)!)!;
    return { owner, type, ttl: 0, rdatas: rdatasFromText(type, [text])! };
  };
  return writesOfNewZone(apex, [
    set("@", Type.SOA, `invalid. invalid. ${serial} ${TIMERS} 0`),
    set("@", Type.NS, "invalid."),
    set("version", Type.TXT, '"2"'),
  ]);
}

/** Depends on the name alone: with another label a secondary would drop the zone and fetch it again (§5.4). */
export function memberId(zone: string): string {
  return hash("sha1", nameFromText(zone)!);
}

/** A forwarded zone has no data, and a secondary would serve a received catalog as a plain zone. */
function isMember({ zones, exceptZones }: ProducedCatalog, zone: Zone): boolean {
  if (zone.forward !== undefined || zone.transfer.catalog !== null) return false;
  const labels = labelsOf(nameFromText(zone.apex)!);
  return zoneTest(zones)(labels) && !zoneTest(exceptZones)(labels);
}

/** The rows that differ from what the catalog should say of `name`. `zone` is that zone, if it exists. */
export function writesOfMember(
  reader: StoreReader,
  catalog: ProducedCatalog,
  name: string,
  zone: Zone | undefined,
): Write[] {
  const scope = zoneScope(catalog.apex);
  const owner = nameFromText(`${memberId(name)}.zones.${catalog.apex}`)!;
  const isListed = zone !== undefined && isMember(catalog, zone);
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

/** The zones that a page of rows lists, and the key after which the next page begins; null at the end. */
export function readMembers(
  reader: StoreReader,
  apex: string,
  page: { readonly after: string; readonly limit: number },
): { readonly zones: readonly string[]; readonly next: string | null } {
  const rows = reader.list(zoneScope(apex), RRSET_KEYS, page);
  const pointers = rows.map(decodeRRset).filter(({ type }) => type === Type.PTR);
  const zones = pointers.flatMap(({ rdatas }) => rdatas.map((one) => nameToText(one)));
  return { zones, next: rows.length < page.limit ? null : rows.at(-1)!.key };
}
