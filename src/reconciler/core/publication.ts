// SPDX-License-Identifier: Apache-2.0
/**
 * Decides when to publish a new table, and with which changes. Labels such as whole-changes refer
 * to the invariants of core.ts. A zone is "waiting" if it has a compiled version that is not
 * published yet, and "absent" if the table has neither data nor a placeholder for it.
 * `core.steeringDirty` means that new steering is wanted, and `core.hasStarted` that the steering
 * of the first configuration is in force. "Hidden" policies are generated for ALIAS records.
 * `publishIfReady` is the entry, and requests one of three kinds of publication:
 *
 *   steering   New maps and policies, with the zones that wait.
 *   zones      Zones, removals and placeholders, under the steering in force.
 *   ahead      Only zones that have nothing to do with the new steering, while that is still being compiled.
 *
 * Example: a reload adds a policy and steers a name of a large zone with it. A small zone that is edited meanwhile is
 * published `ahead`. The large zone and the policy follow together as `steering`.
 */

import { isHidden } from "../../base/common/alias-id.ts";
import { type Fault, fault } from "../../base/common/faults.ts";
import { POLICY_REGIONS_MAX } from "../../base/layout/limits.ts";
import { STAGE_POLICIES_MAX } from "../../serving/table/plans.ts";
import { awaitsCluster } from "../../steering/planning/following.ts";
import { HANDOVER_MS_MAX, isHandingOver } from "../../steering/planning/handover.ts";
import { isAwaitingOutcomes } from "../../steering/planning/plan.ts";
import { buildPlansChange } from "../../steering/planning/plan-contents.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import { findEnclosingZone, findResource, parentOf } from "../../steering/resource/changes.ts";
import { countPolicyRows, listPolicyKinds } from "../../steering/resource/equal-policies.ts";
import { isBranch, withBranches } from "../../steering/resource/shares.ts";
import type { Policy, Pool } from "../../steering/resource/types.ts";
import { listPolicyRegions } from "../../steering/rules/site-region.ts";
import type { ControlEffect, Steer, SteeringChange } from "./effect.ts";
import { listAccess } from "./private-zones.ts";
import {
  chooseZonesToRetry,
  coversServed,
  findSigningObstacle,
  hasPolicy,
} from "./signed-zones.ts";
import type { ControlCore, CoreView, Publishing, ZoneList, ZoneRecord } from "./state.ts";

/** sources-first: the longest wait for a source or a host name. Milliseconds. */
export const SOURCES_MS_MAX = 10_000;

/** Whether any zone or map is being compiled. */
export function isCompiling(core: CoreView): boolean {
  return core.zones.compiling.size > 0 || isAnyMapCompiling(core);
}

/** Whether a compilation or a publication will follow without a further change. */
export function isBusy(core: ControlCore): boolean {
  if (isCompiling(core)) return true;
  // A publication that is still to come may end an earlier refusal.
  if (core.isPublishScheduled || core.isSteeringDelayed) return true;
  if (core.refusal.length > 0) return false;

  // While a policy lacks its map, neither the steering nor steered zones can be published, so they
  // do not count.
  const lacksMap = core.steeringDirty && !areMapsComplete(core);
  for (const { zone } of core.zones.waiting.values())
    if (!lacksMap || zone.steered.length === 0) return true;

  return hasZoneListChanged(core) || (core.steeringDirty && !lacksMap);
}

/** Whether the table has data or a placeholder for at least one configured zone. */
export const hasServedZones = ({ zones }: Pick<CoreView, "zones">): boolean =>
  zones.absent.size < zones.size;

/** The table has zones or data that it should not have, or lacks a placeholder. */
function hasZoneListChanged({ zonesDirty, removed }: ControlCore): boolean {
  return zonesDirty || removed.size > 0;
}

/**
 * Whether new steering waits for zones that are still being compiled (whole-changes). Before the
 * first steering is in force it waits for all of them, and later only for those that belong to it
 * (`awaited`).
 */
export function isSteeringHeldBack(core: ControlCore): boolean {
  const { awaited, compiling } = core.zones;
  if (compiling.size === 0) return false;
  if (!core.hasStarted || awaited.size > 0) return true;

  // A zone in the phase "loading" has not been read since the start. Its version in the saved table
  // may name a policy that the new steering removes.
  return (
    dropsPolicy(core) &&
    compiling.values().some(({ inForce, phase }) => inForce && phase === "loading")
  );
}

export function isAnyMapCompiling(core: CoreView): boolean {
  for (const map of core.maps.values()) if (map.compiling) return true;
  return false;
}

/**
 * Requests a publication of all changes that are ready and need not wait (whole-changes,
 * unsteered-goes-on).
 */
export function publishIfReady(core: ControlCore, now: number, steer: Steer): ControlEffect[] {
  core.isSteeringDelayed = false;
  if (!core.steeringDirty) return publishZones(core, now);

  // The first table must have all zones.
  const isFirstTable = !core.hasStarted && !hasServedZones(core);
  if (isFirstTable && isCompiling(core)) return [];

  // The new steering is not complete yet, so only zones that do not need it go ahead.
  if (isSteeringHeldBack(core) || isAnyMapCompiling(core)) {
    // `independent` lists the waiting zones that do not belong to the new steering.
    const publishable = core.zones.independent
      .values()
      .filter((zone) => isSteeringInForce(core, zone));
    return publishAhead(core, now, publishable.toArray());
  }
  return publishSteeringIfReady(core, now, steer);
}

/** Publishes the waiting zones when no new steering is wanted. */
function publishZones(core: ControlCore, now: number): ControlEffect[] {
  if (core.zones.waiting.size === 0 && !hasZoneListChanged(core)) return [];

  // The steering may have changed while a zone was being signed.
  const waiting = [...core.zones.waiting.values()];
  // A zone "covers" the steering if it has signatures for the versions of the policies that it
  // uses.
  const canPublishAll = waiting.every(
    (record) => hasAliasPolicies(core, record) && coversServed(core, record),
  );
  // `null` leaves the steering as it is.
  return canPublishAll
    ? [requestPublication(core, now, waiting, null)]
    : publishUnsteered(core, now);
}

/**
 * Publishes new steering whose maps and zones are compiled. If it must wait or is refused, the
 * zones that do not need it are published.
 */
function publishSteeringIfReady(core: ControlCore, now: number, steer: Steer): ControlEffect[] {
  const waiting = [...core.zones.waiting.values()];
  // This is "signing" while a zone is still being signed for the steering, a fault if one cannot
  // be, and otherwise null.
  const signingObstacle = findSigningObstacle(core);
  const ready = waiting.filter((record) => hasAliasPolicies(core, record));
  // A zone that waits for its ALIAS policies stays in its served version. If the new steering
  // removes a policy, that version may still name it, so the steering waits too.
  const awaitsAliases = ready.length < waiting.length && dropsPolicy(core);

  const mustDelay = mustDelaySteering(core, now);
  const hasMaps = areMapsComplete(core);
  core.isSteeringDelayed = mustDelay && hasMaps;
  if (mustDelay || !hasMaps || signingObstacle === "signing" || awaitsAliases)
    return publishUnsteered(core, now);

  // Here `signingObstacle` is a fault or null.
  const refusal = findPlanLimitFault(core) ?? signingObstacle;
  if (refusal === null) {
    const put = ready.filter((record) => !mayBeLeftOut(core, record));
    return publishSteering(core, now, put, steer);
  }

  const isNewRefusal = core.steeringRefusal.length === 0;
  core.steeringRefusal = [refusal];
  core.refusal = [refusal];
  const notes = isNewRefusal ? noteTableRefusal(core.refusal) : [];
  return [...notes, ...publishUnsteered(core, now)];
}

/**
 * Whether new steering is published without this version: it has failed to fit into the table
 * before, and has nothing to do with the steering. It would make the steering fail too.
 */
function mayBeLeftOut(core: ControlCore, { waiting, zone, isWithSteering }: ZoneRecord): boolean {
  if (!core.unfit.has(waiting!) || isWithSteering) return false;
  return zone.steered.length + waiting!.policies.length === 0;
}

/**
 * Whether new steering must wait for discovery (sources-first), for the first probe results
 * (outcomes-first), or for a handover: the probes of endpoints that replace working ones. As a side
 * effect it sets and clears the deadlines of these waits.
 */
export function mustDelaySteering(core: ControlCore, now: number): boolean {
  return awaitsSources(core, now) || awaitsOutcomes(core, now) || awaitsHandover(core, now);
}

/** Whether the pool still waits for its first lookup, and has no address until then. */
export function isUnknownPool({ isPending, endpoints }: Pool): boolean {
  return isPending === true && endpoints.every(({ v4, v6 }) => v4 === null && v6 === null);
}

/**
 * Whether a policy in force would get a pool whose source or host name has not answered yet
 * (sources-first).
 */
function awaitsSources(core: ControlCore, now: number): boolean {
  const { pools, policies } = core.desired;
  // True for a policy that waits for a lookup now, while its served version does not.
  const becomesPending = ({ id, isPending }: Policy): boolean => {
    const servedPolicy = isPending && findResource(servingConfiguration(core).desired.policies, id);
    return Boolean(servedPolicy && !servedPolicy.isPending);
  };

  // `isKept`: the pool uses its earlier endpoints until its first lookup succeeds.
  const waits =
    pools.some((pool) => pool.isKept || isUnknownPool(pool)) && policies.some(becomesPending);
  // The deadline is set when the wait begins, and cleared when its cause is gone.
  core.sourcesBy = waits ? (core.sourcesBy ?? now + SOURCES_MS_MAX) : null;
  return core.sourcesBy !== null && now < core.sourcesBy;
}

/**
 * Whether a handover is under way, for at most HANDOVER_MS_MAX (make-before-break of
 * src/steering/planning/handover.ts).
 */
function awaitsHandover(core: ControlCore, now: number): boolean {
  core.handoverBy = isHandingOver(core) ? (core.handoverBy ?? now + HANDOVER_MS_MAX) : null;
  return core.handoverBy !== null && now < core.handoverBy;
}

/**
 * Whether the desired state has the hidden policies of the zone's ALIAS records
 * (alias-needs-policy).
 */
function hasAliasPolicies({ desired }: ControlCore, { waiting }: ZoneRecord): boolean {
  return waiting!.policies.every((id) => !isHidden(id) || hasPolicy(desired, id));
}

/** The new steering removes a policy, which the served version of a zone may still name. */
function dropsPolicy({ desired, policiesInForce }: ControlCore): boolean {
  return policiesInForce.keys().some((id) => !isHidden(id) && !hasPolicy(desired, id));
}

/** Every policy has a map that could be compiled; without it there are no regions to plan for. */
export function areMapsComplete(core: ControlCore): boolean {
  // Equal policies form a kind, so one sample of each is enough.
  return listPolicyKinds(core.desired.policies).every(
    ({ sample }) => core.maps.get(sample.map)?.built,
  );
}

/**
 * Returns a fault if the plans exceed one of two limits of the table: the number of plan rows (one
 * for each policy and region), or the number of policies. The plans are only counted, because
 * making a hundred times too many would keep the thread busy for minutes.
 */
export function findPlanLimitFault({ desired, maps }: ControlCore): Fault | null {
  const policies = withBranches(desired.policies);
  const rows = countPolicyRows(
    policies,
    (policy) => listPolicyRegions(policy, maps.get(policy.map)!.regions).length,
  );

  if (rows <= POLICY_REGIONS_MAX && policies.length <= STAGE_POLICIES_MAX) return null;

  // The limit on policies applies only if one is staged (being rolled out to a part of the clients)
  // or is a branch (one share of a policy that divides its clients). A plan row refers to such a
  // policy by its number, which must fit. Hidden policies are numbered last, so they count only if
  // one of them is a branch.
  const hasHiddenBranch = policies.some(({ id }) => isHidden(id) && isBranch(id));
  const { length: policyCount } = hasHiddenBranch
    ? policies
    : policies.filter(({ id }) => !isHidden(id));
  const exceedsStages =
    policyCount > STAGE_POLICIES_MAX && policies.some(({ id, staged }) => staged || isBranch(id));
  if (rows <= POLICY_REGIONS_MAX && !exceedsStages) return null;

  const detail = exceedsStages
    ? `${policyCount} policies are too many for shares or a staged revision, the maximum is ${STAGE_POLICIES_MAX}`
    : `the policies need ${rows} plan rows (one for each policy and each region of its map), but the maximum is ${POLICY_REGIONS_MAX}`;
  return fault("TABLE_TOO_MANY", { file: "", line: 0, column: 0 }, detail);
}

/**
 * Has the plans prepared for the new steering and the changed maps, and requests their publication
 * together with the zones in `put`.
 */
export function publishSteering(
  core: ControlCore,
  now: number,
  put: readonly ZoneRecord[],
  steer: Steer,
): ControlEffect[] {
  // `core.mapFacts` has the maps that the planning knows. A map that was compiled again has a new
  // `regions` array.
  const changedMaps = [...core.maps]
    .filter(([id, { regions }]) => core.mapFacts.get(id)?.regions !== regions)
    .map(([id, { regions, latencies }]) => [id, { regions, latencies }] as const);
  const effects = steer({ kind: "prepare", now, maps: new Map(changedMaps) });

  const maps = [...core.maps.values()].flatMap((map) => map.built ?? []);
  // The event "prepare" has put the new plans into `core.prepared`.
  const steering = { state: core.desired, maps, ...buildPlansChange(core.prepared!) };
  return [...effects, requestPublication(core, now, put, steering)];
}

/** unsteered-goes-on: publishes the zones that can be served without new steering. */
export function publishUnsteered(core: ControlCore, now: number): ControlEffect[] {
  const publishable = [...core.zones.waiting.values()].filter((zone) =>
    isSteeringInForce(core, zone),
  );
  const hasNoZones = publishable.length === 0 && listPlaceholders(core, publishable).length === 0;
  if (hasNoZones && !hasZoneListChanged(core)) return [];
  return [requestPublication(core, now, publishable, null)];
}

/** whole-changes: publishes only these zones. Removals and placeholders belong to the steering that still waits. */
function publishAhead(core: ControlCore, now: number, put: readonly ZoneRecord[]): ControlEffect[] {
  if (put.length + core.changedAccess.size === 0) return [];

  core.revision += 1;
  core.publishing = { kind: "ahead", put, hold: [] };
  core.publishedAt = now;

  const nothingElse = { hold: [], remove: [], keep: null, steering: null };
  const zones = put.map((record) => record.waiting!);
  const access = listAccess(core, put, []);
  return [{ kind: "publish", revision: core.revision, put: zones, access, ...nothingElse }];
}

/**
 * Publishes the changed `allowQuery` lists now, without any zone (access-first). Whatever else is
 * ready follows at the end of the turn.
 */
export function publishAccess(core: ControlCore, now: number): ControlEffect[] {
  return [...publishAhead(core, now, []), ...schedulePublication(core)];
}

/**
 * Retries a refused publication with its smaller or its signed zones, so that a zone that does not
 * fit holds up no renewal of signatures (signed-zones.ts).
 */
export function publishFewer(
  core: ControlCore,
  now: number,
  { kind, put }: Publishing,
): ControlEffect[] {
  const fewer = chooseZonesToRetry(put);
  const tried = new Set(fewer);
  // Versions that are left out are remembered, so that new steering can go without them
  // (`mayBeLeftOut`).
  for (const record of put) if (!tried.has(record)) core.unfit.add(record.waiting!);

  if (fewer.length === 0) return [];
  return kind === "ahead"
    ? publishAhead(core, now, fewer)
    : [requestPublication(core, now, fewer, null)];
}

export function noteTableRefusal(faults: readonly Fault[]): ControlEffect[] {
  const reason = faults.map(({ detail }) => detail).join("; ");
  const note = { subject: "table", name: "", from: "", to: "refused", reason } as const;
  return [{ kind: "note", notes: [note] }];
}

/** The zone needs no policy but those of the table: it can be served without new steering. */
function isSteeringInForce(core: ControlCore, record: ZoneRecord): boolean {
  const hasPolicies = record.waiting!.policies.every((policy) => core.policiesInForce.has(policy));
  return hasPolicies && coversServed(core, record);
}

/**
 * Lists the zones that need a placeholder: those that are neither in the table nor in `put`, unless
 * their parent zone may go on answering for them.
 */
function listPlaceholders(core: ControlCore, put: readonly ZoneRecord[]): string[] {
  const { absent, waiting } = core.zones;
  // `put` is a part of `waiting`. If it is all of it, no set needs to be built.
  const publishedApexes =
    put.length === waiting.size ? waiting : new Set(put.map(({ zone }) => zone.apex));
  return absent
    .keys()
    .filter((apex) => !publishedApexes.has(apex) && !isLeftToParent(core, apex, publishedApexes))
    .toArray();
}

/**
 * With more absent zones than this, all of them get placeholders, because each publication has to
 * visit every zone that is left to its parent.
 */
const LEFT_ZONES_MAX = 100;

/**
 * Whether an absent zone can do without a placeholder for now. That holds if it is new and still
 * being compiled, and its parent zone is served and not part of this publication. The parent then
 * answers for its names as it did before.
 */
function isLeftToParent(
  { zones, desired, hasStarted, removed }: ControlCore,
  apex: string,
  publishedApexes: Pick<ZoneList, "has">,
): boolean {
  if (!hasStarted || removed.size > 0 || zones.absent.size > LEFT_ZONES_MAX) return false;

  const { compiling, expired, phase } = zones.get(apex)!;
  if (!compiling || expired || phase !== "loading") return false;

  const parent = findEnclosingZone(desired, parentOf(apex))?.apex;
  return (
    parent !== undefined && !publishedApexes.has(parent) && zones.get(parent)?.inForce === true
  );
}

/**
 * Records the publication in the core, and returns its effect. `put` has the new versions, and
 * `hold` the apexes that get a placeholder. `steering` is null if it stays as it is.
 */
function requestPublication(
  core: ControlCore,
  now: number,
  put: readonly ZoneRecord[],
  steering: SteeringChange | null,
): ControlEffect {
  core.revision += 1;
  const hold = listPlaceholders(core, put);
  core.publishing = { kind: steering === null ? "zones" : "steering", put, hold };
  core.publishedAt = now;

  // The table may have zones of a former run, or expired data. Then `keep` lists the zones to stay,
  // and all others go.
  const removesUnlisted = core.mayHaveUnwanted && (core.zonesDirty || steering !== null);
  return {
    kind: "publish",
    revision: core.revision,
    put: put.map((record) => record.waiting!),
    hold,
    access: listAccess(core, put, hold),
    remove: [...core.removed],
    keep: removesUnlisted ? listZonesToKeep(core) : null,
    steering,
  };
}

/**
 * Lists all configured zones but the expired ones that have no placeholder yet (`held`). The table
 * drops their data, and a placeholder takes its place (expired-has-no-data).
 */
function listZonesToKeep(core: ControlCore): string[] {
  const zones = core.zones.values().filter(({ expired, held }) => !expired || held);
  return zones.map(({ zone }) => zone.apex).toArray();
}

/**
 * Whether new steering still waits for the first probe results (outcomes-first). Once ended, the
 * wait does not begin again.
 */
function awaitsOutcomes(core: ControlCore, now: number): boolean {
  const { settleBy, firstRoundBy } = core;
  if (settleBy === null) return false;

  // The deadlines are `settleBy`, set at the start, and `firstRoundBy`, the end of the first round
  // of probes. The wait lasts until the later one, and beyond it while the cluster has yet to send
  // its health.
  const mayWait = now < Math.max(settleBy, firstRoundBy ?? 0) || awaitsCluster(core);
  if (mayWait && isAwaitingOutcomes(core)) return true;

  core.settleBy = null;
  return false;
}

/** The shortest time between two publications while more results are expected. */
const PUBLISH_INTERVAL_MS = 50;

/** one-publication: requests one `turn-ended` event for all results of a turn. */
export function schedulePublication(core: ControlCore, afterMs = 0): ControlEffect[] {
  if (core.isPublishScheduled) return [];
  core.isPublishScheduled = true;
  return [{ kind: "call-again", afterMs }];
}

export function onTurnEnded(
  core: ControlCore,
  now: number,
  steer: Steer,
): readonly ControlEffect[] {
  core.isPublishScheduled = false;

  const leftMs = core.publishedAt + PUBLISH_INTERVAL_MS - now;
  // While more results are expected, the interval keeps 5,000 quick zones from causing 5,000 publications.
  if (leftMs > 0 && isCompiling(core)) return schedulePublication(core, leftMs);
  return publishIfReady(core, now, steer);
}
