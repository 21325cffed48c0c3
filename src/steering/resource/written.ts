// SPDX-License-Identifier: Apache-2.0
/**
 * The steering resources as the operator has written them. The API shows and changes this form, and
 * decoded values cannot be turned back into it. They are kept as JSON, which takes little memory.
 */
import { byCode } from "./decode/decode-rows.ts";
import type { WrittenRow } from "./types.ts";

export const writtenSections = ["pops", "probes", "maps", "pools", "policies"] as const;
export type WrittenSection = (typeof writtenSections)[number];

/** The rows of a configuration without errors, or of a part of one. */
export function writtenRows(raw: Readonly<Record<string, unknown>>): readonly WrittenRow[] {
  const rows = writtenSections.flatMap((section) =>
    Object.entries(raw[section] ?? {}).map(([id, value]) => {
      return { id: `${section}/${id}`, text: JSON.stringify(value) };
    }),
  );
  return rows.sort((a, b) => byCode(a.id, b.id));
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
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => byCode(a, b)));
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

/** Is added when a policy needs a map and there is none. */
export const BUILTIN_MAP = { id: "world", value: { database: "builtin" } } as const;

/** Policies need no section `maps`. */
export function withDefaultMap(raw: Written): Written {
  const isEmpty = (name: string): boolean => Object.keys(raw[name] ?? {}).length === 0;
  const isAbsent = isEmpty("maps") && isMapping(raw["maps"] ?? {});
  return isAbsent && !isEmpty("policies")
    ? { ...raw, maps: { [BUILTIN_MAP.id]: { ...BUILTIN_MAP.value } } }
    : raw;
}
