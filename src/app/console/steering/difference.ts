// SPDX-License-Identifier: Apache-2.0
/**
 * Compares, merges and patches steering resources (pools, policies and so on) as plain values, in
 * the form that they have in azimuth.yaml.
 */

export type Mapping = Readonly<Record<string, unknown>>;

export function isMapping(value: unknown): value is Mapping {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** One value that differs. Undefined means that the key is missing on that side. */
export interface Difference {
  readonly path: readonly string[];
  readonly before: unknown;
  readonly after: unknown;
}

const readOwnKey = (value: Mapping, key: string): unknown =>
  Object.hasOwn(value, key) ? value[key] : undefined;

/**
 * Lists the differences of two values. Mappings are compared key by key, and everything else as a
 * whole.
 */
export function diffResourceValues(before: unknown, after: unknown): readonly Difference[] {
  if (!isMapping(before) || !isMapping(after))
    return isSame(before, after) ? [] : [{ path: [], before, after }];
  return [...new Set([...Object.keys(before), ...Object.keys(after)])].flatMap((key) =>
    diffResourceValues(readOwnKey(before, key), readOwnKey(after, key)).map((difference) => {
      return { ...difference, path: [key, ...difference.path] };
    }),
  );
}

function isSame(a: unknown, b: unknown): boolean {
  if (!Array.isArray(a) || !Array.isArray(b)) return a === b;
  return (
    a.length === b.length && a.every((element, i) => diffResourceValues(element, b[i]).length === 0)
  );
}

/** Returns a copy of `value` with `part` at `path`. An undefined `part` removes the key. */
export function withValueAtPath(value: unknown, path: readonly string[], part: unknown): unknown {
  const [key, ...rest] = path;
  if (key === undefined) return part;
  if (!isMapping(value) && part === undefined) return value;

  const entries = new Map(isMapping(value) ? Object.entries(value) : []);
  const next = withValueAtPath(entries.get(key), rest, part);
  if (next === undefined) entries.delete(key);
  else entries.set(key, next);
  return Object.fromEntries(entries);
}

/**
 * A three-way merge: applies the changes from `base` to `mine` to another writer's version. Null
 * means that the resource does not exist.
 */
export function mergeResourceValues(base: unknown, mine: unknown, theirs: unknown): unknown {
  if (!isMapping(theirs)) return mine;
  return diffResourceValues(base, mine).reduce<unknown>(
    (value, { path, after }) => withValueAtPath(value, path, after),
    theirs,
  );
}

/** Returns the JSON merge patch (RFC 7396) that turns `before` into `after`. */
export function buildMergePatch(before: Mapping, after: Mapping): unknown {
  return diffResourceValues(before, after).reduce<unknown>(
    (patch, difference) => withValueAtPath(patch, difference.path, difference.after ?? null),
    {},
  );
}

/** Formats a value on one line, such as `www, backup`. */
export function valueText(value: unknown, isInner = false): string {
  if (typeof value !== "object" || value === null) return String(value);
  const parts = Array.isArray(value)
    ? value.map((element) => valueText(element, true))
    : Object.entries(value).map(([key, field]) => `${key}: ${valueText(field, true)}`);
  const text = parts.join(", ");
  if (!isInner) return text || "empty";
  return Array.isArray(value) ? `[${text}]` : `{ ${text} }`;
}

const PATH_SEGMENT = /"(?:[^"\\]|\\.)*"|[^.[\]]+/g;

/**
 * The API names a field by its path in azimuth.yaml, but forms name it by its path inside the
 * resource. This converts the first to the second. It returns "" for the resource itself, and null
 * for a field of another resource.
 */
export function findFieldInResource(kind: string, id: string, field: string): string | null {
  const segments = (field.match(PATH_SEGMENT) ?? []).map((segment) =>
    segment[0] === '"' ? segment.slice(1, -1) : segment,
  );
  if (segments[0] === "changes") return segments.slice(2).join(".");
  if (kind === "names") return segments[2] === "steer" ? segments.slice(4).join(".") : null;

  const [pool, endpoint] = id.split("/");
  const path = kind === "endpoints" ? ["pools", pool, "endpoints", endpoint] : [kind, id];
  return path.every((segment, i) => segment === segments[i])
    ? segments.slice(path.length).join(".")
    : null;
}
