// SPDX-License-Identifier: Apache-2.0
/**
 * Rebuilds the rows for steering resources (pools, policies and so on) that were changed by API and
 * then exported into the files. Version 0.3.0 deleted these rows from the store, so a rollback
 * would lose the changes. It deleted them only with the revision after the export, so an export
 * that is still in force needs no repair. A `View` is the resources that the files of one revision
 * define.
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
 * Compares each revision with its parent, the newest first. If an export changed a resource that
 * has or had a row, the change is added to the row's `taken` list: the changes by API that files
 * have taken up, and that a rollback keeps. For an export and for an edit by hand, a doubt is
 * noted: a name that the review of a rollback warns of. `last` is the newest revision that led to
 * the one in force.
 */
export async function rebuildSteeringRows(
  reader: StoreReader,
  last: Ancestor,
  { revisions, revision, upTo }: SteeringJob,
  addDoubt: AddDoubt,
): Promise<Put[]> {
  // Nothing is missing unless the store has ever deleted a row of steering. "" and 0 mean any key,
  // and any version.
  const files = reader.hasDeleted(STEERING_SCOPE, "", 0) && (await loadView(last, revision));
  if (!files) return [];

  const overrides = readOverrides(reader);
  // The keys of all resources that have or once had a row.
  const keyTexts = reader.keysBetween(STEERING_SCOPE, "", 0);
  const history: SteeringHistory = { files, stored: overrides.rows, rows: new Map(), addDoubt };

  for (const ancestor of walkConfigChanges(last)) {
    // Skip the revision in force, those after `upTo`, and the oldest one, which has nothing to
    // compare with.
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
 * Whether a later revision has returned to files from before this one. This one then counts as an
 * edit, even if it was an export, because the API may since have deleted what that rollback
 * restored.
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
  /**
   * The rows that the store has now, by the text of their key. A row is the API's override of one
   * resource.
   */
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

  // The row as this repair has rebuilt it so far, or else the stored or a new one.
  const { taken = [], ...row } =
    rows.get(keyText) ?? findOrCreateRow(files, keyText, stored.get(keyText));
  // `taken` is the oldest first, and changes are added only at its front. Stop if it already
  // reaches back to this revision.
  if (taken.some((later) => (later.revision ?? 0) <= ancestor.number)) return;

  addDoubt(ancestor.digest, isExported ? "kept" : "reverted", resourceText(key));
  if (!isExported) return;

  const origin = { exportNumber: after.state.exportNumber ?? 0, revision: ancestor.number };
  rows.set(keyText, {
    ...row,
    /** `base` identifies what the files had before the change. */
    taken: [{ ...origin, base: computeOverrideBase(before, key, value), value }, ...taken],
  });
}

/**
 * Reads the resources in the files of `ancestor`; null if they have errors. `revision` is the
 * number under which these files are in force. It differs from that of `ancestor` after a rollback
 * to them.
 */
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
 * Returns the row to extend, which is normally the stored one. A row has "ended" (its `base` is
 * null) once the files contain its change. For an ended or missing row, this returns one that
 * agrees with the files.
 */
function findOrCreateRow(files: View, keyText: string, stored: Override | undefined): Override {
  if (stored && stored.base !== null) return stored;
  const [key, revision] = [resourceKeyFromText(keyText), files.state.revision!];
  const value = rowValueIn(files, key);
  // An ended row may still remember earlier exports, which `settleRow` carries over.
  const remembered = stored && settleRow({ files, key, revision, fits: true }, stored).row;
  return remembered ?? { value, base: computeOverrideBase(files, key, value), revision };
}
