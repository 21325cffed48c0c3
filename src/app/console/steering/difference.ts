// SPDX-License-Identifier: Apache-2.0
/** Compares and merges resources in their written form. */

export type Mapping = Readonly<Record<string, unknown>>;

export function isMapping(value: unknown): value is Mapping {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Undefined stands for a key that is not there. */
export interface Difference {
  readonly path: readonly string[];
  readonly before: unknown;
  readonly after: unknown;
}

const own = (value: Mapping, key: string): unknown =>
  Object.hasOwn(value, key) ? value[key] : undefined;

/** Mappings are compared key by key, and everything else as a whole. */
export function differences(before: unknown, after: unknown): readonly Difference[] {
  if (!isMapping(before) || !isMapping(after))
    return isSame(before, after) ? [] : [{ path: [], before, after }];
  return [...new Set([...Object.keys(before), ...Object.keys(after)])].flatMap((key) =>
    differences(own(before, key), own(after, key)).map((one) => {
      return { ...one, path: [key, ...one.path] };
    }),
  );
}

function isSame(a: unknown, b: unknown): boolean {
  if (!Array.isArray(a) || !Array.isArray(b)) return a === b;
  return a.length === b.length && a.every((one, i) => differences(one, b[i]).length === 0);
}

/** A copy with `part` at a path; undefined removes the key. */
export function withPart(value: unknown, path: readonly string[], part: unknown): unknown {
  const [key, ...rest] = path;
  if (key === undefined) return part;
  if (!isMapping(value) && part === undefined) return value;
  const entries = new Map(isMapping(value) ? Object.entries(value) : []);
  const next = withPart(entries.get(key), rest, part);
  if (next === undefined) entries.delete(key);
  else entries.set(key, next);
  return Object.fromEntries(entries);
}

/** The version of another writer, with what `mine` has changed in `base`. Null is no resource. */
export function merged(base: unknown, mine: unknown, theirs: unknown): unknown {
  if (!isMapping(theirs)) return mine;
  return differences(base, mine).reduce<unknown>(
    (value, { path, after }) => withPart(value, path, after),
    theirs,
  );
}

/** The JSON merge patch (RFC 7396) from one to the other. */
export function patchOf(before: Mapping, after: Mapping): unknown {
  return differences(before, after).reduce<unknown>(
    (patch, one) => withPart(patch, one.path, one.after ?? null),
    {},
  );
}

/** On one line: `www, backup`. */
export function valueText(value: unknown, isInner = false): string {
  if (typeof value !== "object" || value === null) return String(value);
  const parts = Array.isArray(value)
    ? value.map((one) => valueText(one, true))
    : Object.entries(value).map(([key, one]) => `${key}: ${valueText(one, true)}`);
  const text = parts.join(", ");
  if (!isInner) return text || "empty";
  return Array.isArray(value) ? `[${text}]` : `{ ${text} }`;
}

const STEP = /"(?:[^"\\]|\\.)*"|[^.[\]]+/g;

/**
 * The API names a field by its path in azimuth.yaml. This gives its path inside a resource, as forms
 * name their fields: "" for the resource itself, and null for a field of another one.
 */
export function fieldIn(kind: string, id: string, field: string): string | null {
  const steps = (field.match(STEP) ?? []).map((one) => (one[0] === '"' ? one.slice(1, -1) : one));
  if (steps[0] === "changes") return steps.slice(2).join(".");
  if (kind === "names") return steps[2] === "steer" ? steps.slice(4).join(".") : null;
  const [pool, endpoint] = id.split("/");
  const path = kind === "endpoints" ? ["pools", pool, "endpoints", endpoint] : [kind, id];
  return path.every((one, i) => one === steps[i]) ? steps.slice(path.length).join(".") : null;
}
