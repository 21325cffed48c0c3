// SPDX-License-Identifier: Apache-2.0
/**
 * The output of `azimuth apply --markdown`, for a comment on a pull request.
 *
 * Invariants
 *   only-fenced  All text that comes from files or from a server is in a code block whose fence it cannot close.
 *                So it has no links, pictures, HTML or mentions.
 *   bounded      The output has at most SIZE_MAX bytes, and states what it leaves out.
 */
import { printable } from "../../runtime/terminal/table.ts";
import type { DiffLine } from "./line-diff.ts";

/**
 * GitHub allows 65,536 characters in a comment. The difference is left for text that the caller
 * adds. Bytes.
 */
export const SIZE_MAX = 60_000;
/** The part of `SIZE_MAX` for warnings and refusals. Bytes. */
const NOTES_SIZE_MAX = 20_000;
/** Reserved for headings, fences and the lines about what is left out. Bytes. */
const FRAME_SIZE = 4000;
/** Lines for each file, so that one large file does not hide the others. */
const FILE_LINES_MAX = 200;
/**
 * Characters of a line. It also limits the fence, which must be longer than any run of backticks.
 */
const WIDTH_MAX = 500;

/** A code block with a size limit. After the first line that does not fit, it accepts no more. */
class Block {
  readonly lines: string[] = [];
  private isFull = false;
  private room: number;

  constructor(sizeMax: number) {
    this.room = sizeMax;
  }

  /** False if there is no room. */
  add(text: string): boolean {
    if (this.isFull) return false;

    const line = cleanLine(text);
    this.room -= Buffer.byteLength(line) + 1;
    this.isFull = this.room < 0;
    if (!this.isFull) this.lines.push(line);
    return !this.isFull;
  }

  fenced(language: string): string {
    const body = this.lines.join("\n");
    const runs = body.match(/`+/g) ?? [];
    const fence = "`".repeat(runs.reduce((most, run) => Math.max(most, run.length + 1), 3));
    return `${fence}${language}\n${body}\n${fence}`;
  }
}

export class MarkdownPreview {
  private notes = "";
  private readonly diff = new Block(SIZE_MAX - NOTES_SIZE_MAX - FRAME_SIZE);
  private readonly counts = { files: 0, added: 0, removed: 0, hiddenFiles: 0 };

  /** Findings, warnings and refusals, as the command prints them. */
  addNotes(text: string): void {
    this.notes += text;
  }

  addFile(path: string, lines: readonly DiffLine[]): void {
    const { counts, diff } = this;
    const added = lines.filter(({ sign }) => sign === "+").length;
    const removed = lines.filter(({ sign }) => sign === "-").length;
    counts.files += 1;
    counts.added += added;
    counts.removed += removed;

    const shown = lines.slice(0, FILE_LINES_MAX).map(({ sign, text }) => sign + text);
    const rest = lines.length - shown.length;
    const all = [`@@ ${path} (+${added} -${removed}) @@`, ...shown];
    if (rest > 0) all.push(`@ ${rest} more lines of this file are not shown`);
    if (!all.every((line) => diff.add(line))) counts.hiddenFiles += 1;
  }

  /** `isAccepted`: the dry run has ended with exit code 0. */
  text(isAccepted: boolean): string {
    const { files, added, removed, hiddenFiles } = this.counts;
    const parts = [`### DNS preview: ${isAccepted ? "passed" : "failed"}`, ...this.describeNotes()];

    if (files > 0) {
      parts.push(`Changed files: ${files}. Lines added: ${added}, removed: ${removed}.`);
      parts.push(this.diff.fenced("diff"));
    }
    if (hiddenFiles > 0)
      parts.push(`Files not shown, or only in part: ${hiddenFiles}. ${FULL_OUTPUT_HINT}`);
    return `${parts.join("\n\n")}\n`;
  }

  private describeNotes(): string[] {
    const lines = this.notes.split("\n").filter((line) => line !== "");
    if (lines.length === 0) return ["No warnings."];

    // Show the beginning and the end. The reason for a refusal comes last, and a long list of
    // findings must not push it out.
    const [first, last] = [new Block(NOTES_SIZE_MAX / 2), new Block(NOTES_SIZE_MAX / 2)];
    // Both filters add lines as a side effect: `first` takes them from the start until it is full,
    // and `last` takes the rest from the end.
    const rest = lines.filter((line) => !first.add(line));
    const hidden = rest.reverse().filter((line) => !last.add(line)).length;
    if (hidden > 0) first.lines.push("…");
    for (const line of last.lines.reverse()) first.lines.push(line);

    const note = hidden > 0 ? [`Lines not shown: ${hidden}. ${FULL_OUTPUT_HINT}`] : [];
    return [first.fenced("text"), ...note];
  }
}

const FULL_OUTPUT_HINT = "`azimuth apply --dry-run` prints all.";

/** Characters that end a line or reverse its direction could make a change look like another one. */
const MISLEADING = /[\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/g;

/** Escapes control characters except tabs, and shortens the line. */
function cleanLine(text: string): string {
  const line = text
    .replace(/\r$/, "")
    .split("\t")
    .map(printable)
    .join("\t")
    .replace(
      MISLEADING,
      (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
    );
  return line.length > WIDTH_MAX ? `${line.slice(0, WIDTH_MAX).toWellFormed()} …` : line;
}
