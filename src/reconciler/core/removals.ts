// SPDX-License-Identifier: Apache-2.0
/**
 * Guards against a new configuration that drops zones. Removed zones are always reported, and the
 * change is refused if it looks like an accident.
 *
 * Why there is a limit: a truncated file, a folder that is not mounted and a generator that failed
 * half way all look like a configuration with fewer zones. A resolver that gets REFUSED stays away
 * for longer than the file is broken. An operator confirms the removal with `azimuth reload
 * --force`. A plain reload or SIGHUP may come from a certificate hook, and confirms it only with
 * `requireForce: false`. A change that was only noticed on disk confirms nothing.
 *
 * Zones that were created by API do not count, because their number is no evidence that the files
 * are complete.
 */
import { type Fault, fault } from "../../base/common/faults.ts";
import { listText } from "../../base/common/list-text.ts";
import type { TransitionNote } from "../../steering/planning/effect.ts";
import { diffZones } from "../../steering/resource/changes.ts";
import type { DesiredState } from "../../steering/resource/types.ts";

export type Zones = Pick<DesiredState, "zones">;

/** How many removed zones are named. */
const NAMED_MAX = 5;
/**
 * Removing a single zone of several needs no confirmation. From this many on, their share of all
 * zones decides.
 */
const MASS_REMOVAL_MIN = 2;
export const HOW_TO_CONFIRM = "If this is intended, run `azimuth reload --force`";
/** For a file that has lost its export line. */
export const HOW_TO_GO_ON = `Put the export back and edit that, or first load the older file unchanged. ${HOW_TO_CONFIRM}`;

/** Apexes that are in `before` and not in `after`, in the order of `before`. */
export function listRemovedApexes(before: Zones, after: Zones): readonly string[] {
  return diffZones(before, after).removed;
}

/**
 * Returns the fault CONFIG_ZONES_REMOVED if the change removes all zones, or at least two and more
 * than half of them.
 */
export function refuseRemoval(before: Zones, after: Zones, file: string): Fault | null {
  const gone = listRemovedApexes(before, after);
  const detail = gone.length === 0 ? null : describeMassRemoval(gone, countGuarded(before));
  if (detail === null) return null;
  return fault("CONFIG_ZONES_REMOVED", { file, line: 0, column: 0 }, detail);
}

/** Counts the zones that were not created by API. */
export function countGuarded({ zones }: Zones): number {
  return [...zones].reduce((count, { isFromApi }) => (isFromApi ? count : count + 1), 0);
}

/**
 * Returns the reason for refusing to remove `gone` out of `total` zones, or null if the removal is
 * allowed.
 */
export function describeMassRemoval(gone: readonly string[], total: number): string | null {
  const removesAll = gone.length > 0 && gone.length >= total;
  if (!removesAll && !isMajority(gone.length, total)) return null;
  return `${gone.length} of ${total} zones would be removed: ${formatApexes(gone)}. ${HOW_TO_CONFIRM}`;
}

export const isMajority = (goneCount: number, total: number): boolean =>
  goneCount >= MASS_REMOVAL_MIN && goneCount > total / 2;

/**
 * Returns one log note for all removed zones. It is the only record of why queries for them are
 * refused.
 */
export function noteRemovals(before: Zones, after: Zones): readonly TransitionNote[] {
  const gone = listRemovedApexes(before, after);
  if (gone.length === 0) return [];

  return [
    {
      subject: "configuration",
      name: "zones",
      from: `${before.zones.length} zones`,
      to: `${gone.length} removed`,
      reason: `no longer configured: ${formatApexes(gone)}`,
    },
  ];
}

export const formatApexes = (apexes: readonly string[]): string => listText(apexes, NAMED_MAX);
