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
import { findFirstRevisionWithFiles } from "../../../state/revision/revision.ts";
import type { AddDoubt } from "../../../state/store/doubt-rows.ts";
import type { StoreReader } from "../../../state/store/reader.ts";
import {
  planSteeringWrites,
  readOverrides,
  STEERING_SCOPE,
} from "../../../state/store/steering-rows.ts";
import type { Put } from "../../../state/store/transaction.ts";
import {
  type Override,
  resourceKeyFromText,
  resourceKinds,
  resourceText,
} from "../../../steering/resource/overlay/keys.ts";
import {
  computeOverrideBase,
  type View,
  viewOfFiles,
} from "../../../steering/resource/overlay/view.ts";
import { extractWrittenRows } from "../../../steering/resource/written.ts";
import { type Ancestor, walkConfigChanges } from "./ancestry.ts";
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
export async function rebuildSteeringRows(
  reader: StoreReader,
  last: Ancestor,
  { revisions, revision, upTo }: SteeringJob,
  addDoubt: AddDoubt,
): Promise<Put[]> {
  const files = reader.hasDeleted(STEERING_SCOPE, "", 0) && (await loadView(last, revision));
  if (!files) return [];

  const overrides = readOverrides(reader);
  const keyTexts = reader.keysBetween(STEERING_SCOPE, "", 0);
  const history: SteeringHistory = { files, stored: overrides.rows, rows: new Map(), addDoubt };

  for (const ancestor of walkConfigChanges(last)) {
    if (ancestor.number >= revision || ancestor.number > upTo || !ancestor.parent()) continue;
    const isExported =
      !wasRolledBack(revisions, ancestor) && (await isEarlierExport(reader, ancestor));
    const [before, after] = [await loadView(ancestor.parent()!), await loadView(ancestor)];
    if (!before || !after) continue;

    const step = { ancestor, before, after, isExported };
    for (const keyText of keyTexts) noteResourceChange(history, step, keyText);
  }

  return planSteeringWrites(overrides, history.rows, overrides.copies);
}

/**
 * A revision that was once rolled back counts as an edit, because the API may since have deleted
 * what that rollback restored.
 */
function wasRolledBack(revisions: readonly HistoryRow[], { number }: Ancestor): boolean {
  return revisions.some(
    (row) =>
      row.number > number && (findFirstRevisionWithFiles(revisions, row.tree) ?? number) < number,
  );
}

interface SteeringHistory {
  /** The files in force. */
  readonly files: View;
  readonly stored: ReturnType<typeof readOverrides>["rows"];
  /** The rebuilt rows. */
  readonly rows: Map<string, Override>;
  readonly addDoubt: AddDoubt;
}

/** The step from the parent of `ancestor` to `ancestor`. */
interface RevisionStep {
  readonly ancestor: Ancestor;
  readonly before: View;
  readonly after: View;
  readonly isExported: boolean;
}

/** If the step changes the resource, notes a doubt. For an export it also extends the row's `taken` list. */
function noteResourceChange(
  { files, stored, rows, addDoubt }: SteeringHistory,
  { ancestor, before, after, isExported }: RevisionStep,
  keyText: string,
): void {
  const key = resourceKeyFromText(keyText);
  if (!resourceKinds.includes(key.kind)) return;
  const value = rowValueIn(after, key);
  if (isSame(value, rowValueIn(before, key))) return;

  const { taken = [], ...row } =
    rows.get(keyText) ?? findOrCreateRow(files, keyText, stored.get(keyText));
  if (taken.some((later) => (later.revision ?? 0) <= ancestor.number)) return;

  addDoubt(ancestor.digest, isExported ? "kept" : "reverted", resourceText(key));
  if (!isExported) return;

  const origin = { exportNumber: after.state.exportNumber ?? 0, revision: ancestor.number };
  rows.set(keyText, {
    ...row,
    taken: [{ ...origin, base: computeOverrideBase(before, key, value), value }, ...taken],
  });
}

async function loadView(ancestor: Ancestor, revision = ancestor.number): Promise<View | null> {
  // `ancestor.config` would keep the configurations of all revisions in memory.
  const config = await readRevisionConfig(ancestor);
  const restores = revision === ancestor.number ? undefined : ancestor.number;
  return (
    config &&
    viewOfFiles(
      { ...config.state, written: extractWrittenRows(config.raw), revision, restores },
      [],
    )
  );
}

/**
 * Returns the row to extend. If the stored one is missing or has ended, this is a row that agrees
 * with the files.
 */
function findOrCreateRow(files: View, keyText: string, stored: Override | undefined): Override {
  if (stored && stored.base !== null) return stored;
  const [key, revision] = [resourceKeyFromText(keyText), files.state.revision!];
  const value = rowValueIn(files, key);
  const remembered = stored && settleRow({ files, key, revision, fits: true }, stored).row;
  return remembered ?? { value, base: computeOverrideBase(files, key, value), revision };
}
