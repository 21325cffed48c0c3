// SPDX-License-Identifier: Apache-2.0
/**
 * The state machine of the reconciler, which brings the table that answers queries in line with the
 * configuration. `step` takes an event, updates the state (`ControlCore`), and returns the effects
 * to carry out. Events about health and plans go on to src/steering/planning/core.ts. "Steering"
 * means the maps, pools and policies. A plan is the answer of one policy for one region. A
 * publication switches the server to a new table, whose contents are then "in force". The saved
 * table is the one from before a restart. An outcome is the result of a health probe, and a
 * follower is a server that takes health from its cluster. A turn is one turn of the event loop.
 *
 * Example: an edited zone file takes four steps.
 *   files-changed     -> compile-zones   The zone counts as compiling.
 *   zone-compiled     -> call-again      The new version waits, so that other results of this turn can join it.
 *   turn-ended        -> publish         `core.publishing` records what was asked for.
 *   publication-done                     The version is in force, or `core.refusal` has the reason why not.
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
 *   room-for-steering    A zone or map that does not fit refuses only the change that it came with. The next change of
 *                        steering is published without it (shortage.ts).
 *   outcomes-first       While a good table serves, new plans wait for the first outcomes, at most as long as a round
 *                        of probes can take and never longer than five seconds: a restart must not answer with
 *                        endpoints it knows nothing of. Zones wait only if they name a policy that is not in force.
 *                        A follower waits for a table of health, and without one for the first outcomes of its own probes.
 *   one-publication      Results that arrive together are published together: the first one schedules a call for the
 *                        end of the turn, and while more are expected, publications are at least PUBLISH_INTERVAL_MS
 *                        apart. A single result is published at the end of its turn.
 *   placeholders         Every publication contains every zone of the changes in force. A zone that is not loaded
 *                        yet, or was never valid, is a placeholder that answers SERVFAIL. Otherwise an enclosing zone
 *                        would deny its names with authority. Only while a zone that is added later is being
 *                        compiled, an enclosing zone that has not changed goes on answering.
 *   expired-has-no-data  An expired zone is also a placeholder, even if it is compiled meanwhile, until it is
 *                        reported valid again, or is no secondary any more. Then it is compiled again.
 *   access-first         A changed `allowQuery` is published at once and by itself. Otherwise a zone would stay public
 *                        for as long as its file has an error or new steering is refused.
 *   alias-needs-policy   A zone with a new ALIAS waits until the desired state has the hidden policies of that
 *                        record: those that Azimuth generates to answer it.
 *   sources-first        If a policy in force gets a pool whose source or host name has not answered yet, the new
 *                        steering waits for that, at most SOURCES_MS_MAX. So a pool changes over to discovery without
 *                        a gap, and a saved table serves on while a lost store is fetched.
 */

import type { Fault } from "../../base/common/faults.ts";
import {
  computeSettleTime,
  createSteeringCore,
  isSameSteering,
  stepSteering,
} from "../../steering/planning/core.ts";
import { noteEffect } from "../../steering/planning/effect.ts";
import { findRetimedPolicies } from "../../steering/planning/retime.ts";
import { RULE_PARTS } from "../../steering/planning/state.ts";
import { diffZones, findEnclosingZone, parentOf } from "../../steering/resource/changes.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import type { ControlEffect, Steer } from "./effect.ts";
import type { Configured, ControlEvent, FilesChanged, PublicationDone } from "./event.ts";
import { noteChangedAccess } from "./private-zones.ts";
import {
  hasServedZones,
  mustDelaySteering,
  noteTableRefusal,
  onTurnEnded,
  publishAccess,
  publishFewer,
  publishIfReady,
  schedulePublication,
} from "./publication.ts";
import { noteRemovals } from "./removals.ts";
import { forgetShortages, retrySteering } from "./shortage.ts";
import { noteSigned } from "./signed-zones.ts";
import type { ControlCore, ZoneRecord } from "./state.ts";
import { compileChangedMaps, onMapCompiled, requestMapCompilation } from "./wanted-maps.ts";
import {
  applyZoneListChanges,
  compileZones,
  onZoneCompiled,
  onZoneExpired,
  onZoneSigned,
  onZonesKnown,
  tieCompilingZonesToSteering,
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
    changedAccess: new Set(),
    settleBy: null,
    sourcesBy: null,
    handoverBy: null,
    isSteeringDelayed: false,
    policiesInForce: new Set(),
    publishing: null,
    publishedAt: Number.NEGATIVE_INFINITY,
    isPublishScheduled: false,
    unfit: new WeakSet(),
    hasSeveralChanges: false,
    refusal: [],
    steeringRefusal: [],
  };
}

/**
 * Handles one event. `steer` passes an event on to the planning of steering, and returns its
 * effects. By default the planning runs on this same core.
 */
export function step(
  core: ControlCore,
  event: ControlEvent,
  steer: Steer = (steeringEvent) => stepSteering(core, steeringEvent),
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
      return [...commitOrAbortPlans(core, event, steer), ...onPublicationDone(core, event, steer)];
    case "turn-ended":
      return onTurnEnded(core, event.now, steer);
    case "tick":
      return [...steer(event), ...publishDelayedChanges(core, event.now, steer)];
    case "publication-tick":
      return publishDelayedChanges(core, event.now, steer);
    default:
      return steer(event);
  }
}

/**
 * Takes a new desired state: passes it on to steering, requests the compilation of changed maps and
 * zones, and publishes what is ready. The first one, at a start, is also compared with the saved
 * table.
 */
function onConfigured(
  core: ControlCore,
  event: Configured,
  steer: Steer,
): readonly ControlEffect[] {
  const { state, now } = event;
  const previous = core.desired;
  const isFirst = !core.isConfigured;

  // There are three cases: the steering is unchanged; only the TTLs of some policies differ, which
  // needs new plans but no publication; or there is new steering. `retimedPolicies` is null except
  // in the second. `steeringDirty` means that earlier new steering is still unpublished.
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
  // `changes.put` has the zones that are new or changed.
  const isWithSteering = hasNewSteering && !isFirst;
  const changes = diffZones(previous, state);
  if (!isFirst) noteChangedAccess(core, changes.put);
  effects.push(...applyZoneListChanges(core, changes, event.zonesInForce, isWithSteering));

  if (isFirst) prepareFirstPublication(core, previous, event);
  if (core.changedAccess.size > 0) return [...effects, ...publishAccess(core, now)];
  return [...effects, ...publishIfReady(core, now, steer)];
}

type SteeringChange = Extract<Parameters<Steer>[0], { kind: "wanted" }>["change"];

/**
 * Passes the new desired state on to steering. A change of zones alone is not sent to the failover
 * thread, because zones come and go by the thousand.
 */
function setDesiredState(
  core: ControlCore,
  event: Configured,
  change: SteeringChange,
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

/** Records the policies and the revision of the table that already serves at a start. */
function adoptSavedTable(core: ControlCore, event: Configured): void {
  // `settleBy` is the deadline for the first probe results (outcomes-first).
  core.settleBy = computeSettleTime(core, event.now);
  core.policiesInForce = new Set(event.policiesInForce);
  core.revision = event.revisionInForce ?? 0;
}

/**
 * Decides whether the zones wait for the first steering (`hasStarted` is false) or not. Notes those
 * whose `allowQuery` differs from that of the saved table.
 */
function prepareFirstPublication(core: ControlCore, saved: DesiredState, event: Configured): void {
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

  // True if there is no policy before or after, or if the steering is unchanged.
  return policiesInForce.size + state.policies.length === 0 || isSameSteering(saved, state);
}

/** `RULE_PARTS` names the parts of the state that health and plans depend on. */
function differsInZonesOnly(before: DesiredState, state: DesiredState): boolean {
  return before.zones !== state.zones && RULE_PARTS.every((part) => before[part] === state[part]);
}

/**
 * Runs at each tick, and publishes steering that has waited for probe results, sources, or a
 * handover from old to new endpoints. A refused publication is not repeated at a tick. But steering
 * that came after the refusal gets its first attempt when its wait ends.
 */
function publishDelayedChanges(
  core: ControlCore,
  now: number,
  steer: Steer,
): readonly ControlEffect[] {
  if (core.refusal.length === 0) return publishIfReady(core, now, steer);

  const hasDelayEnded = core.isSteeringDelayed && !mustDelaySteering(core, now);
  return hasDelayEnded ? publishIfReady(core, now, steer) : [];
}

/**
 * Commits or aborts the plans that were prepared for a publication. A running server has committed them already,
 * before it switched to the new table (src/runtime/failover/README.md).
 */
function commitOrAbortPlans(core: ControlCore, { faults, now }: PublicationDone, steer: Steer) {
  if (core.prepared === null) return [];
  return steer({ kind: faults.length > 0 ? "abort" : "commit", now });
}

function onFilesChanged(core: ControlCore, event: FilesChanged): readonly ControlEffect[] {
  const configured = event.zones.flatMap((apex) => core.zones.get(apex)?.zone ?? []);
  const zones = configured.filter(({ forward }) => forward === undefined);
  const maps = core.desired.maps.filter((map) => event.maps.includes(map.id));

  const effects = compileZones(core, zones);
  for (const map of maps) effects.push(requestMapCompilation(core, map));
  return effects;
}

/**
 * Takes the result of a publication. After a refusal it tries again with less, if it can. After a
 * success it marks the zones as in force, and also the placeholders, removals and steering that
 * were published with them.
 */
function onPublicationDone(
  core: ControlCore,
  event: PublicationDone,
  steer: Steer,
): readonly ControlEffect[] {
  const { faults, now } = event;
  const { publishing } = core;
  const hadSteering = publishing?.kind === "steering";
  const wasRefused = core.refusal.length > 0;

  core.publishing = null;
  if (hadSteering) core.steeringRefusal = keepShortageFaults(core.steeringRefusal, faults);
  // refusal-visible: a publication of zones alone does not hide refused steering.
  core.refusal = core.steeringRefusal.length > 0 ? core.steeringRefusal : faults;
  // The request had counted the revision up. That is undone if the table did not change.
  if (event.unchanged === true) core.revision -= 1;

  // No request is on record, so there is nothing to mark or to retry.
  if (publishing === null) return noteTableRefusal(faults);
  if (faults.length > 0) {
    const retry = hadSteering
      ? retrySteering(core, publishing, event, steer)
      : publishFewer(core, now, publishing);
    return [...noteTableRefusal(faults), ...retry];
  }

  markZonesInForce(core, publishing.put);
  core.changedAccess.clear();
  // "ahead" published only some zones, while new steering still waits. Removals and placeholders
  // wait with that steering.
  if (publishing.kind === "ahead") return [];

  // `null` forgets which policy versions the removed zone was signed for.
  for (const apex of core.removed) noteSigned(core, apex, null);
  markPlaceholders(core, publishing.hold);
  if (hadSteering) markSteeringInForce(core);
  // In these two cases the publication has listed the zones to keep, and the table has dropped all
  // others (`keep` in publication.ts).
  if (core.zonesDirty || hadSteering) core.mayHaveUnwanted = false;
  core.zonesDirty = false;
  core.removed.clear();

  // The retry with fewer zones has succeeded and cleared the refusal. The zones that it left out
  // are tried again, so that their refusal shows again (refusal-visible).
  const hasLeftOutZones = wasRefused && core.refusal.length === 0 && core.zones.waiting.size > 0;
  return hasLeftOutZones ? schedulePublication(core) : [];
}

/**
 * Keeps an earlier TABLE_FULL fault in front of the new faults. If steering fails without a zone
 * that was left out, the cause is still the lack of room (refusal-visible).
 */
function keepShortageFaults(earlier: readonly Fault[], faults: readonly Fault[]): readonly Fault[] {
  const isShortage = ({ key }: Fault): boolean => key === "TABLE_FULL";
  if (faults.length === 0 || faults.some(isShortage)) return faults;
  return [...earlier.filter(isShortage), ...faults];
}

function markZonesInForce(core: ControlCore, published: readonly ZoneRecord[]): void {
  for (const { zone, waiting: publishedVersion } of published) {
    noteSigned(core, zone.apex, publishedVersion);
    // The zone may have been removed meanwhile.
    const record = core.zones.get(zone.apex);
    if (record === undefined) continue;

    // A newer version that was compiled meanwhile keeps waiting.
    const newer = record.waiting === publishedVersion ? null : record.waiting;
    putZone(core.zones, zone.apex, {
      ...record,
      waiting: newer,
      inForce: true,
      held: false,
      serial: publishedVersion!.serial,
      owners: publishedVersion!.ownerCount,
    });
  }
}

/** Records that the table now has a placeholder for these zones (`held`). */
function markPlaceholders(core: ControlCore, apexes: readonly string[]): void {
  for (const apex of apexes) {
    const record = core.zones.get(apex);
    if (record !== undefined) putZone(core.zones, apex, { ...record, held: true });
  }
}

function markSteeringInForce(core: ControlCore): void {
  // No copy is needed: a change of policies replaces `core.policies` instead of changing its keys.
  core.policiesInForce = core.policies;
  forgetShortages(core);
  core.steeringDirty = false;
  core.hasStarted = true;
  core.sourcesBy = null;
  core.handoverBy = null;
}
