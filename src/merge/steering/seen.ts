// SPDX-License-Identifier: Apache-2.0
/** Which changes of steering resources the author of some files has seen. */
import type { TakenChange } from "../../resource/overlay/keys.ts";
import type { DesiredState } from "../../resource/types.ts";
import { crossed, isAside, isBefore } from "../uptake.ts";

const isInNumber = (change: TakenChange, { exportNumber = 0 }: DesiredState): boolean =>
  !change.isOpen && change.exportNumber <= exportNumber;

/** Whether the author of these files has seen a change. */
export const isInExport = (change: TakenChange, files: DesiredState): boolean =>
  isInNumber(change, files) && !isRolledPast(change, files);

/** Whether a rollback has led to files from before a change, which their number does not show. */
export function isRolledPast(change: TakenChange, files: DesiredState): boolean {
  const hasSameNumber = change.exportNumber === (files.exportNumber ?? 0);
  return (
    isInNumber(change, files) &&
    (isBefore(change, files) || (hasSameNumber && isAside(change, files)))
  );
}

/** As it is stored beside these files. */
export function withCrossing(change: TakenChange, files: DesiredState): TakenChange {
  const crosses = isInNumber(change, files) && isRolledPast(change, files) !== isAside(change);
  return crosses ? crossed(change, files) : change;
}
