// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the position of a file: the changes that it has seen. An export has seen all up to a version of the store (`upTo`).
 * Any file has also seen those that it contained while in force. For that, each file that comes into force gets the next
 * number, a "mark", which such a change keeps in `seenBy`. An edit inherits the position, and a rollback gets its own back:
 *
 *   comes into force               upTo   marks
 *   A                              0      7
 *   B, an edit of A                0      7, 8    B contains a change, which gets `seenBy: [8]`
 *   C, an export of version 40     40     9
 *   A again                        0      7, 10   A has not seen that change, so it is served on top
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
  /** The file in force, and then those before it. */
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

export interface Step {
  readonly from: Position;
  readonly to: Position;
  /** The mark of the next file. */
  readonly mark: number;
  /** The next file inherits the position of the one in force, so both have seen the same changes. */
  readonly isEdit: boolean;
  /** Set for an export that is new to the store: the version that it was written from. */
  readonly exportedAt?: number;
  /** The list to store. Absent if the file is the same. */
  readonly known?: KnownFiles;
}

/** One for each revision that a cluster keeps, and one for revision 0. */
export const FILES_MAX = 101;

/** A migrated store knows no file yet. These mark the changes that its file has from an export, and those copied by hand. */
export const FIRST_EXPORT_MARK = 0;
export const FIRST_MARK = 1;
const SEEN_ALL_MIGRATED: Position = { upTo: 0, marks: [[FIRST_EXPORT_MARK, FIRST_MARK]] };
const SEEN_ONLY_COPIED: Position = { upTo: 0, marks: [[FIRST_MARK, FIRST_MARK]] };

/** The position of a file that has seen no change. */
const BEFORE_ALL: Position = { upTo: 0, marks: [] };

export const NO_KNOWN_FILES: KnownFiles = { files: [], mark: FIRST_MARK };

/** For rows that are merged without a store. */
export const NO_STEP: Step = { from: BEFORE_ALL, to: BEFORE_ALL, mark: FIRST_MARK, isEdit: true };

export function hasSeen({ upTo, marks }: Position, { version, seenBy }: Dated): boolean {
  if (version <= upTo) return true;
  if (!seenBy) return false;
  return seenBy.some((mark) => marks.some(([first, last]) => first <= mark && mark <= last));
}

/** Tests whether an export line names a version of this store. */
type IsOwn = (point: StorePoint) => boolean;

export function findStep(known: KnownFiles, file: NextFile, isOwn: IsOwn): Step {
  const { digest, point, revision } = file;
  const [inForce] = known.files;
  const from = inForce ?? SEEN_ALL_MIGRATED;
  if (inForce?.digest === digest) return { from, to: from, mark: known.mark, isEdit: true };

  const origin = findOrigin(known.files, file, isOwn);
  const mark = known.mark + 1;
  const to = { digest, point, upTo: origin.upTo, marks: addMark(origin.marks, mark) };
  return {
    from,
    to,
    mark,
    isEdit: origin === from,
    ...(origin.exportedAt !== undefined && { exportedAt: origin.exportedAt }),
    known: { files: putFirst(to, known.files), mark, revision },
  };
}

/** What a file has seen before it comes into force. */
type Origin = Position & Pick<Step, "exportedAt">;

function findOrigin(files: readonly KnownFile[], file: NextFile, isOwn: IsOwn): Origin {
  const earlier = findEarlierFile(files, file);
  if (earlier !== undefined) return earlier;

  const { point, isRollback } = file;
  const [inForce] = files;
  if (point !== undefined && isOwn(point)) {
    const exportedAt = versionAt(point);
    // Migrated changes have no versions yet, so the first file needs their marks.
    return { exportedAt, upTo: exportedAt, marks: inForce ? [] : SEEN_ALL_MIGRATED.marks };
  }
  if (inForce === undefined) return point === undefined ? SEEN_ONLY_COPIED : SEEN_ALL_MIGRATED;

  // An unknown file is an edit of the one in force, unless it is older than all known ones: a rollback beyond the list,
  // or a file without an export line where the store has only ever known exports.
  const isBeforeExports = point === undefined && files.every((known) => known.point !== undefined);
  return isRollback || isBeforeExports ? BEFORE_ALL : inForce;
}

/** Finds the file itself, or else one with its export line, of which it is an edit. */
export function findEarlierFile(files: readonly KnownFile[], file: NextFile) {
  const { digest, point, isRollback } = file;
  const itself = files.find((known) => known.digest === digest);
  if (itself !== undefined || point === undefined) return itself;

  // The file that a zone has at its first change is recorded without its export line. With `upTo: 40`, that line may have
  // named any version up to 40.
  const mayHaveLine = (known: KnownFile): boolean =>
    known.point === undefined ? versionAt(point) <= known.upTo : known.point === point;
  const [inForce] = files;
  if (inForce && !isRollback && mayHaveLine(inForce)) return inForce;

  // Of several files with this line, the oldest has seen the least, so no change is lost by taking that one.
  return files.findLast((known) =>
    known.point === undefined ? versionAt(point) === known.upTo : known.point === point,
  );
}

function putFirst(file: KnownFile, files: readonly KnownFile[]): KnownFile[] {
  const others = files.filter(({ digest }) => digest !== file.digest);
  // The second oldest makes room. The oldest stays, so that a rollback to it, such as to revision 0, is still recognised.
  if (others.length >= FILES_MAX) others.splice(-2, 1);
  return [file, ...others];
}

function addMark(marks: Position["marks"], mark: number): Position["marks"] {
  const last = marks.at(-1);
  const extendsLast = last?.[1] === mark - 1;
  return extendsLast ? marks.with(-1, [last[0], mark]) : [...marks, [mark, mark]];
}
