// SPDX-License-Identifier: Apache-2.0
/**
 * Creates, changes and deletes zones, each by one transaction of the store.
 *
 * Invariants
 *   C1  A new zone has none of the records and steered names of an earlier zone of its name, and a newer serial.
 *   C2  Of a zone of the files or of a catalog only the attributes can be changed. Its other settings
 *       have one home, so nobody has to guess which ones count. But an export takes no zone away from the API.
 *   earlier-servers  Releases before 0.4.0 serve a zone of the files whatever its row says. While the cluster has
 *       one, such a zone is not deleted, created again or given other settings.
 */

import { randomBytes } from "node:crypto";
import { resolve } from "node:path";
import { listText } from "../../base/list-text.ts";
import { NEW_RECORDS_MAX } from "../../base/new-zone.ts";
import { sameValue } from "../../base/same-value.ts";
import { getCluster } from "../../cluster/access.ts";
import { signingOf } from "../../config/node/section.ts";
import { nameFromText } from "../../dns/names.ts";
import type { RecordNote } from "../../formats/records.ts";
import { createReadTest } from "../../http/rights.ts";
import { finishInSlices } from "../../http/work-queue.ts";
import { hasSameRole, withEdit } from "../../merge/settings/field-changes.ts";
import { withFields } from "../../merge/settings/fields.ts";
import { afterDeletion, changedFields, deletionIn } from "../../merge/settings/home.ts";
import { withZones, zoneAt } from "../../resource/changes.ts";
import { requirementText } from "../../resource/issues.ts";
import { keyText } from "../../resource/overlay/keys.ts";
import { type Path, valueAt } from "../../resource/place.ts";
import { isToBeSigned } from "../../resource/signing.ts";
import type { Zone } from "../../resource/types.ts";
import { decodeSettings, hasPrimaries } from "../../resource/zone-settings.ts";
import { type AliasTargets, listAliasTargets } from "../../review/aliases.ts";
import type { Committed, Prepared } from "../../runtime-config/store.ts";
import {
  decodeStoredZone,
  putStoredZone,
  type StoredZone,
  ZONES_SCOPE,
} from "../../runtime-config/stored-zone-rows.ts";
import type { Host } from "../../service-host/service.ts";
import { budgetExcess, budgetOf } from "../../sign/budget.ts";
import { canKeep, withHistory } from "../../store/history-rows.ts";
import { describeDsOnRemoval } from "../../store/own-ds-rows.ts";
import { STEERING_SCOPE } from "../../store/steering-rows.ts";
import { decodeCounter, encodeCounter, type Range, type Write } from "../../store/transaction.ts";
import {
  LAST_SERIALS_SCOPE,
  readZoneHead,
  SERIAL_KEY,
  writesOfNewZone,
  writesOfRemovedZone,
  zoneScope,
} from "../../store/zone-rows.ts";
import { currentRoot } from "../../table/publish.ts";
import { copiedRRsets, sourceZone } from "../../table/zone-records.ts";
import type { RRset } from "../../zone/records.ts";
import { serialNewer } from "../../zone/serial.ts";
import { limitWarnings } from "./changes/findings.ts";
import { secretWarnings, signingWarnings } from "./lacks.ts";
import { contentsOf, DEFAULT_TEMPLATE, newRecordSteps, newRecords } from "./new-records.ts";
import {
  describeZone,
  type NewZone,
  refused,
  type ZoneFailure,
  type ZoneOptions,
  type ZoneOutcome,
  type ZoneProperties,
  type ZoneResource,
} from "./resource.ts";
import { historyOfTurn, reviewTurn } from "./resource-effects.ts";
import { propertiesShape } from "./schemas.ts";
import { findFailingAliases, watchSigningWarnings } from "./served-findings.ts";
import { settingsScope } from "./settings-lags.ts";

/** A longer text is checked over several turns of the thread. Characters. */
const TEXT_AT_ONCE_MAX = 65_536;

/** Servers in a message. */
const NAMED_MAX = 10;

/** A change that is checked and not made yet. */
interface Plan {
  /** As it is to be; undefined if it is deleted. */
  readonly zone: Zone | undefined;
  readonly resource: ZoneResource;
  readonly writes: readonly Write[];
  /** Beside the row of the zone. */
  readonly reads?: readonly Range[];
  readonly warnings?: readonly string[];
  /** These two of a new primary. */
  readonly sets?: readonly RRset[];
  readonly notes?: readonly RecordNote[];
}

export function createZone(
  host: Host,
  apex: string,
  request: NewZone,
  options: ZoneOptions = {},
): Promise<ZoneOutcome> {
  return carryOut(host, apex, options, (present) => {
    // A catalog that this server produces is among the zones only when it has records.
    const { catalogs = [] } = host.configuration.desired();
    if (present !== undefined || catalogs.some((one) => one.apex === apex))
      return { outcome: "exists", reason: `The zone ${apex} exists already` };
    const { settings = {}, attributes = {}, ...records } = request;
    const checked = checkProperties(host, apex, { settings, attributes });
    if ("outcome" in checked) return checked;
    if (!hasPrimaries(settings)) return planPrimary(host, checked, records);
    const field = (["sets", "text", "nameservers"] as const).find((key) => records[key]?.length);
    if (field === undefined) return planSecondary(host, checked);
    const detail = "cannot be combined with primaries, from which a secondary gets its records";
    return refused(INVALID, [{ field: field === "sets" ? "records" : field, detail }]);
  });
}

export function changeZone(
  host: Host,
  apex: string,
  edit: (now: ZoneProperties) => ZoneProperties,
  options: ZoneOptions = {},
): Promise<ZoneOutcome> {
  return carryOut(host, apex, options, (zone) => {
    if (zone === undefined) return missing(apex);
    const now = describeZone(host, zone);
    if (options.ifMatch?.includes(now.tag) === false) {
      return { outcome: "conflict", reason: `The settings have changed: their ETag is now ${now.tag}` };
    }
    const checked = checkProperties(host, apex, edit(now));
    if ("outcome" in checked) return checked;
    const { settings, attributes } = checked.row;
    const isSame = sameValue(settings, now.settings);
    if (isSame && sameValue(attributes, now.attributes)) return { zone, resource: now, writes: [] };
    const before = host.storedZones.rowOf(apex);
    // C2
    if (!zone.isFromApi) {
      if (!isSame) return planExported(host, zone, now, checked);
      // Not `before`, which is handed over to the files even if they have errors.
      const stored = host.store.reader.get({ scope: ZONES_SCOPE, key: apex })?.value;
      const row = { settings: null, ...(stored && decodeStoredZone(stored)), attributes };
      const resource = describeZone(host, zone, { ...row, ...before, attributes });
      return { zone, resource, writes: [putStoredZone(apex, row)] };
    }
    const excess = signingExcess(host, zone, checked.zone);
    if (excess !== null) return refused(INVALID, [{ field: "settings.dnssec", detail: excess }]);
    if (hasPrimaries(settings!) === hasPrimaries(now.settings)) {
      const plan = planRow(host, { ...checked, row: { ...before, ...checked.row } });
      return checked.zone.strict && !zone.strict ? checkStrict(host, checked.zone, plan) : plan;
    }
    if (hasPrimaries(settings!)) return planSecondary(host, checked);
    const sets = options.sets ?? servedRecords(host, apex);
    const { dropSignatures } = options;
    if ("outcome" in sets) return sets;
    return planPrimary(host, checked, { sets, wereServed: true, dropSignatures });
  });
}

export function deleteZone(
  host: Host,
  apex: string,
  options: Omit<ZoneOptions, "also"> = {},
): Promise<ZoneOutcome> {
  const also = () => host.services.rowsOfDeletion(apex);
  return carryOut(host, apex, { ...options, also }, (zone) => {
    if (zone === undefined) return missing(apex);
    const described = describeZone(host, zone);
    // C2
    const before = host.storedZones.rowOf(apex);
    if (!zone.isFromApi && !before?.exported) return refuseForeign(host, described, "remove it");
    const head = readZoneHead(host.store.reader, zoneScope(apex));
    const serial = head.file === null ? described.serial : head.serial;
    if ((options.serial ?? serial) !== serial) {
      return { outcome: "conflict", reason: `The serial is ${serial}, not ${options.serial}` };
    }
    const deletion = afterDeletion(host.configuration.state.loaded.state, before);
    const row = putStoredZone(apex, { settings: null, attributes: {}, ...deletion });
    const names = steeredNames(host, apex);
    const writes = [row, ...removeRecords(host, apex), ...names.writes];
    return {
      zone: undefined,
      resource: { ...described, serial },
      writes,
      reads: [serialRow(apex), names.range],
    };
  });
}

const FINAL = "the zone is too large for the history, so this cannot be undone";
const INVALID = "The settings of the zone are not valid";

const missing = (apex: string): ZoneFailure => ({
  outcome: "missing",
  reason: `There is no zone ${apex}`,
});

function refuseForeign(host: Host, { zone, origin }: ZoneResource, what: string): ZoneFailure {
  const { configFile, node } = host.data;
  const file = node.cluster ? "azimuth.yaml, and run `azimuth apply`" : resolve(configFile);
  if (origin === "file") {
    return refused(
      `The zone ${zone} comes from the configuration: ${what} in section zones of ${file}`,
    );
  }
  const { catalog } = host.catalogs.memberOf(zone)!;
  const where = `at the primary of that catalog, or change the entry ${catalog} in section zones of ${file}`;
  return refused(`The zone ${zone} comes from the catalog ${catalog}: ${what} ${where}`);
}

/** earlier-servers. Null if all servers would follow this change of a zone that the files name. */
async function refuseMixed(
  host: Host,
  before: Zone | undefined,
  { zone, resource }: Plan,
): Promise<ZoneFailure | null> {
  if (before && zone && sameValue(describeZone(host, before).settings, resource.settings))
    return null;
  const names = await getCluster(host.services).earlierServers();
  if (names.length === 0) return null;
  return refused(
    `The zone ${resource.zone} is in the files, so servers before version 0.4.0 would ignore this change: upgrade ${listText(names, NAMED_MAX)}, or edit the files and run \`azimuth apply\``,
  );
}

/** A row, and the zone that it stands for. */
interface Checked {
  readonly row: StoredZone;
  readonly zone: Zone;
}

function checkProperties(host: Host, apex: string, given: ZoneProperties): Checked | ZoneFailure {
  const parsed = propertiesShape.safeParse(given);
  if (!parsed.success) {
    const errors = parsed.error.issues.map((issue) => ({
      field: issue.path.join("."),
      detail: requirementText(issue, valueAt(given, issue.path as Path)),
    }));
    return refused(INVALID, errors);
  }
  const { settings, attributes } = parsed.data;
  if (!hasPrimaries(settings)) delete settings.primaries;
  const { errors, ...decoded } = decodeSettings(settings, host.configuration.desired());
  if (errors.length > 0) {
    return refused(
      INVALID,
      errors.map(({ field, detail }) => ({ field: `settings.${field}`, detail })),
    );
  }
  const zone: Zone = { apex, file: "", steered: [], ...decoded, isFromApi: true };
  return { row: { settings, attributes }, zone };
}

/** Why the steered names of a zone cannot begin to be signed; null if they can. */
function signingExcess({ configuration }: Host, before: Zone, after: Zone): string | null {
  if (before.steered.length === 0 || isToBeSigned(before) || !isToBeSigned(after)) return null;
  const state = withZones(configuration.desired(), [{ ...after, steered: before.steered }]);
  return budgetExcess(budgetOf(state), signingOf(configuration.state.loaded.node).variantsMax);
}

function planRow(host: Host, { zone, row }: Checked): Plan {
  const deletion = deletionIn(host.storedZones.rowOf(zone.apex));
  return {
    zone,
    resource: describeZone(host, zone, row),
    writes: [putStoredZone(zone.apex, { ...row, ...deletion })],
  };
}

/** C2. Other settings for a zone that the files have. */
function planExported(
  host: Host,
  zone: Zone,
  now: ZoneResource,
  checked: Checked,
): Plan | ZoneFailure {
  const { state: files } = host.configuration.state.loaded;
  const { settings, attributes } = checked.row;
  const before = host.storedZones.rowOf(zone.apex);
  if (!before?.exported) return refuseForeign(host, now, "change its settings");
  if (!hasSameRole(zone, settings!) || !settings!.catalog !== !now.settings.catalog)
    return refuseForeign(host, now, "change its role");
  const exported = withEdit(
    files,
    zoneAt(files, zone.apex)!,
    before.exported,
    [now.settings, settings!],
    host.storedZones.stagedZone(zone.apex),
  );
  const next = withFields(zone, checked.zone, changedFields(exported));
  const excess = signingExcess(host, zone, next);
  if (excess !== null) return refused(INVALID, [{ field: "settings.dnssec", detail: excess }]);
  const plan = planRow(host, { zone: next, row: { ...before, attributes, exported } });
  return next.strict && !zone.strict ? checkStrict(host, next, plan) : plan;
}

async function planPrimary(
  host: Host,
  checked: Checked,
  request: NewZone,
): Promise<Plan | ZoneFailure> {
  const { apex, strict = false } = checked.zone;
  const template = host.configuration.desired().zoneTemplate ?? DEFAULT_TEMPLATE;
  const lastSerial = lastSerialOf(host, apex);
  const rules = { template, strict, lastSerial };
  const isLarge = (request.text?.length ?? 0) > TEXT_AT_ONCE_MAX;
  const records = isLarge
    ? await finishInSlices(newRecordSteps(apex, request, rules))
    : newRecords(apex, request, rules);
  if ("outcome" in records) return records;
  const { sets, serial, warnings, notes } = records;
  const { resource, writes } = planRow(host, checked);
  const all = [...writes, ...writesOfNewZone(apex, sets)];
  const reads = [serialRow(apex)];
  return {
    zone: checked.zone,
    resource: { ...resource, serial },
    writes: all,
    reads,
    warnings,
    sets,
    notes,
  };
}

function planSecondary(host: Host, { zone, row }: Checked): Plan {
  const copy = randomBytes(4).toString("hex");
  const { resource, writes } = planRow(host, { zone, row: { ...row, copy } });
  return {
    zone,
    resource,
    writes: [...writes, ...removeRecords(host, zone.apex)],
    reads: [serialRow(zone.apex)],
  };
}

/** A zone with warnings would be refused at its next compilation, and keep an old version for good. */
function checkStrict(host: Host, { apex }: Zone, plan: Plan): Plan | ZoneFailure {
  if (plan.resource.role !== "primary") return plan;
  const sets = servedRecords(host, apex);
  if ("outcome" in sets) return sets;
  const records = newRecords(
    apex,
    { sets, wereServed: true },
    { template: DEFAULT_TEMPLATE, strict: true, lastSerial: null },
  );
  return "outcome" in records ? records : { ...plan, reads: [serialRow(apex)] };
}

function servedRecords({ memory }: Host, apex: string): readonly RRset[] | ZoneFailure {
  const header = sourceZone(memory.table, currentRoot(memory.control), nameFromText(apex)!);
  if (header === null) return [];
  if (header.ownerCount <= NEW_RECORDS_MAX) return [...copiedRRsets(memory.table, header)];
  return refused(`This change is not possible for a zone of more than ${NEW_RECORDS_MAX} names`);
}

function removeRecords(host: Host, apex: string): readonly Write[] {
  const serial = lastSerialOf(host, apex);
  const writes = writesOfRemovedZone(apex);
  if (serial === null) return writes;
  const value = encodeCounter(serial);
  return [...writes, { kind: "put", scope: LAST_SERIALS_SCOPE, key: apex, value }];
}

/** Every change of a record writes it, so reading it is reading the zone. */
const serialRow = (apex: string): Range => ({ scope: zoneScope(apex), key: SERIAL_KEY });

/** C1. They go with their zone; the operator's policies that they name stay. */
function steeredNames({ store }: Host, apex: string) {
  const range = { scope: STEERING_SCOPE, prefix: keyText({ kind: "names", parent: apex, id: "" }) };
  const rows = store.reader.list(range.scope, range.prefix);
  return {
    range,
    writes: rows.map(({ scope, key }): Write => ({ kind: "put", scope, key, value: null })),
  };
}

/** C1. The newest serial that a zone of this name is known to have had; null for none. */
function lastSerialOf({ store: { reader }, loop }: Host, apex: string): number | null {
  const kept = reader.get({ scope: LAST_SERIALS_SCOPE, key: apex })?.value;
  const known = [
    kept ? decodeCounter(kept) : 0,
    readZoneHead(reader, zoneScope(apex)).serial,
    loop.signing.sourceSerial(apex) ?? 0,
  ].filter((serial) => serial !== 0);
  return known.length === 0 ? null : known.reduce((a, b) => (serialNewer(b, a) ? b : a));
}

type Done = Extract<ZoneOutcome, { outcome: "done" }>;

/** `plan` gets the zone as it is wanted now, and is called again after a conflict. */
async function carryOut(
  host: Host,
  apex: string,
  options: ZoneOptions,
  plan: (present: Zone | undefined) => Plan | ZoneFailure | Promise<Plan | ZoneFailure>,
): Promise<ZoneOutcome> {
  const { configuration, store, data } = host;
  const { dryRun, also } = options;
  let made: Done | undefined;
  let before: Zone | undefined;
  let zone: Zone | undefined;
  let targets: AliasTargets = [];
  const isShown = options.holder && createReadTest(options.holder);
  const listSigningWarnings = watchSigningWarnings(host, apex, { readsZone: true, isShown });
  const isNew = zoneAt(host.loop.core.desired, apex) === undefined;
  const staged = isNew ? await host.rollout.hiddenBy(apex) : null;
  const result = await store.commit(async (): Promise<Prepared<ZoneOutcome>> => {
    const { isConfigured, loaded } = configuration.state;
    if (!isConfigured) return { declined: unavailable("the server has no configuration") };
    before = zoneAt(configuration.desired(), apex);
    const planned = await plan(before);
    if ("outcome" in planned) return { declined: planned };
    const mixed = zoneAt(loaded.state, apex) && (await refuseMixed(host, before, planned));
    if (mixed) return { declined: mixed };
    zone = planned.zone;
    const turn = { before, after: zone, resource: planned.resource, records: planned.sets, staged };
    const harms = reviewTurn(host, turn, options);
    if ("outcome" in harms) return { declined: harms };
    const others = (await also?.()) ?? { reads: [], writes: [] };
    if ("outcome" in others) return { declined: others };
    const { resource, sets } = planned;
    targets = listAliasTargets(sets ?? []);
    const writes = [...planned.writes, ...others.writes];
    const entry = historyOfTurn(host, turn, options, writes);
    const warnings = [...(planned.warnings ?? []), ...harms, ...(canKeep(entry) ? [] : [FINAL])];
    if (zone === undefined) warnings.push(...describeDsOnRemoval(store.reader, apex));
    made = { outcome: "done", resource, absent: [], warnings, notes: planned.notes };
    if (dryRun && sets) made = { ...made, contents: contentsOf(resource.zone, sets) };
    if (dryRun) return { declined: made };
    if (writes.length === 0 && options.undoes === undefined) {
      const row = store.reader.get({ scope: ZONES_SCOPE, key: apex });
      const scopes = [ZONES_SCOPE, zoneScope(apex), settingsScope(apex)];
      return row === null ? { declined: made } : { repeats: { version: row.version, scopes } };
    }
    const all = withHistory(store.reader, `${data.node.name} zones`, writes, [entry]);
    const reads = [{ scope: ZONES_SCOPE, key: apex }, ...(planned.reads ?? []), ...others.reads];
    const revision = data.node.cluster ? { revision: loaded.revision ?? 0 } : {};
    return { transaction: { reads, writes: all, ...revision }, awaits: [settingsScope(apex)] };
  });
  const outcome = outcomeOf(result, made);
  if (outcome.outcome !== "done" || zone === undefined) return outcome;
  const lacks = await secretWarnings(host, zone, outcome.absent);
  if (!dryRun && isToBeSigned(zone))
    lacks.push(...(await signingWarnings(host, apex, !before, outcome.absent)));
  const found = dryRun
    ? []
    : [...findFailingAliases(host, apex, targets), ...listSigningWarnings()];
  return { ...outcome, warnings: [...outcome.warnings, ...limitWarnings(found), ...lacks] };
}

function outcomeOf(result: Committed<ZoneOutcome>, made: Done | undefined): ZoneOutcome {
  if (result.kind === "declined") return result.value;
  if (result.kind === "unavailable") return unavailable(result.reason);
  const late = result.unserved.filter(({ isAbsent }) => !isAbsent);
  if (late.length === 0) return { ...made!, absent: result.unserved.map(({ name }) => name) };
  const where = late.map(({ name, reason }) => `${name} (${reason})`).join(", ");
  return { outcome: "unavailable", reason: `The change is saved, but not served by ${where}` };
}

function unavailable(reason: string): ZoneFailure {
  return { outcome: "unavailable", reason: `Zones cannot be changed now: ${reason}` };
}
