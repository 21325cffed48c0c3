// SPDX-License-Identifier: Apache-2.0
/**
 * The side effects of creating, changing or deleting a zone: the harm that it does to clients and to other
 * zones, and the entry in the history from which `azimuth undo` restores the zone.
 */

import { sameValue } from "../../base/common/same-value.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { lowerName, nameToText } from "../../dns/protocol/names.ts";
import type { RRset } from "../../dns/zone/records.ts";
import type { Hidden } from "../../reconciler/live-review/rollout.ts";
import { describeServed } from "../../reconciler/live-review/served.ts";
import { createHiddenNames } from "../../reconciler/review/hidden-names.ts";
import { NEEDS_FORCE } from "../../reconciler/review/records.ts";
import { review } from "../../reconciler/review/review.ts";
import { readServedNames } from "../../reconciler/review/served-names.ts";
import { describeHiddenNames, warnOfParentsDs } from "../../reconciler/review/zones.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { createReadTest, type Holder, mayRead, refuseWrite } from "../../runtime/http/rights.ts";
import { nameAuthor } from "../../runtime/http/route.ts";
import {
  collectFormerNotes,
  type FormerResource,
  type HistoryEntry,
} from "../../state/store/history-rows.ts";
import { applySteeringRows, STEERING_SCOPE } from "../../state/store/steering-rows.ts";
import type { Write } from "../../state/store/transaction.ts";
import { findMembership, isPrivate } from "../../steering/resource/catalog-membership.ts";
import { findEnclosingZone, findZoneByApex, parentOf } from "../../steering/resource/changes.ts";
import { keyText, NO_OVERRIDES } from "../../steering/resource/overlay/keys.ts";
import { writtenName } from "../../steering/resource/overlay/view.ts";
import { isPrimary } from "../../steering/resource/roles.ts";
import { iterateSteeredNames } from "../../steering/resource/steered-names.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import {
  describeZone,
  makeZoneRefusal,
  type ZoneFailure,
  type ZoneOptions,
  type ZoneResource,
} from "./resource.ts";
import { findBrokenTrust } from "./signed-parent.ts";

export interface PlannedZoneChange {
  readonly before: Zone | undefined;
  readonly after: Zone | undefined;
  readonly resource: ZoneResource;
  readonly writes: readonly Write[];
  /** The records that a new primary gets. */
  readonly records: readonly RRset[] | undefined;
  /**
   * The names that a new zone would hide in the revision being rolled out. A string is the reason
   * why they are unknown.
   */
  readonly staged: Hidden | string;
}

/** Returns the harms and warnings of a change. Refuses it if the caller lacks rights, or if it needs force. */
export function reviewZoneChange(
  host: Host,
  change: PlannedZoneChange,
  options: ZoneOptions,
): readonly string[] | ZoneFailure {
  const { holder, refusesHarm, dryRun } = options;
  const { before, after } = change;
  const apex = change.resource.zone;
  const served = readServedNames(host.memory);
  const isShown = createReadTest(holder ?? {});

  const denial = holder?.rights ? checkRights(holder, change, served) : null;
  if (denial !== null) return denial;

  if (after && needsCatalogChoice(host, before, after)) {
    const detail = "a catalog covers the zone, and must first get `includePrivate`";
    const errors = [{ field: "settings.allowQuery", detail }];
    return makeZoneRefusal("The zone cannot be private yet", errors);
  }

  const zones = after
    ? { removed: [], put: [{ ...after, steered: before?.steered ?? [] }] }
    : { removed: [apex], put: [] };
  // The targets of ALIAS records in a removed zone are found through all zones.
  const old = after ? { zones: before ? [before] : [] } : host.configuration.desired();
  const findings = review(describeServed(host, host.loop.core), { before: old, zones, isShown });

  const harms = [...findings.harms, ...listOwnHarms(host, change, options)];
  const warnings = [...listOwnWarnings(host, change, options), ...findings.warnings];

  const needsForce = harms.length > 0 && refusesHarm && !dryRun;
  if (!needsForce) return [...harms, ...warnings];
  return makeZoneRefusal(
    NEEDS_FORCE,
    harms.map((detail) => ({ field: "force", detail })),
  );
}

function needsCatalogChoice({ loop }: Host, before: Zone | undefined, after: Zone): boolean {
  if (before !== undefined && isPrivate(before)) return false;
  const { catalogs = [] } = loop.core.desired;
  return catalogs.some((catalog) => findMembership(catalog, after) === "undecided");
}

/** The harms that only a request can do, since it brings the records or changes the role. */
function listOwnHarms(
  host: Host,
  change: PlannedZoneChange,
  { sets, restores, holder }: ZoneOptions,
): string[] {
  const { before, after, records, staged } = change;
  const [{ loop }, apex] = [host, change.resource.zone];
  const isPromoted = before && after && !isPrimary(before) && isPrimary(after);
  const isDemoted = before && after && isPrimary(before) && !isPrimary(after);

  const harms: string[] = [];
  if (before === undefined && records)
    harms.push(
      ...reviewHiddenRecords(loop.core.desired, apex, records, createReadTest(holder ?? {})),
    );
  if (staged && typeof staged !== "string")
    harms.push(`the revision that is being rolled out adds ${describeHiddenNames(apex, staged)}`);
  if (!before && after && isParentShown(host, apex, holder))
    harms.push(...findBrokenTrust(host, after, records));
  if (isPromoted && (sets ?? restores) === undefined && !loop.core.zones.get(apex)?.inForce)
    harms.push(
      `${apex}: all names get NXDOMAIN, because no records were received from its primaries`,
    );
  if (isDemoted)
    harms.push(
      `${apex}: its records will be replaced by those of its primaries, or will expire if no transfer succeeds`,
    );
  return harms;
}

function listOwnWarnings(host: Host, change: PlannedZoneChange, { holder }: ZoneOptions): string[] {
  const { before, after, records, staged, writes } = change;
  if (after === undefined) return [];

  const isNewPrimary = before === undefined && isPrimary(after);
  const hasKeys = records?.some(({ type }) => type === Type.DNSKEY) === true;
  const mayLackKey = isNewPrimary && isParentShown(host, after.apex, holder);
  return [
    ...(mayLackKey ? warnOfParentsDs(after, hasKeys, readServedNames(host.memory)) : []),
    ...(typeof staged === "string" ? [staged] : []),
    ...host.storedZones.lostToRollout({ before, after, writes }),
  ];
}

/**
 * Whether warnings may mention the parent zone. They would reveal to the caller that this server
 * has it.
 */
export function isParentShown({ loop }: Host, apex: string, holder: Holder | undefined): boolean {
  if (holder?.rights === undefined) return true;

  const parent = apex === "." ? undefined : findEnclosingZone(loop.core.desired, parentOf(apex));
  return parent !== undefined && mayRead(holder, parent.apex);
}

/**
 * Keeps a caller with limited rights from reaching other zones through its own.
 *
 * Example: a token may manage `shop.example.org`, but may not change `example.org`, which has a record
 * `www.shop.example.org`. A new zone `shop.example.org` would hide that record, so it is forbidden.
 */
function checkRights(
  holder: Holder,
  { before, after, resource: { zone: apex }, staged }: PlannedZoneChange,
  served: ReturnType<typeof readServedNames>,
): ZoneFailure | null {
  if (typeof staged === "string") {
    const reason =
      "your rights cannot be checked against the revision that is being rolled out: try again";
    return { outcome: "unavailable", reason };
  }

  // The records of the parent zone that a new zone would hide: now, and (`staged`) after the
  // rollout.
  const hiddenNow = before === undefined ? served.hiddenBy(apex) : null;
  const hidesForeignRecords = [hiddenNow, staged].some(
    (hidden) => hidden && refuseWrite(holder, hidden.parent, hidden.sets) !== null,
  );
  if (hidesForeignRecords) {
    // The message omits the names, because the caller may not be allowed to know them.
    const reason = `The zone ${apex} would hide records of another zone, which the ${holder.caller} may not change`;
    return { outcome: "forbidden", reason };
  }

  if (!sameValue(before?.transfer.catalog ?? null, after?.transfer.catalog ?? null)) {
    const reason = `The catalog ${apex} can list any zone, so this change needs a token that is not limited by \`rights\``;
    return { outcome: "forbidden", reason };
  }
  return null;
}

/** Reports the records of a new zone that would not be served, because a zone below it has their names. */
function reviewHiddenRecords(
  state: DesiredState,
  apex: string,
  sets: readonly RRset[],
  isShown: (apex: string) => boolean,
): string[] {
  const hidden = createHiddenNames(
    apex,
    (name) => findZoneByApex(state, name) !== undefined && isShown(name),
  );
  let byOwner: Map<string, RRset[]> | undefined;
  const typesAt = (name: Uint8Array): number[] => {
    byOwner ??= Map.groupBy(sets, ({ owner }) => nameToText(lowerName(owner)));
    return (byOwner.get(nameToText(name)) ?? []).map(({ type }) => type);
  };

  // The zone is new, so each name had no types before: hence `() => []`.
  for (const { owner } of sets) hidden.addRecords(lowerName(owner), () => [], typesAt);
  return hidden.harms();
}

/** Collects what an undo has to restore, beside the records and notes that `removal` keeps. */
export function makeHistoryEntry(
  host: Host,
  { before, after, resource: { zone: apex, tag, serial } }: PlannedZoneChange,
  { holder, undoes }: ZoneOptions,
  writes: readonly Write[],
  removal: string | undefined,
): HistoryEntry {
  const old = before && describeZone(host, before);
  const properties = old ? { settings: old.settings, attributes: old.attributes } : null;
  // `properties` are those before the change, and `tag` and `serial` those after it. Null means
  // that the zone does not exist then.
  const zone = { properties, tag: after ? tag : null, serial };
  const by = holder ? nameAuthor(holder) : "";
  const entry = { by, undoes, apex, zone };
  if (before === undefined) return entry;

  return {
    ...entry,
    ...(removal ? { removal } : collectFormerNotes(host.store.reader, apex, writes)),
    resources: after ? [] : listFormerSteeredNames(host, before),
  };
}

/** The names come from the zone and not from the store, because an exported zone has them in the files. */
function listFormerSteeredNames(
  { store }: Host,
  { apex: parent, steered }: Zone,
): FormerResource[] {
  const stored = store.reader.list(STEERING_SCOPE, keyText({ kind: "names", parent, id: "" }));
  const { rows } = applySteeringRows(NO_OVERRIDES, stored);
  return [...Map.groupBy(iterateSteeredNames(steered), ({ owner }) => owner)].map(([id, names]) => {
    const key = { kind: "names", parent, id } as const;
    return { ...key, value: writtenName(names), note: rows.get(keyText(key))?.note, etag: null };
  });
}
