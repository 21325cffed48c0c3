// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the request for a publication that publication.ts has decided on, and adds the
 * placeholders and removals.
 */

import { findEnclosingZone, parentOf } from "../../steering/resource/changes.ts";
import type { ControlEffect, SteeringChange } from "./effect.ts";
import { listAccess } from "./private-zones.ts";
import type { ControlCore, ZoneList, ZoneRecord } from "./state.ts";

/** Records the publication in the core, and returns its effect. `steering` is null if it stays as it is. */
export function requestPublication(
  core: ControlCore,
  now: number,
  put: readonly ZoneRecord[],
  steering: SteeringChange | null,
): ControlEffect {
  core.revision += 1;
  const hold = listPlaceholders(core, put);
  core.publishing = { kind: steering === null ? "zones" : "steering", put, hold };
  core.publishedAt = now;

  // The table may have zones of a former run, or expired data. Then `keep` lists the zones to stay,
  // and all others go.
  const removesUnlisted = core.mayHaveUnwantedData && (core.needsPlaceholders || steering !== null);
  return {
    kind: "publish",
    revision: core.revision,
    put: put.map((record) => record.waiting!),
    hold,
    access: listAccess(core, put, hold),
    remove: [...core.removed],
    keep: removesUnlisted ? listZonesToKeep(core) : null,
    steering,
  };
}

/**
 * Lists all configured zones but the expired ones that have no placeholder yet. The table
 * drops their data, and a placeholder takes its place (expired-has-no-data).
 */
function listZonesToKeep(core: ControlCore): string[] {
  const zones = core.zones
    .values()
    .filter(({ expired, held: hasPlaceholder }) => !expired || hasPlaceholder);
  return zones.map(({ zone }) => zone.apex).toArray();
}

/**
 * Lists the zones that need a placeholder: those that are neither in the table nor in `put`, unless
 * their parent zone may go on answering for them.
 */
export function listPlaceholders(core: ControlCore, put: readonly ZoneRecord[]): string[] {
  const { absent, waiting } = core.zones;
  // `put` is a part of `waiting`. If it is all of it, no set needs to be built.
  const publishedApexes =
    put.length === waiting.size ? waiting : new Set(put.map(({ zone }) => zone.apex));
  return absent
    .keys()
    .filter((apex) => !publishedApexes.has(apex) && !isLeftToParent(core, apex, publishedApexes))
    .toArray();
}

/**
 * With more absent zones than this, all of them get placeholders, because each publication has to
 * visit every zone that is left to its parent.
 */
const LEFT_ZONES_MAX = 100;

/**
 * Whether an absent zone can do without a placeholder for now. That holds if it is new and still
 * being compiled, and its parent zone is served and not part of this publication. The parent then
 * answers for its names as it did before.
 */
function isLeftToParent(
  { zones, desired, hasStarted, removed }: ControlCore,
  apex: string,
  publishedApexes: Pick<ZoneList, "has">,
): boolean {
  // At a start, or if a zone is removed, the parent may not be the zone that has answered so far.
  if (!hasStarted || removed.size > 0 || zones.absent.size > LEFT_ZONES_MAX) return false;

  const { compiling, expired, phase } = zones.get(apex)!;
  if (!compiling || expired || phase !== "loading") return false;

  const parent = findEnclosingZone(desired, parentOf(apex))?.apex;
  return (
    parent !== undefined && !publishedApexes.has(parent) && zones.get(parent)?.inForce === true
  );
}
