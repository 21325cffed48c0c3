// SPDX-License-Identifier: Apache-2.0
/**
 * Creates, changes and deletes zones. Each request first makes a `Plan`, the rows that it would
 * write. `commitPlan` then reviews the plan, and stores it in one transaction. The row of a zone
 * holds its properties: the settings, and the attributes, which are free texts of clients. "The
 * files" are the configuration files.
 *
 * Invariants
 *   fresh-zone       A new zone has none of the records and steered names of an earlier zone of its name.
 *                    Its serial is newer, so that secondaries do not keep the earlier zone.
 *   one-home         The API can change only the attributes of a zone that comes from the files or from a
 *                    catalog. Otherwise two places would define its settings. The exception is a zone that
 *                    the API has created and `azimuth export` has written to the files.
 */

import { randomBytes } from "node:crypto";
import { resolve } from "node:path";
import { NEW_RECORDS_MAX } from "../../base/common/new-zone.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { estimateNewZone } from "../../base/system/budget/estimates.ts";
import { requireRoom } from "../../base/system/budget/room.ts";
import { orderChange, withWork } from "../../base/system/budget/work.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import type { RRset } from "../../dns/zone/records.ts";
import { serialNewer } from "../../dns/zone/serial.ts";
import {
  decodeStoredZone,
  putStoredZone,
  type StoredZone,
  ZONES_SCOPE,
} from "../../reconciler/desired/stored-zone-rows.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { finishInSlices } from "../../runtime/http/work-queue.ts";
import { computeSignatureBudget, describeBudgetExcess } from "../../serving/sign/budget.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import { copiedRRsets, sourceZone } from "../../serving/table/zone-records.ts";
import { measureZone } from "../../serving/table/zone-volume.ts";
import { signingOf } from "../../state/config/node/section.ts";
import { hasSameRole, recordSettingsEdit } from "../../state/merge/settings/field-changes.ts";
import { withFields } from "../../state/merge/settings/fields.ts";
import {
  changedFields,
  inheritZoneDeletion,
  recordZoneDeletion,
} from "../../state/merge/settings/home.ts";
import { STEERING_SCOPE } from "../../state/store/steering-rows.ts";
import {
  decodeCounter,
  encodeCounter,
  type Range,
  type Write,
} from "../../state/store/transaction.ts";
import {
  LAST_SERIALS_SCOPE,
  readZoneHead,
  SERIAL_KEY,
  writesOfNewZone,
  writesOfRemovedZone,
  zoneScope,
} from "../../state/store/zone-rows.ts";
import { findZoneByApex, withZones } from "../../steering/resource/changes.ts";
import { requirementText } from "../../steering/resource/issues.ts";
import { keyText } from "../../steering/resource/overlay/keys.ts";
import { type Path, valueAt } from "../../steering/resource/place.ts";
import { isToBeSigned } from "../../steering/resource/signing.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { decodeApiZoneSettings, hasPrimaries } from "../../steering/resource/zone-settings.ts";
import { measureGivenRecords } from "./given-records.ts";
import { buildNewRecords, buildNewRecordsInSteps, DEFAULT_TEMPLATE } from "./new-records.ts";
import { prepareOrphanDeletion } from "./prune.ts";
import {
  describeZone,
  makeZoneRefusal,
  type NewZone,
  type ZoneFailure,
  type ZoneOptions,
  type ZoneOutcome,
  type ZoneProperties,
  type ZoneResource,
} from "./resource.ts";
import { commitPlan, type Plan } from "./resource-commit.ts";
import { propertiesShape } from "./schemas.ts";

/** A longer zone file is checked in slices, so that it does not block the thread. Characters. */
const TEXT_AT_ONCE_MAX = 65_536;

const INVALID_SETTINGS = "The settings of the zone are not valid";

/** Valid settings and attributes, as a row of the store and as the zone that this row defines. */
interface CheckedProperties {
  readonly row: StoredZone;
  readonly zone: Zone;
}

export function createZone(
  host: Host,
  apex: string,
  request: NewZone,
  options: ZoneOptions = {},
): Promise<ZoneOutcome> {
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
    if (!hasPrimaries(settings)) return planPrimary(host, checked, records);

    const recordsField = (["sets", "text", "nameservers"] as const).find(
      (key) => records[key]?.length,
    );
    if (recordsField === undefined) return planSecondary(host, checked);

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

export async function deleteZone(
  host: Host,
  apex: string,
  options: Omit<ZoneOptions, "also"> = {},
): Promise<ZoneOutcome> {
  // The titles of the resources that are deleted with the zone. Each attempt of the commit sets
  // them anew.
  let pruned: readonly string[] = [];
  // The rows that other services delete with the zone and, with `prunes`, the orphans: the steering
  // that only this zone uses.
  const prepareOtherRows = async () => {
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
    const deletion = recordZoneDeletion(host.configuration.state.loaded.state, oldRow);
    const row = putStoredZone(apex, { settings: null, attributes: {}, ...deletion });
    const steering = removeSteeredNames(host, apex);
    return {
      zone: undefined,
      resource: { ...current, serial },
      writes: [row, ...removeRecords(host, apex), ...steering.writes],
      reads: [serialRow(apex), steering.range],
    };
  });
  return outcome.outcome === "done" && options.prunes ? { ...outcome, pruned } : outcome;
}

function checkProperties(
  host: Host,
  apex: string,
  properties: ZoneProperties,
): CheckedProperties | ZoneFailure {
  const parsed = propertiesShape.safeParse(properties);
  if (!parsed.success) {
    const errors = parsed.error.issues.map((issue) => ({
      field: issue.path.join("."),
      detail: requirementText(issue, valueAt(properties, issue.path as Path)),
    }));
    return makeZoneRefusal(INVALID_SETTINGS, errors);
  }

  const { settings, attributes } = parsed.data;
  if (!hasPrimaries(settings)) delete settings.primaries;
  const { errors, ...decoded } = decodeApiZoneSettings(settings, host.configuration.desired());
  if (errors.length > 0) {
    return makeZoneRefusal(
      INVALID_SETTINGS,
      errors.map(({ field, detail }) => ({ field: `settings.${field}`, detail })),
    );
  }

  const zone: Zone = { apex, file: "", steered: [], ...decoded, isFromApi: true };
  return { row: { settings, attributes }, zone };
}

/**
 * Plans new properties for a zone that the API has created. Adding or removing `primaries` changes
 * its role.
 */
function planApiZoneChange(
  host: Host,
  zone: Zone,
  current: ZoneResource,
  checked: CheckedProperties,
  options: ZoneOptions,
): Plan | ZoneFailure | Promise<Plan | ZoneFailure> {
  const oldRow = host.storedZones.rowOf(zone.apex);
  const overBudget = checkSigningBudget(host, zone, checked.zone);
  if (overBudget !== null) return overBudget;

  const willBeSecondary = hasPrimaries(checked.row.settings!);
  if (willBeSecondary === hasPrimaries(current.settings)) {
    // The role stays, so only the row changes.
    const plan = planRow(host, { ...checked, row: { ...oldRow, ...checked.row } });
    const becomesStrict = checked.zone.strict && !zone.strict;
    return becomesStrict ? checkStrict(host, checked.zone, plan) : plan;
  }
  if (willBeSecondary) return planSecondary(host, checked);

  // A secondary that becomes a primary keeps its records.
  const sets = options.sets ?? readServedRecords(host, zone.apex);
  if ("outcome" in sets) return sets;
  const { dropSignatures } = options;
  return planPrimary(host, checked, { sets, wereServed: true, dropSignatures });
}

/** Plans new attributes for a zone that comes from the files or from a catalog. */
function planAttributeChange(host: Host, zone: Zone, attributes: StoredZone["attributes"]): Plan {
  const { apex } = zone;
  const effectiveRow = host.storedZones.rowOf(apex);

  // The write starts from the row in the store: `effectiveRow` is handed over to the files even if they have errors.
  const stored = host.store.reader.get({ scope: ZONES_SCOPE, key: apex })?.value;
  const row = { settings: null, ...(stored && decodeStoredZone(stored)), attributes };
  const resource = describeZone(host, zone, { ...row, ...effectiveRow, attributes });
  return { zone, resource, writes: [putStoredZone(apex, row)] };
}

/**
 * Plans new settings for a zone of the files. It is refused unless the API has created and exported
 * the zone (one-home).
 */
function planExportedZoneChange(
  host: Host,
  zone: Zone,
  current: ZoneResource,
  checked: CheckedProperties,
): Plan | ZoneFailure {
  const { state: files } = host.configuration.state.loaded;
  const settings = checked.row.settings!;
  const oldRow = host.storedZones.rowOf(zone.apex);
  if (!oldRow?.exported) return refuseForeignZone(host, current, "change its settings");

  const switchesCatalog = Boolean(settings.catalog) !== Boolean(current.settings.catalog);
  if (!hasSameRole(zone, settings) || switchesCatalog)
    return refuseForeignZone(host, current, "change its role");

  // `exported` notes which settings the API has changed since the export. They override those of
  // the files.
  const exported = recordSettingsEdit(
    files,
    findZoneByApex(files, zone.apex)!,
    oldRow.exported,
    [current.settings, settings],
    host.storedZones.stagedZone(zone.apex),
  );
  const next = withFields(zone, checked.zone, changedFields(exported));
  const overBudget = checkSigningBudget(host, zone, next);
  if (overBudget !== null) return overBudget;

  const row = { ...oldRow, attributes: checked.row.attributes, exported };
  const plan = planRow(host, { zone: next, row });
  const becomesStrict = next.strict && !zone.strict;
  return becomesStrict ? checkStrict(host, next, plan) : plan;
}

/** Plans a primary zone with the records of `request`, which replace any earlier ones. */
async function planPrimary(
  host: Host,
  checked: CheckedProperties,
  request: NewZone,
): Promise<Plan | ZoneFailure> {
  const { apex, strict = false } = checked.zone;
  const template = host.configuration.desired().zoneTemplate ?? DEFAULT_TEMPLATE;
  const rules = { template, strict, lastSerial: findLastSerial(host, apex) };

  const isLarge = (request.text?.length ?? 0) > TEXT_AT_ONCE_MAX;
  const records = isLarge
    ? await finishInSlices(buildNewRecordsInSteps(apex, request, rules))
    : buildNewRecords(apex, request, rules);
  if ("outcome" in records) return records;

  const { sets, serial, warnings, notes } = records;
  const { resource, writes } = planRow(host, checked);
  return {
    zone: checked.zone,
    resource: { ...resource, serial },
    writes: [...writes, ...writesOfNewZone(apex, sets)],
    reads: [serialRow(apex)],
    warnings,
    sets,
    notes,
  };
}

/** Plans a secondary zone. Any records of the zone are deleted from the store. */
function planSecondary(host: Host, { zone, row }: CheckedProperties): Plan {
  // A random id, so that a copy transferred for an earlier zone of this name is not used.
  const copy = randomBytes(4).toString("hex");
  const { resource, writes } = planRow(host, { zone, row: { ...row, copy } });
  return {
    zone,
    resource,
    writes: [...writes, ...removeRecords(host, zone.apex)],
    reads: [serialRow(zone.apex)],
  };
}

/** Plans to write the row of the zone, and none of its records. */
function planRow(host: Host, { zone, row }: CheckedProperties): Plan {
  // What the old row notes about an earlier deletion of the zone is carried over.
  const deletion = inheritZoneDeletion(host.storedZones.rowOf(zone.apex));
  return {
    zone,
    resource: describeZone(host, zone, row),
    writes: [putStoredZone(zone.apex, { ...row, ...deletion })],
  };
}

/** Refuses to turn signing on if the steered names would need more signatures than `variantsMax`. */
function checkSigningBudget(
  { configuration }: Host,
  before: Zone,
  after: Zone,
): ZoneFailure | null {
  const startsSigning = !isToBeSigned(before) && isToBeSigned(after);
  if (before.steered.length === 0 || !startsSigning) return null;

  const state = withZones(configuration.desired(), [{ ...after, steered: before.steered }]);
  const { variantsMax } = signingOf(configuration.state.loaded.node);
  const detail = describeBudgetExcess(computeSignatureBudget(state), variantsMax);
  return detail === null
    ? null
    : makeZoneRefusal(INVALID_SETTINGS, [{ field: "settings.dnssec", detail }]);
}

/**
 * Refuses to turn `strict` on while the records have warnings. The next compilation would refuse the zone,
 * and its old version would be served for good.
 */
function checkStrict(host: Host, { apex }: Zone, plan: Plan): Plan | ZoneFailure {
  if (plan.resource.role !== "primary") return plan;

  const sets = readServedRecords(host, apex);
  if ("outcome" in sets) return sets;

  // The records are built only for their strict check, and are not stored.
  const records = buildNewRecords(
    apex,
    { sets, wereServed: true },
    { template: DEFAULT_TEMPLATE, strict: true, lastSerial: null },
  );
  return "outcome" in records ? records : { ...plan, reads: [serialRow(apex)] };
}

function readServedRecords({ memory }: Host, apex: string): readonly RRset[] | ZoneFailure {
  const header = sourceZone(memory.table, currentRoot(memory.control), nameFromText(apex)!);
  if (header === null) return [];
  if (header.ownerCount > NEW_RECORDS_MAX)
    return makeZoneRefusal(
      `This change is not possible for a zone of more than ${NEW_RECORDS_MAX} names`,
    );

  requireRoom(estimateNewZone(measureZone(memory.table, header)));
  return [...copiedRRsets(memory.table, header)];
}

/**
 * Returns the writes that delete the records of a zone and remember its last serial (fresh-zone).
 */
function removeRecords(host: Host, apex: string): readonly Write[] {
  const serial = findLastSerial(host, apex);
  const writes = writesOfRemovedZone(apex);
  if (serial === null) return writes;

  const value = encodeCounter(serial);
  return [...writes, { kind: "put", scope: LAST_SERIALS_SCOPE, key: apex, value }];
}

/** Returns the writes that delete the steered names of a zone (fresh-zone). Their policies stay. */
function removeSteeredNames({ store }: Host, apex: string) {
  const range = { scope: STEERING_SCOPE, prefix: keyText({ kind: "names", parent: apex, id: "" }) };
  const rows = store.reader.list(range.scope, range.prefix);
  return {
    range,
    writes: rows.map(({ scope, key }): Write => ({ kind: "put", scope, key, value: null })),
  };
}

/** Every change of a record writes this row, so a transaction that reads it conflicts with any such change. */
const serialRow = (apex: string): Range => ({ scope: zoneScope(apex), key: SERIAL_KEY });

/**
 * Returns the newest serial that a zone of this name is known to have had, or null (fresh-zone).
 */
function findLastSerial({ store: { reader }, loop }: Host, apex: string): number | null {
  const remembered = reader.get({ scope: LAST_SERIALS_SCOPE, key: apex })?.value;
  // A serial of 0 means that this source knows none.
  const serials = [
    remembered ? decodeCounter(remembered) : 0,
    readZoneHead(reader, zoneScope(apex)).serial,
    loop.signing.sourceSerial(apex) ?? 0,
  ].filter((serial) => serial !== 0);
  return serials.length === 0 ? null : serials.reduce((a, b) => (serialNewer(b, a) ? b : a));
}

/**
 * Refuses a change of a zone that is defined elsewhere, and names the place where the operator can
 * make it (one-home).
 */
function refuseForeignZone(
  host: Host,
  { zone, origin }: ZoneResource,
  action: string,
): ZoneFailure {
  const { configFile, node } = host.data;
  const file = node.cluster ? "azimuth.yaml, and run `azimuth apply`" : resolve(configFile);
  if (origin === "file") {
    return makeZoneRefusal(
      `The zone ${zone} comes from the configuration: ${action} in section zones of ${file}`,
    );
  }

  // The caller may lack rights in the catalog, so only the status of the zone names it.
  const where = `at the primary of that catalog, or change its entry in section zones of ${file}`;
  return makeZoneRefusal(`The zone ${zone} comes from a catalog: ${action} ${where}`);
}

function refuseMissing(apex: string): ZoneFailure {
  return { outcome: "missing", reason: `There is no zone ${apex}` };
}
