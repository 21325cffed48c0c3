// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the list of remembered changes of one RRset: it splits them into seen and unseen ones, and
 * marks them as taken up, ahead or undone. The head of judge-rrset.ts explains these words.
 */

import type { RRset } from "../../../dns/zone/records.ts";
import { serialNewer } from "../../../dns/zone/serial.ts";
import { baseOf, type RRsetRow, rowKey } from "../../store/zone-rows.ts";
import { areUndone } from "./past.ts";
import { squashRows, withoutTtlChange } from "./rrset.ts";
import { hasSeen, type Taken } from "./seen.ts";
import { isChange, type MergeContext, type Verdict } from "./verdict.ts";

/** The changes of one RRset, in their order. */
export interface Changes {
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

/**
 * Splits the remembered changes into seen and unseen ones, and combines the unseen ones with the
 * stored row.
 */
export function splitChanges(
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
export function takeUpChange(context: MergeContext, row: RRsetRow): Taken {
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

/** Returns the changes to remember when the file has taken up `change`, apart from a TTL that was lost. */
export function rememberTakenUp(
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
export const areExported = ({ unseen, own }: Changes): boolean =>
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
export function markAhead(
  context: MergeContext,
  { unseen, own }: Changes,
  verdict: Verdict,
): Taken[] {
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
export function markUndone(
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
export function squashToLimit(taken: readonly Taken[], ttls: readonly number[]): readonly Taken[] {
  if (taken.length <= TAKEN_MAX) return taken;
  const [first, second, ...rest] = taken as [Taken, Taken, ...Taken[]];
  return squashToLimit(
    [{ ...first, row: squashRows([first.row, second.row], ttls) }, ...rest],
    ttls,
  );
}
