// SPDX-License-Identifier: Apache-2.0
/** Decides when to publish, and what, by the invariants of core.ts. */

import { isHidden } from "../base/alias-id.ts";
import { type Fault, fault } from "../base/faults.ts";
import { POLICY_REGIONS_MAX } from "../layout/limits.ts";
import { awaitsCluster } from "../planning/following.ts";
import { HANDOVER_MS_MAX, isHandingOver } from "../planning/handover.ts";
import { isAwaitingOutcomes } from "../planning/plan.ts";
import { plansOf } from "../planning/plan-contents.ts";
import { served } from "../planning/state.ts";
import { resourceOf } from "../resource/changes.ts";
import { countPlanRows } from "../resource/equal-policies.ts";
import { isBranch, withBranches } from "../resource/shares.ts";
import type { Policy, Pool } from "../resource/types.ts";
import { regionsOfPolicy } from "../steer/site-region.ts";
import { STAGE_POLICIES_MAX } from "../table/plans.ts";
import type { ControlEffect, Steer, SteeringChange } from "./effect.ts";
import { coversServed, fewerZones, hasPolicy, unsignedSteering } from "./signed-zones.ts";
import type { ControlCore, CoreView, Publishing, ZoneRecord } from "./state.ts";

export const SOURCES_MS_MAX = 10_000;

/** Is anything of the configuration still being compiled? */
export function isCompiling(core: CoreView): boolean {
  return core.zones.compiling.size > 0 || mapsCompiling(core);
}

/** Something is compiled, or waits to be published. */
export function isBusy(core: ControlCore): boolean {
  // A publication that is due may end an earlier refusal.
  if (core.zones.compiling.size > 0 || core.isPublishScheduled || core.isSteeringDelayed)
    return true;
  for (const { zone } of core.zones.waiting.values()) {
    const held = core.steeringDirty && !mapsComplete(core) && zone.steered.length > 0;
    if (core.refusal.length === 0 && !held) return true;
  }
  for (const map of core.maps.values()) if (map.compiling) return true;
  if (core.refusal.length > 0) return false;
  return areZonesOthers(core) || (core.steeringDirty && mapsComplete(core));
}

export const hasServedZones = ({ zones }: Pick<CoreView, "zones">): boolean =>
  zones.absent.size < zones.size;

/** The table has zones or data that it should not have, or lacks a placeholder. */
export function areZonesOthers({ zonesDirty, removed }: ControlCore): boolean {
  return zonesDirty || removed.size > 0;
}

/** whole-changes: zones that belong to the new steering are still compiled. */
export function isSteeringHeldBack(core: ControlCore): boolean {
  const { awaited, compiling } = core.zones;
  if (compiling.size === 0) return false;
  if (!core.hasStarted || awaited.size > 0) return true;
  // Any zone of the saved table may name a policy, until it has been read.
  return (
    dropsPolicy(core) && compiling.values().some((one) => one.inForce && one.phase === "loading")
  );
}

export function mapsCompiling(core: CoreView): boolean {
  for (const map of core.maps.values()) if (map.compiling) return true;
  return false;
}

/**
 * whole-changes, unsteered-goes-on, outcomes-first: asks for a publication if there is something to publish and nothing to wait
 * for.
 */
export function publishIfReady(core: ControlCore, now: number, steer: Steer): ControlEffect[] {
  const { steeringDirty } = core;
  core.isSteeringDelayed = false;
  if (core.zones.waiting.size === 0 && !steeringDirty && !areZonesOthers(core)) return [];
  // A first table has all zones.
  if (steeringDirty && !core.hasStarted && isCompiling(core) && !hasServedZones(core)) return [];
  if (steeringDirty && (isSteeringHeldBack(core) || mapsCompiling(core))) {
    const able = core.zones.independent.values().filter((zone) => isSteeringInForce(core, zone));
    return publishAhead(core, now, able.toArray());
  }
  const waiting = [...core.zones.waiting.values()];
  if (!steeringDirty) {
    // The steering may have changed while one of them was signed.
    const fit = waiting.every((record) => hasAliases(core, record) && coversServed(core, record));
    return fit ? [publishEffect(core, now, waiting, null)] : publishUnsteered(core, now);
  }
  const unsigned = unsignedSteering(core);
  const ready = waiting.filter((record) => hasAliases(core, record));
  const isEarly = unsigned === "signing" || (ready.length < waiting.length && dropsPolicy(core));
  const isAwaiting = mustDelaySteering(core, now);
  core.isSteeringDelayed = isAwaiting && mapsComplete(core);
  if (isAwaiting || !mapsComplete(core) || isEarly) return publishUnsteered(core, now);
  const refusal = refusePlans(core) ?? unsigned;
  const isLeftOut = ({ waiting, zone, isWithSteering }: ZoneRecord): boolean =>
    core.unfit.has(waiting!) &&
    !isWithSteering &&
    zone.steered.length + waiting!.policies.length === 0;
  if (refusal === null)
    return publishSteering(
      core,
      now,
      ready.filter((one) => !isLeftOut(one)),
      steer,
    );
  const isNew = core.steeringRefusal.length === 0;
  core.steeringRefusal = [refusal];
  core.refusal = [refusal];
  const notes = isNew ? refusalNote(core.refusal) : [];
  return [...notes, ...publishUnsteered(core, now)];
}

/** sources-first, outcomes-first, make-before-break. Also begins and ends these waits. */
export function mustDelaySteering(core: ControlCore, now: number): boolean {
  return awaitsSources(core, now) || !settled(core, now) || awaitsHandover(core, now);
}

/** It has no address until a source or a host name has answered. */
export function isUnknownPool({ isPending, endpoints }: Pool): boolean {
  return isPending === true && endpoints.every(({ v4, v6 }) => v4 === null && v6 === null);
}

/** sources-first */
function awaitsSources(core: ControlCore, now: number): boolean {
  const { pools, policies } = core.desired;
  const wasKnown = ({ id, isPending }: Policy): boolean => {
    const before = isPending && resourceOf(served(core).desired.policies, id);
    return Boolean(before && !before.isPending);
  };
  const waits = pools.some((one) => one.isKept || isUnknownPool(one)) && policies.some(wasKnown);
  core.sourcesBy = waits ? (core.sourcesBy ?? now + SOURCES_MS_MAX) : null;
  return core.sourcesBy !== null && now < core.sourcesBy;
}

/** make-before-break of src/planning/handover.ts */
function awaitsHandover(core: ControlCore, now: number): boolean {
  core.handoverBy = isHandingOver(core) ? (core.handoverBy ?? now + HANDOVER_MS_MAX) : null;
  return core.handoverBy !== null && now < core.handoverBy;
}

/** alias-needs-policy */
function hasAliases({ desired }: ControlCore, { waiting }: ZoneRecord): boolean {
  return waiting!.policies.every((id) => !isHidden(id) || hasPolicy(desired, id));
}

/** The version in force of a zone that waits may still name it. */
function dropsPolicy({ desired, policiesInForce }: ControlCore): boolean {
  return policiesInForce.values().some((id) => !isHidden(id) && !hasPolicy(desired, id));
}

/** Every policy has a map that could be compiled; without it there are no regions to plan for. */
export function mapsComplete(core: ControlCore): boolean {
  return core.desired.policies.every(({ map }) => (core.maps.get(map)?.built ?? null) !== null);
}

/**
 * Why there is no room for the plans of all policies; null if there is. Known before they are made:
 * to make a hundred times too many would keep the thread busy for minutes.
 */
export function refusePlans({ desired, maps }: ControlCore): Fault | null {
  const policies = withBranches(desired.policies);
  const rows = countPlanRows(
    policies,
    (one) => regionsOfPolicy(one, maps.get(one.map)!.regions).length,
  );
  // Rows name stages and branches by number. Those of ALIAS records come last, and few have a branch.
  const isNamed = policies.some(({ id }) => isHidden(id) && isBranch(id));
  const { length } = isNamed ? policies : policies.filter(({ id }) => !isHidden(id));
  const isStaged =
    length > STAGE_POLICIES_MAX && policies.some(({ id, staged }) => staged || isBranch(id));
  if (rows <= POLICY_REGIONS_MAX && !isStaged) return null;
  const detail = isStaged
    ? `${length} policies are too many for shares or a staged revision, the maximum is ${STAGE_POLICIES_MAX}`
    : `the policies need ${rows} plan rows (one for each policy and each region of its map), but the maximum is ${POLICY_REGIONS_MAX}`;
  return fault("TABLE_TOO_MANY", { file: "", line: 0, column: 0 }, detail);
}

function publishSteering(
  core: ControlCore,
  now: number,
  put: readonly ZoneRecord[],
  steer: Steer,
): ControlEffect[] {
  const others = [...core.maps]
    .filter(([id, { regions }]) => core.mapFacts.get(id)?.regions !== regions)
    .map(([id, { regions, latencies }]) => [id, { regions, latencies }] as const);
  const effects = steer({ kind: "prepare", now, maps: new Map(others) });
  const maps = [...core.maps.values()].flatMap((map) => map.built ?? []);
  const steering = { state: core.desired, maps, ...plansOf(core.prepared!) };
  return [...effects, publishEffect(core, now, put, steering)];
}

/** unsteered-goes-on: the zones that can be served without new steering. */
export function publishUnsteered(core: ControlCore, now: number): ControlEffect[] {
  const able = [...core.zones.waiting.values()].filter((zone) => isSteeringInForce(core, zone));
  const nothing = able.length === 0 && wantHeld(core, able).length === 0;
  if (nothing && !areZonesOthers(core)) return [];
  return [publishEffect(core, now, able, null)];
}

/** whole-changes: these zones alone. Removals and placeholders belong to the steering that still waits. */
function publishAhead(core: ControlCore, now: number, put: readonly ZoneRecord[]): ControlEffect[] {
  if (put.length === 0) return [];
  core.revision += 1;
  core.publishing = { kind: "ahead", put, hold: [] };
  core.publishedAt = now;
  const nothingElse = { hold: [], remove: [], keep: null, steering: null };
  const zones = put.map((record) => record.waiting!);
  return [{ kind: "publish", revision: core.revision, put: zones, ...nothingElse }];
}

/** room-for-renewals of signed-zones.ts */
export function publishFewer(
  core: ControlCore,
  now: number,
  { kind, put }: Publishing,
): ControlEffect[] {
  const fewer = fewerZones(put);
  const tried = new Set(fewer);
  for (const one of put) if (!tried.has(one)) core.unfit.add(one.waiting!);
  if (kind === "ahead") return publishAhead(core, now, fewer);
  return fewer.length === 0 ? [] : [publishEffect(core, now, fewer, null)];
}

export function refusalNote(faults: readonly Fault[]): ControlEffect[] {
  const reason = faults.map((one) => one.detail).join("; ");
  const note = { subject: "table", name: "", from: "", to: "refused", reason } as const;
  return [{ kind: "note", notes: [note] }];
}

/** The zone needs no policy but those of the table: it can be served without new steering. */
function isSteeringInForce(core: ControlCore, record: ZoneRecord): boolean {
  const hasPolicies = record.waiting!.policies.every((policy) => core.policiesInForce.has(policy));
  return hasPolicies && coversServed(core, record);
}

/** placeholders: apexes of the zones that are neither in the table nor in `put`. */
function wantHeld(core: ControlCore, put: readonly ZoneRecord[]): string[] {
  const { absent, waiting } = core.zones;
  const coming = put.length === waiting.size ? waiting : new Set(put.map(({ zone }) => zone.apex));
  return absent
    .keys()
    .filter((apex) => !coming.has(apex))
    .toArray();
}

function publishEffect(
  core: ControlCore,
  now: number,
  put: readonly ZoneRecord[],
  steering: SteeringChange | null,
): ControlEffect {
  core.revision += 1;
  const hold = wantHeld(core, put);
  core.publishing = { kind: steering === null ? "zones" : "steering", put, hold };
  core.publishedAt = now;
  const isSwept = core.mayHaveUnwanted && (core.zonesDirty || steering !== null);
  return {
    kind: "publish",
    revision: core.revision,
    put: put.map((record) => record.waiting!),
    hold,
    remove: [...core.removed],
    keep: isSwept ? zonesToKeep(core) : null,
    steering,
  };
}

/** All zones but those whose data must go: their placeholders come when nothing is there (expired-has-no-data). */
function zonesToKeep(core: ControlCore): string[] {
  const zones = core.zones.values().filter(({ expired, held }) => !expired || held);
  return zones.map(({ zone }) => zone.apex).toArray();
}

/** outcomes-first */
function settled(core: ControlCore, now: number): boolean {
  const { settleBy, firstRoundBy } = core;
  const mayWait =
    settleBy !== null && (now < Math.max(settleBy, firstRoundBy ?? 0) || awaitsCluster(core));
  if (mayWait && isAwaitingOutcomes(core)) return false;
  core.settleBy = null;
  return true;
}

/** Between two publications while results keep coming. Milliseconds. */
const PUBLISH_INTERVAL_MS = 50;

/** one-publication: once for all results of a turn. */
export function callAgain(core: ControlCore, afterMs = 0): ControlEffect[] {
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
  // What else is compiled right now may be one slow zone or five thousand quick ones.
  if (leftMs > 0 && isCompiling(core)) return callAgain(core, leftMs);
  return publishIfReady(core, now, steer);
}
