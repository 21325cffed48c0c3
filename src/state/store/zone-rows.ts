// SPDX-License-Identifier: Apache-2.0
/**
 * The rows of one zone: what was changed at run time, on top of its file.
 *
 *   file                the file that the other rows belong to
 *   serial              a counter: the serial that is served
 *   r <owner> <type>    an RRset, and the digest of what the file said for it (its base)
 *
 * src/state/merge/records/past.ts has further rows, which matter only when the file changes.
 *
 * Invariants
 *   R1  A zone has both `file` and `serial`, or no rows at all.
 *   R2  A transaction that writes an RRset writes `serial` too. So reading that row is reading the zone.
 *   R3  An RRset row that is deleted after `file` was written stands for an RRset that does not exist,
 *       neither in the file. One that is deleted together with `file` gives way to the file.
 *   R4  The serial in a row of the SOA is zero.
 */
import { hash } from "node:crypto";
import { Type } from "../../dns/protocol/iana.ts";
import { nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { canonicalRdata } from "../../dns/protocol/rdata.ts";
import { get16, get32 } from "../../dns/protocol/sink.ts";
import type { RRset } from "../../dns/zone/records.ts";
import { soaSerial, soaWithSerial } from "../../dns/zone/serial.ts";
import type { StoreReader } from "./reader.ts";
import { decodeCounter, encodeCounter, type Key, type Put, type Write } from "./transaction.ts";

export const ZONE_SCOPES = "zone/";
export const FILE_KEY = "file";
export const SERIAL_KEY = "serial";
export const RRSET_KEYS = "r ";
/** By apex: the last serial of a zone whose records were removed. */
export const LAST_SERIALS_SCOPE = "last-serials";

/** `apex`: absolute, lower case. The text of a name has no blank, so a view can follow it. */
export function zoneScope(apex: string, view = ""): string {
  return `${ZONE_SCOPES}${apex}${view === "" ? "" : ` ${view}`}`;
}

/** For what clients attach to the records of a zone, such as comments. It goes with the zone. */
export const notesScope = (apex: string): string => `notes/${apex}`;

/** Null for the scope of anything else, and of a view. */
export function apexOfScope(scope: string): string | null {
  const isZone = scope.startsWith(ZONE_SCOPES) && !scope.includes(" ");
  return isZone ? scope.slice(ZONE_SCOPES.length) : null;
}

/** The keys of all RRsets of an owner, which is in lower case, begin with this. */
export const ownerKeys = (owner: Uint8Array): string => `${RRSET_KEYS}${nameToText(owner)} `;

export function rowKey({ owner, type }: Pick<RRset, "owner" | "type">): string {
  return `${ownerKeys(owner)}${type}`;
}

export function nameOfKey(key: string): Pick<RRset, "owner" | "type"> {
  const end = key.lastIndexOf(" ");
  const owner = nameFromText(key.slice(RRSET_KEYS.length, end))!;
  return { owner, type: Number(key.slice(end + 1)) };
}

/** An RRset as it is to be served; without records if it was deleted. */
export interface RRsetRow extends RRset {
  /** See `baseOf`. */
  readonly base: string;
}

const BASE_SIZE = 12;
/** A merge asks many times in a row for the same records. */
let last = { text: "", base: "" };

/** Equal for RRsets with the same TTL and records, whatever the serial of a SOA; "" for none. */
export function baseOf(rrset: RRset | null): string {
  if (rrset === null || rrset.rdatas.length === 0) return "";
  const texts = withoutSerial(rrset).map((one) =>
    Buffer.from(canonicalRdata(rrset.type, one)).toString("hex"),
  );
  const text = `${rrset.ttl} ${texts.length === 1 ? texts[0] : [...new Set(texts)].sort()}`;
  if (text !== last.text) last = { text, base: hash("sha256", text).slice(0, 2 * BASE_SIZE) };
  return last.base;
}

function withoutSerial({ type, rdatas }: RRset): readonly Uint8Array[] {
  return type === Type.SOA ? rdatas.map((one) => soaWithSerial(Uint8Array.from(one), 0)) : rdatas;
}

/** size of the base 1 │ base │ TTL 4 │ for each record: size 2, RDATA */
export function encodeRRset(row: RRsetRow): Uint8Array {
  const base = Buffer.from(row.base, "hex");
  const rdatas = withoutSerial(row);
  const value = Buffer.alloc(rdatas.reduce((sum, one) => sum + 2 + one.length, 5 + base.length));
  value[0] = base.length;
  value.set(base, 1);
  let at = value.writeUInt32BE(row.ttl, 1 + base.length);
  for (const rdata of rdatas) {
    value.set(rdata, value.writeUInt16BE(rdata.length, at));
    at += 2 + rdata.length;
  }
  return new Uint8Array(value.buffer, value.byteOffset, value.length);
}

/** Throws if the row is damaged. RDATA are views of `value`. */
export function decodeRRset(row: { readonly key: string; readonly value: Uint8Array }): RRsetRow {
  const { key, value } = row;
  const { owner, type } = nameOfKey(key);
  const ttlAt = 1 + value[0]!;
  const rdatas: Uint8Array[] = [];
  let at = ttlAt + 4;
  for (; at + 2 <= value.length; at += 2 + get16(value, at)) {
    rdatas.push(value.subarray(at + 2, at + 2 + get16(value, at)));
  }
  if (at !== value.length || owner === null) throw new Error(`the row "${key}" is damaged`);
  const base = ttlAt === 1 ? "" : Buffer.from(value.subarray(1, ttlAt)).toString("hex");
  return { owner, type, ttl: get32(value, ttlAt), rdatas, base };
}

/** R3: an RRset that neither the file nor the row has needs no row. */
export function putRRset(scope: string, row: RRsetRow): Put {
  const isNothing = row.base === "" && row.rdatas.length === 0;
  return { kind: "put", scope, key: rowKey(row), value: isNothing ? null : encodeRRset(row) };
}

export interface FileRow {
  /** Of the file with all that it includes, hexadecimal; NO_FILE for a zone without one. */
  readonly digest: string;
  /** The serial that is written in the file. */
  readonly serial: number;
  /** The revision of a cluster that was in force when this row was written. */
  readonly revision?: number | undefined;
  /** Digest of a file that a flush is about to put in its place. */
  readonly flushed?: string;
}

export const NO_FILE = "";

export function putFile(scope: string, file: FileRow): Write {
  const value = new TextEncoder().encode(JSON.stringify(file));
  return { kind: "put", scope, key: FILE_KEY, value };
}

const decoder = new TextDecoder();

export function decodeFile(value: Uint8Array): FileRow {
  return JSON.parse(decoder.decode(value));
}

export function putSerial(scope: string, serial: number): Write {
  return { kind: "put", scope, key: SERIAL_KEY, value: encodeCounter(serial) };
}

export interface ZoneHead {
  /** Null if the zone has no rows. */
  readonly file: FileRow | null;
  /** The counter; 0 without rows. */
  readonly serial: number;
  /** The versions of the store that have last written the row `file`, and any row of the zone. */
  readonly fileVersion: number;
  readonly version: number;
}

export function readZoneHead(reader: StoreReader, scope: string): ZoneHead {
  return reader.consistently(() => {
    const file = reader.get({ scope, key: FILE_KEY });
    const serial = file && reader.get({ scope, key: SERIAL_KEY });
    return {
      file: file?.value ? decodeFile(file.value) : null,
      serial: serial?.value ? decodeCounter(serial.value) : 0,
      fileVersion: file?.version ?? 0,
      version: Math.max(file?.version ?? 0, serial?.version ?? 0),
    };
  });
}

/** The same for many zones, with two queries. */
export function readZoneHeads(reader: StoreReader, scopes: readonly string[]): ZoneHead[] {
  const [files, serials] = reader.consistently(() => [
    reader.across(scopes, FILE_KEY),
    reader.across(scopes, SERIAL_KEY),
  ]);
  const digitsOf = (row: string | null): string => row?.slice(row.indexOf(" ") + 1) ?? "";
  const versionOf = (row: string | null): number => (row === null ? 0 : Number.parseInt(row, 10));
  // Zones without a file have equal rows.
  const decoded = new Map<string, FileRow | null>([["", null]]);
  return files.map((row, i) => {
    const digits = digitsOf(row);
    if (!decoded.has(digits)) decoded.set(digits, decodeFile(Buffer.from(digits, "hex")));
    const counter = row === null ? null : serials[i]!;
    return {
      file: decoded.get(digits)!,
      serial: Number.parseInt(digitsOf(counter) || "0", 16),
      fileVersion: versionOf(row),
      version: Math.max(versionOf(row), versionOf(counter)),
    };
  });
}

export const hasRRsetRows = (reader: StoreReader, apex: string): boolean =>
  reader.list(zoneScope(apex), RRSET_KEYS, { after: "", limit: 1 }).length > 0;

const PAGE_ROWS = 1000;
/** A few long RRsets take as long as many short ones. Bytes. */
const PAGE_SIZE_MAX = 128 * 1024;

/** `onMany` is called after the first page, or before a large one. */
export function* readInPages(
  reader: StoreReader,
  scope: string,
  prefix: string,
  onMany: () => void = () => {},
): Generator<ReturnType<StoreReader["list"]>[number]> {
  for (let after = ""; ; onMany()) {
    const page = reader.list(scope, prefix, { after, limit: PAGE_ROWS });
    if (page.reduce((sum, { value }) => sum + value.length, 0) > PAGE_SIZE_MAX) onMany();
    yield* page;
    if (page.length < PAGE_ROWS) return;
    after = page.at(-1)!.key;
  }
}

/** All RRset rows, those of one owner next to each other. */
export function* readRRsetRows(
  reader: StoreReader,
  scope: string,
  onMany?: () => void,
): Generator<RRsetRow> {
  for (const row of readInPages(reader, scope, RRSET_KEYS, onMany)) yield decodeRRset(row);
}

/** The rows of a zone without a file. `rrsets` were checked, have a SOA, and owners in lower case. */
export function writesOfNewZone(apex: string, rrsets: readonly RRset[]): Write[] {
  const scope = zoneScope(apex);
  const serial = soaSerial(rrsets.find(({ type }) => type === Type.SOA)!.rdatas[0]!);
  return [
    // A zone of this name may have had a file, and rows on top of it.
    ...writesOfRemovedZone(apex),
    putFile(scope, { digest: NO_FILE, serial }),
    putSerial(scope, serial),
    ...rrsets.map((rrset) => putRRset(scope, { ...rrset, base: "" })),
  ];
}

/** From now on the zone is served with a serial that is newer than this one, whatever its file is. */
export function writesOfSerialAbove(apex: string, serial: number): Write[] {
  const scope = zoneScope(apex);
  return [putFile(scope, { digest: "unknown", serial }), putSerial(scope, serial)];
}

export function writesOfRemovedZone(apex: string): Write[] {
  return [zoneScope(apex), notesScope(apex)].map((scope) => ({ kind: "clear", scope }));
}

/** Other features may keep rows in the scope of a zone. */
export function apexOfRow({ scope, key }: Key): string | null {
  const isOwn = key === SERIAL_KEY || key === FILE_KEY || key.startsWith(RRSET_KEYS);
  return isOwn ? apexOfScope(scope) : null;
}
