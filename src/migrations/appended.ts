// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the changes that formats 3 to 6 appended to the text of a secondary zone. Each such
 * "difference" has all records of the owners that it changes:
 *
 *   ;;IXFR-difference at 8123456 from 5 to 6      its offset in the file, and the serials
 *   ;= www.example.org.                           the earlier records of this owner are void
 *   ;+ www.example.org. 300 IN A 192.0.2.1
 *   ;;end 9f86d081884c7d65                        checksum of the lines above
 *
 * Invariants
 *   A1  A difference counts as a whole or not at all. What an interrupted writer has left is ignored.
 *   A2  Differences are never applied to another text than theirs, nor with a gap: the file is refused.
 */
import { sha256 } from "../base/system/digest.ts";
import { hexText } from "../dns/protocol/fields-code.ts";
import { nameFromText } from "../dns/protocol/names.ts";

/** The first octets of a difference. */
export const DIFFERENCE_MARK = ";;IXFR-difference at ";

const HEAD = /^;;IXFR-difference at (\d+) from (\d+) to (\d+)\r?$/;
/** Matches a comment or an empty line, and the zeros that a power cut may leave. */
const COMMENT = /^\s*(?:[;\0]|$)/;
const END_MARK = ";;end ";
const CHECKSUM_SIZE = 8;

/**
 * Returns the changed owners and the text of their latest records, or why the file must be refused.
 * `serial` is that of the text before the differences.
 */
export function readAppendedDifferences(
  text: Buffer,
  serial: number,
): { readonly owners: Uint8Array[]; readonly records: string } | string {
  const at = text.indexOf(`\n${DIFFERENCE_MARK}`) + 1;
  const lines = at === 0 ? [] : text.toString("utf8", at).split("\n");
  const count = countValidLines(lines, { at, serial });
  return typeof count === "string" ? count : collectLatestRecords(lines.slice(0, count));
}

function endLine(text: string): string {
  return END_MARK + hexText(sha256(Buffer.from(text)), 0, CHECKSUM_SIZE);
}

/**
 * Returns the number of leading lines that form valid differences, or an error message if the file
 * must be refused (A2). Each difference is judged at its end line. It is ignored if its checksum is
 * wrong, or if its head names another offset than its own. But a wrong offset in the first one
 * means that the text before it was edited. A valid difference must follow the previous valid one
 * directly, and begin at its serial.
 */
function countValidLines(
  lines: readonly string[],
  start: { readonly at: number; readonly serial: number },
): number | string {
  let { at: lineOffset, serial } = start;
  // The lines accepted so far, and the line number and file offset of the latest head line.
  let [validCount, headLine, headOffset] = [0, 0, lineOffset];

  for (const [i, line] of lines.entries()) {
    // Refuse a record added by hand here: a difference with the same owner would discard it.
    if (!COMMENT.test(line)) return EDITED;
    if (line.startsWith(DIFFERENCE_MARK)) [headLine, headOffset] = [i, lineOffset];
    lineOffset += line.length + 1;
    // The last line has no line end, so it is incomplete.
    if (!line.startsWith(END_MARK) || i === lines.length - 1) continue;

    const [, offset, from, to] = (HEAD.exec(lines[headLine]!) ?? []).map(Number);
    if (offset !== headOffset && headLine === 0) return EDITED;
    // Two servers have appended at once, as during an upgrade: the first one counts.
    if (offset !== headOffset) continue;
    if (line !== endLine(`${lines.slice(headLine, i).join("\n")}\n`)) continue;

    // Something invalid lies between the previous valid difference and this one.
    if (headLine !== validCount) return `the difference from serial ${serial} is damaged`;
    if (from !== serial) return EDITED;
    [validCount, serial] = [i + 1, to!];
  }
  return validCount;
}

const EDITED = "the file was edited after differences were appended to it";

/**
 * Returns the changed owners, and the text of the latest records of each. Other lines are blanked,
 * so that line numbers stay.
 */
function collectLatestRecords(lines: readonly string[]): { owners: Uint8Array[]; records: string } {
  // For each owner, the number of its last `;=` line. Only the `;+` lines under that one count.
  const latest = new Map<string, number>();
  for (const [i, line] of lines.entries()) if (line.startsWith(";= ")) latest.set(line, i);

  let isLatest = false;
  const records = lines.map((line, i) => {
    if (line.startsWith(";+ ")) return isLatest ? `${line.slice(3)}\n` : "\n";
    isLatest = latest.get(line) === i;
    return "\n";
  });

  const owners = [...latest.keys()].flatMap((line) => nameFromText(line.slice(3)) ?? []);
  return { owners, records: records.join("") };
}
