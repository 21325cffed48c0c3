// SPDX-License-Identifier: Apache-2.0
/**
 * Decides when to publish a new table, and with which changes.
 *
 * `publishIfReady` is the entry, and requests one of three kinds of publication:
 *
 *   steering   New maps and policies, with the zones that wait.
 *   zones      Zones, removals and placeholders, under the steering in force.
 *   ahead      Only zones that have nothing to do with the new steering, while that is still being compiled.
 *
 * Example: a reload adds a policy and steers a name of a large zone with it. A small zone that is edited meanwhile is
 * published `ahead`. The large zone and the policy follow together as `steering`.
 */

import { type Fault } from "../../base/common/faults.ts";
import { buildPlansChange } from "../../steering/planning/plan-contents.ts";
import type { ControlEffect, Steer } from "./effect.ts";
import { findPlanLimitFault } from "./plan-limits.ts";
import { listAccess } from "./private-zones.ts";
import { listPlaceholders, requestPublication } from "./publish-request.ts";
import { chooseZonesToRetry, coversServed, findSigningFault } from "./signed-zones.ts";
import type { ControlCore, CoreView, Publishing, ZoneRecord } from "./state.ts";
import {
  areMapsComplete,
  findSteeringWait,
  hasAliasPolicies,
  isAnyMapCompiling,
} from "./steering-waits.ts";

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
function hasZoneListChanged({ needsPlaceholders, removed }: ControlCore): boolean {
  return needsPlaceholders || removed.size > 0;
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

  const wait = findSteeringWait(core, now);
  if (wait?.endsBy === "compiler") {
    // `independent` has the waiting zones that need not be published together with the steering.
    const publishable = core.zones.independent
      .values()
      .filter((zone) => needsNoNewSteering(core, zone));
    return publishAhead(core, now, publishable.toArray());
  }

  core.isSteeringDelayed = wait?.endsBy === "time" && areMapsComplete(core);
  return wait ? publishUnsteered(core, now) : publishOrRefuseSteering(core, now, steer);
}

/** Publishes the waiting zones when no new steering is wanted. */
function publishZones(core: ControlCore, now: number): ControlEffect[] {
  if (core.zones.waiting.size === 0 && !hasZoneListChanged(core)) return [];

  const waiting = [...core.zones.waiting.values()];
  // The steering may have changed while a zone was being signed.
  const canPublishAll = waiting.every(
    (record) => hasAliasPolicies(core, record) && coversServed(core, record),
  );
  return canPublishAll
    ? [requestPublication(core, now, waiting, null)]
    : publishUnsteered(core, now);
}

/** If the steering is refused, the zones that do not need it are published. */
function publishOrRefuseSteering(core: ControlCore, now: number, steer: Steer): ControlEffect[] {
  const refusal = findPlanLimitFault(core) ?? findSigningFault(core);
  if (refusal === undefined) {
    const put = [...core.zones.waiting.values()].filter(
      (record) => hasAliasPolicies(core, record) && !mayBeLeftOut(core, record),
    );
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
  return zone.steered.length === 0 && waiting!.policies.length === 0;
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
    needsNoNewSteering(core, zone),
  );
  const hasNoZones = publishable.length === 0 && listPlaceholders(core, publishable).length === 0;
  if (hasNoZones && !hasZoneListChanged(core)) return [];
  return [requestPublication(core, now, publishable, null)];
}

/** whole-changes: publishes only these zones. Removals and placeholders belong to the steering that still waits. */
function publishAhead(core: ControlCore, now: number, put: readonly ZoneRecord[]): ControlEffect[] {
  if (put.length === 0 && core.changedAccess.size === 0) return [];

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
  // New steering can go without the versions that are left out (`mayBeLeftOut`).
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
function needsNoNewSteering(core: ControlCore, record: ZoneRecord): boolean {
  const hasPolicies = record.waiting!.policies.every((policy) => core.policiesInForce.has(policy));
  return hasPolicies && coversServed(core, record);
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
