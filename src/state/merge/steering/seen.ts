// SPDX-License-Identifier: Apache-2.0
/**
 * Decides whether the author of the configuration files has seen a change by API of a steering
 * resource. Files whose export number is at least that of the change have seen it. If a rollback
 * has not changed that number, the cluster's revisions decide (../uptake.ts).
 */
import type { TakenChange } from "../../../steering/resource/overlay/keys.ts";
import type { DesiredState } from "../../../steering/resource/types.ts";
import { addCrossing, isRolledBack, predatesUptake } from "../uptake.ts";

const isSeenByNumber = (change: TakenChange, { exportNumber = 0 }: DesiredState): boolean =>
  !change.isOpen && change.exportNumber <= exportNumber;

export const isSeenIn = (change: TakenChange, files: DesiredState): boolean =>
  isSeenByNumber(change, files) && !isRolledPast(change, files);

/** Whether a rollback has led to files from before a change, which their number does not show. */
export function isRolledPast(change: TakenChange, files: DesiredState): boolean {
  if (!isSeenByNumber(change, files)) return false;
  if (predatesUptake(change, files)) return true;

  const hasSameNumber = change.exportNumber === (files.exportNumber ?? 0);
  return hasSameNumber && isRolledBack(change, files);
}

/**
 * Returns the change as it is to be stored with these files. If they go back past it, or forward
 * again, that revision is recorded as a "crossing".
 */
export function withCrossing(change: TakenChange, files: DesiredState): TakenChange {
  if (!isSeenByNumber(change, files)) return change;

  const crosses = isRolledPast(change, files) !== isRolledBack(change);
  return crosses ? addCrossing(change, files) : change;
}
