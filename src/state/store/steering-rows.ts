// SPDX-License-Identifier: Apache-2.0
/**
 * The rows of steering resources: JSON under the key of each resource. They share one scope, which each
 * change reads as a whole. So two changes that are valid by themselves never add up to an invalid state.
 */

import {
  keyOf,
  NO_OVERRIDES,
  type Override,
  type Overrides,
  resourceKinds,
} from "../../steering/resource/overlay/keys.ts";
import { RowMap } from "../../steering/resource/overlay/row-map.ts";
import { canonicalText, isMapping, writtenSections } from "../../steering/resource/written.ts";
import type { StoreReader } from "./reader.ts";
import type { Put, Row } from "./transaction.ts";

export const STEERING_SCOPE = "steering";
const COPY = "copy ";

export function readOverrides(reader: StoreReader): Overrides {
  return withRows(NO_OVERRIDES, steeringRows(reader));
}

/** Rows that are read, and added to the overrides, at a time: there may be a million. */
const PART_ROWS = 4096;

export function* steeringRows(reader: StoreReader): Generator<Row> {
  for (let after = ""; ; ) {
    const rows = reader.list(STEERING_SCOPE, "", { after, limit: PART_ROWS });
    yield* rows;
    if (rows.length < PART_ROWS) return;
    after = rows.at(-1)!.key;
  }
}

/** Rows that this version cannot read are left out. */
export function withRows(before: Overrides, changed: Iterable<Omit<Row, "version">>): Overrides {
  let rows = RowMap.from(before.rows);
  const part = new Map<string, Override | undefined>();
  const parse = createParser();
  const copies = new Map(before.copies);
  for (const { key, value } of changed) {
    const isCopy = key.startsWith(COPY);
    const text = isCopy ? key.slice(COPY.length) : key;
    const kinds: readonly string[] = isCopy ? writtenSections : resourceKinds;
    const found = value === null || !kinds.includes(keyOf(text).kind) ? null : parse(value);
    if (!isCopy) part.set(text, isMapping(found) ? (found as unknown as Override) : undefined);
    else if (isMapping(found)) copies.set(text, found);
    else copies.delete(text);
    if (part.size < PART_ROWS) continue;
    rows = rows.with(part);
    part.clear();
  }
  return { rows: rows.with(part), copies };
}

/** Most steered names have the same row as many others. */
function createParser(): (value: Uint8Array) => unknown {
  const decoder = new TextDecoder();
  const known = new Map<string, unknown>();
  return (value) => {
    const text = decoder.decode(value);
    try {
      if (!known.has(text)) known.set(text, JSON.parse(text));
      return known.get(text);
    } catch {
      return null;
    }
  };
}

export type { Put };

/** Puts `rows`, and makes the copies equal to `copies`. Leaves out what the store has already. */
export function steeringWrites(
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
    put(COPY + key, before.copies.get(key), copies.get(key) ?? null);
  }
  return writes;
}
