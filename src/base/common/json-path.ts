// SPDX-License-Identifier: Apache-2.0
/** Finds a field in parsed JSON, for loads and for probes. */

/** `connections.active`, `pools.0.busy`. A key may have dots itself; the longest one counts. */
export function atPath(value: unknown, path: string): unknown {
  if (typeof value !== "object" || value === null) return undefined;
  for (let end = path.length; end > 0; end = path.lastIndexOf(".", end - 1)) {
    const key = path.slice(0, end);
    if (!Object.hasOwn(value, key)) continue;
    const found = (value as Readonly<Record<string, unknown>>)[key];
    const inner = end === path.length ? found : atPath(found, path.slice(end + 1));
    if (inner !== undefined) return inner;
  }
  return undefined;
}
