// SPDX-License-Identifier: Apache-2.0
/**
 * Validates a change of steering resources, and builds its transaction for the store. The change is
 * merged with the files and the stored rows. The result is then checked for permissions, errors,
 * room in the table, and harm to clients. Nothing is written here.
 *
 * These sets of rows occur:
 *   overrides        all rows as they are stored
 *   merged.rows      the stored rows that apply to the files in force
 *   merged.updates   rewrites and deletions of stored rows that an edit of the files has made necessary
 *   edit.rows        the rows that this request writes or deletes
 *
 * Beside the rows, the store keeps a copy of each resource of the files that a row needs, in case the files drop it.
 */

import { type Merged, planMergeWrites } from "../../state/merge/steering/merge.ts";
import { recordReturns } from "../../state/merge/steering/merge-rows.ts";
import { STEERING_SCOPE } from "../../state/store/steering-rows.ts";
import type { Range } from "../../state/store/transaction.ts";
import { findZoneByApex, withZones } from "../../steering/resource/changes.ts";
import type { View } from "../../steering/resource/overlay/view.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import { editResources } from "./edit.ts";
import {
  findFamilyErrors,
  findMapAndPlanErrors,
  findSignatureBudgetErrors,
  findSteeredNameErrors,
} from "./fit.ts";
import { refuseFiles, refuseRequests } from "./guards.ts";
import { refuseWithoutForce, reviewSteering } from "./harms.ts";
import { mergeEdit, NOT_VALID, warnOfRolloutLosses } from "./merge-edit.ts";
import type { Checked, Present } from "./present.ts";
import { readResource } from "./read.ts";
import { findRoomErrors } from "./table-room.ts";
import { type ChangeOptions, type Refused, type ResourceChange, refused } from "./types.ts";

const NO_ROOM = "The table has no room for the change. Nothing has changed.";

export function prepareChange(
  present: Present,
  changes: readonly ResourceChange[],
  options: ChangeOptions,
): Checked | Refused {
  const { merged, overrides } = present;
  const files = withNewZones(merged.files, options.newZones ?? []);
  const edit = editResources({ ...present, ...merged, files }, changes);
  if ("refusal" in edit) return edit;

  const forbiddenFile = refuseFiles([files, merged.view], edit.rows);
  if (forbiddenFile !== null) return forbiddenFile;

  const next = mergeEdit(present, files, edit, changes);
  if ("refusal" in next) return next;

  // The steering before and after, as it is written. `states` below also has the endpoints from
  // discovery and host names.
  const written = [extractSteeredState(merged), extractSteeredState(next)] as const;
  const forbidden = refuseRequests(options.role ?? "operate", ...written);
  if (forbidden !== null) return forbidden;

  const { expand = (state) => state } = present;
  const states = [expand(written[0]), expand(written[1])] as const;
  const nameChanges = changes.filter(({ kind }) => kind === "names");
  const uncompilable = refuseUncompilable(present, states, nameChanges, options);
  if (uncompilable !== null) return uncompilable;

  const apexes = [...new Set(nameChanges.map(({ parent }) => parent))];
  const existingApexes = apexes.filter((apex) => !options.newZones?.includes(apex));
  const findings = reviewSteering(present, files, states, existingApexes, options);
  const unforced = refuseWithoutForce(findings, options);
  if (unforced !== null) return unforced;

  // The rows of the names' zones count as read, so that the transaction conflicts with a deletion
  // of such a zone. Otherwise the deleted zone would keep its names.
  const zoneReads = apexes.map((key): Range => ({ scope: "zones", key }));
  // A request that goes back to the files' value deletes its row, so only the past can record that change.
  const pastWrites = recordReturns(merged, overrides, present.reader, edit.rows);
  const writes = planMergeWrites(overrides, { ...merged, pastWrites }, edit.rows, next);
  const oldWarnings = new Set(merged.warnings.map(({ detail }) => detail));
  return {
    states,
    reads: [{ scope: STEERING_SCOPE, prefix: "" }, ...zoneReads],
    writes,
    steered: new Map(apexes.map((apex) => [apex, findZoneByApex(states[1], apex)?.steered ?? []])),
    keys: [...edit.rows.keys()],
    resources: changes.map((key) => readResource(next, key)),
    warnings: [
      ...findings.losses,
      ...findings.harms,
      ...findings.warnings,
      ...warnOfRolloutLosses(present, changes, next, edit.rows),
      ...next.warnings.map(({ detail }) => detail).filter((detail) => !oldWarnings.has(detail)),
    ],
  };
}

/** Refuses a change that the compilers would reject, or for which the table has no room. */
function refuseUncompilable(
  present: Present,
  states: Checked["states"],
  names: readonly ResourceChange[],
  options: ChangeOptions,
): Refused | null {
  const errors = [
    ...names.flatMap((key) =>
      findSteeredNameErrors(present.memory, key, states, !!options.replacesRecords),
    ),
    ...findMapAndPlanErrors(present.core, ...states),
    ...findSignatureBudgetErrors(states, present.variantsMax),
    ...findFamilyErrors(states),
  ];
  if (errors.length > 0) return refused(422, NOT_VALID, errors);

  const shortages = findRoomErrors(present.core, present.image, states);
  return shortages.length > 0 ? refused(422, NO_ROOM, shortages) : null;
}

/** Adds the zones that the same transaction creates, with only their apex, which is all that steering needs. */
function withNewZones(files: View, apexes: readonly string[]): View {
  const put = apexes
    .filter((apex) => findZoneByApex(files.state, apex) === undefined)
    .map((apex) => ({ apex, steered: [] }) as unknown as Zone);
  return { ...files, state: withZones(files.state, put) };
}

/**
 * Returns the merged state with only the zones that have steered names. A server may have a hundred
 * thousand others.
 */
export function extractSteeredState({ files, parts, steeredZones }: Merged): DesiredState {
  return { ...files.state, ...parts, zones: steeredZones };
}
