// SPDX-License-Identifier: Apache-2.0
/**
 * The state machine of the reconciler, which brings the table that answers queries in line with the
 * configuration. `step` takes an event, updates the state (`ControlCore`), and returns the effects
 * to carry out. Events about health and plans go on to src/steering/planning/core.ts.
 *
 * Example: an edited zone file takes four steps.
 *   files-changed     -> compile-zones   The zone counts as compiling.
 *   zone-compiled     -> call-again      The new version waits, so that other results of this turn of the
 *                                        event loop can join it.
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
 *   outcomes-first       While a good table serves, new plans wait for the first probe results, at most as long as a round
 *                        of probes can take and never longer than five seconds: a restart must not answer with
 *                        endpoints it knows nothing of. Zones wait only if they name a policy that is not in force.
 *                        A server that takes health from its cluster waits for that, or else for its own probes.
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
 *   alias-needs-policy   A zone with a new ALIAS waits until the desired state has the hidden policies of that record.
 *   sources-first        If a policy in force gets a pool whose source or host name has not answered yet, the new
 *                        steering waits for that, at most SOURCES_MS_MAX. So a pool changes over to discovery without
 *                        a gap, and a saved table serves on while a lost store is fetched.
 */

import { createSteeringCore, stepSteering } from "../../steering/planning/core.ts";
import { onConfigured } from "./configured.ts";
import type { ControlEffect, Steer } from "./effect.ts";
import type { ControlEvent, FilesChanged } from "./event.ts";
import { onTurnEnded, publishIfReady } from "./publication.ts";
import { onPublicationDone } from "./publication-done.ts";
import type { ControlCore } from "./state.ts";
import { findSteeringWait } from "./steering-waits.ts";
import { onMapCompiled, requestMapCompilation } from "./wanted-maps.ts";
import {
  compileZones,
  onRowsKnown,
  onZoneCompiled,
  onZoneExpired,
  onZoneSigned,
  onZonesKnown,
} from "./wanted-zones.ts";
import { createZoneTable } from "./zone-table.ts";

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
    needsPlaceholders: false,
    mayHaveUnwantedData: true,
    removed: new Set(),
    changedAccess: new Set(),
    accessChanges: 0,
    settleBy: null,
    waitsUntil: new Map(),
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
    case "rows-known":
      return onRowsKnown(core, event);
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
      return onPublicationDone(core, event, steer);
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

  const hasDelayEnded = core.isSteeringDelayed && findSteeringWait(core, now)?.endsBy !== "time";
  return hasDelayEnded ? publishIfReady(core, now, steer) : [];
}

function onFilesChanged(core: ControlCore, event: FilesChanged): readonly ControlEffect[] {
  const configured = event.zones.flatMap((apex) => core.zones.get(apex)?.zone ?? []);
  // A forwarded zone has nothing to compile.
  const zones = configured.filter(({ forward }) => forward === undefined);
  const maps = core.desired.maps.filter((map) => event.maps.includes(map.id));

  const effects = compileZones(core, zones);
  for (const map of maps) effects.push(requestMapCompilation(core, map));
  return effects;
}
