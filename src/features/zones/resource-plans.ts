// SPDX-License-Identifier: Apache-2.0
/**
 * Makes the `Plan` of a request that creates or changes a zone: the rows that it would write. The
 * invariants are listed in resource-changes.ts.
 */
import { randomBytes } from "node:crypto";
import { serialNewer } from "../../dns/zone/serial.ts";
import {
  decodeStoredZone,
  putStoredZone,
  type StoredZone,
  ZONES_SCOPE,
} from "../../reconciler/desired/stored-zone-rows.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { finishInSlices } from "../../runtime/http/work-queue.ts";
import { withFields } from "../../state/merge/settings/fields.ts";
import {
  changedFields,
  hasSameRole,
  inheritPast,
  recordSettingsEdit,
} from "../../state/merge/settings/zone-row.ts";
import {
  hasKeptSoa,
  REMOVALS_SCOPE,
  readKeptRRsets,
  restoreNotes,
  restoreRecords,
} from "../../state/store/removal-rows.ts";
import { STEERING_SCOPE } from "../../state/store/steering-rows.ts";
import {
  decodeCounter,
  encodeCounter,
  nextCount,
  type Write,
} from "../../state/store/transaction.ts";
import {
  LAST_SERIALS_SCOPE,
  readZoneHead,
  writesOfEmptyZone,
  writesOfNewZone,
  writesOfRemovedZone,
  zoneScope,
} from "../../state/store/zone-rows.ts";
import { findZoneByApex } from "../../steering/resource/changes.ts";
import { keyText } from "../../steering/resource/overlay/keys.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { hasPrimaries } from "../../steering/resource/zone-settings.ts";
import { buildNewRecords, buildNewRecordsInSteps, DEFAULT_TEMPLATE } from "./new-records.ts";
import { planRemoval } from "./removal.ts";
import {
  describeZone,
  type NewZone,
  type ZoneFailure,
  type ZoneOptions,
  type ZoneResource,
} from "./resource.ts";
import {
  type CheckedProperties,
  checkSigningBudget,
  checkStrict,
  readServedRecords,
  refuseForeignZone,
  serialRow,
} from "./resource-checks.ts";
import type { Plan } from "./resource-commit.ts";

/** A longer zone file is checked in slices, so that it does not block the thread. Characters. */
const TEXT_AT_ONCE_MAX = 65_536;

/**
 * Plans new properties for a zone that the API has created. Adding or removing `primaries` changes
 * its role.
 */
export function planApiZoneChange(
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
    const plan = planRow(host, { ...checked, row: { ...oldRow, ...checked.row } });
    const becomesStrict = checked.zone.strict && !zone.strict;
    return becomesStrict ? checkStrict(host, checked.zone, plan) : plan;
  }
  if (willBeSecondary) return { ...planSecondary(host, checked), removal: planRemoval(host, zone) };
  if (options.restores) return planRestoredPrimary(host, checked, options.restores);

  // A secondary that becomes a primary keeps its records.
  const sets = options.sets ?? readServedRecords(host, zone.apex);
  if ("outcome" in sets) return sets;
  const { dropSignatures } = options;
  return planPrimary(host, checked, { sets, wereServed: true, dropSignatures });
}

export function planAttributeChange(
  host: Host,
  zone: Zone,
  attributes: StoredZone["attributes"],
): Plan {
  const { apex } = zone;
  const effectiveRow = host.storedZones.rowOf(apex);

  // A zone that the files take over keeps its settings in the store until it is served from them (handover.ts).
  const isAdopted = host.storedZones.unsettled.get(apex)?.isAdopted;
  const stored = isAdopted && host.store.reader.get({ scope: ZONES_SCOPE, key: apex })?.value;
  const row = { settings: null, ...(stored ? decodeStoredZone(stored) : effectiveRow), attributes };
  const resource = describeZone(host, zone, { ...row, ...effectiveRow, attributes });
  return { zone, resource, writes: [putStoredZone(apex, row)] };
}

/**
 * Plans new settings for a zone of the files. It is refused unless the API has created and exported
 * the zone (one-home).
 */
export function planExportedZoneChange(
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
  const exported = recordSettingsEdit(files, findZoneByApex(files, zone.apex)!, oldRow.exported, [
    current.settings,
    settings,
  ]);
  const next = withFields(zone, checked.zone, changedFields(exported));
  const overBudget = checkSigningBudget(host, zone, next);
  if (overBudget !== null) return overBudget;

  const row = { ...oldRow, attributes: checked.row.attributes, exported };
  const plan = planRow(host, { zone: next, row });
  const becomesStrict = next.strict && !zone.strict;
  return becomesStrict ? checkStrict(host, next, plan) : plan;
}

/** Plans a primary zone with the records of `request`, which replace any earlier ones. */
export async function planPrimary(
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

/** Plans a primary zone with the records and notes that a removal has kept. They were served, so they need no check. */
export async function planRestoredPrimary(
  host: Host,
  checked: CheckedProperties,
  removal: string,
): Promise<Plan | ZoneFailure> {
  const { apex } = checked.zone;
  const { reader } = host.store;
  const notes = restoreNotes(apex, removal);

  // A zone whose file could not be loaded has left only its changes by API.
  if (!hasKeptSoa(reader, apex, removal)) {
    const sets = [...readKeptRRsets(reader, removal)];
    const plan = await planPrimary(host, checked, { sets, wereServed: true, mayLackNs: true });
    return "outcome" in plan ? plan : { ...plan, writes: [...plan.writes, notes] };
  }

  const serial = nextCount(findLastSerial(host, apex) ?? 0);
  const { resource, writes } = planRow(host, checked);
  return {
    zone: checked.zone,
    resource: { ...resource, serial },
    writes: [...writes, ...writesOfEmptyZone(apex, serial), restoreRecords(apex, removal), notes],
    reads: [serialRow(apex), { scope: REMOVALS_SCOPE, key: removal }],
  };
}

export function planSecondary(host: Host, { zone, row }: CheckedProperties): Plan {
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

function planRow(host: Host, { zone, row }: CheckedProperties): Plan {
  // What the old row notes about earlier zones of this name is carried over.
  const deletion = inheritPast(host.storedZones.rowOf(zone.apex));
  return {
    zone,
    resource: describeZone(host, zone, row),
    writes: [putStoredZone(zone.apex, { ...row, ...deletion })],
  };
}

/**
 * Returns the writes that delete the records of a zone and remember its last serial (fresh-zone).
 */
export function removeRecords(host: Host, apex: string): readonly Write[] {
  const serial = findLastSerial(host, apex);
  const writes = writesOfRemovedZone(apex);
  if (serial === null) return writes;

  const value = encodeCounter(serial);
  return [...writes, { kind: "put", scope: LAST_SERIALS_SCOPE, key: apex, value }];
}

/** Returns the writes that delete the steered names of a zone (fresh-zone). Their policies stay. */
export function removeSteeredNames({ store }: Host, apex: string) {
  const range = { scope: STEERING_SCOPE, prefix: keyText({ kind: "names", parent: apex, id: "" }) };
  const rows = store.reader.list(range.scope, range.prefix);
  return {
    range,
    writes: rows.map(({ scope, key }): Write => ({ kind: "put", scope, key, value: null })),
  };
}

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
