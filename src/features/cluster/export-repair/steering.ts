// SPDX-License-Identifier: Apache-2.0
/**
 * Rebuilds the rows for steering resources (pools, policies and so on) that were changed by API and
 * then exported into the files. Version 0.3.0 deleted these rows, so a rollback would lose the
 * changes. Only exports that a later revision has followed need this; until then their rows remain
 * (`rememberEnded`).
 */

import { readRevisionConfig } from "../../../reconciler/compile/revision-files.ts";
import { settleRow } from "../../../state/merge/steering/settle-row.ts";
import { isSame, rowValueIn } from "../../../state/merge/steering/three-way.ts";
import type { HistoryRow } from "../../../state/revision/documents.ts";
import { firstWithFiles } from "../../../state/revision/revision.ts";
import type { AddDoubt } from "../../../state/store/doubt-rows.ts";
import type { StoreReader } from "../../../state/store/reader.ts";
import {
  readOverrides,
  STEERING_SCOPE,
  steeringWrites,
} from "../../../state/store/steering-rows.ts";
import type { Put } from "../../../state/store/transaction.ts";
import {
  keyOf,
  type Override,
  resourceKinds,
  resourceText,
} from "../../../steering/resource/overlay/keys.ts";
import { baseOf, type View, viewOfFiles } from "../../../steering/resource/overlay/view.ts";
import { writtenRows } from "../../../steering/resource/written.ts";
import { type Ancestor, configurations } from "./ancestry.ts";
import { isEarlierExport } from "./recognition.ts";

export interface SteeringJob {
  readonly revisions: readonly HistoryRow[];
  /** The revision in force. */
  readonly revision: number;
  /** The last revision to check; 0 for none. */
  readonly upTo: number;
}

/**
 * Compares each revision with its parent. If an export changed a resource that has or had a row,
 * the change is recorded in the row's `taken` list. For an edit only a doubt is noted.
 */
export async function exportedSteering(
  reader: StoreReader,
  last: Ancestor,
  { revisions, revision, upTo }: SteeringJob,
  addDoubt: AddDoubt,
): Promise<Put[]> {
  // A revision that was once rolled back counts as an edit, because the API may since have deleted
  // what that rollback restored.
  const wasRolledBack = ({ number }: Ancestor): boolean =>
    revisions.some(
      (row) => row.number > number && (firstWithFiles(revisions, row.tree) ?? number) < number,
    );

  const files = reader.hasDeleted(STEERING_SCOPE, "", 0) && (await loadView(last, revision));
  if (!files) return [];

  const overrides = readOverrides(reader);
  const keyTexts = reader.keysBetween(STEERING_SCOPE, "", 0);
  const rows = new Map<string, Override>();

  for (const ancestor of configurations(last)) {
    if (ancestor.number >= revision || ancestor.number > upTo || !ancestor.parent()) continue;
    const isExported = !wasRolledBack(ancestor) && (await isEarlierExport(reader, ancestor));
    const [before, after] = [await loadView(ancestor.parent()!), await loadView(ancestor)];
    if (!before || !after) continue;

    const origin = { exportNumber: after.state.exportNumber ?? 0, revision: ancestor.number };
    for (const keyText of keyTexts) {
      const key = keyOf(keyText);
      if (!resourceKinds.includes(key.kind)) continue;
      const value = rowValueIn(after, key);
      if (isSame(value, rowValueIn(before, key))) continue;

      const { taken = [], ...row } =
        rows.get(keyText) ?? findOrCreateRow(files, keyText, overrides.rows.get(keyText));
      if (taken.some((later) => (later.revision ?? 0) <= ancestor.number)) continue;

      addDoubt(ancestor.digest, isExported ? "kept" : "reverted", resourceText(key));
      if (!isExported) continue;
      rows.set(keyText, {
        ...row,
        taken: [{ ...origin, base: baseOf(before, key, value), value }, ...taken],
      });
    }
  }

  return steeringWrites(overrides, rows, overrides.copies);
}

async function loadView(ancestor: Ancestor, revision = ancestor.number): Promise<View | null> {
  // `ancestor.config` would keep the configurations of all revisions in memory.
  const config = await readRevisionConfig(ancestor);
  const restores = revision === ancestor.number ? undefined : ancestor.number;
  return (
    config &&
    viewOfFiles({ ...config.state, written: writtenRows(config.raw), revision, restores }, [])
  );
}

/**
 * Returns the row to extend. If the stored one is missing or has ended, this is a row that agrees
 * with the files.
 */
function findOrCreateRow(files: View, keyText: string, stored: Override | undefined): Override {
  if (stored && stored.base !== null) return stored;
  const [key, revision] = [keyOf(keyText), files.state.revision!];
  const value = rowValueIn(files, key);
  const remembered = stored && settleRow({ files, key, revision, fits: true }, stored).row;
  return remembered ?? { value, base: baseOf(files, key, value), revision };
}
