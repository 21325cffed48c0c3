// SPDX-License-Identifier: Apache-2.0
/**
 * The records of a zone file as words, for those that the scanner would refuse or misread. It judges
 * nothing: a line that it does not understand stays as it is, for the scanner to report.
 */
import { absolute } from "./records.ts";

/** The first line of a record, or a line with `$ORIGIN`, which is then its type. */
export interface Entry {
  /** From 0. */
  readonly line: number;
  /** As written; "" if it is that of the record before. */
  readonly owner: string;
  /** Absolute, in lower case. */
  readonly name: string;
  /** In force on this line; "" if it is not known. */
  readonly origin: string;
  /** Between owner and type, such as TTL and class. */
  readonly words: readonly string[];
  /** In upper case. */
  readonly type: string;
  readonly data: string;
  /** From its semicolon on. */
  readonly comment: string;
}

const RECORD =
  /^(\S*)[ \t]+((?:(?:\d\w*|IN|ANY|AWS|AZURE|\[AGE:\d+\])[ \t]+){0,3})([a-z][\w-]*)[ \t]+(\S.*)$/is;

/** `apex`: absolute and in lower case; "" if it is not known. */
export function* readEntries(lines: readonly string[], apex: string): Generator<void, Entry[]> {
  const entries: Entry[] = [];
  let [origin, name, depth] = [apex, apex, 0];
  for (const [line, text] of lines.entries()) {
    if (line % 256 === 0) yield;
    const { code, comment, opens } = splitLine(text);
    const isContinued = depth > 0;
    depth = Math.max(0, depth + opens);
    if (isContinued) continue;
    const next = /^\$ORIGIN[ \t]+(\S+)$/i.exec(code)?.[1];
    if (next !== undefined) {
      const own = lacksDot(next, origin, apex) ? apex : nameOf(next, origin);
      entries.push({
        line,
        owner: "",
        name: own,
        origin,
        words: [],
        type: "$ORIGIN",
        data: next,
        comment,
      });
      origin = own;
      continue;
    }
    const record = code.startsWith("$") ? null : splitRecord(code);
    if (record === null) continue;
    if (record.owner !== "") name = nameOf(record.owner, origin);
    entries.push({ ...record, line, name, origin, comment });
  }
  return entries;
}

/** `code`: a line without its comment. */
export function splitRecord(code: string): Pick<Entry, "owner" | "words" | "type" | "data"> | null {
  const [, owner, words, type, data] = RECORD.exec(code) ?? [];
  if (data === undefined) return null;
  return { owner: owner!, words: words!.match(/\S+/g) ?? [], type: type!.toUpperCase(), data };
}

/** `opens`: how many more parentheses it opens than it closes. */
function splitLine(text: string): { code: string; comment: string; opens: number } {
  let [at, opens, isQuoted] = [0, 0, false];
  for (; at < text.length && (isQuoted || text[at] !== ";"); at += 1) {
    if (text[at] === "\\") at += 1;
    else if (text[at] === '"') isQuoted = !isQuoted;
    else if (!isQuoted) opens += Number(text[at] === "(") - Number(text[at] === ")");
  }
  return { code: text.slice(0, at).trimEnd(), comment: text.slice(at), opens };
}

/** Longer ones are no names, and repeated origins could make them grow without end. Characters. */
const NAME_TEXT_MAX = 1024;

export function nameOf(written: string, origin: string): string {
  if (written === "@") return origin;
  const whole = written.endsWith(".") ? written : `${written}.${origin.replace(/^\.$/, "")}`;
  return whole.slice(-NAME_TEXT_MAX).toLowerCase();
}

/** Whether this is the name of the zone, and would be doubled for want of its final dot. */
export function lacksDot(written: string, origin: string, apex: string): boolean {
  const isApex = written.includes(".") && absolute(written).toLowerCase() === apex;
  return isApex && nameOf(written, origin) !== apex;
}

/** The owner of the SOA, or else the first `$ORIGIN`; null if neither tells. */
export function* zoneNameIn(lines: readonly string[]): Generator<void, string | null> {
  const entries = yield* readEntries(lines, "");
  const soa = entries.find(({ type }) => type === "SOA");
  if (soa !== undefined && lacksDot(soa.owner, soa.origin, soa.origin)) return soa.origin;
  return (soa ?? entries.find(({ type }) => type === "$ORIGIN"))?.name || null;
}
