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
} from "../resource/overlay/keys.ts";
import { canonicalText, isMapping, writtenSections } from "../resource/written.ts";
import type { StoreReader } from "./reader.ts";
import type { Row, Write } from "./transaction.ts";

export const STEERING_SCOPE = "steering";
const COPY = "copy ";

export function readOverrides(reader: StoreReader): Overrides {
  return withRows(NO_OVERRIDES, reader.list(STEERING_SCOPE));
}

/** Rows that this version cannot read are left out. */
export function withRows(before: Overrides, changed: readonly Omit<Row, "version">[]): Overrides {
  const rows = new Map(before.rows);
  const copies = new Map(before.copies);
  for (const { key, value } of changed) {
    const isCopy = key.startsWith(COPY);
    const text = isCopy ? key.slice(COPY.length) : key;
    const kinds: readonly string[] = isCopy ? writtenSections : resourceKinds;
    const found = value === null || !kinds.includes(keyOf(text).kind) ? null : parse(value);
    const list: Map<string, unknown> = isCopy ? copies : rows;
    if (isMapping(found)) list.set(text, found);
    else list.delete(text);
  }
  return { rows, copies };
}

function parse(value: Uint8Array): unknown {
  try {
    return JSON.parse(new TextDecoder().decode(value));
  } catch {
    return null;
  }
}

export type Put = Extract<Write, { readonly kind: "put" }>;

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
