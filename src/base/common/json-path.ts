// SPDX-License-Identifier: Apache-2.0
/**
 * Finds a field in parsed JSON by a path with dots. Load reports and probes use it to read the
 * replies of endpoints.
 */

/**
 * Returns the value at a path such as `connections.active` or `pools.0.busy`, or undefined. A key
 * may itself contain dots; the longest matching key is tried first.
 */
export function findAtJsonPath(value: unknown, path: string): unknown {
  if (typeof value !== "object" || value === null) return undefined;

  for (let end = path.length; end > 0; end = path.lastIndexOf(".", end - 1)) {
    const key = path.slice(0, end);
    if (!Object.hasOwn(value, key)) continue;
    const child = (value as Readonly<Record<string, unknown>>)[key];
    const inner = end === path.length ? child : findAtJsonPath(child, path.slice(end + 1));
    if (inner !== undefined) return inner;
  }
  return undefined;
}
