// SPDX-License-Identifier: Apache-2.0
/**
 * Adds warnings about version 0.3.0 to the review of a revision. That version deleted changes made
 * by API from the store once an export had put them into the files. So a rollback past such a
 * revision may lose them, and so may a cluster that still has such servers. The repair (control.ts)
 * writes these changes again. It leaves a "doubt" for each change whose origin it has only
 * inferred: `kept` if it took it for an export, and `reverted` if for an edit by hand.
 */

import { listText } from "../../../base/common/list-text.ts";
import { getCluster } from "../../../cluster/access.ts";
import type { Host } from "../../../reconciler/service-host/service.ts";
import { isSameExport } from "../../../state/config/export-mark.ts";
import { currentRevision } from "../../../state/revision/changes.ts";
import type { HistoryRow } from "../../../state/revision/documents.ts";
import { type FileDigest, wasInForce } from "../../../state/revision/revision.ts";
import { DOUBTS_MAX, type Doubts, readDoubts } from "../../../state/store/doubt-rows.ts";
import type { StoreReader } from "../../../state/store/reader.ts";
import type { DesiredState } from "../../../steering/resource/types.ts";
import { isOwnTree } from "../own-files.ts";
import { walkLineage } from "./ancestry.ts";
import type { ExportRepair } from "./control.ts";

/** The most servers that one line names. */
const NAMED_MAX = 10;

const REASONS: Readonly<Record<keyof Doubts, string>> = {
  kept: "kept as exported by a rollback, with any edits that you made in that export, because version 0.3.0 deleted the values that were set by API",
  reverted:
    "taken back by a rollback, although the change may have been made by API. Version 0.3.0 did not record whether it was exported or edited",
};

const UNRECOVERED =
  "exports of version 0.3.0 are not prepared for a rollback yet, so a rollback now may drop changes by API";

const lossText = (revision: number): string =>
  `changes by API that were exported to the files up to revision ${revision} may be dropped: a server before version 0.4.0 may have deleted them from the store. Check the differences of the files`;

/**
 * Reviews a return to files that the cluster has had before; null for other files. `tree` is the
 * digest of the list of files. The risk of a loss is reported even after the repair, which can miss
 * changes. Unlike warnings, harms can make the rollback need `force`.
 */
export async function reviewReturnToOldFiles(
  { store, configuration, stateFolder }: Host,
  repair: ExportRepair,
  revisions: readonly HistoryRow[],
  tree: FileDigest,
): Promise<{ readonly harms: string[]; readonly warnings: string[] } | null> {
  const withSameFiles = revisions.filter((row) => row.tree === tree);
  // The target is the last revision that was in force with these files, or else one that was only
  // staged. Without either, they may be this server's own files from before the cluster, revision
  // 0.
  const target = withSameFiles.findLast(wasInForce) ?? withSameFiles[0];
  if (!target && !isOwnTree(stateFolder, tree)) return null;

  const [{ revision = 0 }, targetNumber] = [configuration.state.loaded, target?.number ?? 0];
  // The last revision with which version 0.3.0 may have deleted changes. Only a return to an older
  // one is at risk.
  const lastAffected = Math.min(
    await repair.lastEarlier(),
    currentRevision(revisions)?.number ?? 0,
  );
  const pending = targetNumber < lastAffected && !(await repair.isDone()) ? [UNRECOVERED] : [];

  store.poll();
  const { kept, reverted } = describeDoubts(store.reader, revisions, [revision, targetNumber]);
  return {
    harms: targetNumber < lastAffected ? [lossText(lastAffected), ...reverted] : reverted,
    warnings: [...pending, ...kept],
  };
}

/**
 * Describes the doubts of the revisions that a rollback undoes. `from` is the revision in force,
 * and `to` the one that it returns to.
 */
function describeDoubts(
  reader: StoreReader,
  revisions: readonly HistoryRow[],
  [from, to]: readonly [from: number, to: number],
): Doubts {
  // The revisions that led to `to` are not undone.
  const staying = new Set(walkLineage(revisions, to));
  const lines: Doubts = { kept: [], reverted: [] };
  for (const row of walkLineage(revisions, from).filter((ancestor) => !staying.has(ancestor))) {
    const doubts = readDoubts(reader, row.tree);
    for (const kind of ["kept", "reverted"] as const) {
      const names = doubts[kind].slice(0, DOUBTS_MAX).join(", ");
      const more = doubts[kind].length > DOUBTS_MAX ? " and others" : "";
      if (names) lines[kind].push(`${names}${more} of revision ${row.number}: ${REASONS[kind]}`);
    }
  }
  return lines;
}

/**
 * Warns of an export or a rollback while servers of an earlier version remain. The rest of the
 * review assumes that all servers merge as this one does. `next` is given if the configuration
 * changes.
 */
export async function warnOfMixedVersions(
  { store, services, configuration }: Host,
  next: DesiredState | undefined,
  isRollback: boolean,
): Promise<string[]> {
  const { state } = configuration.state.loaded;
  const isNewExport = next?.exportNumber !== undefined && !isSameExport(state, next);
  if (!(isNewExport || isRollback) || store.head().version === 0) return [];

  const names = await getCluster(services).earlierServers();
  if (names.length === 0) return [];
  return [
    `servers before version 0.4.0 may drop changes by API that were exported to the files, or serve a zone that was deleted since. This review does not show that: upgrade ${listText(names, NAMED_MAX)} first`,
  ];
}
