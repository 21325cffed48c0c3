// SPDX-License-Identifier: Apache-2.0
/**
 * Takes a new desired state: passes it to the planning of health and plans (`steer`), requests the
 * compilation of the maps and zones that differ, and publishes what is ready. The first state of a
 * run is compared with the saved table, and each later one with the state before it.
 */

import { noteEffect } from "../../steering/planning/effect.ts";
import type { Wanted } from "../../steering/planning/event.ts";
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

export function onConfigured(
  core: ControlCore,
  event: Configured,
  steer: Steer,
): readonly ControlEffect[] {
  const effects = core.isConfigured
    ? takeLaterState(core, event, steer)
    : takeFirstState(core, event, steer);
  if (core.changedAccess.size === 0) return [...effects, ...publishIfReady(core, event.now, steer)];

  // A changed `allowQuery` is published at once, before all else (access-first).
  core.accessChanges += 1;
  return [...effects, ...publishAccess(core, event.now)];
}

function takeLaterState(core: ControlCore, event: Configured, steer: Steer): ControlEffect[] {
  const previous = core.desired;
  const change = classifySteeringChange(core, event.state);
  const effects = [...setDesiredState(core, event, change, steer)];

  const hasNewSteering = change === "structure";
  if (hasNewSteering) {
    core.steeringDirty = true;
    // The new steering may still contain a zone or map that did not fit, which may now be left out.
    if (core.steeringRefusal.length > 0) core.hasSeveralChanges = true;
  }
  core.steeringRefusal = [];

  effects.push(...compileChangedMaps(core));
  effects.push(...noteEffect(noteRemovals(previous, event.state)));
  const zoneChanges = diffZones(previous, event.state);
  noteChangedAccess(core, zoneChanges.put);
  effects.push(...applyZoneListChanges(core, zoneChanges, event.zonesInForce, hasNewSteering));
  return effects;
}

/**
 * Returns "structure" if this change needs a publication of steering. Otherwise it returns the policies in which
 * only TTLs differ, if any: their plans are rewritten in place.
 */
function classifySteeringChange(core: ControlCore, state: DesiredState): Wanted["change"] {
  if (core.desired === state || isSameSteering(core.desired, state)) return [];
  // Plans that are not published yet cannot be rewritten in place.
  if (core.steeringDirty) return "structure";
  return findRetimedPolicies(core, state) ?? "structure";
}

/**
 * The planning sets `core.desired`, and may run in the failover thread. A change of zones alone is
 * not sent there, because zones come and go by the thousand, unless an endpoint has a scheduled end.
 */
function setDesiredState(
  core: ControlCore,
  { state, now, ends = new Map() }: Configured,
  change: Wanted["change"],
  steer: Steer,
): readonly ControlEffect[] {
  const hasScheduledEnds = ends.size > 0 || core.ends.size > 0;
  if (hasScheduledEnds || !differsInZonesOnly(core.desired, state))
    return steer({ kind: "wanted", now, state, ends, change });

  core.desired = state;
  return [];
}

/** `RULE_PARTS` are the parts that health and plans depend on, such as pools and policies. */
function differsInZonesOnly(before: DesiredState, state: DesiredState): boolean {
  return before.zones !== state.zones && RULE_PARTS.every((part) => before[part] === state[part]);
}

function takeFirstState(core: ControlCore, event: Configured, steer: Steer): ControlEffect[] {
  const { state, now, ends = new Map(), saved = null, earlier = [], recalled = null } = event;
  // Until now, `core.desired` has had no more than the steering of the saved table.
  const savedState = core.desired;
  // The previous process has saved these for the planning: its steering, probe results and loads.
  const restored = { saved, earlier, recalled };
  const effects: ControlEffect[] = [
    ...steer({ kind: "wanted", now, state, ends, change: "structure", ...restored }),
  ];

  core.isConfigured = true;
  if (event.tableInForce) adoptSavedTable(core, event);
  core.steeringDirty = true;
  // The files may have been edited many times since the stop, so what does not fit may be left out.
  core.hasSeveralChanges = true;
  core.steeringRefusal = [];

  effects.push(...compileChangedMaps(core));
  effects.push(...applyZoneListChanges(core, diffZones(savedState, state), event.zonesInForce));

  const isTableEmpty = event.apexesInForce?.size === 0;
  if (isTableEmpty) core.mayHaveUnwantedData = false;
  // Until `hasStarted` is true, new steering waits for all zones that are being compiled.
  core.hasStarted = canReplaceZonesOneByOne(core, savedState, event);
  if (!core.hasStarted && hasServedZones(core)) tieCompilingZonesToSteering(core);
  for (const apex of event.findOtherAccess?.() ?? []) core.changedAccess.add(apex);
  return effects;
}

function adoptSavedTable(core: ControlCore, event: Configured): void {
  // New plans wait for the first probe results (outcomes-first).
  core.settleBy = computeSettleTime(core, event.now);
  core.policiesInForce = new Set(event.policiesInForce);
  core.revision = event.revisionInForce ?? 0;
}

/**
 * Whether each zone may replace its version in the saved table as soon as it is compiled. That needs
 * the same steering, and no name may have moved to another zone (whole-changes).
 *
 * Example: sub.example.org was split off from example.org while the server was stopped. If the parent were published
 * first, it would deny the names that have moved. So both zones are published together.
 */
function canReplaceZonesOneByOne(
  { zones, policiesInForce }: ControlCore,
  savedState: DesiredState,
  { state, apexesInForce: savedApexes }: Configured,
): boolean {
  if (savedApexes === undefined || !hasServedZones({ zones })) return false;

  const added = [...zones.absent.keys().filter((apex) => !savedApexes.has(apex))];
  const hasRemovedZone = savedApexes.size + added.length !== zones.size;
  if (hasRemovedZone) return false;

  const hasParentZone = (apex: string) => findEnclosingZone(state, parentOf(apex)) !== undefined;
  if (added.some(hasParentZone)) return false;

  const hasNoPolicies = policiesInForce.size === 0 && state.policies.length === 0;
  return hasNoPolicies || isSameSteering(savedState, state);
}
