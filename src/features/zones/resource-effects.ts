// SPDX-License-Identifier: Apache-2.0
/** What the creation, change or deletion of a zone does beyond its own rows: its harms, and its entry in the history. */

import { NEW_RECORDS_MAX } from "../../base/new-zone.ts";
import { sameValue } from "../../base/same-value.ts";
import { Type } from "../../dns/iana.ts";
import { lowerName, nameFromText, nameToText } from "../../dns/names.ts";
import { createReadTest, refuseWrite } from "../../http/rights.ts";
import { nameAuthor } from "../../http/route.ts";
import { reviewAliasesOfZones } from "../../live-review/aliases.ts";
import type { Hidden } from "../../live-review/rollout.ts";
import { zoneAt } from "../../resource/changes.ts";
import { keyText, NO_OVERRIDES } from "../../resource/overlay/keys.ts";
import { writtenName } from "../../resource/overlay/view.ts";
import { isPrimary } from "../../resource/roles.ts";
import { countNames, namesIn } from "../../resource/steered-names.ts";
import type { DesiredState, Zone } from "../../resource/types.ts";
import { steeredTypes } from "../../review/addresses.ts";
import { createHiddenNames } from "../../review/hidden-names.ts";
import { NEEDS_FORCE } from "../../review/records.ts";
import { servedNames } from "../../review/served-names.ts";
import {
  endedCatalogs,
  hiddenText,
  idleSettings,
  reviewZones,
  trustWarnings,
} from "../../review/zones.ts";
import type { Host } from "../../service-host/service.ts";
import {
  type FormerResource,
  formerNotes,
  formerSets,
  type HistoryEntry,
} from "../../store/history-rows.ts";
import { STEERING_SCOPE, withRows } from "../../store/steering-rows.ts";
import type { Write } from "../../store/transaction.ts";
import { readRRsetRows, zoneScope } from "../../store/zone-rows.ts";
import { currentRoot } from "../../table/publish.ts";
import { sourceZone, zoneRRsets } from "../../table/zone-records.ts";
import { isSteeredAway } from "../../zone/exclusion.ts";
import type { RRset } from "../../zone/records.ts";
import { soaWithSerial } from "../../zone/serial.ts";
import {
  describeZone,
  refused,
  type ZoneFailure,
  type ZoneOptions,
  type ZoneResource,
} from "./resource.ts";

export interface ZoneTurn {
  /** Undefined before a creation, and after a deletion. */
  readonly before: Zone | undefined;
  readonly after: Zone | undefined;
  readonly resource: ZoneResource;
  /** Those that it gets. */
  readonly records: readonly RRset[] | undefined;
  /** What a new zone hides of the revision that is being rolled out, or why that is not known. */
  readonly staged: Hidden | string;
}

/** Its harms, or its refusal. */
export function reviewTurn(
  host: Host,
  { before, after, resource: { zone: apex }, records, staged: found }: ZoneTurn,
  { holder, refusesHarm, dryRun, sets }: ZoneOptions,
): readonly string[] | ZoneFailure {
  const { memory, loop, catalogs, configuration } = host;
  const served = servedNames(memory);
  const [staged, failure] = typeof found === "string" ? [null, found] : [found, null];
  if (failure !== null && holder?.rights)
    return { outcome: "unavailable", reason: "your rights cannot be checked against the revision that is being rolled out: try again" };
  const hidden = before === undefined && holder?.rights ? served.hiddenBy(apex) : null;
  // The caller may not be allowed to know these names.
  if (
    holder?.rights &&
    [hidden, staged].some((one) => one && refuseWrite(holder, one.parent, one.sets) !== null)
  ) {
    const reason = `The zone ${apex} would hide records of another zone, which the ${holder.caller} may not change`;
    return { outcome: "forbidden", reason };
  }
  const [was, is] = [before?.transfer.catalog ?? null, after?.transfer.catalog ?? null];
  if (holder?.rights && !sameValue(was, is)) {
    const reason = `The catalog ${apex} can list any zone, so this change needs a token that is not limited by \`rights\``;
    return { outcome: "forbidden", reason };
  }
  const changes = after
    ? { removed: [], put: [{ ...after, steered: before?.steered ?? [] }] }
    : { removed: [apex], put: [] };
  const old = { zones: before ? [before] : [] };
  const harms = reviewZones(old, changes, served);
  if (before === undefined && records) harms.push(...hiddenSets(loop.core.desired, apex, records));
  if (staged) harms.push(`the revision that is being rolled out adds ${hiddenText(apex, staged)}`);
  harms.push(...endedCatalogs(old, changes, (one) => catalogs.statusOf(one)?.members ?? 0));
  const isPromoted = before && after && !isPrimary(before) && isPrimary(after);
  if (isPromoted && sets === undefined && !loop.core.zones.get(apex)?.inForce)
    harms.push(`${apex}: all names get NXDOMAIN, because no records were received from its primaries`);
  const isNewPrimary = before === undefined && after !== undefined && isPrimary(after);
  const hasKeys = records?.some(({ type }) => type === Type.DNSKEY) === true;
  const warnings = isNewPrimary ? trustWarnings(after, hasKeys, served) : [];
  if (failure !== null) warnings.push(failure);
  warnings.push(...idleSettings(old, changes.put, served));
  if (before && after && isPrimary(before) && !isPrimary(after))
    warnings.push(`${apex}: its records will be replaced by those of its primaries, or expire`);
  if (after) warnings.push(...host.storedZones.lostToRollout(before, after));
  else {
    const isShown = holder && createReadTest(holder);
    warnings.push(...reviewAliasesOfZones(host, configuration.desired(), changes, isShown));
  }
  if (harms.length === 0 || !refusesHarm || dryRun) return [...harms, ...warnings];
  return refused(
    NEEDS_FORCE,
    harms.map((detail) => ({ field: "force", detail })),
  );
}

function hiddenSets(state: DesiredState, apex: string, sets: readonly RRset[]): string[] {
  const hidden = createHiddenNames(apex, (name) => zoneAt(state, name) !== undefined);
  let byOwner: Map<string, RRset[]> | undefined;
  const typesAt = (name: Uint8Array): number[] => {
    byOwner ??= Map.groupBy(sets, ({ owner }) => nameToText(lowerName(owner)));
    return (byOwner.get(nameToText(name)) ?? []).map(({ type }) => type);
  };
  for (const { owner } of sets) hidden.addRecords(lowerName(owner), () => [], typesAt);
  return hidden.harms();
}

export function historyOfTurn(
  host: Host,
  { before, after, resource: { zone: apex, tag, serial } }: ZoneTurn,
  { holder, undoes }: ZoneOptions,
  writes: readonly Write[],
): HistoryEntry {
  const old = before && describeZone(host, before);
  const properties = old ? { settings: old.settings, attributes: old.attributes } : null;
  const zone = { properties, tag: after ? tag : null, serial };
  const { exportNumber = 0, exportPoint } = host.configuration.state.loaded.state;
  const by = holder ? nameAuthor(holder) : "";
  const entry = { by, undoes, exportNumber, exportPoint, apex, zone };
  if (before === undefined) return entry;
  const losesRecords = isPrimary(before) && !(after && isPrimary(after));
  const removed = losesRecords ? recordsOf(host, before, old!.serial) : [];
  const count = removed.reduce(
    (sum, { rdatas }) => sum + rdatas.length,
    after ? 0 : countNames(before.steered),
  );
  if (count > NEW_RECORDS_MAX) return { ...entry, isTooLarge: true };
  return {
    ...entry,
    ...formerNotes(host.store.reader, apex, writes),
    sets: formerSets({ removed, added: [] }),
    resources: after ? [] : steeredNames(host, before),
  };
}

/** The table may lack the latest rows. */
function recordsOf(
  { store, memory }: Host,
  { apex, isFromStore, steered }: Zone,
  serial: number,
): RRset[] {
  const header = sourceZone(memory.table, currentRoot(memory.control), nameFromText(apex)!);
  const all: Iterable<RRset> =
    isFromStore || header === null
      ? readRRsetRows(store.reader, zoneScope(apex))
      : zoneRRsets(memory.table, header);
  const withSerial = (set: RRset): RRset =>
    set.type === Type.SOA ? { ...set, rdatas: [soaWithSerial(set.rdatas[0]!, serial)] } : set;
  const rests = ({ owner, type }: RRset): boolean =>
    isSteeredAway(steeredTypes({ steered }, nameToText(owner)), type);
  const sets = Iterator.from(all).filter((set) => set.rdatas.length > 0 && !rests(set));
  return Array.from(sets.take(NEW_RECORDS_MAX + 1), withSerial);
}

/** Those of an exported zone are in the files. */
function steeredNames({ store }: Host, { apex: parent, steered }: Zone): FormerResource[] {
  const stored = store.reader.list(STEERING_SCOPE, keyText({ kind: "names", parent, id: "" }));
  const { rows } = withRows(NO_OVERRIDES, stored);
  return [...Map.groupBy(namesIn(steered), ({ owner }) => owner)].map(([id, names]) => {
    const key = { kind: "names", parent, id } as const;
    return { ...key, value: writtenName(names), note: rows.get(keyText(key))?.note, etag: null };
  });
}
