// SPDX-License-Identifier: Apache-2.0
/**
 * Takes the result of the publication that `core.publishing` describes. After a success, its contents
 * are marked as in force. If the table has refused it, the reason is recorded, and a smaller
 * publication is tried.
 *
 * Example: two zones are published together, and the large one does not fit. The small one is retried
 * alone and succeeds, which clears the refusal. The large one is then tried once more, so that the
 * operator still sees why it is not served (refusal-visible).
 */

import type { Fault } from "../../base/common/faults.ts";
import type { ControlEffect, Steer } from "./effect.ts";
import type { PublicationDone } from "./event.ts";
import { noteTableRefusal, publishFewer, schedulePublication } from "./publication.ts";
import { forgetShortages, retrySteering } from "./shortage.ts";
import { noteSignedVersions } from "./signed-zones.ts";
import type { ControlCore, Publishing, ZoneRecord } from "./state.ts";
import { markBulkZoneInForce, putZone } from "./zone-table.ts";

export function onPublicationDone(
  core: ControlCore,
  event: PublicationDone,
  steer: Steer,
): readonly ControlEffect[] {
  const { faults } = event;
  const planEffects = commitOrAbortPlans(core, event, steer);
  const { publishing } = core;
  core.publishing = null;
  // The request has counted a new revision in advance.
  if (event.unchanged === true) core.revision -= 1;

  const hadRefusal = core.refusal.length > 0;
  if (publishing?.kind === "steering")
    core.steeringRefusal = keepShortageFaults(core.steeringRefusal, faults);
  // A publication of zones alone does not hide refused steering (refusal-visible).
  core.refusal = core.steeringRefusal.length > 0 ? core.steeringRefusal : faults;

  if (publishing === null) return [...planEffects, ...noteTableRefusal(faults)];
  if (faults.length > 0) {
    const retry = retryWithLess(core, publishing, event, steer);
    return [...planEffects, ...noteTableRefusal(faults), ...retry];
  }

  for (const record of publishing.put) markZoneInForce(core, record);
  core.changedAccess.clear();
  // Only zones were published. Removals and placeholders still wait for the new steering.
  if (publishing.kind === "ahead") return planEffects;

  markRemovalsAndPlaceholdersInForce(core, publishing);
  if (publishing.kind === "steering") markSteeringInForce(core);

  const hasEndedRefusal = hadRefusal && core.refusal.length === 0;
  const mustRetryLeftOutZones = hasEndedRefusal && core.zones.waiting.size > 0;
  return mustRetryLeftOutZones ? [...planEffects, ...schedulePublication(core)] : planEffects;
}

/**
 * New steering comes with prepared plans. A running server has committed them already, before it
 * switched to the new table (src/runtime/failover/README.md).
 */
function commitOrAbortPlans(core: ControlCore, { faults, now }: PublicationDone, steer: Steer) {
  if (core.prepared === null) return [];
  return steer({ kind: faults.length > 0 ? "abort" : "commit", now });
}

/**
 * Keeps an earlier TABLE_FULL in front of new faults of another kind. If a zone was left out for lack
 * of room, and the steering then fails without it, the lack of room is still the cause.
 */
function keepShortageFaults(earlier: readonly Fault[], faults: readonly Fault[]): readonly Fault[] {
  const isShortage = ({ key }: Fault): boolean => key === "TABLE_FULL";
  if (faults.length === 0 || faults.some(isShortage)) return faults;
  return [...earlier.filter(isShortage), ...faults];
}

function retryWithLess(
  core: ControlCore,
  refused: Publishing,
  event: PublicationDone,
  steer: Steer,
): ControlEffect[] {
  if (refused.kind === "steering") return retrySteering(core, refused, event, steer);
  return publishFewer(core, event.now, refused);
}

/** `published` is the zone's record from the time of the request. */
function markZoneInForce(core: ControlCore, published: ZoneRecord): void {
  const { apex } = published.zone;
  const version = published.waiting!;
  noteSignedVersions(core, apex, version);
  // The same as below, but cheaper, for the many zones that a start loads at once.
  if (markBulkZoneInForce(core.zones, apex, version)) return;

  // The zone may have been removed meanwhile, or have a newer version, which keeps waiting.
  const current = core.zones.get(apex);
  if (current === undefined) return;
  putZone(core.zones, apex, {
    ...current,
    waiting: current.waiting === version ? null : current.waiting,
    inForce: true,
    held: false,
    serial: version.serial,
    owners: version.ownerCount,
  });
}

function markRemovalsAndPlaceholdersInForce(
  core: ControlCore,
  { kind, hold: placeholders }: Publishing,
): void {
  for (const apex of core.removed) core.signedVersions.delete(apex);
  core.removed.clear();

  for (const apex of placeholders) {
    const record = core.zones.get(apex);
    if (record !== undefined) putZone(core.zones, apex, { ...record, held: true });
  }

  // Such a publication also drops all data that is not wanted (`keep` in publish-request.ts).
  if (core.needsPlaceholders || kind === "steering") core.mayHaveUnwantedData = false;
  core.needsPlaceholders = false;
}

function markSteeringInForce(core: ControlCore): void {
  // No copy is needed: a change of policies replaces `core.policies` instead of changing its keys.
  core.policiesInForce = core.policies;
  forgetShortages(core);
  core.steeringDirty = false;
  core.hasStarted = true;
  core.waitsUntil.clear();
}
