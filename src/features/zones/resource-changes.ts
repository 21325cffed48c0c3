// SPDX-License-Identifier: Apache-2.0
/**
 * Creates, changes and deletes zones. Each request first makes a `Plan`, the rows that it would
 * write (resource-plans.ts). `commitPlan` then reviews the plan, and stores it in one transaction.
 * The row of a zone holds its properties: the settings, and the attributes, which are free texts of
 * clients. "The files" are the configuration files.
 *
 * Invariants
 *   fresh-zone       A new zone has none of the records and steered names of an earlier zone of its name.
 *                    Its serial is newer, so that secondaries do not keep the earlier zone.
 *   one-home         The API can change only the attributes of a zone that comes from the files or from a
 *                    catalog. Otherwise two places would define its settings. The exception is a zone that
 *                    the API has created and `azimuth export` has written to the files.
 */

import { sameValue } from "../../base/common/same-value.ts";
import { estimateNewZone } from "../../base/system/budget/estimates.ts";
import { orderChange, withWork } from "../../base/system/budget/work.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import { putStoredZone } from "../../reconciler/desired/stored-zone-rows.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { recordDeletion } from "../../state/merge/settings/zone-row.ts";
import { restoreNotes } from "../../state/store/removal-rows.ts";
import { readZoneHead, zoneScope } from "../../state/store/zone-rows.ts";
import { findZoneByApex } from "../../steering/resource/changes.ts";
import { hasPrimaries } from "../../steering/resource/zone-settings.ts";
import { measureGivenRecords, refuseOversized } from "./given-records.ts";
import { prepareOrphanDeletion } from "./prune.ts";
import { copyFileRecords, describeFileVersion, type FileCopy, planRemoval } from "./removal.ts";
import {
  describeZone,
  makeZoneRefusal,
  type NewZone,
  type ZoneFailure,
  type ZoneOptions,
  type ZoneOutcome,
  type ZoneProperties,
} from "./resource.ts";
import {
  checkProperties,
  INVALID_SETTINGS,
  refuseForeignZone,
  refuseMissing,
  serialRow,
} from "./resource-checks.ts";
import { commitPlan } from "./resource-commit.ts";
import {
  planApiZoneChange,
  planAttributeChange,
  planExportedZoneChange,
  planPrimary,
  planRestoredPrimary,
  planSecondary,
  removeRecords,
  removeSteeredNames,
} from "./resource-plans.ts";

export async function createZone(
  host: Host,
  apex: string,
  zone: NewZone,
  options: ZoneOptions = {},
): Promise<ZoneOutcome> {
  const request = { ...zone, sizeMax: host.memory.table.u8.length };
  const oversized = refuseOversized(nameFromText(apex)!, request);
  if (oversized !== null) return oversized;

  const order = orderChange(apex, estimateNewZone(measureGivenRecords(request)));
  return withWork(order, () => commitNewZone(host, apex, request, options));
}

function commitNewZone(host: Host, apex: string, request: NewZone, options: ZoneOptions) {
  // `present` is the existing zone of this name, if any. `commitPlan` calls this function again
  // after a conflict.
  return commitPlan(host, apex, options, (present) => {
    // A catalog that this server produces is among the zones only when it has records.
    const { catalogs = [] } = host.configuration.desired();
    if (present !== undefined || catalogs.some((catalog) => catalog.apex === apex))
      return { outcome: "exists", reason: `The zone ${apex} exists already` };

    const { settings = {}, attributes = {}, ...records } = request;
    const checked = checkProperties(host, apex, { settings, attributes });
    if ("outcome" in checked) return checked;
    const { restores } = options;
    if (!hasPrimaries(settings))
      return restores
        ? planRestoredPrimary(host, checked, restores)
        : planPrimary(host, checked, records);

    const recordsField = (["sets", "text", "nameservers"] as const).find(
      (key) => records[key]?.length,
    );
    if (recordsField === undefined) {
      const plan = planSecondary(host, checked);
      return restores ? { ...plan, writes: [...plan.writes, restoreNotes(apex, restores)] } : plan;
    }

    const detail = "cannot be combined with primaries, from which a secondary gets its records";
    return makeZoneRefusal(INVALID_SETTINGS, [
      { field: recordsField === "sets" ? "records" : recordsField, detail },
    ]);
  });
}

export function changeZone(
  host: Host,
  apex: string,
  edit: (current: ZoneProperties) => ZoneProperties,
  options: ZoneOptions = {},
): Promise<ZoneOutcome> {
  return commitPlan(host, apex, options, (zone) => {
    if (zone === undefined) return refuseMissing(apex);

    const current = describeZone(host, zone);
    if (options.ifMatch !== undefined && !options.ifMatch.includes(current.tag)) {
      const reason = `The settings have changed since you read them: their ETag is now ${current.tag}`;
      return { outcome: "conflict", reason };
    }

    const checked = checkProperties(host, apex, edit(current));
    if ("outcome" in checked) return checked;

    const { settings, attributes } = checked.row;
    const keepsSettings = sameValue(settings, current.settings);
    if (keepsSettings && sameValue(attributes, current.attributes))
      return { zone, resource: current, writes: [] };

    if (zone.isFromApi) return planApiZoneChange(host, zone, current, checked, options);
    // The zone comes from the files or from a catalog, so its settings cannot be changed freely
    // (one-home).
    return keepsSettings
      ? planAttributeChange(host, zone, attributes)
      : planExportedZoneChange(host, zone, current, checked);
  });
}

/** How often the records of a file are copied, if they change meanwhile. */
const COPIES_MAX = 3;
const NOT_COPIED: ZoneFailure = {
  outcome: "unavailable",
  reason: "The zone kept changing while its records were saved for an undo: try again",
};

/** The records of a file are copied only when nothing else refuses the deletion. */
export async function deleteZone(
  host: Host,
  apex: string,
  options: Omit<ZoneOptions, "also"> = {},
): Promise<ZoneOutcome> {
  let outcome = await commitDeletion(host, apex, options);
  for (let i = 0; i < COPIES_MAX && outcome === NOT_COPIED; i += 1) {
    const zone = findZoneByApex(host.configuration.desired(), apex);
    if (zone === undefined) return refuseMissing(apex);

    const copy = await copyFileRecords(host, zone);
    if ("outcome" in copy) return copy;
    outcome = await commitDeletion(host, apex, options, copy);
  }
  return outcome;
}

async function commitDeletion(
  host: Host,
  apex: string,
  options: ZoneOptions,
  fileCopy?: FileCopy,
): Promise<ZoneOutcome> {
  let lacksCopy = false;
  // The titles of the resources that are deleted with the zone. Each attempt of the commit sets
  // them anew.
  let pruned: readonly string[] = [];
  // The rows that other services delete with the zone and, with `prunes`, the orphans: the steering
  // that only this zone uses.
  const prepareOtherRows = async () => {
    if (lacksCopy && !options.dryRun) return NOT_COPIED;

    const rows = await host.services.rowsOfDeletion(apex);
    if (!options.prunes) return rows;

    const orphans = await prepareOrphanDeletion(host, apex, options);
    if ("outcome" in orphans) return orphans;
    pruned = orphans.titles;
    return {
      reads: [...rows.reads, ...orphans.reads],
      writes: [...rows.writes, ...orphans.writes],
    };
  };

  const outcome = await commitPlan(host, apex, { ...options, also: prepareOtherRows }, (zone) => {
    if (zone === undefined) return refuseMissing(apex);

    // Only a zone that the API has created can be deleted here, even if it was exported since
    // (one-home).
    const current = describeZone(host, zone);
    const oldRow = host.storedZones.rowOf(apex);
    if (!zone.isFromApi && !oldRow?.exported) return refuseForeignZone(host, current, "remove it");

    const head = readZoneHead(host.store.reader, zoneScope(apex));
    // The store has the latest serial, unless the zone has no rows (`head.file` is null).
    const serial = head.file === null ? current.serial : head.serial;
    if ((options.serial ?? serial) !== serial) {
      return {
        outcome: "conflict",
        reason: `The zone has the serial ${serial}, but the request expects ${options.serial}`,
      };
    }

    // The row stays, without settings, and notes the deletion. An exported zone would otherwise
    // come back from the files.
    const deletion = recordDeletion(oldRow);
    const row = putStoredZone(apex, { settings: null, attributes: {}, ...deletion });
    const steering = removeSteeredNames(host, apex);
    const fileVersion = describeFileVersion(host, zone);
    lacksCopy = fileVersion !== null && fileVersion !== fileCopy?.version;
    return {
      zone: undefined,
      resource: { ...current, serial },
      removal: planRemoval(host, zone, fileVersion === null ? undefined : fileCopy),
      writes: [row, ...removeRecords(host, apex), ...steering.writes],
      reads: [serialRow(apex), steering.range],
    };
  });
  return outcome.outcome === "done" && options.prunes ? { ...outcome, pruned } : outcome;
}
