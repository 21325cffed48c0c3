// SPDX-License-Identifier: Apache-2.0
/**
 * Reads new versions of catalogs from the table, and decides whether each replaces the last good
 * list of members. The invariants and terms are those of catalogs.ts.
 */

import { sameOctets } from "../../base/common/octets.ts";
import { estimateCatalog, estimateZones } from "../../base/system/budget/estimates.ts";
import { explainShortage } from "../../base/system/budget/room.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import { serialNewer } from "../../dns/zone/serial.ts";
import type { TableViews } from "../../serving/table/reader.ts";
import type { ZoneHeader } from "../../serving/table/table-image.ts";
import { readZoneRRsets, sourceZone } from "../../serving/table/zone-records.ts";
import { type CatalogMember, readCatalog } from "../../serving/transfer/catalog.ts";
import { findZoneByApex } from "../../steering/resource/changes.ts";
import { countGuarded, describeMassRemoval } from "../core/removals.ts";
import type { CatalogList } from "./catalog-file.ts";
import { type CatalogState, findCatalogTemplates } from "./catalog-state.ts";

/** Forgets removed catalogs, and reads those with a new version. Returns true if any member list has changed. */
export function readNewVersions(tracker: CatalogState, views: TableViews, root: number): boolean {
  let hasChanged = false;
  for (const apex of new Set([...tracker.lists.keys(), ...tracker.seen.keys()])) {
    if (findCatalogTemplates(tracker.given, apex) !== null) continue;
    tracker.seen.delete(apex);
    if (tracker.lists.delete(apex)) hasChanged = true;
  }

  for (const apex of tracker.apexes)
    if (readCatalogIfNew(tracker, apex, views, root)) hasChanged = true;
  return hasChanged;
}

/** Reads the catalog if the table has a new version of it. Returns true if its member list was replaced. */
function readCatalogIfNew(
  tracker: CatalogState,
  apex: string,
  views: TableViews,
  root: number,
): boolean {
  const { lists, seen, log } = tracker;
  const name = nameFromText(apex)!;
  const header = sourceZone(views, root, name);
  // A catalog without data keeps its last good members (G1).
  if (header === null) return false;

  const { serial, shardDigests } = header;
  const before = seen.get(apex);
  const isSeen = before?.serial === serial && sameOctets(before.digests, shardDigests);
  // An operator's confirmation is used up here. It holds only for the version that was held.
  const retry = tracker.retries.get(apex);
  tracker.retries.delete(apex);
  if (isSeen && retry === undefined) return false;
  const isConfirmed = isSeen && retry?.isConfirmed === true;

  const version = { serial, digests: shardDigests.slice() };
  const lastGood = lists.get(apex);
  // After a start, a version that is older than the saved state is ignored (G4).
  if (before === undefined && lastGood !== undefined && serialNewer(lastGood.serial, serial)) {
    seen.set(apex, { ...version, broken: null });
    return false;
  }

  const catalog = readWithinMemory(views, header, lastGood);
  if ("broken" in catalog) {
    seen.set(apex, { ...version, broken: catalog.broken, isHeld: "lacksMemory" in catalog });
    const text = "catalog cannot be used; its members stay as they were";
    log.warn({ zone: apex, serial, reason: catalog.broken }, text);
    return false;
  }

  const dropped = listDroppedMembers(tracker, apex, catalog.members);
  const holdReason = isConfirmed ? null : explainHold(tracker, dropped);
  seen.set(apex, { ...version, broken: holdReason, isHeld: holdReason !== null });
  const kept = holdReason === null ? [] : dropped;
  lists.set(apex, { serial, members: [...catalog.members, ...kept] });
  if (holdReason !== null) {
    const fields = { zone: apex, serial, code: "CONFIG_ZONES_REMOVED", reason: holdReason };
    log.warn(fields, "catalog would remove most zones; they stay in service");
  }
  return true;
}

/** Returns why the dropped members are kept: they are most of the zones, not counting those of the API (G5). Null if they may go. */
function explainHold({ given, memberships }: CatalogState, dropped: readonly CatalogMember[]) {
  const zoneCount = dropped.length === 0 ? 0 : countGuarded(given!) + memberships.length;
  const apexes = dropped.map(({ zone }) => zone);
  return describeMassRemoval(apexes, zoneCount);
}

/** A version whose new members do not fit counts as broken. It is held, so an operator's reload reads it again. */
function readWithinMemory(
  views: TableViews,
  header: ZoneHeader,
  lastGood: CatalogList | undefined,
) {
  const refuse = (shortage: string) => ({
    broken: `to serve its members, ${shortage}`,
    lacksMemory: true,
  });
  const readShortage = explainShortage(estimateCatalog(header.ownerCount));
  if (readShortage !== null) return refuse(readShortage);

  const catalog = readCatalog(header.apex.slice(), readZoneRRsets(views, header));
  if ("broken" in catalog) return catalog;

  const shortage = explainShortage(
    estimateZones(catalog.members.length - (lastGood?.members.length ?? 0)),
  );
  return shortage === null ? catalog : refuse(shortage);
}

/** Members of a catalog that neither its new version, nor another catalog, nor the configuration has. */
function listDroppedMembers(
  { lists, owned, given }: CatalogState,
  apex: string,
  members: readonly CatalogMember[],
): readonly CatalogMember[] {
  const others = [...lists].flatMap(([catalog, list]) => (catalog === apex ? [] : list.members));
  const listed = new Set([...members, ...others].map(({ zone }) => zone));
  return (lists.get(apex)?.members ?? []).filter(
    ({ zone }) => !listed.has(zone) && owned.has(zone) && !(given && findZoneByApex(given, zone)),
  );
}
