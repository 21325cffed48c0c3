// SPDX-License-Identifier: Apache-2.0
/**
 * What a subscriber keeps on disk beside the configuration, to start without anybody.
 *
 *   cluster/generation   the newest revision and table that it has accepted, as numbers
 *   cluster/followed     the last messages with their signatures, and what the server believed
 *
 * Invariants
 *   Z1  The numbers are written with each message, in place and without waiting for the disk: a process
 *       that is killed loses none. After a power cut they may be a minute old.
 *   Z2  An operator who removes the file with the numbers has older messages accepted again, without a
 *       restart: that is the way out after a cluster was set up anew.
 *   Z3  A full or broken disk stops nothing: all of this is also in memory.
 */
import { closeSync, existsSync, openSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { decode, encode } from "@msgpack/msgpack";
import { reasonOf } from "../../../base/reason.ts";
import type { OwnBeliefs } from "../../../control/state.ts";
import { type Generation, NO_GENERATION } from "../../../revision/generation.ts";
import { writePieces } from "../../../state/write-file.ts";
import type { Signed } from "./frames.ts";

/** What must not be followed by anything older. */
export interface Marks {
  /** Of the state of the fleet: revisions and forced states. */
  readonly index: number;
  readonly generation: Generation;
}

export interface Kept {
  readonly revision: Signed | null;
  readonly table: Signed | null;
  /** When the table came: UNIX time in milliseconds. */
  readonly tableMs: number;
  readonly own: OwnBeliefs | null;
}

export interface SavedState {
  /** Where the marks are, for people. */
  readonly marksFile: string;
  marks(): Marks;
  /** Z1. */
  mark(next: Partial<Marks>): void;
  /** Z2: forgets the marks if their file is gone, and says so. */
  lookForWayOut(): boolean;
  readonly kept: Kept;
  keep(next: Partial<Kept>): void;
  /** Writes what was kept since the last time. */
  save(): void;
}

const NO_MARKS: Marks = { index: 0, generation: NO_GENERATION };
const NOTHING_KEPT: Kept = { revision: null, table: null, tableMs: 0, own: null };
/** So long that a shorter text always covers the longer one before it. */
const MARKS_LENGTH = 80;

/** `index`: of the state of the fleet that is on disk. */
export function openSavedState(
  stateFolder: string,
  index: number,
  onTrouble: (text: string) => void,
): SavedState {
  const marksFile = join(stateFolder, "cluster/generation");
  const savedFile = join(stateFolder, "cluster/followed");
  let marks = readMarks(marksFile);
  // Its files were lost: the same revision is to come again, and still no older one.
  if (index < marks.index) marks = { ...marks, index: marks.index - 1 };
  let kept = readSaved(savedFile);
  let isSaved = true;
  /** Only a file that was there can have been removed. */
  let hasMarks = existsSync(marksFile);
  const write = createWriter(onTrouble);
  return {
    marksFile,
    marks: () => marks,
    mark(next) {
      marks = { ...marks, ...next };
      const { index, generation } = marks;
      const numbers = [index, generation.revision, generation.term, generation.tick];
      const text = `${numbers.join(" ").padEnd(MARKS_LENGTH)}\n`;
      write(marksFile, () => writeInPlace(marksFile, text));
      hasMarks = existsSync(marksFile);
    },
    lookForWayOut() {
      if (marks === NO_MARKS || !hasMarks || existsSync(marksFile)) return false;
      marks = NO_MARKS;
      return true;
    },
    get kept() {
      return kept;
    },
    keep(next) {
      kept = { ...kept, ...next };
      isSaved = false;
    },
    save() {
      if (isSaved) return;
      isSaved = write(savedFile, () => writePieces(savedFile, [encode(kept)]));
    },
  };
}

/** Z3. Gives whether it was written, and tells each file's trouble once. */
function createWriter(onTrouble: (text: string) => void) {
  const failed = new Set<string>();
  return (file: string, act: () => void): boolean => {
    try {
      act();
      failed.delete(file);
      return true;
    } catch (error) {
      if (!failed.has(file)) onTrouble(`${file} could not be saved: ${reasonOf(error)}`);
      failed.add(file);
      return false;
    }
  };
}

function writeInPlace(file: string, text: string): void {
  const fd = openSync(file, existsSync(file) ? "r+" : "w", 0o600);
  try {
    writeSync(fd, text, 0);
  } finally {
    closeSync(fd);
  }
}

function readMarks(file: string): Marks {
  if (!existsSync(file)) return NO_MARKS;
  const numbers = readFileSync(file, "utf8").trim().split(" ").map(Number);
  const [index = Number.NaN, revision = 0, term = 0, tick = 0] = numbers;
  if (![index, revision, term, tick].every(Number.isSafeInteger)) return NO_MARKS;
  return { index, generation: { revision, term, tick } };
}

/** A damaged file is worth nothing: the cluster sends everything again. */
function readSaved(file: string): Kept {
  if (!existsSync(file)) return NOTHING_KEPT;
  try {
    const kept = { ...NOTHING_KEPT, ...(decode(readFileSync(file)) as Kept) };
    for (const one of [kept.table, kept.revision]) if (one !== null) decode(one.payload);
    return kept;
  } catch {
    return NOTHING_KEPT;
  }
}
