// SPDX-License-Identifier: Apache-2.0
/**
 * Stores the history of changes by API, UPDATE and command. Each entry has the data that its change
 * has replaced, so that `azimuth undo` can restore it. Entries are kept in ring buffers of rows.
 *
 * Invariants
 *   same-transaction   An entry is written with its change, so all servers have both or neither.
 *   own-rings          Each writing thread of each server overwrites its oldest row. So writers do not conflict,
 *                      nothing has to be purged, and a flood of UPDATEs does not push out a deleted zone.
 *   nothing-too-large  An entry that is too large for its ring is kept whole beside it. So is that of a removed
 *                      zone, which also outlasts the ring (removal-rows.ts).
 */
import { hash } from "node:crypto";
import { requireRoom } from "../../base/system/budget/room.ts";
import type { ZoneDiff } from "../../dns/zone/diff.ts";
import type { RRset } from "../../dns/zone/records.ts";
import { keyText, type ResourceKey } from "../../steering/resource/overlay/keys.ts";
import type { ZoneSettings } from "../../steering/resource/zone-settings.ts";
import type { StoreReader } from "./reader.ts";
import { REMOVALS_SCOPE, REPLACED_SCOPE } from "./removal-rows.ts";
import type { Row, Write } from "./transaction.ts";
import { baseOf, nameOfKey, notesScope, rowKey } from "./zone-rows.ts";

export const HISTORY_SCOPE = "history";
/**
 * The scope for the rest of an entry that is longer than PIECE_SIZE. SQLite reads a whole row to
 * compare its key, so a long one would slow down the search for others.
 */
export const PIECES_SCOPE = "history-pieces";
const PIECE_SIZE = 4096;
/** An estimate of the memory for a piece: its octets twice, its text, and the objects of that JSON. */
const DECODED_PIECE_SIZE = 8 * PIECE_SIZE;

export interface Author {
  readonly by: string;
  /** The id of the change that this one takes back. */
  readonly undoes?: string | undefined;
}

/**
 * An RRset before a change: the key of its row, its digest (`baseOf`) after the change, and its
 * former TTL and records, in Base64.
 */
export type FormerSet = readonly [key: string, tag: string, ttl: number, ...rdatas: string[]];

export interface FormerResource extends ResourceKey {
  /** Null if it did not exist. */
  readonly value: unknown;
  readonly note?: string | undefined;
  /** The value in the files, if that was different. */
  readonly inFiles?: unknown;
  /** The ETag after the change; null if the change has deleted the resource. */
  readonly etag: string | null;
}

export interface FormerZone {
  /** Null if it did not exist. */
  readonly properties: {
    readonly settings: ZoneSettings;
    readonly attributes: Readonly<Record<string, string>>;
  } | null;
  /**
   * This field and `serial` describe the zone after the change. The tag is null if the change has
   * deleted the zone.
   */
  readonly tag: string | null;
  readonly serial: number;
}

export interface HistoryEntry extends Author {
  /** Changes that share a transaction count from 1. Entries without it are parts of one change. */
  readonly part?: number | undefined;
  readonly apex?: string;
  readonly zone?: FormerZone;
  readonly sets?: readonly FormerSet[];
  /** Rows of `notesScope`, before and after, in base 64; null for none. */
  readonly notes?: readonly (readonly [key: string, before: string | null, after: string | null])[];
  readonly resources?: readonly FormerResource[];
  /** The id under which the records and notes of a removed zone are kept. Without it, `sets` and `notes` have them. */
  readonly removal?: string | undefined;
  /** The entry lacks the replaced data, which `readWholeChange` finds. */
  readonly isTooLarge?: true;
}

export interface PastChange extends HistoryEntry {
  readonly id: string;
  /** UNIX time. */
  readonly atMs: number;
  /** The key of its row. */
  readonly key: string;
}

/**
 * Each writer has one ring for small entries and one for large ones. `sizeMax` is the bytes of a
 * row with its pieces.
 */
const RINGS = [
  { name: "small", sizeMax: 64 * 1024, rows: 500 },
  { name: "large", sizeMax: 2 * 1024 * 1024, rows: 16 },
] as const;

/** The last used position in each ring, by the ring's key prefix. */
const ringPositions = new WeakMap<StoreReader, Map<string, number>>();

const encode = (entries: readonly HistoryEntry[]): Uint8Array =>
  new TextEncoder().encode(JSON.stringify({ atMs: Date.now(), entries }));

const decode = (value: Uint8Array): { atMs: number; entries: HistoryEntry[] } =>
  JSON.parse(new TextDecoder().decode(value));

const withoutReplacedData = ({ sets, notes, resources, ...rest }: HistoryEntry): HistoryEntry => {
  return { ...rest, isTooLarge: true };
};

/**
 * Returns a placeholder write for a change that is only being prepared. `withHistory` later
 * replaces it with the real entry.
 */
export function pendingEntry(entry: HistoryEntry): Write {
  return { kind: "put", scope: HISTORY_SCOPE, key: "", value: encode([entry]) };
}

/**
 * Returns the writes of a transaction together with those that store its history: `entries` and any
 * pending ones. `writer` names the server and its ring.
 */
export function withHistory(
  reader: StoreReader,
  writer: string,
  writes: readonly Write[],
  ownEntries: readonly HistoryEntry[] = [],
): readonly Write[] {
  const pending = writes.flatMap((write) =>
    write.scope === HISTORY_SCOPE && write.kind === "put" ? decode(write.value!).entries : [],
  );
  const allEntries = [...ownEntries, ...pending];
  if (allEntries.length === 0) return writes;

  const whole = encode(allEntries);
  const outline = () => encode(allEntries.map(withoutReplacedData));
  const isTooLarge = whole.length > RINGS[1].sizeMax;
  const isLarge = whole.length > RINGS[0].sizeMax;
  const value = isTooLarge ? outline() : whole;
  const key = takeNextRingKey(reader, writer, RINGS[isLarge ? 1 : 0]);
  const removal = allEntries.find((entry) => entry.removal)?.removal;

  // The ring's row has the first piece. The pieces of the entry that it overwrites are cleared.
  const allWrites = writes.filter(({ scope }) => scope !== HISTORY_SCOPE);
  allWrites.push({ kind: "put", scope: HISTORY_SCOPE, key, value: value.slice(0, PIECE_SIZE) });
  allWrites.push({ kind: "clear", scope: PIECES_SCOPE, prefix: `${key} ` });
  putPieces(allWrites, PIECES_SCOPE, `${key} `, value.subarray(PIECE_SIZE));

  if (isLarge) allWrites.push({ kind: "clear", scope: REPLACED_SCOPE, prefix: wholeKeys({ key }) });
  if (removal)
    allWrites.push({ kind: "put", scope: REMOVALS_SCOPE, key: removal, value: outline() });
  if (removal || isTooLarge)
    putPieces(allWrites, REPLACED_SCOPE, wholeKeys({ key, removal }), whole);
  return allWrites;
}

/** The prefix of the pieces of a whole entry. `large` sorts after the days with which removals begin. */
const wholeKeys = ({ key, removal }: Pick<PastChange, "key" | "removal">): string =>
  `${removal ?? `large ${key}`} entry `;

/** The numbers of the pieces are padded, so that the keys sort in order. */
function putPieces(writes: Write[], scope: string, prefix: string, octets: Uint8Array): void {
  for (let i = 0; i * PIECE_SIZE < octets.length; i += 1) {
    const value = octets.slice(i * PIECE_SIZE, (i + 1) * PIECE_SIZE);
    writes.push({ kind: "put", scope, key: prefix + String(i).padStart(7, "0"), value });
  }
}

/**
 * Advances the writer's ring, and returns the key of the row to overwrite. The first call finds the
 * position in the store.
 */
function takeNextRingKey(
  reader: StoreReader,
  writer: string,
  ring: (typeof RINGS)[number],
): string {
  const prefix = `${writer} ${ring.name} `;
  const positionByRing = ringPositions.get(reader) ?? new Map<string, number>();
  const last =
    positionByRing.get(prefix) ??
    Number(reader.newest(HISTORY_SCOPE, prefix)[0]?.key.slice(prefix.length) ?? 0);

  const next = (last + 1) % ring.rows;
  ringPositions.set(reader, positionByRing.set(prefix, next));
  return prefix + next;
}

/** Yields the changes after a version, latest first. Each is read only when it is needed. */
export function readHistory(reader: StoreReader, afterVersion = 0): Generator<PastChange> {
  const rows = reader.newest(HISTORY_SCOPE, "").filter(({ version }) => version > afterVersion);
  return readRows(reader, rows);
}

/** Like `readHistory`, with the removals that the rings no longer have. */
export function readHistoryAndRemovals(reader: StoreReader): Generator<PastChange> {
  // A transaction has one entry, so the row of a ring replaces that of its removal.
  const rows = [REMOVALS_SCOPE, HISTORY_SCOPE].flatMap((scope) => reader.newest(scope, ""));
  const byVersion = new Map(rows.map((row) => [row.version, row]));
  return readRows(
    reader,
    [...byVersion.values()].sort((a, b) => b.version - a.version),
  );
}

function* readRows(
  reader: StoreReader,
  listed: readonly Omit<Row, "value">[],
): Generator<PastChange> {
  for (const { scope, key, version } of listed) {
    const rows = reader.consistently(() => [
      reader.get({ scope, key }),
      ...reader.list(PIECES_SCOPE, `${key} `),
    ]);
    // The row may have been overwritten since it was listed.
    if (rows[0]?.version === version) yield* decodeChanges(rows as Row[]);
  }
}

/** Returns the change with all that it has replaced; null if that is not kept. */
export function readWholeChange(reader: StoreReader, change: PastChange): PastChange | null {
  if (!change.isTooLarge && !change.removal) return change;

  const prefix = wholeKeys(change);
  requireRoom(DECODED_PIECE_SIZE * reader.keysBetween(REPLACED_SCOPE, prefix, 0).length);
  const pieces = reader.list(REPLACED_SCOPE, prefix);
  const whole = pieces.length > 0 && decodeChanges(pieces).find(({ id }) => id === change.id);
  return whole ? { ...whole, key: change.key } : null;
}

/**
 * A row may have several changes, told apart by `part`. The entries of one part are joined. The id is
 * `version` or `version.part`.
 */
function decodeChanges(pieces: readonly Row[]): PastChange[] {
  const { key, version } = pieces[0]!;
  const { atMs, entries } = decode(Buffer.concat(pieces.map(({ value }) => value!)));
  return Array.from(
    Map.groupBy(entries, ({ part }) => part),
    ([part, partEntries]) => {
      const id = `${version}${part ? `.${part}` : ""}`;
      return { ...partEntries.reduce(joinEntries), atMs, key, id };
    },
  ).reverse();
}

/**
 * A version of the store, as an export names it: `12.9f3a01bc`. The hash after the dot
 * distinguishes this store from others.
 */
export type StorePoint = string;

export const versionAt = (point: StorePoint): number => Number.parseInt(point, 10);

/**
 * The hash is that of the last history row up to this version. Without such a row the point has no
 * hash.
 */
export function computeStorePoint(reader: StoreReader, version: number): StorePoint {
  const last = reader.newest(HISTORY_SCOPE, "").find((row) => row.version <= version);
  const value = last && reader.get(last)?.value;
  return value ? `${version}.${hash("sha256", value).slice(0, 8)}` : String(version);
}

/**
 * Whether the point belongs to this store. Also false if the history no longer reaches back to it.
 */
export function isOwnPoint(reader: StoreReader, point: StorePoint): boolean {
  return point.includes(".") && computeStorePoint(reader, versionAt(point)) === point;
}

/**
 * Whether changes after this version may be missing from the history: a ring has wrapped around
 * since, or an entry was too large.
 */
export function hasGapAfter(reader: StoreReader, version: number): boolean {
  const later = reader.keysBetween(HISTORY_SCOPE, "", version);
  const rings = Map.groupBy(later, (key) => key.slice(0, key.lastIndexOf(" ")));
  const hasWrapped = ([ring, keys]: [string, string[]]): boolean =>
    RINGS.some(({ name, rows }) => ring.endsWith(` ${name}`) && keys.length >= rows);
  return (
    rings.entries().some(hasWrapped) ||
    readHistory(reader, version).some((change) => change.isTooLarge)
  );
}

/**
 * Joins two entries of one change. `b` wins where both have a field or a resource, but the author
 * of `a` stays.
 */
function joinEntries(a: HistoryEntry, b: HistoryEntry): HistoryEntry {
  const allResources = [...(a.resources ?? []), ...(b.resources ?? [])];
  const resources = [
    ...new Map(allResources.map((resource) => [keyText(resource), resource])).values(),
  ];
  return { ...a, ...b, by: a.by || b.by, resources };
}

const toBase64 = (octets: Uint8Array): string => Buffer.from(octets).toString("base64");
const fromBase64 = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, "base64"));

/** Lists the RRsets that a difference replaces, in the form in which the history stores them. */
export function listFormerSets({ removed, added }: ZoneDiff): FormerSet[] {
  const sets = new Map<string, FormerSet>();
  // An added RRset is first listed as new, without former records. The second loop fills those in
  // if it replaces one.
  for (const set of added) {
    const key = rowKey(set);
    sets.set(key, [key, baseOf(set), 0]);
  }
  for (const set of removed) {
    const key = rowKey(set);
    sets.set(key, [key, sets.get(key)?.[1] ?? "", set.ttl, ...set.rdatas.map(toBase64)]);
  }
  return [...sets.values()];
}

export function rrsetFromFormerSet([key, , ttl, ...rdatas]: FormerSet): RRset {
  return { ...nameOfKey(key), ttl, rdatas: rdatas.map(fromBase64) };
}

/**
 * Returns the notes of a zone that `writes` are about to replace, with their old and new values.
 */
export function collectFormerNotes(
  reader: StoreReader,
  apex: string,
  writes: readonly Write[],
): Pick<HistoryEntry, "notes"> {
  const scope = notesScope(apex);
  const after = new Map<string, string | null>();
  for (const write of writes.filter((candidate) => candidate.scope === scope)) {
    if (write.kind === "put") after.set(write.key, write.value && toBase64(write.value));
    else if (write.kind === "clear")
      for (const { key } of reader.list(scope, write.prefix)) after.set(key, null);
  }

  if (after.size === 0) return {};
  return { notes: [...after].map(([key, text]) => [key, readNote(reader, apex, key), text]) };
}

function readNote(reader: StoreReader, apex: string, key: string): string | null {
  const value = reader.get({ scope: notesScope(apex), key })?.value;
  return value ? toBase64(value) : null;
}

export function hasLaterNotes(
  reader: StoreReader,
  { apex = "", notes = [] }: HistoryEntry,
): boolean {
  return notes.some(([key, , after]) => readNote(reader, apex, key) !== after);
}

export function writesOfNotes({ apex = "", notes = [] }: HistoryEntry): Write[] {
  return notes.map(([key, text]) => {
    return {
      kind: "put",
      scope: notesScope(apex),
      key,
      value: text === null ? null : fromBase64(text),
    };
  });
}
