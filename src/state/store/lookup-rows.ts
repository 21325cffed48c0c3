// SPDX-License-Identifier: Apache-2.0
/**
 * The rows of lookups: a head for each, and one row for each of its targets, all JSON.
 *
 * The rows of targets are numbered, and free numbers are used again. The store remembers deleted rows
 * for long, so keys made of ids would pile up where targets come and go.
 *
 * Invariant
 *   L1  Each change of a lookup puts its head, so two writers conflict and never mix their rows.
 */
import { sameValue } from "../../base/common/same-value.ts";
import {
  foundOf,
  type LookupState,
  lookupKey,
  sourceOfKey,
} from "../../steering/discovery/lookups.ts";
import type { FindLookup, Found, Target } from "../../steering/discovery/types.ts";
import type { StoreReader } from "./reader.ts";
import type { Row, Write } from "./transaction.ts";

export const LOOKUP_SCOPE = "lookups";
const FORMAT = 1;
const SLOT_MARK = "\t";
const PAGE_ROWS = 4096;

export interface Writer {
  /** Name of the server. */
  readonly by: string;
  /** It looks up in the place of the leader, which cannot. */
  readonly isStandIn?: true | undefined;
  /** UNIX time in milliseconds. */
  readonly atMs: number;
}

export interface StoredLookup {
  state: LookupState;
  writer: Writer;
  /** A later version has written it: it is neither read nor changed. */
  isForeign: boolean;
  readonly targets: Map<string, Target>;
  /** Numbers of rows by id, and the other way. */
  readonly slots: Map<string, number>;
  readonly ids: Map<number, string>;
}

/** A copy of the rows in memory. */
export interface LookupBook {
  readonly lookups: ReadonlyMap<string, Readonly<StoredLookup>>;
  /** Returns the ids of changed targets, by the keys of the changed lookups. */
  take(rows: Iterable<Omit<Row, "version">>): Map<string, string[]>;
  /** The lookup if it has an answer. A source that was edited has the targets of its earlier form until then. */
  answered(key: string): Readonly<StoredLookup> | null;
  /** Another form of its source has been written after it, as before a rollback. */
  isOutdated(key: string): boolean;
  readonly find: FindLookup;
}

export function readLookups(reader: StoreReader): LookupBook {
  const book = createLookupBook();
  for (let after = ""; ; ) {
    const rows = reader.list(LOOKUP_SCOPE, "", { after, limit: PAGE_ROWS });
    book.take(rows);
    if (rows.length < PAGE_ROWS) return book;
    after = rows.at(-1)!.key;
  }
}

export function createLookupBook(): LookupBook {
  const lookups = new Map<string, StoredLookup>();
  const bySource = new Map<string | null, Set<string>>();
  const founds = new Map<StoredLookup, Found | null>();
  const entryOf = (key: string): StoredLookup => {
    const source = sourceOfKey(key);
    if (source !== null) bySource.set(source, (bySource.get(source) ?? new Set<string>()).add(key));
    if (!lookups.has(key)) lookups.set(key, emptyLookup());
    return lookups.get(key)!;
  };
  const isUsable = (one?: StoredLookup): one is StoredLookup =>
    one?.state.isAnswered === true && !one.isForeign;
  const latestForm = (key: string): StoredLookup | null => {
    const forms = [...(bySource.get(sourceOfKey(key)) ?? [])].sort().map((k) => lookups.get(k));
    return forms.filter(isUsable).sort((a, b) => b.writer.atMs - a.writer.atMs)[0] ?? null;
  };
  const answered = (key: string): StoredLookup | null => {
    const own = lookups.get(key);
    return isUsable(own) ? own : latestForm(key);
  };
  return {
    lookups,
    answered,
    isOutdated: (key) => sourceOfKey(key) !== null && answered(key) !== latestForm(key),
    take(rows) {
      const changed = new Map<string, string[]>();
      for (const row of rows) {
        const [key, slot] = row.key.split(SLOT_MARK) as [string, string?];
        const entry = entryOf(key);
        if (!changed.has(key)) changed.set(key, []);
        if (slot === undefined) takeHead(entry, row.value);
        else changed.get(key)!.push(...takeTarget(entry, Number(slot), row.value));
      }
      for (const key of changed.keys()) {
        const entry = lookups.get(key)!;
        founds.delete(entry);
        if (entry.writer !== NOBODY || entry.isForeign || entry.ids.size > 0) continue;
        lookups.delete(key);
        bySource.get(sourceOfKey(key))?.delete(key);
      }
      return changed;
    },
    find(lookup) {
      const entry = answered(lookupKey(lookup));
      if (entry !== null && !founds.has(entry)) founds.set(entry, foundOf(entry));
      return entry && founds.get(entry)!;
    },
  };
}

const NOBODY: Writer = { by: "", atMs: 0 };

function emptyLookup(): StoredLookup {
  const head = { state: { isAnswered: false, facts: {} }, writer: NOBODY, isForeign: false };
  return { ...head, targets: new Map(), slots: new Map(), ids: new Map() };
}

type Head = Pick<StoredLookup, "state" | "writer"> & { readonly format: number };

function takeHead(entry: StoredLookup, value: Uint8Array | null): void {
  const head = parse(value) as Partial<Head> | null;
  const { state, writer } = head?.format === FORMAT ? (head as Head) : emptyLookup();
  Object.assign(entry, { state, writer, isForeign: value !== null && head?.format !== FORMAT });
}

/** Returns the ids that have changed. */
function takeTarget(entry: StoredLookup, slot: number, value: Uint8Array | null): string[] {
  const { targets, slots, ids } = entry;
  const target = parse(value) as Target | null;
  const old = ids.get(slot);
  ids.delete(slot);
  // It may have got another row in the same series of changes.
  if (old !== undefined && slots.get(old) === slot) {
    targets.delete(old);
    slots.delete(old);
  }
  const changed = old === undefined ? [] : [old];
  if (typeof target?.id !== "string") return changed;
  targets.set(target.id, target);
  slots.set(target.id, slot);
  ids.set(slot, target.id);
  return [...changed, target.id];
}

const decoder = new TextDecoder();
const encoder = new TextEncoder();

function parse(value: Uint8Array | null): unknown {
  try {
    return value && JSON.parse(decoder.decode(value));
  } catch {
    return null;
  }
}

function put(key: string, value: unknown): Write {
  const octets = value === null ? null : encoder.encode(JSON.stringify(value));
  return { kind: "put", scope: LOOKUP_SCOPE, key, value: octets };
}

export function headWrite(key: string, state: LookupState, writer: Writer): Write {
  return put(key, { format: FORMAT, state, writer } satisfies Head);
}

/**
 * At most `limit` writes that bring the rows of targets nearer to `targets`. Removes from `changed` the
 * ids that need none. New targets come first, so the list is never shorter than both versions.
 */
export function targetWrites(
  key: string,
  stored: Readonly<StoredLookup> = emptyLookup(),
  { targets, changed }: { targets: ReadonlyMap<string, Target>; changed: Set<string> },
  limit: number,
): Write[] {
  const puts: Target[] = [];
  const freed: number[] = [];
  for (const id of changed) {
    const target = targets.get(id);
    if (sameValue(target, stored.targets.get(id))) changed.delete(id);
    else if (target === undefined) freed.push(stored.slots.get(id)!);
    else puts.push(target);
  }
  let next = -1;
  const unused = (): number => {
    do next += 1;
    while (stored.ids.has(next));
    return next;
  };
  const row = (slot: number, target: Target | null) => put(key + SLOT_MARK + slot, target);
  const writes = puts
    .slice(0, limit)
    .map((target) => row(stored.slots.get(target.id) ?? freed.pop() ?? unused(), target));
  return [...writes, ...freed.slice(0, limit - writes.length).map((slot) => row(slot, null))];
}

export function removalWrites(key: string): Write[] {
  return [put(key, null), { kind: "clear", scope: LOOKUP_SCOPE, prefix: key + SLOT_MARK }];
}
