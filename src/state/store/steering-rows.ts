// SPDX-License-Identifier: Apache-2.0
/**
 * Stores the changes by API of steering resources (overrides), as JSON under the key of each
 * resource. They share one scope, which each change reads as a whole. So two changes that are valid
 * alone never add up to an invalid state.
 */

import {
  NO_OVERRIDES,
  type Override,
  type Overrides,
  resourceKeyFromText,
  resourceKinds,
} from "../../steering/resource/overlay/keys.ts";
import { RowMap } from "../../steering/resource/overlay/row-map.ts";
import { canonicalText, isMapping, writtenSections } from "../../steering/resource/written.ts";
import type { StoreReader } from "./reader.ts";
import type { Put, Row } from "./transaction.ts";

export const STEERING_SCOPE = "steering";
/** The prefix of the rows with copies of resources of the files that overrides depend on. */
export const COPY_PREFIX = "copy ";

export function readOverrides(reader: StoreReader): Overrides {
  return applySteeringRows(NO_OVERRIDES, readSteeringRows(reader));
}

/**
 * There may be a million rows, so they are read, and added to the overrides, in batches of this
 * size.
 */
const BATCH_ROWS = 4096;

export function* readSteeringRows(reader: StoreReader): Generator<Row> {
  for (let after = ""; ; ) {
    const rows = reader.list(STEERING_SCOPE, "", { after, limit: BATCH_ROWS });
    yield* rows;
    if (rows.length < BATCH_ROWS) return;
    after = rows.at(-1)!.key;
  }
}

/** Applies changed rows to the overrides. Rows that this release cannot read are left out. */
export function applySteeringRows(
  before: Overrides,
  changed: Iterable<Omit<Row, "version">>,
): Overrides {
  let rows = RowMap.from(before.rows);
  const batch = new Map<string, Override | undefined>();
  const parse = createParser();
  const copies = new Map(before.copies);

  for (const { key, value } of changed) {
    const isCopy = key.startsWith(COPY_PREFIX);
    const resourceKey = isCopy ? key.slice(COPY_PREFIX.length) : key;
    const kinds: readonly string[] = isCopy ? writtenSections : resourceKinds;
    const parsed =
      value === null || !kinds.includes(resourceKeyFromText(resourceKey).kind)
        ? null
        : parse(value);

    if (!isCopy)
      batch.set(resourceKey, isMapping(parsed) ? (parsed as unknown as Override) : undefined);
    else if (isMapping(parsed)) copies.set(resourceKey, parsed);
    else copies.delete(resourceKey);

    if (batch.size < BATCH_ROWS) continue;
    rows = rows.with(batch);
    batch.clear();
  }
  return { rows: rows.with(batch), copies };
}

/**
 * Returns a JSON parser with a cache, because most steered names have the same row as many others.
 */
function createParser(): (value: Uint8Array) => unknown {
  const decoder = new TextDecoder();
  const cache = new Map<string, unknown>();
  return (value) => {
    const text = decoder.decode(value);
    try {
      if (!cache.has(text)) cache.set(text, JSON.parse(text));
      return cache.get(text);
    } catch {
      return null;
    }
  };
}

export type { Put };

/**
 * Returns the writes that store `rows`, and make the copies equal to `copies`. Values that the
 * store already has are left out.
 */
export function planSteeringWrites(
  before: Overrides,
  rows: ReadonlyMap<string, Override | null>,
  copies: Overrides["copies"],
): Put[] {
  const writes: Put[] = [];
  const put = (key: string, old: unknown, next: unknown): void => {
    if (canonicalText(old) === canonicalText(next)) return;
    const value = next === null ? null : new TextEncoder().encode(JSON.stringify(next));
    writes.push({ kind: "put", scope: STEERING_SCOPE, key, value });
  };

  for (const [key, row] of rows) put(key, before.rows.get(key), row);
  for (const key of new Set([...before.copies.keys(), ...copies.keys()])) {
    put(COPY_PREFIX + key, before.copies.get(key), copies.get(key) ?? null);
  }
  return writes;
}
