// SPDX-License-Identifier: Apache-2.0
/**
 * The state that a follower saves beside the configuration, to start without a cluster.
 *
 *   cluster/generation   the newest revision, table and store that it has accepted, as numbers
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
import { reasonOf } from "../../base/common/reason.ts";
import { writePieces } from "../../state/files/write-file.ts";
import { type Generation, NO_GENERATION } from "../../state/revision/generation.ts";
import type { OwnBeliefs } from "../../steering/planning/state.ts";
import type { Signed } from "./frames.ts";

/** The newest accepted positions; older messages are refused. */
export interface Marks {
  /** Of the state of the cluster: revisions and forced states. */
  readonly index: number;
  readonly generation: Generation;
  /** Version of the store. */
  readonly store: number;
}

export interface SavedContent {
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
  /** Z2: forgets the marks and returns true if their file is gone. */
  checkReset(): boolean;
  readonly content: SavedContent;
  keep(next: Partial<SavedContent>): void;
  /** Writes the content if it has changed. */
  save(): void;
}

const NO_MARKS: Marks = { index: 0, generation: NO_GENERATION, store: 0 };
const NO_CONTENT: SavedContent = { revision: null, table: null, tableMs: 0, own: null };
/** So long that a shorter text always covers the longer one before it. */
const MARKS_LENGTH = 80;

/** `index`: of the state of the cluster that is on disk. */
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
  let content = readSaved(savedFile);
  let isSaved = true;
  /** Only a file that was there can have been removed. */
  let hasMarks = existsSync(marksFile);
  const write = createWriter(onTrouble);
  return {
    marksFile,
    marks: () => marks,
    mark(next) {
      marks = { ...marks, ...next };
      const { index, generation, store } = marks;
      const numbers = [index, generation.revision, generation.term, generation.tick, store];
      const text = `${numbers.join(" ").padEnd(MARKS_LENGTH)}\n`;
      write(marksFile, () => writeInPlace(marksFile, text));
      hasMarks = existsSync(marksFile);
    },
    checkReset() {
      if (marks === NO_MARKS || !hasMarks || existsSync(marksFile)) return false;
      marks = NO_MARKS;
      return true;
    },
    get content() {
      return content;
    },
    keep(next) {
      content = { ...content, ...next };
      isSaved = false;
    },
    save() {
      if (isSaved) return;
      isSaved = write(savedFile, () => writePieces(savedFile, [encode(content)]));
    },
  };
}

/** Z3. Returns whether it was written, and reports each file's error once. */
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
  const [index = Number.NaN, revision = 0, term = 0, tick = 0, store = 0] = numbers;
  if (![index, revision, term, tick, store].every(Number.isSafeInteger)) return NO_MARKS;
  return { index, generation: { revision, term, tick }, store };
}

/** A damaged file is worth nothing: the cluster sends everything again. */
function readSaved(file: string): SavedContent {
  if (!existsSync(file)) return NO_CONTENT;
  try {
    const content = { ...NO_CONTENT, ...(decode(readFileSync(file)) as SavedContent) };
    for (const one of [content.table, content.revision]) if (one !== null) decode(one.payload);
    return content;
  } catch {
    return NO_CONTENT;
  }
}
