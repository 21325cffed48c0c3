// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the row for the new value of one resource, from the files and the stored row. During a
 * rollout the row also gets a value for the staged revision.
 */

import { applyDifference, isSame } from "../../state/merge/fields.ts";
import { rowValueIn } from "../../state/merge/steering/values.ts";
import {
  isChange,
  keyText,
  type Override,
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

/** The state that a request is applied to. */
export interface EditInput extends Readable {
  /** The revision that is being rolled out. */
  readonly staged: {
    readonly revision: number;
    readonly files: View;
    /** What would be served with it. */
    readView(): View;
  } | null;
}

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
  const old = input.rows.get(keyText(key));
  const note = change?.note;
  const row: Override = {
    value,
    base: computeOverrideBase(input.files, key, value),
    ...(note !== undefined && { note }),
  };
  const staged = applyToStagedRevision(input, key, { old, value, set: change?.set });
  if (staged !== undefined) return { ...row, staged };

  const keepsNote = note !== undefined && value !== null;
  if (!isChange(row) && !keepsNote) return null;
  return isSame(old, row) ? old! : row;
}

interface Request {
  readonly old: Override | undefined;
  /** The new value for the revision in force. */
  readonly value: unknown;
  /** The patch of the request, if it has one. */
  readonly set: unknown;
}

/**
 * Applies the same change to the staged revision. The change is newer than that revision, so it wins conflicts. Returns
 * undefined without a rollout, or if the merge is certain to give the same value.
 *
 * Example: a weight is 1 in force and 5 in the staged revision. A request for 2 gives 2 in both. A later request that
 * replaces the resource with its first value is an undo: the weights are 1 and 5 again.
 */
function applyToStagedRevision(
  { files, view, staged }: EditInput,
  key: ResourceKey,
  { old, value, set }: Request,
): Override["staged"] {
  if (staged === null) return undefined;

  const { revision } = staged;
  const [inForce, stagedValue] = [rowValueIn(view, key), rowValueIn(staged.readView(), key)];
  // A revision from another export has seen other changes, so its merge may differ even if the values are equal.
  const revisionsAgree =
    staged.files.state.exportPoint === files.state.exportPoint &&
    isSame(inForce, stagedValue) &&
    computeOverrideBase(staged.files, key, value) === computeOverrideBase(files, key, value);
  if (revisionsAgree && old?.staged === undefined) return undefined;

  // `began` has both values from before the first change of this rollout: [1, 5] in the example.
  const beganEarlier = old?.staged?.revision === revision ? old.staged.began : undefined;
  const began = beganEarlier ?? ([inForce, stagedValue] as const);
  const [firstInForce, firstStaged] = began;
  const isUndo = set === undefined && isSame(value, firstInForce) && !isSame(value, inForce);
  if (isUndo) return { revision, began, value: firstStaged };
  if (value === null) return { revision, began, value: null };

  // A field that the patch names is set in the staged value too, even if the revision in force already has that value.
  const merged = applyDifference(stagedValue, { before: inForce, after: value });
  const isPatched = set !== undefined && key.kind !== "names" && merged !== null;
  const patch = key.kind === "pools" ? omitPoolEndpoints(set) : set;
  return { revision, began, value: isPatched ? mergePatch(merged, patch) : (merged ?? value) };
}
