// SPDX-License-Identifier: Apache-2.0
/**
 * The history of changes by API, UPDATE and command: what each has replaced, for `azimuth undo`.
 *
 * Invariants
 *   same-transaction   An entry is written with its change, so all servers have both or neither.
 *   own-rings          Each writing thread of each server overwrites its oldest row. So writers do not conflict,
 *                      nothing has to be purged, and a flood of UPDATEs does not push out a deleted zone.
 */
import { hash } from "node:crypto";
import type { ZoneDiff } from "../../dns/zone/diff.ts";
import type { RRset } from "../../dns/zone/records.ts";
import { keyText, type ResourceKey } from "../../steering/resource/overlay/keys.ts";
import type { ZoneSettings } from "../../steering/resource/zone-settings.ts";
import type { StoreReader } from "./reader.ts";
import type { Write } from "./transaction.ts";
import { baseOf, nameOfKey, notesScope, rowKey } from "./zone-rows.ts";

export const HISTORY_SCOPE = "history";
/** SQLite reads a whole row to compare its key, so a long one would slow down the search for others. */
export const PIECES_SCOPE = "history-pieces";
const PIECE_SIZE = 4096;

export interface Author {
  readonly by: string;
  /** The id of the change that this one takes back. */
  readonly undoes?: string | undefined;
}

/** The key of its row, `baseOf` after the change, and TTL and records in base 64 before it. */
export type FormerSet = readonly [key: string, tag: string, ttl: number, ...rdatas: string[]];

export interface FormerResource extends ResourceKey {
  /** Null if it did not exist. */
  readonly value: unknown;
  readonly note?: string | undefined;
  /** What the files said, if that was something else. */
  readonly inFiles?: unknown;
  /** After the change; null if that has deleted it. */
  readonly etag: string | null;
}

export interface FormerZone {
  /** Null if it did not exist. */
  readonly properties: {
    readonly settings: ZoneSettings;
    readonly attributes: Readonly<Record<string, string>>;
  } | null;
  /** These two are of the zone after the change. The tag is null if that has deleted it. */
  readonly tag: string | null;
  readonly serial: number;
}

export interface HistoryEntry extends Author {
  /** Changes that share a transaction count from 1. Entries without it are parts of one change. */
  readonly part?: number | undefined;
  /** Of the files in force, for a change of zones or resources. */
  readonly exportNumber?: number;
  readonly exportPoint?: StorePoint | undefined;
  readonly apex?: string;
  readonly zone?: FormerZone;
  readonly sets?: readonly FormerSet[];
  /** Rows of `notesScope`, before and after, in base 64; null for none. */
  readonly notes?: readonly (readonly [key: string, before: string | null, after: string | null])[];
  readonly resources?: readonly FormerResource[];
  /** What it has replaced was not kept. */
  readonly isTooLarge?: true;
}

export interface PastChange extends HistoryEntry {
  readonly id: string;
  /** UNIX time. */
  readonly atMs: number;
}

/** Bytes of a row with its pieces. */
const RINGS = [
  { name: "small", sizeMax: 64 * 1024, rows: 500 },
  { name: "large", sizeMax: 2 * 1024 * 1024, rows: 16 },
] as const;

/** By the prefix of a ring: the row that was given out last. */
const positions = new WeakMap<StoreReader, Map<string, number>>();

const encode = (entries: readonly HistoryEntry[]): Uint8Array =>
  new TextEncoder().encode(JSON.stringify({ atMs: Date.now(), entries }));

const decode = (value: Uint8Array): { atMs: number; entries: HistoryEntry[] } =>
  JSON.parse(new TextDecoder().decode(value));

export const canKeep = (entry: HistoryEntry): boolean =>
  !entry.isTooLarge && encode([entry]).length <= RINGS[1].sizeMax;

const outline = ({ sets, notes, resources, ...rest }: HistoryEntry): HistoryEntry => {
  return { ...rest, isTooLarge: true };
};

/** Stands among the writes of a change that is only prepared, until `withHistory` takes it. */
export function pendingEntry(entry: HistoryEntry): Write {
  return { kind: "put", scope: HISTORY_SCOPE, key: "", value: encode([entry]) };
}

/** The writes of a transaction with its entries, the pending ones too. `writer` names the server and its ring. */
export function withHistory(
  reader: StoreReader,
  writer: string,
  writes: readonly Write[],
  own: readonly HistoryEntry[] = [],
): readonly Write[] {
  const pending = writes.flatMap((write) =>
    write.scope === HISTORY_SCOPE && write.kind === "put" ? decode(write.value!).entries : [],
  );
  const entries = [...own, ...pending];
  if (entries.length === 0) return writes;
  const whole = encode(entries);
  const value = whole.length > RINGS[1].sizeMax ? encode(entries.map(outline)) : whole;
  const key = nextKey(reader, writer, RINGS[value.length > RINGS[0].sizeMax ? 1 : 0]);
  const all = writes.filter(({ scope }) => scope !== HISTORY_SCOPE);
  all.push({ kind: "put", scope: HISTORY_SCOPE, key, value: value.slice(0, PIECE_SIZE) });
  all.push({ kind: "clear", scope: PIECES_SCOPE, prefix: `${key} ` });
  for (let at = PIECE_SIZE; at < value.length; at += PIECE_SIZE) {
    const piece = {
      key: `${key} ${String(at).padStart(7, "0")}`,
      value: value.slice(at, at + PIECE_SIZE),
    };
    all.push({ kind: "put", scope: PIECES_SCOPE, ...piece });
  }
  return all;
}

function nextKey(reader: StoreReader, writer: string, ring: (typeof RINGS)[number]): string {
  const prefix = `${writer} ${ring.name} `;
  const known = positions.get(reader) ?? new Map<string, number>();
  const last =
    known.get(prefix) ??
    Number(reader.newest(HISTORY_SCOPE, prefix)[0]?.key.slice(prefix.length) ?? 0);
  const next = (last + 1) % ring.rows;
  positions.set(reader, known.set(prefix, next));
  return prefix + next;
}

/** The latest first. Each is read when it is asked for. */
export function* readHistory(reader: StoreReader, afterVersion = 0): Generator<PastChange> {
  for (const { scope, key, version } of reader.newest(HISTORY_SCOPE, "")) {
    if (version <= afterVersion) return;
    const rows = reader.consistently(() => [
      reader.get({ scope, key }),
      ...reader.list(PIECES_SCOPE, `${key} `),
    ]);
    if (rows[0]?.version !== version) continue;
    const { atMs, entries } = decode(Buffer.concat(rows.map((row) => row!.value!)));
    for (const [part, all] of [...Map.groupBy(entries, ({ part }) => part)].reverse())
      yield { ...all.reduce(joined), atMs, id: `${version}${part ? `.${part}` : ""}` };
  }
}

/** A version of the store, as an export names it: `12.9f3a01bc`. The rest tells this store from others. */
export type StorePoint = string;

export const versionAt = (point: StorePoint): number => Number.parseInt(point, 10);

export function pointAt(reader: StoreReader, version: number): StorePoint {
  const last = reader.newest(HISTORY_SCOPE, "").find((row) => row.version <= version);
  const value = last && reader.get(last)?.value;
  return value ? `${version}.${hash("sha256", value).slice(0, 8)}` : String(version);
}

/** False also if the history no longer reaches back to it. */
export function isOwnPoint(reader: StoreReader, point: StorePoint): boolean {
  return point.includes(".") && pointAt(reader, versionAt(point)) === point;
}

/** Whether changes after this version may be missing: a ring has gone round since, or one was too large. */
export function hasGapAfter(reader: StoreReader, version: number): boolean {
  const later = reader.keysBetween(HISTORY_SCOPE, "", version);
  const rings = Map.groupBy(later, (key) => key.slice(0, key.lastIndexOf(" ")));
  const isRound = ([ring, keys]: [string, string[]]): boolean =>
    RINGS.some(({ name, rows }) => ring.endsWith(` ${name}`) && keys.length >= rows);
  return (
    rings.entries().some(isRound) || readHistory(reader, version).some((one) => one.isTooLarge)
  );
}

function joined(a: HistoryEntry, b: HistoryEntry): HistoryEntry {
  const all = [...(a.resources ?? []), ...(b.resources ?? [])];
  const resources = [...new Map(all.map((one) => [keyText(one), one])).values()];
  return { ...a, ...b, by: a.by || b.by, resources };
}

const textOf = (octets: Uint8Array): string => Buffer.from(octets).toString("base64");
const octetsOf = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, "base64"));

export function formerSets({ removed, added }: ZoneDiff): FormerSet[] {
  const sets = new Map<string, FormerSet>();
  for (const set of added) {
    const key = rowKey(set);
    sets.set(key, [key, baseOf(set), 0]);
  }
  for (const set of removed) {
    const key = rowKey(set);
    sets.set(key, [key, sets.get(key)?.[1] ?? "", set.ttl, ...set.rdatas.map(textOf)]);
  }
  return [...sets.values()];
}

export function rrsetOf([key, , ttl, ...rdatas]: FormerSet): RRset {
  return { ...nameOfKey(key), ttl, rdatas: rdatas.map(octetsOf) };
}

/** Those that `writes` are about to replace. */
export function formerNotes(
  reader: StoreReader,
  apex: string,
  writes: readonly Write[],
): Pick<HistoryEntry, "notes"> {
  const scope = notesScope(apex);
  const after = new Map<string, string | null>();
  for (const write of writes.filter((one) => one.scope === scope)) {
    if (write.kind === "put") after.set(write.key, write.value && textOf(write.value));
    else if (write.kind === "clear")
      for (const { key } of reader.list(scope, write.prefix)) after.set(key, null);
  }
  if (after.size === 0) return {};
  return { notes: [...after].map(([key, text]) => [key, noteAt(reader, apex, key), text]) };
}

function noteAt(reader: StoreReader, apex: string, key: string): string | null {
  const value = reader.get({ scope: notesScope(apex), key })?.value;
  return value ? textOf(value) : null;
}

export function hasLaterNotes(
  reader: StoreReader,
  { apex = "", notes = [] }: HistoryEntry,
): boolean {
  return notes.some(([key, , after]) => noteAt(reader, apex, key) !== after);
}

export function writesOfNotes({ apex = "", notes = [] }: HistoryEntry): Write[] {
  return notes.map(([key, text]) => {
    return {
      kind: "put",
      scope: notesScope(apex),
      key,
      value: text === null ? null : octetsOf(text),
    };
  });
}
