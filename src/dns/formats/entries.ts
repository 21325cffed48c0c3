// SPDX-License-Identifier: Apache-2.0
/**
 * Splits the lines of an exported zone file into entries (owner, type, data), so that `repair.ts`
 * can fix records that the zone file scanner would refuse or misread. Nothing is validated here: a
 * line that is not understood is skipped, and the scanner reports it later.
 */
import { absolute } from "./records.ts";

/** The first line of a record, or a line with `$ORIGIN`, which is then its type. */
export interface Entry {
  /** The line number, counted from 0. */
  readonly line: number;
  /** The owner as written; "" if it is inherited from the previous record. */
  readonly owner: string;
  /** The owner as an absolute name in lower case. */
  readonly name: string;
  /** The origin in force on this line; "" if it is not known. */
  readonly origin: string;
  /** The words between owner and type, such as TTL and class. */
  readonly words: readonly string[];
  /** In upper case. */
  readonly type: string;
  readonly data: string;
  /** The comment on the line, including its semicolon. */
  readonly comment: string;
}

const RECORD =
  /^(\S*)[ \t]+((?:(?:\d\w*|IN|ANY|AWS|AZURE|\[AGE:\d+\])[ \t]+){0,3})([a-z][\w-]*)[ \t]+(\S.*)$/is;

/**
 * Lists the entries, and yields every 256 lines. `apex` is absolute and in lower case, or "" if it
 * is not known.
 */
export function* readEntries(lines: readonly string[], apex: string): Generator<void, Entry[]> {
  const entries: Entry[] = [];
  let [origin, name, parenDepth] = [apex, apex, 0];
  for (const [line, text] of lines.entries()) {
    if (line % 256 === 0) yield;

    const { code, comment, opens } = splitLine(text);
    const isContinued = parenDepth > 0;
    parenDepth = Math.max(0, parenDepth + opens);
    if (isContinued) continue;

    const writtenOrigin = /^\$ORIGIN[ \t]+(\S+)$/i.exec(code)?.[1];
    if (writtenOrigin !== undefined) {
      const newOrigin = lacksDot(writtenOrigin, origin, apex)
        ? apex
        : resolveWrittenName(writtenOrigin, origin);
      entries.push({
        line,
        owner: "",
        name: newOrigin,
        origin,
        words: [],
        type: "$ORIGIN",
        data: writtenOrigin,
        comment,
      });
      origin = newOrigin;
      continue;
    }

    const record = code.startsWith("$") ? null : splitRecord(code);
    if (record === null) continue;
    if (record.owner !== "") name = resolveWrittenName(record.owner, origin);
    entries.push({ ...record, line, name, origin, comment });
  }
  return entries;
}

/**
 * Splits a line that has no comment into the parts of a record. Returns null if it is not a record.
 */
export function splitRecord(code: string): Pick<Entry, "owner" | "words" | "type" | "data"> | null {
  const [, owner, words, type, data] = RECORD.exec(code) ?? [];
  if (data === undefined) return null;
  return { owner: owner!, words: words!.match(/\S+/g) ?? [], type: type!.toUpperCase(), data };
}

/**
 * Separates a line from its comment. `opens` is the number of opening minus closing parentheses.
 */
function splitLine(text: string): { code: string; comment: string; opens: number } {
  let [offset, opens, isQuoted] = [0, 0, false];
  for (; offset < text.length && (isQuoted || text[offset] !== ";"); offset += 1) {
    if (text[offset] === "\\") offset += 1;
    else if (text[offset] === '"') isQuoted = !isQuoted;
    else if (!isQuoted) opens += Number(text[offset] === "(") - Number(text[offset] === ")");
  }
  return { code: text.slice(0, offset).trimEnd(), comment: text.slice(offset), opens };
}

/**
 * In characters. No valid name is longer, and repeated relative origins could make a name grow
 * without end.
 */
const NAME_TEXT_MAX = 1024;

export function resolveWrittenName(written: string, origin: string): string {
  if (written === "@") return origin;
  const whole = written.endsWith(".") ? written : `${written}.${origin.replace(/^\.$/, "")}`;
  return whole.slice(-NAME_TEXT_MAX).toLowerCase();
}

/**
 * Whether `written` is the zone's name without its final dot, so that the origin would wrongly be
 * appended.
 */
export function lacksDot(written: string, origin: string, apex: string): boolean {
  const isApex = written.includes(".") && absolute(written).toLowerCase() === apex;
  return isApex && resolveWrittenName(written, origin) !== apex;
}

/**
 * Finds the zone's name: the owner of the SOA, or else the first `$ORIGIN`. Returns null if neither
 * gives one.
 */
export function* findZoneNameInLines(lines: readonly string[]): Generator<void, string | null> {
  const entries = yield* readEntries(lines, "");
  const soa = entries.find(({ type }) => type === "SOA");
  if (soa !== undefined && lacksDot(soa.owner, soa.origin, soa.origin)) return soa.origin;
  return (soa ?? entries.find(({ type }) => type === "$ORIGIN"))?.name || null;
}
