// SPDX-License-Identifier: Apache-2.0
/**
 * Writes and reads the changes that a secondary appends to its saved zone file, so that it need not
 * rewrite the whole zone after each IXFR. Each such "difference" has all records of the owners that
 * it changes:
 *
 *   ;;IXFR-difference at 8123456 from 5 to 6      its offset in the file, and the serials
 *   ;= www.example.org.                           the earlier records of this owner are void
 *   ;+ www.example.org. 300 IN A 192.0.2.1
 *   ;;end 9f86d081884c7d65                        checksum of the lines above
 *
 * All lines are comments, so a program that ignores them reads an earlier, complete version of the
 * zone.
 *
 * Invariants
 *   A1  A difference counts as a whole or not at all. What an interrupted writer has left is ignored.
 *   A2  Differences are never applied to another text than theirs, nor with a gap: the file is refused.
 */
import { type Fault, fault } from "../../base/common/faults.ts";
import { hexText } from "../protocol/fields-code.ts";
import { Type } from "../protocol/iana.ts";
import { nameFromText, nameToText } from "../protocol/names.ts";
import { rrsetToLines } from "./master.ts";
import { findRRset, indexZone, type MakeBuffer, type ZoneIndex } from "./owner-index.ts";
import { type RRset, recordLine, recordOwnerAt, recordOwnerSize, recordRdata } from "./records.ts";
import { scanZone } from "./scan.ts";
import { soaSerial } from "./serial.ts";
import { RECORD_OWNER, RECORD_RDATA, RECORD_WORDS, type ZoneValue } from "./value.ts";

/** The first octets of a difference. */
export const DIFFERENCE_MARK = ";;IXFR-difference at ";
/**
 * A file of fewer octets gets no differences, since it is rewritten and compiled within
 * milliseconds.
 */
export const APPENDABLE_SIZE_MIN = 64 * 1024;

const HEAD = /^;;IXFR-difference at (\d+) from (\d+) to (\d+)\r?$/;
/** Matches a comment or an empty line, and the zeros that a power cut may leave. */
const COMMENT = /^\s*(?:[;\0]|$)/;
const END_MARK = ";;end ";
const CHECKSUM_SIZE = 8;

/** A hash of at least 8 octets. */
type Checksum = (octets: Uint8Array) => Uint8Array;

export interface Difference {
  /** The serials before and after the change. */
  readonly from: number;
  readonly to: number;
  /** Each changed owner, with all RRsets that it has after the change. */
  readonly changes: readonly { readonly owner: Uint8Array; readonly after: readonly RRset[] }[];
}

/** Formats a difference for appending to a file whose size is `at`. */
export function differenceText(
  { from, to, changes }: Difference,
  at: number,
  checksum: Checksum,
): Uint8Array {
  let text = `${DIFFERENCE_MARK}${at} from ${from} to ${to}\n`;
  for (const { owner, after } of changes) {
    const lines = after.map(rrsetToLines).join("");
    text += `;= ${nameToText(owner)}\n${lines.replace(/^(?=.)/gm, ";+ ")}`;
  }
  return new TextEncoder().encode(`${text}${endLine(text, checksum)}\n`);
}

function endLine(text: string, checksum: Checksum): string {
  return END_MARK + hexText(checksum(new TextEncoder().encode(text)), 0, CHECKSUM_SIZE);
}

/** A zone that was scanned from a whole text. */
export interface ScannedZone {
  readonly zone: ZoneValue;
  readonly index: ZoneIndex;
  readonly faults: readonly Fault[];
}

/**
 * Applies the differences in a zone's text, which start at offset `at`, to the scanned zone. `make`
 * allocates the memory of the result, for a zone that threads share.
 */
export function applyAppendedDifferences(
  scanned: ScannedZone,
  { text, at }: { readonly text: Uint8Array; readonly at: number },
  checksum: Checksum,
  make: MakeBuffer | null = null,
): ScannedZone {
  const { zone, index } = scanned;
  const { apex, files } = zone;
  const [file = ""] = files;
  const soa = findRRset(zone, index, index.find(apex, 0, apex.length), Type.SOA);
  if (soa < 0) return scanned;

  const lines = new TextDecoder().decode(text.slice(at)).split("\n");
  const serial = soaSerial(recordRdata(zone, index.order[soa]!));
  const lineCountOrError = countValidLines(lines, { at, serial }, checksum);

  // A secondary writes nothing but records in front of the differences.
  const firstLine = recordLine(zone, zone.recordCount - 1) + 1;
  if (typeof lineCountOrError === "string") {
    const damage = fault(
      "ZONE_DIFFERENCES",
      { file, line: firstLine, column: 1 },
      lineCountOrError,
    );
    return { ...scanned, faults: [...scanned.faults, damage] };
  }

  const { owners, records } = collectLatestRecords(lines.slice(0, lineCountOrError));
  const added = scanZone(new TextEncoder().encode(records), { apex, file, firstLine });
  const value = replaceOwners(scanned, owners, added.value, make);
  const faults = [...scanned.faults, ...added.faults];
  return { zone: value, index: indexZone(value, make), faults };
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
  checksum: Checksum,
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
    if (line !== endLine(`${lines.slice(headLine, i).join("\n")}\n`, checksum)) continue;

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

/** Builds a zone value in which the records of `added` replace all records of `owners`. */
function replaceOwners(
  { zone, index }: ScannedZone,
  owners: readonly Uint8Array[],
  added: ZoneValue,
  make: MakeBuffer | null,
): ZoneValue {
  const isRemoved = new Uint8Array(zone.recordCount);
  const replaced = new Set(owners.map((name) => index.find(name, 0, name.length)));
  // An owner that is new to the zone has no id.
  replaced.delete(-1);
  for (const owner of replaced) {
    for (let i = index.start[owner]!; i < index.start[owner + 1]!; i += 1) {
      isRemoved[index.order[i]!] = 1;
    }
  }
  // The index lists duplicate records separately.
  for (const record of index.duplicates) {
    const owner = index.find(
      zone.octets,
      recordOwnerAt(zone, record),
      recordOwnerSize(zone, record),
    );
    if (replaced.has(owner)) isRemoved[record] = 1;
  }

  const allocate = make ?? ((size: number) => new ArrayBuffer(size));
  // The added names and RDATA go behind the old ones, so the offsets in the added records grow by
  // this much.
  const shift = zone.octets.length;
  const octets = new Uint8Array(allocate(shift + added.octets.length));
  octets.set(zone.octets);
  octets.set(added.octets, shift);

  const size = (zone.recordCount + added.recordCount) * RECORD_WORDS;
  const records = new Uint32Array(allocate(size * 4));
  let end = 0;
  for (let word = 0; word < zone.recordCount * RECORD_WORDS; word += RECORD_WORDS) {
    if (isRemoved[word / RECORD_WORDS] === 1) continue;
    for (let i = 0; i < RECORD_WORDS; i += 1) records[end + i] = zone.records[word + i]!;
    end += RECORD_WORDS;
  }

  records.set(added.records, end);
  for (let i = 0; i < added.recordCount; i += 1, end += RECORD_WORDS) {
    records[end + RECORD_OWNER]! += shift;
    records[end + RECORD_RDATA]! += shift;
  }
  return { ...zone, octets, records: records.subarray(0, end), recordCount: end / RECORD_WORDS };
}
