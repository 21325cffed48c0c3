// SPDX-License-Identifier: Apache-2.0
/**
 * What a merge with a changed file has to know beside the RRset rows (zone-rule.ts). It has rows of its own in
 * the scope of the zone, which version 0.3.0 ignores.
 *
 *   ttl <seconds>              an uncommon TTL of a base. A base is a digest, so its TTL is found by trying
 *   staged r <owner> <type>    the digest of the file that was being rolled out when this RRset was changed
 *   taken r <owner> <type>     the changes of this RRset that files have taken up
 *   exports                    the last exports that have been in force
 */
import type { StoreReader } from "./reader.ts";
import type { Put } from "./transaction.ts";
import { type BesideExport, besideExport, NO_EXPORT, type ZoneExport } from "./zone-export.ts";
import { decodeRRset, encodeRRset, NO_FILE, type RRsetRow, readZoneHead } from "./zone-rows.ts";

const TTL_KEYS = "ttl ";
export const STAGED_KEYS = "staged ";
const TAKEN_KEYS = "taken ";
const EXPORTS_KEY = "exports";
const EXPORTS_MAX = 16;

/** These need no row, so none may leave the list. They also serve the bases that version 0.3.0 wrote. */
const COMMON_TTLS: readonly number[] = [
  3600, 300, 86_400, 60, 0, 1, 5, 10, 15, 20, 30, 120, 180, 600, 900, 1200, 1800, 7200, 10_800,
  14_400, 21_600, 28_800, 38_400, 43_200, 172_800, 259_200, 604_800,
];

export interface Taken {
  /** As it is written in the first file that had the change. */
  readonly serial: number;
  readonly row: RRsetRow;
  /** The serial of the file before that one; null if there was none. Not given: unknown. */
  readonly replaced?: number | null | undefined;
  /** A later file has taken the change back. */
  readonly isUndone?: boolean;
  /**
   * The file in force is older, and the change has returned. The last of these is no change: it is what that
   * file says, which is also what the API wants while it has no row.
   */
  readonly isAhead?: boolean;
}

export interface ZonePast {
  /** The TTLs that a base may have. */
  readonly ttls: readonly number[];
  /** Keys of the RRsets that were changed while the file was being rolled out. */
  readonly later: ReadonlySet<string>;
  readonly exported: BesideExport;
  /** Whether an export leaves this row out. */
  readonly isUnexported: (row: RRsetRow) => boolean;
  /** By the key of the RRset, the oldest first. */
  readonly taken: ReadonlyMap<string, readonly Taken[]>;
  /** Of the rows of `taken`, without those that are undone. Octets. */
  readonly takenSize: number;
  readonly undoneSize: number;
  /** The serial in the file that the rows belong to. Null: so far the zone has had no file. */
  readonly fileSerial: number | null | undefined;
}

export const NO_PAST: ZonePast = {
  ttls: COMMON_TTLS,
  later: new Set(),
  exported: NO_EXPORT,
  isUnexported: () => true,
  taken: new Map(),
  takenSize: 0,
  undoneSize: 0,
  fileSerial: undefined,
};

export interface ChangedFile {
  /** As in a FileRow. */
  readonly digest: string;
  readonly exported?: ZoneExport | undefined;
  readonly isUnexported?: ZonePast["isUnexported"];
}

/** Throws if a row is damaged. */
export function readZonePast(reader: StoreReader, scope: string, changed?: ChangedFile): ZonePast {
  const list = (prefix: string) =>
    reader.list(scope, prefix).map(({ key, value }) => {
      return { key: key.slice(prefix.length), text: Buffer.from(value).toString() };
    });
  const taken = list(TAKEN_KEYS).map(({ key, text }) => {
    return { key, size: key.length + text.length, changes: decodeTaken(key, text) };
  });
  const sizeOf = (isUndone: boolean): number =>
    taken.reduce((sum, one) => sum + (areUndone(one.changes) === isUndone ? one.size : 0), 0);
  const { file } = readZoneHead(reader, scope);
  return {
    ttls: [...list(TTL_KEYS).map(({ key }) => Number(key)), ...COMMON_TTLS],
    later: new Set(
      list(STAGED_KEYS).flatMap(({ key, text }) => (text === changed?.digest ? key : [])),
    ),
    exported: besideExport(reader, scope, changed?.exported, appliedExports(reader, scope)),
    isUnexported: changed?.isUnexported ?? NO_PAST.isUnexported,
    taken: new Map(taken.map(({ key, changes }) => [key, changes])),
    takenSize: sizeOf(false),
    undoneSize: sizeOf(true),
    fileSerial: file?.digest === NO_FILE ? null : file?.serial,
  };
}

function appliedExports(reader: StoreReader, scope: string): string[] {
  const value = reader.get({ scope, key: EXPORTS_KEY })?.value;
  return value ? Buffer.from(value).toString().split(" ") : [];
}

export function putApplied(reader: StoreReader, scope: string, made?: ZoneExport): Put[] {
  const applied = appliedExports(reader, scope);
  if (made === undefined || applied.includes(made.point)) return [];
  return [putText(scope, EXPORTS_KEY, [made.point, ...applied].slice(0, EXPORTS_MAX).join(" "))];
}

export const areUndone = (taken: readonly Taken[]): boolean => taken.every((one) => one.isUndone);

function decodeTaken(key: string, text: string): Taken[] {
  return (JSON.parse(text) as [number, string, Partial<Taken>?][]).map(([serial, digits, more]) => {
    const value = new Uint8Array(Buffer.from(digits, "base64"));
    return { ...more, serial, row: decodeRRset({ key, value }) };
  });
}

export function putTaken(scope: string, key: string, taken: readonly Taken[]): Put {
  const list = taken.map(({ serial, row, ...more }) => [
    serial,
    Buffer.from(encodeRRset(row)).toString("base64"),
    more,
  ]);
  return putText(scope, TAKEN_KEYS + key, taken.length === 0 ? null : JSON.stringify(list));
}

/** For the TTLs of new bases. Most zones need none. */
export function putTtls(reader: StoreReader, scope: string, ttls: Iterable<number>): Put[] {
  return [...new Set(ttls)]
    .filter(
      (ttl) => !COMMON_TTLS.includes(ttl) && !reader.get({ scope, key: TTL_KEYS + ttl })?.value,
    )
    .map((ttl) => putText(scope, TTL_KEYS + ttl, "1"));
}

/** Goes with the write of an RRset during the rollout of the file with this digest. */
export function putStaged({ scope, key, value }: Put, digest: string): Put {
  return putText(scope, STAGED_KEYS + key, value && digest);
}

function putText(scope: string, key: string, text: string | null): Put {
  return { kind: "put", scope, key, value: text === null ? null : new TextEncoder().encode(text) };
}
