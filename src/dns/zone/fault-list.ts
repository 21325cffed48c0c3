// SPDX-License-Identifier: Apache-2.0
/**
 * The findings of one zone, up to a bound for each severity.
 *
 * With a common bound, warnings could hide errors, and the finding that closes the list would
 * decide whether a zone is served. So errors and warnings are counted separately, and each list is
 * closed by a finding of its own severity.
 */
import {
  type Fault,
  type FaultKey,
  fault,
  type Place,
  faults as rows,
  severityOf,
} from "../../base/common/faults.ts";

/**
 * The limit on the errors kept for one zone, and likewise on the warnings. Nobody would read more.
 */
export const FAULTS_MAX = 1000;

/** Written by `addToList` and `takeLast` only. */
export interface FaultList {
  readonly faults: Fault[];
  errorCount: number;
  warningCount: number;
}

export function createFaultList(): FaultList {
  return { faults: [], errorCount: 0, warningCount: 0 };
}

/**
 * Whether a finding of this kind would still be kept. Callers check this to avoid building its
 * text.
 */
export function hasRoom(list: FaultList, key: FaultKey): boolean {
  const isError = rows[key].severity === "error";
  return (isError ? list.errorCount : list.warningCount) < FAULTS_MAX;
}

/** Adds a finding; the last one of each severity notes that there are more. */
export function addToList(list: FaultList, key: FaultKey, place: Place, detail: string): void {
  if (!hasRoom(list, key)) return;
  if (rows[key].severity === "error") {
    list.errorCount += 1;
    if (list.errorCount < FAULTS_MAX) list.faults.push(fault(key, place, detail));
    else
      list.faults.push(
        fault("ZONE_FAULTS_MANY", place, "more errors follow from here on, which are not listed"),
      );
    return;
  }

  list.warningCount += 1;
  if (list.warningCount < FAULTS_MAX) list.faults.push(fault(key, place, detail));
  else
    list.faults.push(
      fault("ZONE_WARNINGS_MANY", place, "more warnings follow from here on, which are not listed"),
    );
}

/** Removes the last finding and returns it. */
export function takeLast(list: FaultList): Fault | undefined {
  const last = list.faults.pop();
  if (last === undefined) return undefined;

  if (severityOf(last) === "error") list.errorCount -= 1;
  else list.warningCount -= 1;
  return last;
}
