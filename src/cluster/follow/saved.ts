// SPDX-License-Identifier: Apache-2.0
/**
 * The state that a follower saves beside the configuration, so that it can start while its cluster
 * is unreachable. The "marks" are the positions of the newest accepted messages; older messages are
 * refused as replays.
 *
 *   cluster/generation   the marks: newest accepted revision, health table and store, as numbers
 *   cluster/followed     the last messages with their signatures, and this server's view of health
 *
 * Invariants
 *   Z1  The marks are written with each message, in place and without fsync, so a killed process
 *       loses none. After a power cut they may be a minute old.
 *   Z2  If an operator removes the file of marks, older messages are accepted again, without a
 *       restart. That is the remedy after a cluster was rebuilt.
 *   Z3  A full or broken disk stops nothing, because all of this is also in memory.
 */
import { closeSync, existsSync, openSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { decode, encode } from "@msgpack/msgpack";
import { reasonOf } from "../../base/common/reason.ts";
import { writePieces } from "../../state/files/write-file.ts";
import { type Generation, NO_GENERATION } from "../../state/revision/generation.ts";
import type { OwnBeliefs } from "../../steering/planning/state.ts";
import type { Signed } from "./frames.ts";

export interface Marks {
  /** The index of the cluster state, which covers revisions and forced states. */
  readonly index: number;
  /** The position of the newest health table. */
  readonly generation: Generation;
  readonly store: number;
}

export interface SavedContent {
  /** The last accepted revision and health table, as signed; null before the first. */
  readonly revision: Signed | null;
  readonly table: Signed | null;
  /** When the table came: UNIX time in milliseconds. */
  readonly tableMs: number;
  /** The health of endpoints as this server last judged it. */
  readonly own: OwnBeliefs | null;
}

export interface SavedState {
  /** The path of the file of marks, for messages to the operator. */
  readonly marksFile: string;
  marks(): Marks;
  /** Updates the marks and writes them at once (Z1). */
  mark(next: Partial<Marks>): void;
  /** If the operator has removed their file, forgets the marks and returns true (Z2). */
  checkReset(): boolean;
  readonly content: SavedContent;
  /** Updates the content in memory; `save` writes it. */
  keep(next: Partial<SavedContent>): void;
  /** Writes the content if it has changed. */
  save(): void;
}

const NO_MARKS: Marks = { index: 0, generation: NO_GENERATION, store: 0 };
const NO_CONTENT: SavedContent = { revision: null, table: null, tableMs: 0, own: null };
/** The text is padded to this length, so that writing in place always covers the previous text. */
const MARKS_LENGTH = 80;

/** `index` is that of the cluster state on disk. */
export function openSavedState(
  stateFolder: string,
  index: number,
  onTrouble: (text: string) => void,
): SavedState {
  const marksFile = join(stateFolder, "cluster/generation");
  const savedFile = join(stateFolder, "cluster/followed");

  let marks = readMarks(marksFile);
  // The files of the last accepted revision were lost. Accept that revision again, but still no
  // older one.
  if (index < marks.index) marks = { ...marks, index: marks.index - 1 };

  let content = readSaved(savedFile);
  let isSaved = true;
  /** Whether the file was ever written. Only then does its absence mean that it was removed. */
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
      // A reset is reported once: afterwards there are no marks to forget.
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

/**
 * Returns a function that runs a write and returns whether it succeeded. An error is reported once
 * for each file, and never thrown (Z3).
 */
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

/** Reads "INDEX REVISION TERM TICK STORE". A missing or damaged file gives no marks. */
function readMarks(file: string): Marks {
  if (!existsSync(file)) return NO_MARKS;

  const numbers = readFileSync(file, "utf8").trim().split(" ").map(Number);
  const [index = Number.NaN, revision = 0, term = 0, tick = 0, store = 0] = numbers;
  if (![index, revision, term, tick, store].every(Number.isSafeInteger)) return NO_MARKS;
  return { index, generation: { revision, term, tick }, store };
}

/** A damaged file is ignored, because the cluster sends everything again. */
function readSaved(file: string): SavedContent {
  if (!existsSync(file)) return NO_CONTENT;
  try {
    const content = { ...NO_CONTENT, ...(decode(readFileSync(file)) as SavedContent) };
    // `decode` throws if a payload is damaged.
    for (const signed of [content.table, content.revision])
      if (signed !== null) decode(signed.payload);
    return content;
  } catch {
    return NO_CONTENT;
  }
}
