// SPDX-License-Identifier: Apache-2.0
/**
 * Which changes of steering resources the author of some files has seen. The export number of the files decides. Where
 * a rollback has left that number as it was, the revisions decide (../uptake.ts).
 */
import type { TakenChange } from "../../../steering/resource/overlay/keys.ts";
import type { DesiredState } from "../../../steering/resource/types.ts";
import { addCrossing, isRolledBack, predatesUptake } from "../uptake.ts";

const isSeenByNumber = (change: TakenChange, { exportNumber = 0 }: DesiredState): boolean =>
  !change.isOpen && change.exportNumber <= exportNumber;

/** Whether the author of these files has seen a change. */
export const isSeenIn = (change: TakenChange, files: DesiredState): boolean =>
  isSeenByNumber(change, files) && !isRolledPast(change, files);

/** Whether a rollback has led to files from before a change, which their number does not show. */
export function isRolledPast(change: TakenChange, files: DesiredState): boolean {
  if (!isSeenByNumber(change, files)) return false;
  if (predatesUptake(change, files)) return true;

  const hasSameNumber = change.exportNumber === (files.exportNumber ?? 0);
  return hasSameNumber && isRolledBack(change, files);
}

/** The change as it is stored beside these files: with a further crossing, if they go back past it or forward again. */
export function withCrossing(change: TakenChange, files: DesiredState): TakenChange {
  if (!isSeenByNumber(change, files)) return change;

  const crosses = isRolledPast(change, files) !== isRolledBack(change);
  return crosses ? addCrossing(change, files) : change;
}
