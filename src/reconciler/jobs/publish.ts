// SPDX-License-Identifier: Apache-2.0
/**
 * Carries out a `publish` effect of the core: puts its zones, maps and steering into the table,
 * logs the result, and reports it to the core.
 */

import type { Fault } from "../../base/common/faults.ts";
import { sha256 } from "../../base/system/digest.ts";
import { freeBuffers } from "../../base/system/garbage.ts";
import { nameFromText, nameToText } from "../../dns/protocol/names.ts";
import type { PlanLayout } from "../../runtime/dataplane/plan-layout.ts";
import { type Publisher, publish } from "../../runtime/dataplane/publisher.ts";
import { buildSteering } from "../../serving/table/build/build-steering.ts";
import { digestText } from "../../serving/table/digest.ts";
import { apexAt } from "../../serving/table/find-zone.ts";
import type { TableChange } from "../../serving/table/patch-draft.ts";
import { currentEpoch } from "../../serving/table/publish.ts";
import { listUnfitMaps, type UnfitMap } from "../../serving/table/room.ts";
import {
  allHeaders,
  apexKey,
  findHeaderRef,
  type TableImage,
} from "../../serving/table/table-image.ts";
import { encodeAccess, hasAccess, isPrivateZone } from "../../serving/table/zone-access.ts";
import { findZoneByApex } from "../../steering/resource/changes.ts";
import { findQueryRules } from "../../steering/resource/query-rules.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import type { PublishEffect } from "../core/effect.ts";
import type { PublicationDone } from "../core/event.ts";
import { sortWaitingBySize } from "../core/signed-zones.ts";
import type { CoreView, ZoneRecord } from "../core/state.ts";
import { logFaults } from "./log-faults.ts";
import type { LoopParts } from "./parts.ts";
import { listZonesNotKept } from "./table-zones.ts";

export type PublicationReport = Pick<PublicationDone, "faults" | "unchanged" | "unfitMaps">;

/** `fill` writes the plans of new steering, before the new root is in force. */
export function publishTable(
  parts: LoopParts,
  effect: PublishEffect,
  fill: (layout: PlanLayout) => void,
): PublicationReport {
  const { publisher, log, onTableChanged } = parts;
  const { steering, revision, put } = effect;
  // The epoch is the number of the table in force. It stays if a publication changes nothing.
  const epochBefore = currentEpoch(publisher.memory.control);
  const result = publishEffect(publisher, effect, {
    remove: listZonesToRemove(parts, effect),
    fill,
  });
  // A result without `epoch` is the list of faults that refused the publication.
  if (!("epoch" in result)) {
    parts.last.refused += 1;
    const unfitMaps = listUnfitMaps(publisher.image, steering?.maps ?? []);
    const faults = result.map((fault) =>
      addShortageCause(fault, parts.core.publishing?.put ?? [], unfitMaps),
    );
    logFaults(log, "publication refused", faults);
    return { faults, unfitMaps };
  }

  freeMaps(effect);
  if (result.epoch === epochBefore) {
    // The table is the same, but its plan rows may have other plans.
    if (steering !== null) onTableChanged();
    return { faults: [], unchanged: true };
  }

  const { epoch, placedOctets: octets } = result;
  parts.last.publications += 1;
  parts.last.placedOctets = octets;
  const digest = digestText(result.digest);
  const { zoneCount: zones } = publisher.image;
  log.info({ epoch, revision, digest, zones, changed: put.length, octets }, "table published");
  onTableChanged();
  return { faults: [] };
}

/**
 * Frees the octets of published maps. A map takes megabytes, and later publications find it in the
 * table by its digest.
 */
export function freeMaps({ steering }: PublishEffect): void {
  for (const { octets } of steering?.maps ?? []) freeBuffers(octets);
}

/**
 * Frees the octets of removed maps, which may never have reached the table. An idle thread collects
 * no garbage, and the next map may need the memory.
 */
export function freeRemovedMaps({ maps }: CoreView, wanted: DesiredState): void {
  const ids = new Set(wanted.maps.map(({ id }) => id));
  for (const [id, { built }] of maps) {
    if (built !== null && !ids.has(id)) freeBuffers(built.octets);
  }
}

/**
 * Adds the likely cause to a TABLE_FULL fault. The table itself knows only the last piece that it
 * found no room for.
 */
function addShortageCause(
  fault: Fault,
  put: readonly ZoneRecord[],
  unfitMaps: readonly UnfitMap[],
): Fault {
  if (fault.key !== "TABLE_FULL") return fault;
  const map = unfitMaps[0];
  if (map !== undefined) return { ...fault, detail: `map ${map.id}: ${map.reason}` };

  const largest = sortWaitingBySize(put).at(-1);
  if (largest === undefined) return fault;
  const zone = `${largest.record.zone.apex} with ${Math.ceil(largest.size / 1024)} KiB`;
  return { ...fault, detail: `${fault.detail}; the largest unpublished zone is ${zone}` };
}

/** Publishes the contents of an effect. Commands without a server use this too. */
export function publishEffect(
  publisher: Publisher,
  effect: PublishEffect,
  extras: Pick<Parameters<typeof publish>[1], "remove" | "fill"> = {},
): ReturnType<typeof publish> {
  const { steering, revision, put } = effect;
  // `hold` lists the zones that get a placeholder.
  const hold = toWireNames(effect.hold);
  const zones = { ...extras, revision, put, hold, access: encodeAccessLists(effect.access) };
  if (steering === null) return publish(publisher, zones);

  const { state, maps, ...plans } = steering;
  const { value, faults } = buildSteering(state, maps, sha256, publisher.steering);
  if (value === null) return faults;
  return publish(publisher, { ...zones, maps, steering: value, plans });
}

function toWireNames(apexes: readonly string[]): Uint8Array[] {
  return apexes.flatMap((apex) => nameFromText(apex) ?? []);
}

/** Encodes the `allowQuery` of each zone for the table, by the key of its apex. */
function encodeAccessLists(zones: readonly Zone[]): NonNullable<TableChange["access"]> {
  // Zones that take their list from `zoneDefaults` or from a catalog share one.
  const lists = new Map<unknown, Uint8Array>();
  return new Map(
    zones.map(({ apex: text, transfer }) => {
      const allowQuery = findQueryRules(transfer);
      if (!lists.has(allowQuery)) lists.set(allowQuery, encodeAccess(allowQuery));
      const apex = nameFromText(text)!;
      return [apexKey(apex), { apex, list: lists.get(allowQuery)! }];
    }),
  );
}

/** The apexes of the zones that the table has with another `allowQuery`, which was changed while the server was stopped. */
export function findOtherAccess(image: TableImage, state: DesiredState): string[] {
  const { views } = image;
  // The candidates are the zones that are private in the configuration, or in the table.
  const candidates = new Set<Zone>();
  for (const zone of state.zones) if (findQueryRules(zone.transfer)) candidates.add(zone);
  for (const header of allHeaders(image)) {
    if (!isPrivateZone(views, header)) continue;
    const zone = findZoneByApex(state, nameToText(apexAt(views, header)));
    if (zone) candidates.add(zone);
  }

  const differing: string[] = [];
  for (const { apex, list } of encodeAccessLists([...candidates]).values()) {
    const header = findHeaderRef(image, apex);
    const isInTable = header !== 0;
    if (isInTable && !hasAccess(views, header, list)) differing.push(nameToText(apex));
  }
  return differing;
}

/** The zones in `remove`, or with a `keep` list all that are not in it. */
function listZonesToRemove(
  { core, publisher: { image } }: LoopParts,
  { keep, remove }: PublishEffect,
): readonly Uint8Array[] {
  if (keep === null) return toWireNames(remove);
  // `absent` has the configured zones that the table lacks. If the table has exactly as many zones
  // as the rest, it has no others, and a million need not be compared.
  const hasOthers = image.zoneCount !== core.zones.size - core.zones.absent.size;
  return hasOthers ? listZonesNotKept(image, new Set(keep)) : [];
}
