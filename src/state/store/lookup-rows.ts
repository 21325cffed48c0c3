// SPDX-License-Identifier: Apache-2.0
/**
 * Stores the results of lookups, which find the addresses of endpoints by a host name or from a
 * discovery source. Each lookup has a head row with its state, and one row for each target that it
 * has found, all in JSON.
 *
 * The rows of targets are numbered by "slots", and free slots are reused. The store remembers
 * deleted rows for a long time, so keys made of ids would pile up where targets come and go.
 *
 * Invariant
 *   L1  Each change of a lookup puts its head, so two writers conflict and never mix their rows.
 */
import { sameValue } from "../../base/common/same-value.ts";
import {
  type LookupState,
  lookupKey,
  snapshotLookup,
  sourceIdFromLookupKey,
} from "../../steering/discovery/lookups.ts";
import type { FindLookup, Found, Target } from "../../steering/discovery/types.ts";
import type { StoreReader } from "./reader.ts";
import type { Row, Write } from "./transaction.ts";

export const LOOKUP_SCOPE = "lookups";
const FORMAT = 1;
/** The key of a target's row is that of its lookup, this mark, and the slot. */
const SLOT_MARK = "\t";
const PAGE_ROWS = 4096;

/** The server that has written a lookup. */
export interface Writer {
  /** Name of the server. */
  readonly by: string;
  /** The server does the lookup instead of the leader, which cannot. */
  readonly isStandIn?: true | undefined;
  /** UNIX time in milliseconds. */
  readonly atMs: number;
}

export interface StoredLookup {
  state: LookupState;
  writer: Writer;
  /** A later release has written it, so it is neither read nor changed. */
  isForeign: boolean;
  readonly targets: Map<string, Target>;
  /** The slot of each target by its id. `ids` is the reverse. */
  readonly slots: Map<string, number>;
  readonly ids: Map<number, string>;
}

/** A copy of the rows in memory. */
export interface LookupBook {
  readonly lookups: ReadonlyMap<string, Readonly<StoredLookup>>;
  /** Applies changed rows. Returns the ids of the changed targets, by the key of their lookup. */
  take(rows: Iterable<Omit<Row, "version">>): Map<string, string[]>;
  /**
   * Returns the lookup if it has a result. Until an edited source has one, the result of its latest
   * earlier definition is used.
   */
  answered(key: string): Readonly<StoredLookup> | null;
  /**
   * Whether another definition of the lookup's source has been written after it, as happens before
   * a rollback.
   */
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
  const keysBySource = new Map<string | null, Set<string>>();
  const resultCache = new Map<StoredLookup, Found | null>();

  const getOrCreate = (key: string): StoredLookup => {
    const source = sourceIdFromLookupKey(key);
    if (source !== null)
      keysBySource.set(source, (keysBySource.get(source) ?? new Set<string>()).add(key));
    if (!lookups.has(key)) lookups.set(key, emptyLookup());
    return lookups.get(key)!;
  };

  const isUsable = (lookup?: StoredLookup): lookup is StoredLookup =>
    lookup?.state.isAnswered === true && !lookup.isForeign;
  // Each definition of a source has its own lookup key. This finds the usable one that was written
  // last.
  const findLatestOfSource = (key: string): StoredLookup | null => {
    const sourceLookups = [...(keysBySource.get(sourceIdFromLookupKey(key)) ?? [])]
      .sort()
      .map((otherKey) => lookups.get(otherKey));
    return sourceLookups.filter(isUsable).sort((a, b) => b.writer.atMs - a.writer.atMs)[0] ?? null;
  };
  const findAnswered = (key: string): StoredLookup | null => {
    const exact = lookups.get(key);
    return isUsable(exact) ? exact : findLatestOfSource(key);
  };

  return {
    lookups,
    answered: findAnswered,
    isOutdated: (key) =>
      sourceIdFromLookupKey(key) !== null && findAnswered(key) !== findLatestOfSource(key),
    take(rows) {
      const changed = new Map<string, string[]>();
      for (const row of rows) {
        const [key, slot] = row.key.split(SLOT_MARK) as [string, string?];
        const entry = getOrCreate(key);
        if (!changed.has(key)) changed.set(key, []);
        if (slot === undefined) applyHeadRow(entry, row.value);
        else changed.get(key)!.push(...applyTargetRow(entry, Number(slot), row.value));
      }

      for (const key of changed.keys()) {
        const entry = lookups.get(key)!;
        resultCache.delete(entry);
        if (entry.writer !== NO_WRITER || entry.isForeign || entry.ids.size > 0) continue;
        lookups.delete(key);
        keysBySource.get(sourceIdFromLookupKey(key))?.delete(key);
      }
      return changed;
    },
    find(lookup) {
      const entry = findAnswered(lookupKey(lookup));
      if (entry !== null && !resultCache.has(entry)) resultCache.set(entry, snapshotLookup(entry));
      return entry && resultCache.get(entry)!;
    },
  };
}

const NO_WRITER: Writer = { by: "", atMs: 0 };

function emptyLookup(): StoredLookup {
  const head = { state: { isAnswered: false, facts: {} }, writer: NO_WRITER, isForeign: false };
  return { ...head, targets: new Map(), slots: new Map(), ids: new Map() };
}

type Head = Pick<StoredLookup, "state" | "writer"> & { readonly format: number };

function applyHeadRow(entry: StoredLookup, value: Uint8Array | null): void {
  const head = parseJsonOrNull(value) as Partial<Head> | null;
  const { state, writer } = head?.format === FORMAT ? (head as Head) : emptyLookup();
  Object.assign(entry, { state, writer, isForeign: value !== null && head?.format !== FORMAT });
}

/** Applies the row of one slot, and returns the ids of the targets that have changed. */
function applyTargetRow(entry: StoredLookup, slot: number, value: Uint8Array | null): string[] {
  const { targets, slots, ids } = entry;
  const target = parseJsonOrNull(value) as Target | null;

  const oldId = ids.get(slot);
  ids.delete(slot);
  // The old target may have moved to another slot in the same series of changes.
  if (oldId !== undefined && slots.get(oldId) === slot) {
    targets.delete(oldId);
    slots.delete(oldId);
  }

  const changed = oldId === undefined ? [] : [oldId];
  if (typeof target?.id !== "string") return changed;
  targets.set(target.id, target);
  slots.set(target.id, slot);
  ids.set(slot, target.id);
  return [...changed, target.id];
}

const decoder = new TextDecoder();
const encoder = new TextEncoder();

function parseJsonOrNull(value: Uint8Array | null): unknown {
  try {
    return value && JSON.parse(decoder.decode(value));
  } catch {
    return null;
  }
}

function putJson(key: string, value: unknown): Write {
  const octets = value === null ? null : encoder.encode(JSON.stringify(value));
  return { kind: "put", scope: LOOKUP_SCOPE, key, value: octets };
}

export function putLookupHead(key: string, state: LookupState, writer: Writer): Write {
  return putJson(key, { format: FORMAT, state, writer } satisfies Head);
}

/**
 * Returns at most `limit` writes that bring the rows of targets closer to `targets`. Ids that need
 * no write are removed from `changed`. New targets are written first, so the stored list is never
 * shorter than both versions.
 */
export function planTargetWrites(
  key: string,
  stored: Readonly<StoredLookup> = emptyLookup(),
  { targets, changed }: { targets: ReadonlyMap<string, Target>; changed: Set<string> },
  limit: number,
): Write[] {
  const puts: Target[] = [];
  const freedSlots: number[] = [];
  for (const id of changed) {
    const target = targets.get(id);
    if (sameValue(target, stored.targets.get(id))) changed.delete(id);
    else if (target === undefined) freedSlots.push(stored.slots.get(id)!);
    else puts.push(target);
  }

  let lastSlot = -1;
  const takeUnusedSlot = (): number => {
    do lastSlot += 1;
    while (stored.ids.has(lastSlot));
    return lastSlot;
  };

  const putSlot = (slot: number, target: Target | null) => putJson(key + SLOT_MARK + slot, target);
  // A target keeps its slot. A new one takes the slot of a removed target, or else the lowest
  // unused one. Freed slots that are left over are deleted.
  const writes = puts
    .slice(0, limit)
    .map((target) =>
      putSlot(stored.slots.get(target.id) ?? freedSlots.pop() ?? takeUnusedSlot(), target),
    );
  return [
    ...writes,
    ...freedSlots.slice(0, limit - writes.length).map((slot) => putSlot(slot, null)),
  ];
}

export function writesOfRemovedLookup(key: string): Write[] {
  return [putJson(key, null), { kind: "clear", scope: LOOKUP_SCOPE, prefix: key + SLOT_MARK }];
}
