// SPDX-License-Identifier: Apache-2.0
/**
 * Reads what the store has of many zones at once. A query, and a row that SQLite hands out as an object,
 * cost more than a small zone takes to compile.
 *
 * A zone without a file becomes a master file in the form of RFC 3597, which needs no knowledge of its
 * types. Anything unusual gives no text, and is left to stored-rows.ts.
 */

import { Type } from "../../dns/protocol/iana.ts";
import type { ZoneBasis } from "../../runtime/dataplane/transfer-link.ts";
import { decodeFile, FILE_KEY, NO_FILE, zoneScope } from "../../state/store/zone-rows.ts";
import { readerOf, type StoreJob } from "./stored-rows.ts";
import { QUICK_SIZE_MAX } from "./zone.ts";

export interface StoredText {
  readonly text: string;
  readonly basis: ZoneBasis;
}

/** More rows are worth queries of their own. */
const ROWS_MAX = 256;

/**
 * By index, the zones that have or had rows; with a text, if `files` has "" for it and it is small.
 * Throws if the store cannot be read.
 */
export function readStoredTexts(
  { stateFolder, floor }: StoreJob,
  apexes: readonly string[],
  files: readonly string[],
): Map<number, StoredText | null> {
  const reader = readerOf(stateFolder);
  const scopes = apexes.map((apex) => zoneScope(apex));
  return reader.consistently(() => {
    const bare = floor === undefined ? [...files.keys()].filter((i) => files[i] === "") : [];
    const limits = { rows: ROWS_MAX, size: QUICK_SIZE_MAX };
    const dumps = reader.dumps(
      bare.map((i) => scopes[i]!),
      limits,
    );
    const { resets } = reader.head();
    const found = new Map<number, StoredText | null>();
    for (const [k, dump] of dumps.entries()) {
      const text = textOf(dump ?? "", resets);
      if (text !== null) found.set(bare[k]!, text);
    }
    const others = [...scopes.keys()].filter((i) => !found.has(i));
    const fileRows = reader.across(
      others.map((i) => scopes[i]!),
      FILE_KEY,
    );
    for (const [k, row] of fileRows.entries()) if (row !== null) found.set(others[k]!, null);
    return found;
  });
}

/** The rows of src/state/store/zone-rows.ts in the order of their keys: the file, the RRsets, the serial, its past. */
const ROWS = /^file (\d+) (\w+)\n(.*)serial (\d+) (\w{8})\n(?:(?:staged|ttl) .*)?$/s;
/** With a name that needs no escape, and without a base. */
const RRSET = /r ([\w*./-]*\.) (\d+) \d+ 00(\w{8})(\w*)\n/y;
/** Digits from the serial of a SOA to its end. */
const SOA_NUMBERS_SIZE = 40;

function textOf(dump: string, resets: number): StoredText | null {
  const rows = ROWS.exec(dump);
  if (rows === null || !isWithoutFile(rows[2]!)) return null;
  const rrsets = rows[3]!;
  const serialDigits = rows[5]!;
  let text = "";
  for (RRSET.lastIndex = 0; RRSET.lastIndex < rrsets.length; ) {
    const row = RRSET.exec(rrsets);
    if (row === null) return null;
    const type = Number(row[2]);
    const head = `${row[1]} ${Number.parseInt(row[3]!, 16)} TYPE${type} \\# `;
    const records = row[4]!;
    for (let at = 0; at < records.length; ) {
      const size = Number.parseInt(records.slice(at, at + 4), 16);
      const end = at + 4 + 2 * size;
      if (end > records.length) return null;
      const rdata = records.slice(at + 4, end);
      text += `${head}${size} ${type === Type.SOA ? withSerial(rdata, serialDigits) : rdata}\n`;
      at = end;
    }
  }
  const version = Math.max(Number(rows[1]), Number(rows[4]));
  const serial = Number.parseInt(serialDigits, 16);
  return { text, basis: { file: NO_FILE, version, resets, counter: serial, serial } };
}

/** The last row `file` that was found to name none. Nearly all are equal. */
let withoutFile = "";

function isWithoutFile(digits: string): boolean {
  if (digits !== withoutFile && decodeFile(Buffer.from(digits, "hex")).digest !== NO_FILE)
    return false;
  withoutFile = digits;
  return true;
}

function withSerial(soa: string, serial: string): string {
  return soa.slice(0, -SOA_NUMBERS_SIZE) + serial + soa.slice(serial.length - SOA_NUMBERS_SIZE);
}
