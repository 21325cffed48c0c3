// SPDX-License-Identifier: Apache-2.0
/**
 * Gets new steering into a table that has refused it for lack of room, by leaving out what does not fit
 * (room-for-steering of core.ts). Zones are tried first, and then maps.
 *
 * Example: a reload adds a map and a policy, and the map does not fit. Nothing of the reload is served. Then another
 * zone changes an endpoint by API. Now the map is set aside, and all steering is published.
 */
import { fault } from "../../base/common/faults.ts";
import type { UnfitMap } from "../../serving/table/room.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import { findResource } from "../../steering/resource/changes.ts";
import type { ControlEffect, Steer } from "./effect.ts";
import type { PublicationDone } from "./event.ts";
import { publishSteering, publishUnsteered, schedulePublication } from "./publication.ts";
import { chooseZonesToRetry, coversWanted } from "./signed-zones.ts";
import type { ControlCore, Publishing, ZoneRecord } from "./state.ts";
import { compileMapWithoutDatabases, hasDatabase } from "./wanted-maps.ts";

/** Retries a refused publication of steering without the zones or maps that did not fit. */
export function retrySteering(
  core: ControlCore,
  { put }: Publishing,
  { faults, now, unfitMaps = [] }: PublicationDone,
  steer: Steer,
): ControlEffect[] {
  if (!faults.some(({ key }) => key === "TABLE_FULL")) return publishUnsteered(core, now);

  const separable = put.filter((record) => isSeparable(core, record));
  if (separable.length > 0) {
    const leftOut = new Set(separable);
    for (const record of chooseZonesToRetry(separable)) leftOut.delete(record);
    const fewer = put.filter((record) => !leftOut.has(record));
    return publishSteering(core, now, fewer, steer);
  }

  const effects = unfitMaps.flatMap((map) => setMapAside(core, map));
  return [...effects, ...publishUnsteered(core, now)];
}

/**
 * Whether the steering can go without the zone's new version. A zone that was changed together with
 * it is left out only if the steering has other changes too, which must not wait for that zone.
 */
function isSeparable(core: ControlCore, { zone, isWithSteering }: ZoneRecord): boolean {
  return (!isWithSteering || core.hasSeveralChanges) && coversWanted(core, zone.apex);
}

/**
 * Leaves out a map that does not fit. Its version in force stays. A new map is served without its
 * database, so all its clients have an unknown location.
 */
function setMapAside(core: ControlCore, { id, reason, served }: UnfitMap): ControlEffect[] {
  const record = core.maps.get(id)!;
  // A single change is refused as a whole, unless an earlier one has already left this map out.
  if (!core.hasSeveralChanges && !record.isSetAside) return [];

  const faults = [fault("TABLE_FULL", { file: "", line: 0, column: 0 }, `map ${id}: ${reason}`)];
  if (served !== null) {
    // The table does not record whether distances follow the cables, so the map's settings supply that.
    const { isRouted } = record.source[0];
    const regions = served.regions.map((region) => (isRouted ? { ...region, isRouted } : region));
    core.maps.set(id, { ...record, built: served.built, regions, faults, isSetAside: true });
    return schedulePublication(core);
  }

  if (wouldLoseLocations(core, id)) return [];
  return compileMapWithoutDatabases(core, id, { ...record, faults, isSetAside: true });
}

/**
 * Whether a policy that is served with a location database would move to this map. Without a
 * database, all its clients would get the default rule.
 */
function wouldLoseLocations(core: ControlCore, mapId: string): boolean {
  const { policies, maps } = servingConfiguration(core).desired;
  return core.desired.policies.some(({ id, map }) => {
    if (map !== mapId || !core.policiesInForce.has(id)) return false;

    const servedPolicy = findResource(policies, id);
    const servedMap = findResource(maps, servedPolicy?.map ?? "");
    // The steering of a saved table may be unknown. Its maps are then taken to have databases.
    return servedMap === undefined || hasDatabase(servedMap);
  });
}

/** Clears the marks of earlier shortages after steering has been published. */
export function forgetShortages(core: ControlCore): void {
  core.hasSeveralChanges = false;
  for (const [id, record] of core.maps) {
    const hasFitted = record.isSetAside && !record.faults.some(({ key }) => key === "TABLE_FULL");
    if (hasFitted) core.maps.set(id, { ...record, isSetAside: false });
  }
}
