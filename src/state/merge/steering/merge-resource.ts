// SPDX-License-Identifier: Apache-2.0
/** Merges the changes of one steering resource with the next files. */

import {
  isChange,
  type Override,
  type ResourceKey,
  resourceKeyFromText,
  resourceText,
} from "../../../steering/resource/overlay/keys.ts";
import { computeOverrideBase, type View } from "../../../steering/resource/overlay/view.ts";
import { canonicalText } from "../../../steering/resource/written.ts";
import { type Item, listUnseen, mergeItem } from "../changes.ts";
import { type FieldPath, isSame, isSameAt } from "../fields.ts";
import { decodePast, type Past } from "../past.ts";
import { type AtExport, isOmitted } from "./at-export.ts";
import { describeRow, rowValueIn } from "./values.ts";

/** All that is the same for each resource. */
export interface SteeringStep {
  readonly files: View;
  readonly past: Past;
  readonly atExport: ReadonlyMap<string, AtExport>;
}

export interface MergedResource {
  /** Null if the resource is not served. A pool is without its endpoints. */
  readonly value: unknown;
  /** Absent if the files have all that is needed. */
  readonly row: Override | undefined;
  /** The past to store; null deletes it. Absent if it stays. */
  readonly pastText?: string | null;
  /** The message about a conflict. */
  readonly conflict?: string;
  /** The value has fields of the API and of the files, and nobody has checked that they fit. */
  readonly isMixed: boolean;
  /** The value is the result of changes that the files have not seen, even if they have it too. */
  readonly isOfApi: boolean;
}

/** A message shows this many characters of a value. */
const SHOWN_MAX = 200;

export function mergeResource(
  step: SteeringStep,
  rowKey: string,
  stored: Override | undefined,
  pastText: string | null,
  isOverridden = false,
): MergedResource {
  const { files, past } = step;
  const key = resourceKeyFromText(rowKey);
  const inFile = rowValueIn(files, key);
  const change = stored ? describeRow(key, stored) : describeDeletedRow(step, rowKey);
  // An export omits a change that was suspended (stored, but not served), so it has the value before that change.
  const isSuspended = change !== undefined && isOmitted(files, rowKey);
  const atExport = isSuspended ? { value: change.before } : step.atExport.get(rowKey);
  const item: Item = { past: decodePast(pastText), row: change, inFile, atExport };

  // A change during the rollout of these files is newer than they are, and has stored in `staged` what to serve with them.
  // It wins a conflict of the whole resource (the empty path), and of each field that is equal in both of its values.
  const { revision = 0 } = files.state;
  const staged = stored?.staged;
  const isStaged = staged?.revision === revision && !isOverridden;
  const isWonInRollout = (path: FieldPath): boolean =>
    isStaged && (path.length === 0 || isSameAt(path, staged.value, stored!.value));

  const isAddedWhole = key.kind === "names";
  const outcome = mergeItem(past.step, item, { isOverridden, isWonInRollout, isAddedWhole });
  const { wanted } = outcome;
  const value = isStaged ? staged.value : outcome.value;
  const lost = outcome.conflicts.filter((path) => !isWonInRollout(path));

  // The note of a client belongs to the value that it has set.
  const note = value !== null && isSame(value, stored?.value) ? stored?.note : undefined;
  const row: Override = {
    value,
    base: computeOverrideBase(files, key, value),
    ...(note !== undefined && { note }),
    ...(staged && staged.revision > revision && { staged }),
  };
  const isRowNeeded = isChange(row) || row.note !== undefined || row.staged !== undefined;
  const nextText = past.encode(outcome.changes);
  const hasUnseen = stored !== undefined || listUnseen(past.step.to, item.past).length > 0;
  return {
    value,
    row: isRowNeeded ? row : undefined,
    ...(nextText !== pastText && { pastText: nextText }),
    ...(lost.length > 0 && { conflict: describeConflict(key, wanted, value, lost) }),
    isOfApi: hasUnseen && lost.length === 0,
    isMixed: !isSame(value, inFile) && !isSame(value, wanted),
  };
}

/** A request that has deleted the row after an export has gone back to the value of the files in force. */
function describeDeletedRow({ atExport }: SteeringStep, rowKey: string): Item["row"] {
  const inFiles = atExport.get(rowKey)?.inFiles;
  return inFiles === undefined ? undefined : { before: inFiles, after: inFiles };
}

function describeConflict(
  key: ResourceKey,
  wanted: unknown,
  value: unknown,
  conflicts: readonly FieldPath[],
): string {
  const text = canonicalText(wanted);
  const shown = text.length > SHOWN_MAX ? `${text.slice(0, SHOWN_MAX)}…` : text;
  const change = wanted === null ? "deleted by API" : `set by API to ${shown}`;
  const fields = conflicts
    .map((path) => path.join("."))
    .sort()
    .join(", ");
  const whole = `is ${value === null ? "removed" : "replaced"} by the files`;
  const result = fields === "" ? whole : `gets ${fields} from the files`;
  return `${resourceText(key)}, ${change}, ${result}`;
}
