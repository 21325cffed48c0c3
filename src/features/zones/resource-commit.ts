// SPDX-License-Identifier: Apache-2.0
/**
 * Reviews and stores a plan of resource-changes.ts, in one transaction. A zone of the files is one
 * that the configuration files define. The row of a zone is its entry in the store.
 */

import { listAbsent } from "../../base/common/absent-text.ts";
import type { RecordNote } from "../../dns/formats/records.ts";
import type { RRset } from "../../dns/zone/records.ts";
import type { Committed, Prepared } from "../../reconciler/desired/store.ts";
import { ZONES_SCOPE } from "../../reconciler/desired/stored-zone-rows.ts";
import { type AliasTargets, listAliasTargets } from "../../reconciler/review/aliases.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { createReadTest } from "../../runtime/http/rights.ts";
import { type HistoryEntry, withHistory } from "../../state/store/history-rows.ts";
import { describeDsOnRemoval } from "../../state/store/own-ds-rows.ts";
import { type Range, type Write } from "../../state/store/transaction.ts";
import { zoneScope } from "../../state/store/zone-rows.ts";
import { findZoneByApex } from "../../steering/resource/changes.ts";
import { isToBeSigned } from "../../steering/resource/signing.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { limitWarnings } from "./changes/findings.ts";
import { withMergeWrites } from "./handover.ts";
import { collectSigningWarnings, listSecretWarnings } from "./lacks.ts";
import { summarizeZoneContents } from "./new-records.ts";
import type { Removal } from "./removal.ts";
import {
  makeZoneRefusal,
  type ZoneFailure,
  type ZoneOptions,
  type ZoneOutcome,
  type ZoneResource,
} from "./resource.ts";
import { isParentShown, makeHistoryEntry, reviewZoneChange } from "./resource-effects.ts";
import { findFailingAliases, watchSigningWarnings } from "./served-findings.ts";
import { settingsScope } from "./settings-lags.ts";
import { awaitDelegation } from "./signed-parent.ts";
import { findZoneShortage } from "./table-room.ts";

/** A change that is checked, but not stored yet. */
export interface Plan {
  /** The zone after the change; undefined if it is deleted. */
  readonly zone: Zone | undefined;
  /** The zone as the reply shows it. */
  readonly resource: ZoneResource;
  readonly writes: readonly Write[];
  /** The rows that the plan depends on, in addition to the row of the zone. */
  readonly reads?: readonly Range[];
  /** Keeps what the writes delete of the zone. */
  readonly removal?: Removal;
  readonly warnings?: readonly string[];
  /** The records of a new primary. */
  readonly sets?: readonly RRset[];
  /** Notes on the given records that were left out or changed. */
  readonly notes?: readonly RecordNote[];
}

type Done = Extract<ZoneOutcome, { outcome: "done" }>;

/**
 * Reviews and stores a plan, and waits until it is served. `makePlan` gets the zone in the current
 * desired state, and is called again after a conflict with another transaction.
 */
export async function commitPlan(
  host: Host,
  apex: string,
  options: ZoneOptions,
  makePlan: (present: Zone | undefined) => Plan | ZoneFailure | Promise<Plan | ZoneFailure>,
): Promise<ZoneOutcome> {
  const { configuration, store } = host;
  const { dryRun, also } = options;
  // Whether the caller (`holder`) may read a zone. Warnings omit the other zones.
  const isShown = options.holder && createReadTest(options.holder);
  // Called before the change, so that the returned function can list the warnings that are new
  // afterwards.
  const listSigningWarnings = watchSigningWarnings(host, apex, { readsZone: true, isShown });
  const isNew = findZoneByApex(host.loop.core.desired, apex) === undefined;
  // The names that a new zone would hide in the revision being rolled out: null for none, or a
  // string that says why they are unknown.
  const staged = isNew ? await host.rollout.hiddenBy(apex) : null;

  // Each attempt sets these, so afterwards they describe the last attempt.
  let done: Done | undefined;
  let before: Zone | undefined;
  let after: Zone | undefined;
  let aliasTargets: AliasTargets = [];

  // Each attempt returns a `transaction` to store, `repeats` to wait for an earlier one, or
  // `declined` to end without writing. A dry run is declined too, with its successful outcome.
  const result = await store.commit(async (): Promise<Prepared<ZoneOutcome>> => {
    const { isConfigured, loaded } = configuration.state;
    if (!isConfigured) return { declined: unavailable("the server has no configuration") };

    before = findZoneByApex(configuration.desired(), apex);
    const plan = await makePlan(before);
    if ("outcome" in plan) return { declined: plan };

    after = plan.zone;
    const { resource, sets } = plan;
    const change = { before, after, resource, writes: plan.writes, records: sets, staged };
    const review = reviewZoneChange(host, change, options);
    if ("outcome" in review) return { declined: review };

    const shortage = findZoneShortage(host, before, plan);
    if (shortage !== null)
      return { declined: makeZoneRefusal(`The table has no room: ${shortage}`) };

    const otherRows = (await also?.()) ?? { reads: [], writes: [] };
    if ("outcome" in otherRows) return { declined: otherRows };

    aliasTargets = listAliasTargets(sets ?? []);
    const writes = [...(plan.removal?.writes ?? []), ...plan.writes, ...otherRows.writes];
    const entry = makeHistoryEntry(host, change, options, writes, plan.removal?.id);
    const warnings = listPlanWarnings(host, apex, options, plan, review);
    done = makeDone(plan, warnings, options);
    if (dryRun) return { declined: done };
    // An undo is stored even without writes, for its entry in the history.
    if (writes.length === 0 && options.undoes === undefined)
      return awaitLastChange(host, apex, done);

    const reads = [{ scope: ZONES_SCOPE, key: apex }, ...(plan.reads ?? []), ...otherRows.reads];
    return {
      transaction: makeTransaction(
        host,
        { reads, writes: withMergeWrites(host, writes), entry },
        loaded.revision,
      ),
      awaits: [settingsScope(apex)],
    };
  });

  const outcome = toOutcome(result, done);
  if (outcome.outcome !== "done" || after === undefined) return outcome;

  if (!dryRun && !before) await awaitDelegation(host, after);

  // The remaining warnings need the other servers, or the zone as it is served now.
  const serverWarnings = await listSecretWarnings(host, after, outcome.absent);
  if (!dryRun && isToBeSigned(after))
    serverWarnings.push(...(await collectSigningWarnings(host, apex, !before, outcome.absent)));
  const zoneWarnings = dryRun
    ? []
    : [
        ...findFailingAliases(host, apex, aliasTargets, options.holder?.rights),
        ...listSigningWarnings(),
      ];
  return {
    ...outcome,
    warnings: [...outcome.warnings, ...limitWarnings(zoneWarnings), ...serverWarnings],
  };
}

/** Lists the warnings that are known before the plan is stored. */
function listPlanWarnings(
  host: Host,
  apex: string,
  { holder }: ZoneOptions,
  plan: Plan,
  harms: readonly string[],
): string[] {
  const warnings = [...(plan.warnings ?? []), ...harms];
  // A deleted zone may leave its DS record in the parent.
  if (plan.zone === undefined && isParentShown(host, apex, holder))
    warnings.push(...describeDsOnRemoval(host.store.reader, apex));
  return warnings;
}

function makeDone(
  { resource, sets, notes }: Plan,
  warnings: string[],
  { dryRun }: ZoneOptions,
): Done {
  const done: Done = { outcome: "done", resource, absent: [], warnings, notes };
  return dryRun && sets ? { ...done, contents: summarizeZoneContents(resource.zone, sets) } : done;
}

function makeTransaction(
  { store, data }: Host,
  { reads, writes, entry }: { reads: Range[]; writes: readonly Write[]; entry: HistoryEntry },
  revision: number | undefined,
) {
  const allWrites = withHistory(store.reader, `${data.node.name} zones`, writes, [entry]);
  return {
    reads,
    writes: allWrites,
    ...(entry.removal && { isIndivisible: true as const }),
    ...(data.node.cluster ? { revision: revision ?? 0 } : {}),
  };
}

/** A request that changes nothing may repeat one that is not served everywhere yet, so it waits for that one. */
function awaitLastChange({ store }: Host, apex: string, done: Done): Prepared<ZoneOutcome> {
  const row = store.reader.get({ scope: ZONES_SCOPE, key: apex });
  if (row === null) return { declined: done };

  const scopes = [ZONES_SCOPE, zoneScope(apex), settingsScope(apex)];
  return { repeats: { version: row.version, scopes } };
}

/** A change counts as done if every server that can be reached serves it. */
function toOutcome(result: Committed<ZoneOutcome>, done: Done | undefined): ZoneOutcome {
  if (result.kind === "declined") return result.value;
  if (result.kind === "unavailable") return unavailable(result.reason);

  // `isAbsent` marks a server that cannot be reached.
  const failed = result.unserved.filter(({ isAbsent }) => !isAbsent);
  if (failed.length === 0) return { ...done!, ...listAbsent(result.unserved) };

  const where = failed.map(({ name, reason }) => `${name} (${reason})`).join(", ");
  return { outcome: "unavailable", reason: `The change is saved, but not served by ${where}` };
}

function unavailable(reason: string): ZoneFailure {
  return { outcome: "unavailable", reason: `Zones cannot be changed now: ${reason}` };
}
