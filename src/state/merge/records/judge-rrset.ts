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
import { serialNewer } from "../../../dns/zone/serial.ts";
import { baseOf, type RRsetRow, rowKey } from "../../store/zone-rows.ts";
import { areUndone, type ZonePast } from "./past.ts";
import { mergeRRset, squashRows, withoutTtlChange } from "./rrset.ts";
import { assertLegalFlags, type FileOrigin, hasSeen, type Taken } from "./seen.ts";

export interface Verdict {
  /**
   * The change. With the fate `counts` it is already merged with the file, which is its new base.
   */
  readonly row: RRsetRow;
  /**
   * `counts`: the row is served. `absorbed`: the file contains the change, so no row is needed.
   * `overridden`: the file conflicts with the change, and wins.
   */
  readonly fate: "counts" | "absorbed" | "overridden";
  /** The TTL of the change, if the file has overridden only that. */
  readonly lostTtl?: number | undefined;
  /** A change that had no row because the last file agreed with it, and that this file overrides. */
  readonly lostChange?: RRsetRow;
  /** The row as the store has it. Missing for a change that a file had taken up. */
  readonly stored?: RRsetRow | undefined;
  /** The changes of this RRset that are to be remembered. */
  readonly taken?: readonly Taken[];
  /**
   * The changes that were remembered before this merge, as stored text (past.ts); null if there
   * were none.
   */
  readonly takenText?: string | null;
  /** `taken` is unchanged, so it need not be encoded again. */
  readonly isUntouched?: true;
}

/**
 * The facts about the changed file and about the history of its zone. These decide the most:
 * `serial` is that of the changed file, and `fileSerial` that of the file before it; null means no
 * file. `known` is set if the changed file has been in force before. `later` has the RRsets that
 * were changed while this file was being rolled out, and `exported.later` those changed after it
 * was exported.
 */
export interface MergeContext extends ZonePast, FileOrigin {}

/** The changes of one RRset, in their order. */
interface Changes {
  /** Remembered changes that the changed file has seen. */
  readonly seen: readonly Taken[];
  readonly unseen: readonly Taken[];
  /** The change that the API has made after all remembered ones. */
  readonly own: RRsetRow | undefined;
  /** `unseen` and `own` as one change, which is to be merged with the file. */
  readonly sum: RRsetRow | undefined;
}

/** At most this many changes of one RRset are remembered separately. Older ones are squashed. */
const TAKEN_MAX = 8;
/** When the changes that files have undone take more bytes than this, they are forgotten. */
const UNDONE_SIZE_MAX = 1024 * 1024;

/** False for a row that equals its base. */
export const isChange = (row: RRsetRow): boolean => baseOf(row) !== row.base;

/** Whether the file wins a conflict, even one only about the TTL. */
export function isOverride({ fate, lostTtl, lostChange }: Verdict): boolean {
  return fate === "overridden" || lostTtl !== undefined || lostChange !== undefined;
}

/** The remembered changes of a verdict, without those that are ahead of the file. */
export const withoutAhead = ({ taken = [] }: Verdict): Taken[] =>
  taken.filter(({ isAhead }) => !isAhead);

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
 * Splits the remembered changes into seen and unseen ones, and combines the unseen ones with the
 * stored row.
 */
function splitChanges(
  context: MergeContext,
  remembered: readonly Taken[],
  stored: RRsetRow | undefined,
  inFile: RRset,
): Changes {
  const last = remembered.at(-1);
  if (last === undefined) return { seen: [], unseen: [], own: stored, sum: stored };

  // A file that has seen a change has seen all before it.
  const fileDigest = baseOf(inFile);
  // A new export that was written with the rows (`hasOthers`) has seen every change, unless exports
  // leave this RRset out (`isUnexported`).
  const hasSeenAll = context.exported.hasOthers && !context.isUnexported(last.row);
  const seenCount = hasSeenAll
    ? remembered.length
    : 1 + remembered.findLastIndex((change) => hasSeen(context, change, fileDigest));
  // A seen change is no longer ahead. If no file has had it yet (its serial is null), this one
  // takes it up.
  const seen = remembered
    .slice(0, seenCount)
    .map(({ isAhead: _, result: __, ...change }) =>
      change.serial === null ? takeUpChange(context, change.row) : change,
    );
  const unseen = remembered.slice(seenCount);

  // Finds the API's own change since the remembered ones. Usually that is the stored row. But if
  // the last merge left a row for changes that are ahead, the stored row includes those. Its base
  // is then moved to the result of that merge, so that only later changes remain. If that row is
  // gone, the API has deleted the RRset.
  const own =
    last.isAhead && last.result !== null
      ? { ...(stored ?? { ...inFile, rdatas: [] }), base: last.result ?? baseOf(last.row) }
      : stored;

  // If exactly the unseen changes are marked as ahead, the last file lacked the same ones, and the
  // stored row is their sum already. The exception is `hasFirstBase`: this file has the base of the
  // first unseen change, and not that of the row. The sum is then made anew.
  const lacksSameChanges = remembered.every(({ isAhead }, i) => !isAhead === i < seenCount);
  const hasFirstBase = unseen[0]?.row.base === fileDigest && stored?.base !== fileDigest;
  if (lacksSameChanges && !hasFirstBase) return { seen, unseen, own: own, sum: stored };

  // The sum begins with the first change that has this file as its base.
  const rows = [...unseen.map(({ row }) => row), ...(own && isChange(own) ? [own] : [])];
  const start = rows.findIndex(({ base }) => base === fileDigest);
  const sum =
    rows.length === 0 ? undefined : squashRows(rows.slice(Math.max(0, start)), context.ttls);
  return { seen, unseen, own: own, sum };
}

/**
 * Builds the entry that remembers a change which the changed file is the first to contain.
 * `replaced` is the serial of the file before it.
 */
function takeUpChange(context: MergeContext, row: RRsetRow): Taken {
  const { serial, version, fileSerial: replaced, isCluster, known } = context;
  // A rollback shows in a serial that falls, or in a cluster in a file that has been in force
  // before.
  const isRollback =
    serialNewer(replaced ?? serial!, serial!) || (isCluster && known !== undefined);
  // By chance: the file agrees with the change, but its author has not seen it.
  const isChance = isRollback || (context.later.size > 0 && wasMadeDuringRollout(context, row));
  return { row, serial, version, replaced, ...(isChance && { isChance }) };
}

/**
 * Whether the RRset was changed during the rollout of the file, and now differs from what it was
 * before that.
 */
const wasMadeDuringRollout = ({ later }: MergeContext, row: RRsetRow): boolean =>
  later.has(rowKey(row)) && later.get(rowKey(row)) !== baseOf(row);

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

/** Returns the changes to remember when the file has taken up `change`, apart from a TTL that was lost. */
function rememberTakenUp(
  context: MergeContext,
  changes: Changes,
  change: RRsetRow,
  verdict: Verdict,
): readonly Taken[] {
  const { seen, unseen } = changes;
  const { ttls } = context;
  const takenPart = verdict.lostTtl === undefined ? change : withoutTtlChange(change, ttls);
  // Whether the change is a sum of remembered ones, and the file contains all of it.
  const isWholeSum = takenPart === change && verdict.fate === "absorbed" && unseen.length > 0;
  const added = isWholeSum ? takeUpEach(context, changes) : [takeUpChange(context, takenPart)];
  return squashToLimit(isChange(takenPart) ? [...seen, ...added] : seen, ttls);
}

/**
 * Whether each unseen change was taken up by some file, and not by chance, and the API has made no
 * change since.
 */
const areExported = ({ unseen, own }: Changes): boolean =>
  !(own && isChange(own)) && unseen.every(({ serial, isChance }) => serial !== null && !isChance);

/**
 * Takes up the changes separately when the file agrees with their sum. Other files may have seen
 * only the first ones, so each keeps its base.
 */
function takeUpEach(context: MergeContext, { unseen, own }: Changes): Taken[] {
  const all = own && isChange(own) ? [...unseen, { row: own, serial: null }] : unseen;
  // This file becomes the first to contain the last change, and those that no file has had. The
  // others keep their first file.
  return all.map(({ isAhead: _, result: __, isUndone: ___, ...change }: Taken, i) =>
    change.serial === null || i === all.length - 1 ? takeUpChange(context, change.row) : change,
  );
}

/**
 * Marks the changes as ahead, because the file is older than they are. Each keeps its own base, for
 * the files that have seen those before it.
 */
function markAhead(context: MergeContext, { unseen, own }: Changes, verdict: Verdict): Taken[] {
  // A change has a serial once a file has contained it. The API's own change has none.
  const exported = unseen.filter(({ serial }) => serial !== null);
  const unexported = unseen.filter(({ serial }) => serial === null);
  if (own && isChange(own)) unexported.push({ row: own, serial: null });

  const all = [...exported, ...squashToLimit(unexported, context.ttls)];
  // The digest of the row that is served now, or null if there is none. The last change stores it
  // as `result`, unless it equals the digest of that change. With it, `splitChanges` can tell what
  // this merge has made from what the API changes later.
  const result = verdict.fate === "counts" ? baseOf(verdict.row) : null;
  return all.map((change, i) => ({
    ...change,
    isAhead: true,
    isUndone: undefined,
    result: i === all.length - 1 && result !== baseOf(change.row) ? result : undefined,
  }));
}

/**
 * Updates the flag `isUndone` of changes that the file has all seen. They are undone if the file
 * lacks the RRset, or has the base of one of them again.
 */
function markUndone(
  context: MergeContext,
  seen: readonly Taken[],
  fileDigest: string,
): readonly Taken[] {
  if (seen.length === 0) return seen;
  // The file has the result of the last change, so none is undone.
  if (fileDigest === baseOf(seen.at(-1)!.row))
    return seen.map(({ isUndone: _, ...change }) => change);
  // They were undone already. They are forgotten if the zone's undone changes take too much room.
  if (areUndone(seen)) return context.takenSizes().undone > UNDONE_SIZE_MAX ? [] : seen;

  const isUndone = fileDigest === "" || seen.some(({ row }) => row.base === fileDigest);
  return isUndone ? seen.map((change) => ({ ...change, isUndone })) : seen;
}

/** Squashes the oldest changes until at most TAKEN_MAX are left. */
function squashToLimit(taken: readonly Taken[], ttls: readonly number[]): readonly Taken[] {
  if (taken.length <= TAKEN_MAX) return taken;
  const [first, second, ...rest] = taken as [Taken, Taken, ...Taken[]];
  return squashToLimit(
    [{ ...first, row: squashRows([first.row, second.row], ttls) }, ...rest],
    ttls,
  );
}

/** Merges one change with the file's RRset. The file wins a conflict, unless `rowWins` is set. */
function mergeWithFile(
  row: RRsetRow,
  inFile: RRset,
  ttls: readonly number[],
  rowWins: boolean,
): Verdict {
  const { rrset, conflict } = mergeRRset(row, inFile, ttls, rowWins ? "row" : "other");
  if (conflict === "data" && !rowWins) return { row, fate: "overridden" };

  const lostTtl = conflict === "ttl" && !rowWins ? row.ttl : undefined;
  const base = baseOf(inFile);
  if (baseOf(rrset) === base) return { row, fate: "absorbed", lostTtl };

  // If nothing has changed, `row` itself is returned. By that identity the caller sees that the
  // store needs no write.
  const merged = rrset === row && base === row.base ? row : { ...rrset, base };
  return { row: merged, fate: "counts", lostTtl };
}
