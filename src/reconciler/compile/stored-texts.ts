// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the stored rows of many small zones with one query, and converts them to zone file text for
 * the addon's compiler. A query for each zone, or an object for each SQLite row, would cost more
 * than compiling a small zone.
 *
 * A zone without a file becomes a master file in the form of RFC 3597, which needs no knowledge of its
 * types. Anything unusual gives no text, and is left to stored-rows.ts.
 */

import { Type } from "../../dns/protocol/iana.ts";
import type { ZoneBasis } from "../../runtime/dataplane/zone-change.ts";
import { decodeFile, FILE_KEY, NO_FILE, zoneScope } from "../../state/store/zone-rows.ts";
import { getSharedStoreReader, type StoreJob } from "./stored-rows.ts";
import { QUICK_SIZE_MAX } from "./zone-job.ts";

export interface StoredText {
  readonly text: string;
  readonly basis: ZoneBasis;
}

/** A zone with more rows is read with queries of its own. */
const ROWS_MAX = 256;

/**
 * Returns an entry, by index, for each zone that has or had rows. It is the text if the zone is
 * small and has no file ("" in `files`), and otherwise null. Throws if the store cannot be read.
 */
export function readStoredTexts(
  { stateFolder, floor }: StoreJob,
  apexes: readonly string[],
  files: readonly string[],
): Map<number, StoredText | null> {
  const reader = getSharedStoreReader(stateFolder);
  const scopes = apexes.map((apex) => zoneScope(apex));
  return reader.consistently(() => {
    // A `floor` may raise the serial above the stored one. Only stored-rows.ts does that, so no zone
    // gets a text then.
    const fileless = floor === undefined ? [...files.keys()].filter((i) => files[i] === "") : [];
    const limits = { rows: ROWS_MAX, size: QUICK_SIZE_MAX };
    // A dump has the rows of one zone, each as a line "<key> <version> <value in hex>". It is null
    // if the zone has no rows, or exceeds a limit.
    const dumps = reader.dumps(
      fileless.map((i) => scopes[i]!),
      limits,
    );
    const { resets } = reader.head();

    const texts = new Map<number, StoredText | null>();
    for (const [k, dump] of dumps.entries()) {
      const text = dumpToZoneText(dump ?? "", resets);
      if (text !== null) texts.set(fileless[k]!, text);
    }

    // Of the other zones, those with a `file` row, even a deleted one, have or had rows.
    const others = [...scopes.keys()].filter((i) => !texts.has(i));
    const fileRows = reader.across(
      others.map((i) => scopes[i]!),
      FILE_KEY,
    );
    for (const [k, row] of fileRows.entries()) if (row !== null) texts.set(others[k]!, null);
    return texts;
  });
}

/**
 * Matches the dump of a zone's rows (src/state/store/zone-rows.ts), in the order of their keys:
 * file, RRsets, serial, and rows that only a merge reads. The groups are the version and value of
 * `file`, the lines of the RRsets, and the version and value of `serial`.
 */
const ROWS = /^file (\d+) (\w+)\n(.*)serial (\d+) (\w{8})\n(?:staged .*)?$/s;
/**
 * Matches one RRset row whose name needs no escape, and which replaces no RRset of a file (the `00`).
 * The groups are the owner, the type, the TTL in hex, and the records in hex.
 */
const RRSET = /r ([\w*./-]*\.) (\d+) \d+ 00(\w{8})(\w*)\n/y;
/** The number of hex digits from the serial of an SOA to its end. */
const SOA_NUMBERS_SIZE = 40;

/** Null if the dump has anything unusual. */
function dumpToZoneText(dump: string, resets: number): StoredText | null {
  const rows = ROWS.exec(dump);
  if (rows === null) return null;
  const [, fileVersion, fileDigits = "", rrsets = "", serialVersion, serialDigits = ""] = rows;
  if (!isWithoutFile(fileDigits)) return null;

  let text = "";
  RRSET.lastIndex = 0;
  while (RRSET.lastIndex < rrsets.length) {
    const row = RRSET.exec(rrsets);
    const lines = row === null ? null : rrsetToText(row, serialDigits);
    if (lines === null) return null;
    text += lines;
  }

  const version = Math.max(Number(fileVersion), Number(serialVersion));
  const serial = Number.parseInt(serialDigits, 16);
  return { text, basis: { file: NO_FILE, version, resets, counter: serial, serial } };
}

/** Gives a line such as `www.example. 300 TYPE1 \# 4 c0000201` for each record. Null if one is cut off. */
function rrsetToText(row: RegExpExecArray, serialDigits: string): string | null {
  const type = Number(row[2]);
  const linePrefix = `${row[1]} ${Number.parseInt(row[3]!, 16)} TYPE${type} \\# `;
  const records = row[4]!;
  let text = "";
  // Each record has its size in 4 hex digits, and then 2 digits for each octet.
  for (let offset = 0; offset < records.length; ) {
    const size = Number.parseInt(records.slice(offset, offset + 4), 16);
    const end = offset + 4 + 2 * size;
    if (end > records.length) return null;
    const rdata = records.slice(offset + 4, end);
    text += `${linePrefix}${size} ${type === Type.SOA ? withSerial(rdata, serialDigits) : rdata}\n`;
    offset = end;
  }
  return text;
}

/** The last value of a `file` row that named no file. Nearly all such values are equal. */
let lastValueWithoutFile = "";

function isWithoutFile(digits: string): boolean {
  if (digits === lastValueWithoutFile) return true;
  if (decodeFile(Buffer.from(digits, "hex")).digest !== NO_FILE) return false;
  lastValueWithoutFile = digits;
  return true;
}

/** Both are in hex. Replaces the first of the five numbers that end an SOA, and keeps the other four. */
function withSerial(soa: string, serial: string): string {
  return soa.slice(0, -SOA_NUMBERS_SIZE) + serial + soa.slice(serial.length - SOA_NUMBERS_SIZE);
}
