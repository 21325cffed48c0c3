// SPDX-License-Identifier: Apache-2.0
/**
 * Handles the result of a publication, for `step` of core.ts, whose invariants the labels name.
 * `core.publishing` has what was requested, and `core.refusal` gets the reason if the table has
 * refused it.
 */

import type { Fault } from "../../base/common/faults.ts";
import type { ControlEffect, Steer } from "./effect.ts";
import type { PublicationDone } from "./event.ts";
import { noteTableRefusal, publishFewer, schedulePublication } from "./publication.ts";
import { forgetShortages, retrySteering } from "./shortage.ts";
import { noteSigned } from "./signed-zones.ts";
import type { ControlCore, ZoneRecord } from "./state.ts";
import { publishRow, putZone } from "./zone-table.ts";

/**
 * Commits or aborts the plans that were prepared for a publication. A running server has committed them already,
 * before it switched to the new table (src/runtime/failover/README.md).
 */
export function commitOrAbortPlans(
  core: ControlCore,
  { faults, now }: PublicationDone,
  steer: Steer,
) {
  if (core.prepared === null) return [];
  return steer({ kind: faults.length > 0 ? "abort" : "commit", now });
}

/**
 * Takes the result of a publication. After a refusal it tries again with less, if it can. After a
 * success it marks the zones as in force, and also the placeholders, removals and steering that
 * were published with them.
 */
export function onPublicationDone(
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
  // A request with placeholders or steering lists all zones, and the table drops the others (publish-request.ts).
  const hasDroppedUnlistedZones = core.needsPlaceholders || hadSteering;
  if (hasDroppedUnlistedZones) core.mayHaveUnwantedData = false;
  core.needsPlaceholders = false;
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
    // A zone that has no record of its own, only an entry in the columns of zone-table.ts, is done with this.
    if (publishRow(core.zones, zone.apex, publishedVersion!)) continue;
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

/** Records that the table now has a placeholder for these zones. */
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
  core.waitsUntil.clear();
}
