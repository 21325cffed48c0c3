// SPDX-License-Identifier: Apache-2.0
/**
 * Encodes the rows of the store for one zone, which hold its changes made at run time on top of its
 * file.
 *
 *   file                the file that the other rows belong to
 *   serial              a counter: the serial that is served
 *   r <owner> <type>    an RRset, and its base
 *
 * src/state/merge/records/zone-past.ts has further rows, which matter only when the file changes.
 *
 * Invariants
 *   R1  A zone has both `file` and `serial`, or no rows at all.
 *   R2  A transaction that writes an RRset writes `serial` too. So a transaction that reads that
 *       row conflicts with any change of the zone.
 *   R3  An RRset row that is deleted after `file` was written means that the RRset does not exist,
 *       not even in the file. If it is deleted together with a write of `file`, the file's RRset
 *       applies.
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

/**
 * Returns the scope of a zone's rows. `apex` is absolute and in lower case. The text of a name has
 * no space, so the name of a view can follow it.
 */
export function zoneScope(apex: string, view = ""): string {
  return `${ZONE_SCOPES}${apex}${view === "" ? "" : ` ${view}`}`;
}

/**
 * The scope for data that clients attach to the records of a zone, such as comments. It is removed
 * with the zone.
 */
export const notesScope = (apex: string): string => `notes/${apex}`;

/** Returns null for a scope that is not that of a zone, or is that of a view. */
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

/** What a zone file has of an RRset: enough to tell whether another version has the same records, or the same TTL. */
export interface Base {
  /** See `baseOf`. */
  readonly base: string;
  /** Absent if it was not recorded. */
  readonly baseTtl?: number | undefined;
}

/** An RRset as it is to be served; without records if it was deleted. */
export interface RRsetRow extends RRset, Base {}

export function describeBase(rrset: RRset | null): Base {
  const base = baseOf(rrset);
  return base === "" ? { base } : { base, baseTtl: rrset!.ttl };
}

const BASE_SIZE = 12;
/** Caches the last digest, because a merge asks for the same records many times in a row. */
let lastDigest = { text: "", base: "" };

/**
 * Returns the digest of an RRset, as it is used for a base. It covers the TTL and the records, but
 * not the serial of a SOA. It is "" for a missing or empty RRset.
 */
export function baseOf(rrset: RRset | null): string {
  if (rrset === null || rrset.rdatas.length === 0) return "";

  const texts = withoutSerial(rrset).map((rdata) =>
    Buffer.from(canonicalRdata(rrset.type, rdata)).toString("hex"),
  );
  const text = `${rrset.ttl} ${texts.length === 1 ? texts[0] : [...new Set(texts)].sort()}`;

  if (text !== lastDigest.text)
    lastDigest = { text, base: hash("sha256", text).slice(0, 2 * BASE_SIZE) };
  return lastDigest.base;
}

function withoutSerial({ type, rdatas }: RRset): readonly Uint8Array[] {
  return type === Type.SOA
    ? rdatas.map((rdata) => soaWithSerial(Uint8Array.from(rdata), 0))
    : rdatas;
}

/** The layout, with sizes in bytes: size of the base 1 │ its digest 12, its TTL 4 │ TTL 4 │ for each record: size 2, RDATA */
export function encodeRRset(row: RRsetRow): Uint8Array {
  const baseTtl = row.baseTtl?.toString(16).padStart(8, "0") ?? "";
  const base = Buffer.from(row.base + baseTtl, "hex");
  const rdatas = withoutSerial(row);
  const value = Buffer.alloc(
    rdatas.reduce((sum, rdata) => sum + 2 + rdata.length, 5 + base.length),
  );

  value[0] = base.length;
  value.set(base, 1);
  let offset = value.writeUInt32BE(row.ttl, 1 + base.length);
  for (const rdata of rdatas) {
    value.set(rdata, value.writeUInt16BE(rdata.length, offset));
    offset += 2 + rdata.length;
  }
  return new Uint8Array(value.buffer, value.byteOffset, value.length);
}

/** Throws if the row is damaged. RDATA are views of `value`. */
export function decodeRRset(row: { readonly key: string; readonly value: Uint8Array }): RRsetRow {
  const { key, value } = row;
  const { owner, type } = nameOfKey(key);
  const ttlAt = 1 + value[0]!;

  const rdatas: Uint8Array[] = [];
  let offset = ttlAt + 4;
  for (; offset + 2 <= value.length; offset += 2 + get16(value, offset)) {
    rdatas.push(value.subarray(offset + 2, offset + 2 + get16(value, offset)));
  }

  if (offset !== value.length || owner === null) throw new Error(`the row "${key}" is damaged`);
  const ttl = get32(value, ttlAt);
  if (ttlAt === 1) return { owner, type, ttl, rdatas, base: "" };

  const baseTtl = ttlAt > 1 + BASE_SIZE ? get32(value, 1 + BASE_SIZE) : undefined;
  const base = Buffer.from(value.subarray(1, 1 + BASE_SIZE)).toString("hex");
  return { owner, type, ttl, rdatas, base, baseTtl };
}

/**
 * Returns the write for an RRset. If neither the file nor the change has it, the row is deleted
 * (R3).
 */
export function putRRset(scope: string, row: RRsetRow): Put {
  const isNothing = row.base === "" && row.rdatas.length === 0;
  return { kind: "put", scope, key: rowKey(row), value: isNothing ? null : encodeRRset(row) };
}

export interface FileRow {
  /**
   * The digest of the file with all that it includes, in hexadecimal; NO_FILE for a zone without a
   * file.
   */
  readonly digest: string;
  /** The serial that is written in the file. */
  readonly serial: number;
  /** The revision of a cluster that was in force when this row was written. */
  readonly revision?: number | undefined;
  /** Digest of a file that a flush is about to put in its place. */
  readonly flushed?: string;
}

export const NO_FILE = "";
/** A digest that no file has. */
export const UNKNOWN_FILE = "unknown";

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
  /** The serial that is served; 0 if the zone has no rows. */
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

/** Like `readZoneHead` for many zones, with two queries. */
export function readZoneHeads(reader: StoreReader, scopes: readonly string[]): ZoneHead[] {
  const [files, serials] = reader.consistently(() => [
    reader.across(scopes, FILE_KEY),
    reader.across(scopes, SERIAL_KEY),
  ]);

  const hexValueOf = (row: string | null): string => row?.slice(row.indexOf(" ") + 1) ?? "";
  const versionOf = (row: string | null): number => (row === null ? 0 : Number.parseInt(row, 10));

  // Zones without a file have equal rows.
  const decoded = new Map<string, FileRow | null>([["", null]]);
  return files.map((row, i) => {
    const hexValue = hexValueOf(row);
    if (!decoded.has(hexValue)) decoded.set(hexValue, decodeFile(Buffer.from(hexValue, "hex")));
    const counter = row === null ? null : serials[i]!;
    return {
      file: decoded.get(hexValue)!,
      serial: Number.parseInt(hexValueOf(counter) || "0", 16),
      fileVersion: versionOf(row),
      version: Math.max(versionOf(row), versionOf(counter)),
    };
  });
}

export const hasRRsetRows = (reader: StoreReader, apex: string): boolean =>
  reader.list(zoneScope(apex), RRSET_KEYS, { after: "", limit: 1 }).length > 0;

const PAGE_ROWS = 1000;
/**
 * A page with more bytes ends, and counts as large: a few long RRsets take as much time and memory
 * as many short ones.
 */
const PAGE_SIZE_MAX = 128 * 1024;

/**
 * Yields the rows whose keys begin with `prefix`. `onMany` is called when there is much to read:
 * between pages, and before a large one.
 */
export function* readInPages(
  reader: StoreReader,
  scope: string,
  prefix: string,
  onMany: () => void = () => {},
): Generator<ReturnType<StoreReader["list"]>[number]> {
  for (let after = ""; ; onMany()) {
    const page = reader.list(scope, prefix, { after, limit: PAGE_ROWS, sizeMax: PAGE_SIZE_MAX });
    const isLarge = page.reduce((sum, { value }) => sum + value.length, 0) > PAGE_SIZE_MAX;
    if (isLarge) onMany();
    yield* page;
    if (page.length < PAGE_ROWS && !isLarge) return;
    after = page.at(-1)!.key;
  }
}

/** Yields all RRset rows. Those of one owner are adjacent. */
export function* readRRsetRows(
  reader: StoreReader,
  scope: string,
  onMany?: () => void,
): Generator<RRsetRow> {
  for (const row of readInPages(reader, scope, RRSET_KEYS, onMany)) yield decodeRRset(row);
}

/**
 * Returns the writes that create a zone without a file. `rrsets` must be checked, include a SOA,
 * and have owners in lower case.
 */
export function writesOfNewZone(apex: string, rrsets: readonly RRset[]): Write[] {
  const scope = zoneScope(apex);
  const serial = soaSerial(rrsets.find(({ type }) => type === Type.SOA)!.rdatas[0]!);
  return [
    ...writesOfEmptyZone(apex, serial),
    ...rrsets.map((rrset) => putRRset(scope, { ...rrset, base: "" })),
  ];
}

/** Returns the writes that create a zone without a file, whose RRsets the same transaction must add. */
export function writesOfEmptyZone(apex: string, serial: number): Write[] {
  const scope = zoneScope(apex);
  return [
    // A zone of this name may have had a file, and rows on top of it.
    ...writesOfRemovedZone(apex),
    putFile(scope, { digest: NO_FILE, serial }),
    putSerial(scope, serial),
  ];
}

/**
 * Returns the writes after which the zone is served with a serial that is newer than this one,
 * whatever its file is.
 */
export function writesOfSerialAbove(apex: string, serial: number): Write[] {
  const scope = zoneScope(apex);
  return [putFile(scope, { digest: UNKNOWN_FILE, serial }), putSerial(scope, serial)];
}

export function writesOfRemovedZone(apex: string): Write[] {
  return [zoneScope(apex), notesScope(apex)].map((scope) => ({ kind: "clear", scope }));
}

/**
 * Returns the zone of a row that this file defines, or else null. Other features may keep rows in
 * the scope of a zone too.
 */
export function apexOfRow({ scope, key }: Key): string | null {
  const isZoneRow = key === SERIAL_KEY || key === FILE_KEY || key.startsWith(RRSET_KEYS);
  return isZoneRow ? apexOfScope(scope) : null;
}
