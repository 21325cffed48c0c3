// SPDX-License-Identifier: Apache-2.0
/**
 * Handles a new desired state, for `step` of core.ts, whose invariants the labels name. The first
 * one, at a start, is also compared with the saved table: the one from before the restart.
 * "Steering" means the maps, pools and policies.
 */

import { noteEffect } from "../../steering/planning/effect.ts";
import { findRetimedPolicies } from "../../steering/planning/retime.ts";
import { RULE_PARTS } from "../../steering/planning/state.ts";
import { computeSettleTime, isSameSteering } from "../../steering/planning/wanted.ts";
import { diffZones, findEnclosingZone, parentOf } from "../../steering/resource/changes.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import type { ControlEffect, Steer } from "./effect.ts";
import type { Configured } from "./event.ts";
import { noteChangedAccess } from "./private-zones.ts";
import { hasServedZones, publishAccess, publishIfReady } from "./publication.ts";
import { noteRemovals } from "./removals.ts";
import type { ControlCore } from "./state.ts";
import { compileChangedMaps } from "./wanted-maps.ts";
import { applyZoneListChanges, tieCompilingZonesToSteering } from "./wanted-zones.ts";

/**
 * Takes a new desired state: passes it on to steering, requests the compilation of changed maps and
 * zones, and publishes what is ready.
 */
export function onConfigured(
  core: ControlCore,
  event: Configured,
  steer: Steer,
): readonly ControlEffect[] {
  const { state, now } = event;
  const previous = core.desired;
  const isFirst = !core.isConfigured;

  // If only the TTLs of some policies differ, they need new plans but no publication.
  const steeringDiffers = isFirst || (previous !== state && !isSameSteering(previous, state));
  const mayDifferInTtlsOnly = steeringDiffers && !isFirst && !core.steeringDirty;
  const retimedPolicies = mayDifferInTtlsOnly ? findRetimedPolicies(core, state) : null;
  const hasNewSteering = steeringDiffers && retimedPolicies === null;

  // "structure" makes the planning start afresh. A list names the policies with a new TTL.
  const change = hasNewSteering ? "structure" : (retimedPolicies ?? []);
  const effects = [...setDesiredState(core, event, change, steer)];

  core.isConfigured = true;
  if (isFirst && event.tableInForce) adoptSavedTable(core, event);
  core.steeringDirty ||= hasNewSteering;
  // Steering that follows a refusal, or comes at a start, may combine several changes. A zone or
  // map that does not fit may then be left out (shortage.ts).
  core.hasSeveralChanges ||= isFirst || (hasNewSteering && core.steeringRefusal.length > 0);
  core.steeringRefusal = [];

  effects.push(...compileChangedMaps(core));
  if (!isFirst) effects.push(...noteEffect(noteRemovals(previous, state)));
  const bringsNewSteering = hasNewSteering && !isFirst;
  const changes = diffZones(previous, state);
  if (!isFirst) noteChangedAccess(core, changes.put);
  effects.push(...applyZoneListChanges(core, changes, event.zonesInForce, bringsNewSteering));

  if (isFirst) prepareFirstPublication(core, previous, event);
  if (core.changedAccess.size === 0) return [...effects, ...publishIfReady(core, now, steer)];

  core.accessChanges += 1;
  return [...effects, ...publishAccess(core, now)];
}

type PlanningChange = Extract<Parameters<Steer>[0], { kind: "wanted" }>["change"];

/**
 * Passes the new desired state on to steering. A change of zones alone is not sent to the failover
 * thread, because zones come and go by the thousand.
 */
function setDesiredState(
  core: ControlCore,
  event: Configured,
  change: PlanningChange,
  steer: Steer,
): readonly ControlEffect[] {
  const { state, now, ends = new Map(), saved = null, earlier = [], recalled = null } = event;
  const isFirst = !core.isConfigured;
  // `ends` has the times at which schedules take endpoints out of service. While there are any, in
  // the event or in the core, even a change of zones alone is passed on.
  if (!isFirst && differsInZonesOnly(core.desired, state) && ends.size + core.ends.size === 0) {
    core.desired = state;
    return [];
  }

  // At a start, steering also gets what was saved: its configuration (`saved`), the health of probe
  // targets (`earlier`), and statuses and loads (`recalled`).
  const restored = isFirst ? { saved, earlier, recalled } : {};
  return steer({ kind: "wanted", now, state, ends, change, ...restored });
}

/** `RULE_PARTS` names the parts of the state that health and plans depend on. */
function differsInZonesOnly(before: DesiredState, state: DesiredState): boolean {
  return before.zones !== state.zones && RULE_PARTS.every((part) => before[part] === state[part]);
}

/** Records the policies and the revision of the table that already serves at a start. */
function adoptSavedTable(core: ControlCore, event: Configured): void {
  core.settleBy = computeSettleTime(core, event.now);
  core.policiesInForce = new Set(event.policiesInForce);
  core.revision = event.revisionInForce ?? 0;
}

/**
 * Decides whether the zones wait for the first steering (`hasStarted` is false) or not. Notes those
 * whose `allowQuery` differs from that of the saved table.
 */
function prepareFirstPublication(core: ControlCore, saved: DesiredState, event: Configured): void {
  if (event.apexesInForce?.size === 0) core.mayHaveUnwantedData = false;
  core.hasStarted = continuesSavedTable(core, saved, event);
  if (!core.hasStarted && hasServedZones(core)) tieCompilingZonesToSteering(core);
  for (const apex of event.findOtherAccess?.() ?? []) core.changedAccess.add(apex);
}

/**
 * Whether, at a start, the zones may replace those of the saved table one by one (whole-changes).
 * `saved` is the desired state that holds the steering of that table.
 *
 * Example: sub.example.org was split off from example.org while the server was stopped. If the parent were published
 * first, it would deny the names that have moved. So the result is false, and both zones are published together.
 */
function continuesSavedTable(
  { zones, policiesInForce }: ControlCore,
  saved: DesiredState,
  { state, apexesInForce }: Configured,
): boolean {
  if (apexesInForce === undefined || !hasServedZones({ zones })) return false;

  // `absent` lists the configured zones for which the core knows of no data in the table.
  const added = [...zones.absent.keys().filter((apex) => !apexesInForce.has(apex))];
  // The saved zones and the added ones make up all configured zones, unless a saved one was
  // removed.
  const hasRemovedZone = apexesInForce.size + added.length !== zones.size;
  if (hasRemovedZone) return false;
  const hasAddedChild = added.some(
    (apex) => findEnclosingZone(state, parentOf(apex)) !== undefined,
  );
  if (hasAddedChild) return false;

  const hasNoPolicies = policiesInForce.size + state.policies.length === 0;
  return hasNoPolicies || isSameSteering(saved, state);
}
