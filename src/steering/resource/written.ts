// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the steering resources in their *written* form, as in azimuth.yaml, and has helpers for
 * such values. The API shows and changes this form, and decoded values cannot be turned back into
 * it. Resources are kept as JSON text, which takes little memory.
 */
import { compareByCodeUnits } from "./decode/decode-rows.ts";
import type { WrittenRow } from "./types.ts";

export const writtenSections = ["pops", "probes", "maps", "pools", "policies"] as const;
export type WrittenSection = (typeof writtenSections)[number];

/** Extracts the rows of a valid configuration, or of a part of one, sorted by id. */
export function extractWrittenRows(raw: Readonly<Record<string, unknown>>): readonly WrittenRow[] {
  const rows = writtenSections.flatMap((section) =>
    Object.entries(raw[section] ?? {}).map(([id, value]) => {
      return { id: `${section}/${id}`, text: JSON.stringify(value) };
    }),
  );
  return rows.sort((a, b) => compareByCodeUnits(a.id, b.id));
}

const texts = new WeakMap<object, string>();

/** JSON that does not depend on the order of keys; "" for no value. */
export function canonicalText(value: unknown): string {
  if (value === undefined || value === null) return "";
  if (typeof value !== "object") return JSON.stringify(value);
  const text = texts.get(value) ?? JSON.stringify(value, sortKeys);
  texts.set(value, text);
  return text;
}

function sortKeys(_key: string, value: unknown): unknown {
  if (!isMapping(value)) return value;
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => compareByCodeUnits(a, b)));
}

export type Written = Readonly<Record<string, unknown>>;

export function isMapping(value: unknown): value is Written {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** JSON merge patch (RFC 7396): mappings are merged, null removes a key, all else replaces. */
export function mergePatch(value: unknown, patch: unknown): unknown {
  if (!isMapping(patch)) return patch;
  const merged = new Map(isMapping(value) ? Object.entries(value) : []);
  for (const [key, part] of Object.entries(patch)) {
    if (part === null) merged.delete(key);
    else merged.set(key, mergePatch(merged.get(key), part));
  }
  return Object.fromEntries(merged);
}

/** The map that is added when there are policies but no map. */
export const BUILTIN_MAP = { id: "world", value: { database: "builtin" } } as const;

/** Adds BUILTIN_MAP if there are policies but no maps, so that the section `maps` is optional. */
export function withDefaultMap(raw: Written): Written {
  const isEmpty = (name: string): boolean => Object.keys(raw[name] ?? {}).length === 0;
  const hasNoMaps = isEmpty("maps") && isMapping(raw["maps"] ?? {});
  return hasNoMaps && !isEmpty("policies")
    ? { ...raw, maps: { [BUILTIN_MAP.id]: { ...BUILTIN_MAP.value } } }
    : raw;
}
