// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the row for the new value of one resource, from the files and the stored row. During a
 * rollout the row also gets a value for the staged revision. edit.ts explains the terms.
 */

import type { Merged } from "../../state/merge/steering/merge.ts";
import { settleRow } from "../../state/merge/steering/settle-row.ts";
import { isSame, mergeValues, rowValueIn } from "../../state/merge/steering/three-way.ts";
import {
  isChange,
  keyText,
  type Override,
  type Overrides,
  type ResourceKey,
} from "../../steering/resource/overlay/keys.ts";
import {
  computeOverrideBase,
  omitPoolEndpoints,
  type View,
} from "../../steering/resource/overlay/view.ts";
import { mergePatch } from "../../steering/resource/written.ts";
import type { Readable } from "./read.ts";
import type { ResourceChange } from "./types.ts";

/**
 * The state that a request is applied to. `view` has the served values, and `files` those of the
 * configuration files alone. `rows` has the stored rows that apply, `resting` those that change
 * nothing at present, and `suspended` those that cannot be served.
 */
export interface EditInput extends Readable, Pick<Merged, "resting"> {
  /** The revision of the files, in a cluster. */
  readonly revision: number | undefined;
  /** The revision that is being rolled out. */
  readonly staged: {
    readonly revision: number;
    readonly files: View;
    /** The rows as they apply to that revision. */
    readonly overrides: Overrides;
  } | null;
}

export const findStoredRow = (
  { rows, resting }: EditInput,
  key: ResourceKey,
): Override | undefined => rows.get(keyText(key)) ?? resting.get(keyText(key));

/**
 * Builds the row for a value. Returns null if the files have the same value and there is nothing
 * else to keep, and the old row if nothing changes.
 */
export function createOverride(
  input: EditInput,
  key: ResourceKey,
  value: unknown,
  change: ResourceChange | undefined,
): Override | null {
  const { files, revision } = input;
  const old = findStoredRow(input, key);
  const note = change?.note;
  // Set only if the staged revision needs another base or value than the one in force.
  const other = applyToStagedRevision(input, key, { old, value, set: change?.set });

  const row: Override = {
    value,
    base: computeOverrideBase(files, key, value),
    ...(note !== undefined && { note }),
    ...(revision && { revision }),
    ...(old?.taken && { taken: old.taken }),
  };

  if (other !== undefined) return { ...row, other };
  const keepsNote = note !== undefined && value !== null;
  const isNeeded = isChange(row) || row.taken || keepsNote;
  if (!isNeeded) return null;
  return old?.base === row.base && isSame(old.value, value) && old.note === note ? old : row;
}

/**
 * Applies the same change to the staged revision, and returns the result as `Override.other`. The
 * change is newer than that revision, so it wins conflicts. Returns undefined if there is no
 * rollout, or one row serves both versions. `old` is the stored row, `value` the new value for the
 * revision in force, and `set` the patch of the request, if it has one.
 */
function applyToStagedRevision(
  { files, view, staged }: EditInput,
  key: ResourceKey,
  {
    old,
    value,
    set,
  }: { readonly old: Override | undefined; readonly value: unknown; readonly set: unknown },
): Override["other"] {
  if (staged === null) return undefined;

  const base = computeOverrideBase(staged.files, key, value);
  // With equal bases, one row serves both revisions, with one exception: the staged files are
  // another export, and the operator may have edited it to undo the stored row.
  const exportMayUndoRow =
    old !== undefined &&
    value !== null &&
    staged.files.state.exportNumber !== files.state.exportNumber;
  if (base === computeOverrideBase(files, key, value) && !exportMayUndoRow) return undefined;

  // `stagedValue` is what the staged revision would serve without this change. `settleRow` decides
  // between the stored row and the staged files, and gives no row if the files win.
  const stored = staged.overrides.rows.get(keyText(key));
  const row = stored && settleRow({ ...staged, key, fits: true }, stored).row;
  const stagedValue = row === undefined ? rowValueIn(staged.files, key) : row.value;
  const valueInForce = rowValueIn(view, key);
  // The pair [value in force, staged value] before the first change during this rollout. Later
  // changes take it over from the stored row.
  const began =
    (old?.other?.from === staged.revision && old.other.began) ||
    ([valueInForce, stagedValue] as const);
  // The result holds for the staged revision only.
  const span = { from: staged.revision, until: staged.revision + 1, began };

  const [firstInForce, firstStaged] = began;
  const isUndo = set === undefined && isSame(value, firstInForce) && !isSame(value, valueInForce);
  if (isUndo)
    return {
      ...span,
      base: computeOverrideBase(staged.files, key, firstStaged),
      value: firstStaged,
    };

  // A three-way merge: the fields that the change alters, from `valueInForce` to `value`, are put
  // into `stagedValue`.
  const merged = mergeValues(valueInForce, value, stagedValue).value;
  // A field that the patch names is set in the staged value too, even if the revision in force
  // already has that value.
  const patch = key.kind === "pools" ? omitPoolEndpoints(set) : set;
  const isPatched = set !== undefined && key.kind !== "names" && merged !== null;
  if (value === null) return { ...span, base, value: null };
  // `merged` is null if the merge leaves no resource. The new value is then used as it is.
  return { ...span, base, value: isPatched ? mergePatch(merged, patch) : (merged ?? value) };
}
