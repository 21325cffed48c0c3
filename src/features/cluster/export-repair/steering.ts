// SPDX-License-Identifier: Apache-2.0
/** The steering of exports that other revisions have followed. Until then its rows remain (`rememberEnded`). */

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
  /** The one in force. */
  readonly revision: number;
  /** The last one to be checked; 0 for none. */
  readonly upTo: number;
}

export async function exportedSteering(
  reader: StoreReader,
  last: Ancestor,
  { revisions, revision, upTo }: SteeringJob,
  doubt: AddDoubt,
): Promise<Put[]> {
  // The API may have deleted since what that rollback has given back.
  const wasRolledBack = ({ number }: Ancestor): boolean =>
    revisions.some(
      (one) => one.number > number && (firstWithFiles(revisions, one.tree) ?? number) < number,
    );
  const files = reader.hasDeleted(STEERING_SCOPE, "", 0) && (await viewOf(last, revision));
  if (!files) return [];
  const overrides = readOverrides(reader);
  const texts = reader.keysBetween(STEERING_SCOPE, "", 0);
  const rows = new Map<string, Override>();
  for (const one of configurations(last)) {
    if (one.number >= revision || one.number > upTo || !one.parent()) continue;
    const isExported = !wasRolledBack(one) && (await isEarlierExport(reader, one));
    const [before, after] = [await viewOf(one.parent()!), await viewOf(one)];
    if (!before || !after) continue;
    const origin = { exportNumber: after.state.exportNumber ?? 0, revision: one.number };
    for (const text of texts) {
      const key = keyOf(text);
      if (!resourceKinds.includes(key.kind)) continue;
      const value = rowValueIn(after, key);
      if (isSame(value, rowValueIn(before, key))) continue;
      const { taken = [], ...row } =
        rows.get(text) ?? rowBeside(files, text, overrides.rows.get(text));
      if (taken.some((later) => (later.revision ?? 0) <= one.number)) continue;
      doubt(one.digest, isExported ? "kept" : "reverted", resourceText(key));
      if (!isExported) continue;
      rows.set(text, {
        ...row,
        taken: [{ ...origin, base: baseOf(before, key, value), value }, ...taken],
      });
    }
  }
  return steeringWrites(overrides, rows, overrides.copies);
}

async function viewOf(one: Ancestor, revision = one.number): Promise<View | null> {
  // `one.config` would keep those of all revisions in memory.
  const config = await readRevisionConfig(one);
  const restores = revision === one.number ? undefined : one.number;
  return (
    config &&
    viewOfFiles({ ...config.state, written: writtenRows(config.raw), revision, restores }, [])
  );
}

/** For a row that has ended, one that says what the files say. */
function rowBeside(files: View, text: string, stored: Override | undefined): Override {
  if (stored && stored.base !== null) return stored;
  const [key, revision] = [keyOf(text), files.state.revision!];
  const value = rowValueIn(files, key);
  const remembered = stored && settleRow({ files, key, revision, fits: true }, stored).row;
  return remembered ?? { value, base: baseOf(files, key, value), revision };
}
