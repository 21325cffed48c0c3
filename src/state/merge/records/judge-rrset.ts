// SPDX-License-Identifier: Apache-2.0
/**
 * Decides what becomes of the run-time changes (by API or UPDATE) of one RRset when the zone file
 * changes. The remembered changes are split into those that the author of the new file has seen,
 * and the others. The others, and the row, are merged with the file.
 *
 * Words
 *   row        the RRset's new content in the store, with its base
 *   base       the digest of the RRset in the file when the change was made. `baseOf(x)` is the digest
 *              of the content of `x`, or "" if it has no records; so `baseOf(row)` is not `row.base`
 *   taken up   a file contains the change. It is then only remembered (`Taken`), for a rollback
 *   ahead      the file in force is older than a remembered change, so that change is served again
 *   undone     a later file has taken a remembered change back
 *   staged     a file that a cluster is rolling out, and that is not in force yet
 *   squash     join consecutive changes into one, their "sum"
 *
 * Invariants
 *   unseen-stays  A change that a file has taken up, as an export does, is served again with a file whose
 *       author has not seen it (seen.ts), and so cannot have removed it.
 *   seen-is-no-edit  If a file that has seen the change then comes back, its edits apply again. Only what
 *       the API has changed after the export is merged with it.
 */

import type { RRset } from "../../../dns/zone/records.ts";
import { baseOf, type RRsetRow } from "../../store/zone-rows.ts";
import {
  areExported,
  type Changes,
  markAhead,
  markUndone,
  rememberTakenUp,
  splitChanges,
  squashToLimit,
  takeUpChange,
} from "./remembered.ts";
import { squashRows } from "./rrset.ts";
import { assertLegalFlags, hasSeen, type Taken } from "./seen.ts";
import {
  isChange,
  isOverride,
  type MergeContext,
  mergeWithFile,
  type Verdict,
  withoutAhead,
} from "./verdict.ts";

/**
 * Judges the changes of the RRset `key` against its content in the changed file. `stored` is its
 * row, if the store has one, and `remembered` its earlier changes, oldest first. `inFile` has no
 * records if the file lacks the RRset.
 */
export function judgeRRset(
  zoneContext: MergeContext,
  key: string,
  stored: RRsetRow | undefined,
  remembered: readonly Taken[],
  inFile: RRset,
): Verdict {
  if (stored === undefined && isUntouched(zoneContext, key, remembered, inFile)) {
    const row = { ...inFile, base: baseOf(inFile) };
    return { row, fate: "absorbed", taken: remembered, isUntouched: true };
  }

  const context = withRememberedTtls(zoneContext, remembered);
  const changes = splitChanges(context, remembered, stored, inFile);
  const verdict =
    judgeAfterExport(context, key, changes, inFile) ?? judgeChanges(context, key, changes, inFile);
  assertLegalFlags(verdict.taken ?? []);
  if (verdict.fate !== "absorbed") return verdict;

  // The file has absorbed the change. Two things may still apply: a change during the rollout, and
  // a conflict with changes that have no row.
  const duringRollout = judgeRolloutChange(context, key, stored, inFile);
  if (duringRollout?.fate === "counts") return { ...duringRollout, taken: withoutAhead(verdict) };

  // Nothing was merged, so a conflict with a change that has no row would have gone unnoticed.
  const mayHideLoss = changes.sum === undefined && !context.later.has(key);
  return mayHideLoss ? { ...verdict, ...findHiddenLoss(context, changes.unseen, inFile) } : verdict;
}

/**
 * Finds a conflict that the usual merge misses. Changes that are ahead (newer than the file in
 * force) have no row while that file agrees with them. Example: the API deletes `www`, and a
 * rollback leads to the zone without a file. The next file has another `www`.
 *
 * An edit of a file that agrees is not a conflict, since its author has seen the value. A rollback
 * is not such an edit.
 */
function findHiddenLoss(
  { fileSerial, isCluster, known, ttls }: MergeContext,
  unseen: readonly Taken[],
  inFile: RRset,
): Pick<Verdict, "lostChange" | "lostTtl"> {
  // The file is no edit if the zone had no file before it. In a cluster it is also none if it has
  // been in force before (`known`), which counts as a rollback. The last unseen change has the
  // `result` null if the last merge left no row; only then can a loss be hidden.
  const mayBeEdit = fileSerial !== null && !(isCluster && known !== undefined);
  if (mayBeEdit || unseen.at(-1)?.result !== null) return {};

  const rows = unseen.map(({ row }) => row);
  const sum = squashRows(rows, ttls);
  if (!isChange(sum)) return {};

  // The file wins conflicts (`rowWins` is false).
  const { fate, lostTtl } = mergeWithFile(sum, inFile, ttls, false);
  return fate === "absorbed" ? { lostTtl } : { lostChange: sum };
}

/**
 * Whether the file still has the only remembered change. That holds for nearly all RRsets when an
 * export is edited.
 */
function isUntouched(
  context: MergeContext,
  key: string,
  remembered: readonly Taken[],
  inFile: RRset,
): boolean {
  const [only] = remembered;
  if (!only || remembered.length > 1 || only.isAhead || only.isUndone) return false;
  if (context.later.has(key) || context.exported.later.has(key)) return false;

  const fileDigest = baseOf(inFile);
  return baseOf(only.row) === fileDigest && hasSeen(context, only, fileDigest);
}

/**
 * Adds the TTLs of the remembered changes to those that the merge tries, because one change may be
 * the base of the next.
 */
function withRememberedTtls(context: MergeContext, remembered: readonly Taken[]): MergeContext {
  const ttls = remembered.map(({ row }) => row.ttl).filter((ttl) => !context.ttls.includes(ttl));
  return ttls.length === 0 ? context : { ...context, ttls: [...ttls, ...context.ttls] };
}

/**
 * Judges an RRset that the API changed while this file was being rolled out. Returns null for any
 * other, and if the file has the same records. Such a change wins, even if it has led back to the
 * base of the usual merge. Example: the file in force has .1, the API has set .2, and the staged
 * export has .2. Then the API sets .1, which must stay.
 */
function judgeRolloutChange(
  context: MergeContext,
  key: string,
  stored: RRsetRow | undefined,
  inFile: RRset,
): Verdict | null {
  const digestBeforeChange = context.later.get(key);
  if (digestBeforeChange === undefined) return null;

  // Without a stored row, the API has deleted the RRset.
  const row = { ...(stored ?? { ...inFile, rdatas: [] }), base: digestBeforeChange };
  const hasSameData = baseOf({ ...row, ttl: inFile.ttl }) === baseOf(inFile);
  return hasSameData ? null : mergeWithFile(row, inFile, context.ttls, true);
}

/**
 * Judges an RRset against an export that comes into force for the first time. The base of the merge
 * is the RRset that the export was written with. Returns null if the usual merge applies.
 */
function judgeAfterExport(
  context: MergeContext,
  key: string,
  { seen, unseen, own }: Changes,
  inFile: RRset,
): Verdict | null {
  // This needs a file (`serial` is not null) that has seen all remembered changes.
  if (context.serial === null || unseen.length > 0) return null;

  const { later: changedSince, hasOthers: wasWrittenWithRows } = context.exported;
  const row = own ?? { ...inFile, rdatas: [], base: "" };
  const fileDigest = baseOf(inFile);
  const remember = (change: RRsetRow) =>
    squashToLimit([...seen, takeUpChange(context, change)], context.ttls);

  // The API has not changed the RRset since the export, so the export was written with this row. If
  // the file differs from the row, somebody has edited the export, which is no conflict.
  if (!changedSince.has(key)) {
    const isEdited = wasWrittenWithRows && isChange(row) && baseOf(row) !== fileDigest;
    if (!isEdited || context.isUnexported(row)) return null;
    return { row, fate: "absorbed", taken: remember(row) };
  }

  // The API has changed the RRset after the export. There are two changes then: `exportedChange` up
  // to the export, and `laterChange` since. Only the later one is merged with the file. If the
  // RRset at the export is unknown, the file stands in for it.
  const atExport = (context.isUnexported(row) ? undefined : changedSince.get(key)) ?? inFile;
  const exportedChange = { ...atExport, base: row.base };
  if (baseOf(atExport) === fileDigest && !isChange(exportedChange)) return null;

  const laterChange = { ...row, base: baseOf(atExport) };
  const ttls = [atExport.ttl, ...context.ttls];
  const verdict = mergeWithFile(laterChange, inFile, ttls, context.later.has(key));

  // If the file also has the later change, because its editor has made the same one, the whole row
  // is taken up. Otherwise only the part up to the export is.
  const taken = verdict.fate === "absorbed" && !isOverride(verdict) ? row : exportedChange;
  return { ...verdict, taken: isChange(taken) ? remember(taken) : seen };
}

/**
 * The usual merge: merges the sum of the unseen changes with the file, and decides which changes to
 * remember. The seen changes stay in each case.
 *
 *   1. There is nothing to merge. The seen changes may become undone.
 *   2. The file contains the sum. It is remembered as taken up.
 *   3. The file is older than the changes, without a conflict. They are remembered as ahead.
 *   4. Otherwise the unseen changes are forgotten.
 */
function judgeChanges(
  context: MergeContext,
  key: string,
  changes: Changes,
  inFile: RRset,
): Verdict {
  const { seen, unseen, sum } = changes;
  const { ttls, losesFile } = context;
  const fileDigest = baseOf(inFile);
  const change = sum ?? { ...inFile, base: fileDigest };
  if (sum === undefined && unseen.length === 0) {
    const taken = markUndone(context, squashToLimit(seen, ttls), fileDigest);
    return { row: change, fate: "absorbed", taken };
  }

  // The row wins conflicts if it was written during the rollout of this file, or if the zone loses
  // its file.
  const isFromRollout = context.later.has(key);
  const verdict = mergeWithFile(change, inFile, ttls, losesFile || isFromRollout);

  // The first file of a zone that was created by API counts as taking up each RRset that it has,
  // whatever its records. So the zone returns complete after a rollback.
  const isFirstFile =
    context.fileSerial === null && fileDigest !== "" && seen.length + unseen.length === 0;
  // Changes that later files have taken up stay ahead, even if the file of a rollback agrees with
  // them.
  const staysAhead = context.isCluster && context.known !== undefined && areExported(changes);
  const isTakenUp = isFirstFile || (verdict.fate === "absorbed" && !staysAhead);
  if (isTakenUp && context.serial !== null && isChange(change))
    return { ...verdict, taken: rememberTakenUp(context, changes, change, verdict) };

  const isOlderFile = unseen.length > 0 || (losesFile && change.base !== "");
  // A row that has won against a staged file has that file as its base. Its earlier bases would conflict with it.
  const hadConflict =
    verdict.fate === "overridden" || (isFromRollout && change.base !== fileDigest);
  const ahead = isOlderFile && !hadConflict ? markAhead(context, changes, verdict) : [];
  return { ...verdict, taken: [...squashToLimit(seen, ttls), ...ahead] };
}
