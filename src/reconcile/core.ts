// SPDX-License-Identifier: Apache-2.0
/**
 * The whole control plane as one function: an event in, its effects out. Events of health and plans are
 * passed on to src/planning/core.ts.
 *
 * Invariants
 *   no-io                The result depends on the core and the event alone: no clock, no I/O, no randomness.
 *   whole-changes        A change comes into force whole or not at all, and waits for no other. New steering waits
 *                        for the maps, for the zones that were changed with it, and for those whose steered names
 *                        have changed. All other zones neither delay it nor wait for it. What has changed while the
 *                        server was stopped is one change, if it brings other steering or moves names between zones.
 *   refusal-visible      The reason why a publication was refused stays visible until one succeeds. The previous
 *                        version stays in service.
 *   unsteered-goes-on    Steering that was refused, or lacks a map that was never valid, delays only steered names.
 *   outcomes-first       While a good table serves, new plans wait for the first outcomes, at most as long as a round
 *                        of probes can take and never longer than five seconds: a restart must not answer with
 *                        endpoints it knows nothing of. Zones wait only if they name a policy that is not in force.
 *                        A follower waits for a table of health, and without one for the first outcomes of its own probes.
 *   one-publication      Results that arrive together are published together: the first one schedules a call for the
 *                        end of the turn, and while more are expected, publications are at least PUBLISH_INTERVAL_MS
 *                        apart. A single result is published at the end of its turn.
 *   placeholders         Every publication contains every zone of the changes in force. A zone that is not loaded
 *                        yet, or was never valid, is a placeholder that answers SERVFAIL. Otherwise an enclosing zone
 *                        would deny its names with authority.
 *   expired-has-no-data  An expired zone is also a placeholder, even if it is compiled meanwhile, until it is
 *                        reported valid again, or is no secondary any more. Then it is compiled again.
 *   alias-needs-policy   A zone with a new ALIAS waits until the desired state has the hidden policies of that
 *                        record.
 *   sources-first        If a policy in force gets a pool whose source or host name has not answered yet, the new
 *                        steering waits for that, at most SOURCES_MS_MAX. So a pool changes over to discovery without
 *                        a gap, and a saved table serves on while a lost store is fetched.
 */

import { createSteeringCore, isSameSteering, settleTime, stepSteering } from "../planning/core.ts";
import { noteEffect } from "../planning/effect.ts";
import { retimedPolicies } from "../planning/retime.ts";
import { RULE_PARTS } from "../planning/state.ts";
import { parentOf, zoneAbove, zoneChanges } from "../resource/changes.ts";
import type { DesiredState } from "../resource/types.ts";
import type { ControlEffect, Steer } from "./effect.ts";
import type { Configured, ControlEvent, FilesChanged, PublicationDone } from "./event.ts";
import {
  callAgain,
  hasServedZones,
  mustDelaySteering,
  onTurnEnded,
  publishFewer,
  publishIfReady,
  publishUnsteered,
  refusalNote,
} from "./publication.ts";
import { noteRemovals } from "./removals.ts";
import { noteSigned } from "./signed-zones.ts";
import type { ControlCore } from "./state.ts";
import { onMapCompiled, wantMap, wantMaps } from "./wanted-maps.ts";
import {
  compileZones,
  joinSteering,
  onZoneCompiled,
  onZoneExpired,
  onZoneSigned,
  onZonesKnown,
  wantZones,
} from "./wanted-zones.ts";
import { createZoneTable, putZone } from "./zone-table.ts";

export function createCore(): ControlCore {
  return {
    ...createSteeringCore(),
    revision: 0,
    signedVersions: new Map(),
    signingFaults: new Map(),
    heldBack: [],
    zones: createZoneTable(),
    maps: new Map(),
    steeringDirty: false,
    isConfigured: false,
    hasStarted: false,
    zonesDirty: false,
    mayHaveUnwanted: true,
    removed: new Set(),
    settleBy: null,
    sourcesBy: null,
    handoverBy: null,
    isSteeringDelayed: false,
    policiesInForce: new Set(),
    publishing: null,
    publishedAt: Number.NEGATIVE_INFINITY,
    isPublishScheduled: false,
    unfit: new WeakSet(),
    refusal: [],
    steeringRefusal: [],
  };
}

export function step(
  core: ControlCore,
  event: ControlEvent,
  steer: Steer = (one) => stepSteering(core, one),
): readonly ControlEffect[] {
  switch (event.kind) {
    case "configured":
      return onConfigured(core, event, steer);
    case "zone-compiled":
      return onZoneCompiled(core, event);
    case "zone-signed":
      return onZoneSigned(core, event);
    case "zones-known":
      return onZonesKnown(core, event);
    case "map-compiled":
      return onMapCompiled(core, event);
    case "files-changed":
      return onFilesChanged(core, event);
    case "zone-expired":
      return onZoneExpired(core, event);
    case "held-back":
      core.heldBack = event.states;
      return [];
    case "publication-done":
      return [...endPrepared(core, event, steer), ...onPublicationDone(core, event)];
    case "turn-ended":
      return onTurnEnded(core, event.now, steer);
    case "tick":
      return [...steer(event), ...publishWhatWaited(core, event.now, steer)];
    case "publication-tick":
      return publishWhatWaited(core, event.now, steer);
    default:
      return steer(event);
  }
}

function onConfigured(
  core: ControlCore,
  event: Configured,
  steer: Steer,
): readonly ControlEffect[] {
  const { state, now, ends = new Map(), saved = null, earlier = [], recalled = null } = event;
  const { desired: before, isConfigured } = core;
  const differs = !isConfigured || (before !== state && !isSameSteering(before, state));
  const retimed =
    differs && isConfigured && !core.steeringDirty ? retimedPolicies(core, state) : null;
  const isOther = differs && retimed === null;
  const effects: ControlEffect[] = [];
  // Zones come and go by the thousand, and are no work for the failover thread.
  if (isConfigured && differsInZonesOnly(before, state) && ends.size + core.ends.size === 0) {
    core.desired = state;
  } else {
    const change = isOther ? "structure" : (retimed ?? []);
    const restored = isConfigured ? {} : { saved, earlier, recalled };
    effects.push(...steer({ kind: "wanted", now, state, ends, change, ...restored }));
  }
  core.isConfigured = true;
  if (event.tableInForce && !isConfigured) {
    core.settleBy = settleTime(core, now);
    core.policiesInForce = new Set(event.policiesInForce);
    core.revision = event.revisionInForce ?? 0;
  }
  core.steeringDirty ||= isOther;
  core.steeringRefusal = [];
  effects.push(...wantMaps(core));
  if (isConfigured) effects.push(...noteEffect(noteRemovals(before, state)));
  const isWithSteering = isOther && isConfigured;
  effects.push(...wantZones(core, zoneChanges(before, state), event.zonesInForce, isWithSteering));
  if (!isConfigured) core.hasStarted = isResumed(core, before, event);
  if (!isConfigured && !core.hasStarted && hasServedZones(core)) joinSteering(core);
  return [...effects, ...publishIfReady(core, now, steer)];
}

/**
 * whole-changes. `saved`: the rules of the table. A zone that went meanwhile may have left its names to another, and
 * one that came may have taken some from its parent.
 */
function isResumed(
  { zones, policiesInForce }: ControlCore,
  saved: DesiredState,
  { state, apexesInForce }: Configured,
): boolean {
  if (apexesInForce === undefined || !hasServedZones({ zones })) return false;
  const come = [...zones.absent.keys().filter((apex) => !apexesInForce.has(apex))];
  if (apexesInForce.size + come.length !== zones.size) return false;
  if (come.some((apex) => zoneAbove(state, parentOf(apex)) !== undefined)) return false;
  return policiesInForce.size + state.policies.length === 0 || isSameSteering(saved, state);
}

function differsInZonesOnly(before: DesiredState, state: DesiredState): boolean {
  return before.zones !== state.zones && RULE_PARTS.every((part) => before[part] === state[part]);
}

/**
 * Publishes what has waited for outcomes, sources or a handover. A refused publication is tried again only after a
 * change, but steering that came after it must still get its first attempt.
 */
function publishWhatWaited(core: ControlCore, now: number, steer: Steer): readonly ControlEffect[] {
  if (core.refusal.length === 0) return publishIfReady(core, now, steer);

  const hasDelayEnded = core.isSteeringDelayed && !mustDelaySteering(core, now);
  return hasDelayEnded ? publishIfReady(core, now, steer) : [];
}

/** A server has committed already, before it put the new root in force (src/failover/README.md). */
function endPrepared(core: ControlCore, { faults, now }: PublicationDone, steer: Steer) {
  return core.prepared === null ? [] : steer({ kind: faults.length > 0 ? "abort" : "commit", now });
}

function onFilesChanged(core: ControlCore, event: FilesChanged): readonly ControlEffect[] {
  const known = event.zones.flatMap((apex) => core.zones.get(apex)?.zone ?? []);
  const zones = known.filter(({ forward }) => forward === undefined);
  const maps = core.desired.maps.filter((map) => event.maps.includes(map.id));
  const effects = compileZones(core, zones);
  for (const map of maps) effects.push(wantMap(core, map));
  return effects;
}

function onPublicationDone(core: ControlCore, event: PublicationDone): readonly ControlEffect[] {
  const { publishing } = core;
  core.publishing = null;
  const ofSteering = publishing?.kind === "steering";
  const wasRefused = core.refusal.length > 0;
  if (ofSteering) core.steeringRefusal = event.faults;
  core.refusal = core.steeringRefusal.length > 0 ? core.steeringRefusal : event.faults;
  // The number was not used.
  if (event.unchanged === true) core.revision -= 1;
  if (publishing === null) return refusalNote(event.faults);
  if (event.faults.length > 0) {
    const { now } = event;
    const rest = ofSteering ? publishUnsteered(core, now) : publishFewer(core, now, publishing);
    return [...refusalNote(event.faults), ...rest];
  }
  for (const { zone, waiting } of publishing.put) {
    noteSigned(core, zone.apex, waiting);
    const record = core.zones.get(zone.apex);
    if (record === undefined) continue;
    // A newer result may have come meanwhile: it still waits.
    const left = record.waiting === waiting ? null : record.waiting;
    putZone(core.zones, zone.apex, {
      ...record,
      waiting: left,
      inForce: true,
      held: false,
      serial: waiting!.serial,
      owners: waiting!.ownerCount,
    });
  }
  if (publishing.kind === "ahead") return [];
  for (const apex of core.removed) noteSigned(core, apex, null);
  for (const apex of publishing.hold) {
    const record = core.zones.get(apex);
    if (record !== undefined) putZone(core.zones, apex, { ...record, held: true });
  }
  if (ofSteering) {
    core.policiesInForce = new Set(core.policies.keys());
    core.steeringDirty = false;
    core.hasStarted = true;
    core.sourcesBy = null;
    core.handoverBy = null;
  }
  if (core.zonesDirty || ofSteering) core.mayHaveUnwanted = false;
  core.zonesDirty = false;
  core.removed.clear();
  // refusal-visible: those that were left out get their refusal again.
  const isDue = wasRefused && core.refusal.length === 0 && core.zones.waiting.size > 0;
  return isDue && !ofSteering ? callAgain(core) : [];
}
