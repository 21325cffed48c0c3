// SPDX-License-Identifier: Apache-2.0
/**
 * Zones that a new configuration no longer contains. They are always reported, and the change is
 * refused if it looks like an accident.
 *
 * Why there is a limit: a truncated file, a folder that is not mounted and a generator that failed
 * half way all look like a configuration with fewer zones. A resolver that gets REFUSED stays away
 * for longer than the file is broken. An operator confirms the removal with SIGHUP or `azimuth
 * reload`. A change that was only noticed on disk confirms nothing.
 *
 * Zones that were made by API do not count: however many there are, they say nothing about the files.
 */
import { type Fault, fault } from "../../base/common/faults.ts";
import { listText } from "../../base/common/list-text.ts";
import type { TransitionNote } from "../../steering/planning/effect.ts";
import { zoneChanges } from "../../steering/resource/changes.ts";
import type { DesiredState } from "../../steering/resource/types.ts";

type Zones = Pick<DesiredState, "zones">;

/** How many removed zones are named. */
const NAMED_MAX = 5;
/** One zone of a few may go; from so many on their share decides. */
const UNSAID_MIN = 2;

/** Apexes that are in `before` and not in `after`, in the order of `before`. */
export function removedZones(before: Zones, after: Zones): readonly string[] {
  return zoneChanges(before, after).removed;
}

/**
 * CONFIG_ZONES_REMOVED at `file` if going from `before` to `after` removes all zones, or at least
 * two and more than half of them; else null.
 */
export function refuseRemoval(before: Zones, after: Zones, file: string): Fault | null {
  const gone = removedZones(before, after);
  const detail = gone.length === 0 ? null : massRemoval(gone, countGuarded(before));
  if (detail === null) return null;
  return fault("CONFIG_ZONES_REMOVED", { file, line: 0, column: 0 }, detail);
}

/** The zones that were not made by API. */
export function countGuarded({ zones }: Zones): number {
  return [...zones].reduce((count, { isFromApi }) => (isFromApi ? count : count + 1), 0);
}

/** The same rule for any zones that would go of `total`: the reason in words, or null. */
export function massRemoval(gone: readonly string[], total: number): string | null {
  const most = gone.length >= UNSAID_MIN && gone.length > total / 2;
  if (gone.length === 0 || (!most && gone.length < total)) return null;
  return `${gone.length} of ${total} zones would be removed: ${naming(gone)}. If this is intended, run \`azimuth reload\` or send SIGHUP`;
}

/** One note for all removed zones; none if all stay. It is the only trace of why they are refused. */
export function noteRemovals(before: Zones, after: Zones): readonly TransitionNote[] {
  const gone = removedZones(before, after);
  if (gone.length === 0) return [];
  return [
    {
      subject: "configuration",
      name: "zones",
      from: `${before.zones.length} zones`,
      to: `${gone.length} removed`,
      reason: `no longer configured: ${naming(gone)}`,
    },
  ];
}

const naming = (apexes: readonly string[]): string => listText(apexes, NAMED_MAX);
