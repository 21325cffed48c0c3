// SPDX-License-Identifier: Apache-2.0
/**
 * The history of changes by API, UPDATE and command: what each has replaced, for `azimuth undo`.
 *
 * Invariants
 *   same-transaction   An entry is written with its change, so all servers have both or neither.
 *   own-rings          Each writing thread of each server overwrites its oldest row. So writers do not conflict,
 *                      nothing has to be purged, and a flood of UPDATEs does not push out a deleted zone.
 */
import { keyText, type ResourceKey } from "../resource/overlay/keys.ts";
import type { ZoneSettings } from "../resource/zone-settings.ts";
import type { ZoneDiff } from "../zone/diff.ts";
import type { RRset } from "../zone/records.ts";
import type { StoreReader } from "./reader.ts";
import type { Write } from "./transaction.ts";
import { baseOf, nameOfKey, notesScope, rowKey } from "./zone-rows.ts";

export const HISTORY_SCOPE = "history";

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
  readonly apex?: string;
  readonly zone?: FormerZone;
  readonly sets?: readonly FormerSet[];
  /** Rows of `notesScope`, in base 64; null for those that did not exist. */
  readonly notes?: readonly (readonly [key: string, value: string | null])[];
  readonly resources?: readonly FormerResource[];
  /** What it has replaced was not kept. */
  readonly isTooLarge?: true;
}

export interface PastChange extends HistoryEntry {
  readonly id: string;
  /** UNIX time. */
  readonly atMs: number;
}

/** Bytes of a row. */
const RINGS = [
  { name: "small", sizeMax: 64 * 1024, rows: 500 },
  { name: "large", sizeMax: 2 * 1024 * 1024, rows: 16 },
] as const;
/** No more fit into a row. */
export const FORMER_SETS_MAX = 50_000;

/** By the prefix of a ring: the row that was given out last. */
const positions = new WeakMap<StoreReader, Map<string, number>>();

const encode = (entries: readonly HistoryEntry[]): Uint8Array =>
  new TextEncoder().encode(JSON.stringify({ atMs: Date.now(), entries }));

export const canKeep = (entry: HistoryEntry): boolean =>
  !entry.isTooLarge && encode([entry]).length <= RINGS[1].sizeMax;

const outline = ({ sets, notes, resources, ...rest }: HistoryEntry): HistoryEntry => {
  return { ...rest, isTooLarge: true };
};

/** `writer` names the server and its thread. */
export function historyWrite(
  reader: StoreReader,
  writer: string,
  entries: readonly HistoryEntry[],
): Write {
  const whole = encode(entries);
  const value = whole.length > RINGS[1].sizeMax ? encode(entries.map(outline)) : whole;
  const ring = RINGS[value.length > RINGS[0].sizeMax ? 1 : 0];
  const prefix = `${writer} ${ring.name} `;
  const known = positions.get(reader) ?? new Map<string, number>();
  const last =
    known.get(prefix) ??
    Number(reader.newest(HISTORY_SCOPE, prefix)[0]?.key.slice(prefix.length) ?? 0);
  const next = (last + 1) % ring.rows;
  positions.set(reader, known.set(prefix, next));
  return { kind: "put", scope: HISTORY_SCOPE, key: prefix + next, value };
}

/** The latest first. Each is read when it is asked for. */
export function* readHistory(reader: StoreReader): Generator<PastChange> {
  const byVersion = Map.groupBy(reader.newest(HISTORY_SCOPE, ""), ({ version }) => version);
  for (const [version, keys] of byVersion) {
    const rows = keys.map((key) => reader.get(key)).filter((row) => row?.version === version);
    const entries = rows.flatMap((row) => {
      const { atMs, entries } = JSON.parse(new TextDecoder().decode(row!.value!));
      return entries.map((entry: HistoryEntry): PastChange => {
        return { ...entry, atMs, id: `${version}${entry.part ? `.${entry.part}` : ""}` };
      }) as PastChange[];
    });
    const changes = [...Map.groupBy(entries, ({ id }) => id).values()].map((all) =>
      all.reduce(joined),
    );
    yield* changes.sort((a, b) => (b.part ?? Infinity) - (a.part ?? Infinity));
  }
}

function joined(a: PastChange, b: PastChange): PastChange {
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
  const rows = writes
    .filter((write) => write.scope === scope)
    .flatMap((write): { key: string; value: Uint8Array | null }[] =>
      write.kind === "clear"
        ? reader.list(scope, write.prefix)
        : [{ key: write.key, value: reader.get(write)?.value ?? null }],
    );
  return rows.length === 0
    ? {}
    : { notes: rows.map(({ key, value }) => [key, value && textOf(value)]) };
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
