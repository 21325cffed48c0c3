// SPDX-License-Identifier: Apache-2.0
/**
 * Records which changes each version of a file has seen: its position. A version gets it when it first comes into force,
 * and keeps it under its digest, so a rollback finds it again.
 *
 * A file has seen a change in one of two ways:
 *   - It is an export, or an edit of one, that was written after the change. Then `version` is at most `upTo`.
 *   - It, or a file that it was edited from, has contained the change while in force. Each time in force has a number, the
 *     "mark". The change keeps it in `seenBy`, and the file and its later edits in `marks`.
 */

import { type StorePoint, versionAt } from "../store/history-rows.ts";

/** When a change was made, and which files have contained it. */
export interface Dated {
  /** A version of the store that has it. Only its order among the versions of exports matters, so it need not be the first. */
  readonly version: number;
  readonly seenBy?: readonly number[] | undefined;
}

export interface Position {
  readonly upTo: number;
  /** Ascending ranges, with both ends. */
  readonly marks: readonly (readonly [number, number])[];
}

export interface KnownFile extends Position {
  readonly digest: string;
  /** The version of the store that its export line names. Absent if it is no export. */
  readonly point?: StorePoint | undefined;
}

export interface KnownFiles {
  /** The last that were in force, the latest first. The oldest always stays. */
  readonly files: readonly KnownFile[];
  /** The mark of the file in force. */
  readonly mark: number;
  /** The revision of a cluster that brought it. */
  readonly revision?: number | undefined;
}

export interface NextFile {
  readonly digest: string;
  readonly point: StorePoint | undefined;
  /** A cluster has had this file before, even if it is not among the known ones. */
  readonly isRollback: boolean;
  readonly revision?: number | undefined;
}

/** The step from the file that the rows belong to, to the next one. */
export interface Step {
  readonly from: Position;
  readonly to: Position;
  readonly mark: number;
  /** Both have seen the same changes. */
  readonly isEdit: boolean;
  /** Set for an export that is new to the store: the version that it was written from. */
  readonly exportedAt?: number;
  /** The list to store. Absent if the file is the same. */
  readonly known?: KnownFiles;
}

/** One for each revision that a cluster keeps, and one for revision 0. */
export const FILES_MAX = 101;

/**
 * A migrated store has changes, but knows no file yet. Those that its file in force contains have one of these two marks:
 * the first if an export brought them into the file, the second if somebody copied them.
 */
export const FIRST_EXPORT_MARK = 0;
export const FIRST_MARK = 1;
/** The position of that file, and of one that has the copies but is no export. */
const UNRECORDED: Position = { upTo: 0, marks: [[FIRST_EXPORT_MARK, FIRST_MARK]] };
const BEFORE_EXPORTS: Position = { upTo: 0, marks: [[FIRST_MARK, FIRST_MARK]] };

/** The position of a file that has seen no change. */
const BEFORE_ALL: Position = { upTo: 0, marks: [] };

export const NO_KNOWN_FILES: KnownFiles = { files: [], mark: FIRST_MARK };

/** For rows that are merged without a store. */
export const NO_STEP: Step = { from: BEFORE_ALL, to: BEFORE_ALL, mark: FIRST_MARK, isEdit: true };

export function hasSeen({ upTo, marks }: Position, { version, seenBy }: Dated): boolean {
  if (version <= upTo) return true;
  return (
    seenBy?.some((mark) => marks.some(([first, last]) => first <= mark && mark <= last)) ?? false
  );
}

/** `isOwn` tests whether an export line names a version of this store. */
export function findStep(
  { files, mark }: KnownFiles,
  file: NextFile,
  isOwn: (point: StorePoint) => boolean,
): Step {
  const [inForce] = files;
  const from = inForce ?? UNRECORDED;
  if (inForce?.digest === file.digest) return { from, to: from, mark, isEdit: true };

  // The position is that of a known file, of a new export, of a file from before all known ones, or else of an edit.
  const earlier = findEarlierFile(files, file);
  const isNewExport = earlier === undefined && file.point !== undefined && isOwn(file.point);
  const exportedAt = isNewExport ? versionAt(file.point!) : undefined;
  const inherited = earlier ?? findOlderPosition(files, file) ?? from;
  // An export needs no marks, unless it is the unrecorded file itself, whose changes have no versions yet.
  const source =
    exportedAt === undefined ? inherited : { upTo: exportedAt, marks: inForce ? [] : from.marks };

  const { digest, point, revision } = file;
  const to = { digest, point, upTo: source.upTo, marks: addMark(source.marks, mark + 1) };
  const others = files.filter((other) => other.digest !== digest);
  // The second oldest makes room.
  if (others.length >= FILES_MAX) others.splice(-2, 1);
  return {
    from,
    to,
    mark: mark + 1,
    isEdit: source === from,
    ...(exportedAt !== undefined && { exportedAt }),
    known: { files: [to, ...others], mark: mark + 1, revision },
  };
}

/** Finds the file itself, or else one with its export line, of which it is an edit. */
export function findEarlierFile(
  files: readonly KnownFile[],
  { digest, point, isRollback }: NextFile,
): KnownFile | undefined {
  const itself = files.find((known) => known.digest === digest);
  if (itself !== undefined || point === undefined) return itself;

  // The file that a zone has at its first change is recorded without its export line, only with `upTo`. Any line up to
  // that version may be its own.
  const [inForce] = files;
  const hasLine = (known: KnownFile): boolean =>
    known.point === undefined ? known.upTo === versionAt(point) : known.point === point;
  const mayHaveLine = inForce?.point === undefined && versionAt(point) <= (inForce?.upTo ?? -1);
  if (inForce && !isRollback && (hasLine(inForce) || mayHaveLine)) return inForce;

  // It may come from any file with this line. The oldest has seen the least, so no change is lost by taking that one.
  return files.findLast(hasLine);
}

/** For an unknown file that is no edit of the one in force. If only exports are known, one without a line is from before them. */
function findOlderPosition(
  files: readonly KnownFile[],
  { point, isRollback }: NextFile,
): Position | undefined {
  const isBeforeExports = point === undefined && files.every((known) => known.point !== undefined);
  if (files.length === 0) return isBeforeExports ? BEFORE_EXPORTS : undefined;
  return isRollback || isBeforeExports ? BEFORE_ALL : undefined;
}

function addMark(marks: Position["marks"], mark: number): Position["marks"] {
  const last = marks.at(-1);
  return last?.[1] === mark - 1 ? marks.with(-1, [last[0], mark]) : [...marks, [mark, mark]];
}
