// SPDX-License-Identifier: Apache-2.0
/**
 * Defines paths into the operator's configuration, such as `pools.www.probes[0]`, and how they are
 * mapped to *places*: file, line and column.
 *
 * Values do not contain places, because they are compared, hashed and sent between threads, and a
 * new comment above must not change them. A check reports the path of an error instead, and the
 * loader of the text finds its place. The same checks work for the API, whose input has no lines.
 */
import type { Place } from "../../base/common/faults.ts";
import { SortedMap } from "../../base/common/sorted-map.ts";

/** Keys and list indices from the top of the document: `["pools", "www", "probes", 0]`. */
export type Path = readonly (string | number)[];

/**
 * Returns the place of a path. A path that does not exist gets that of its nearest ancestor. With
 * `key`, it is the place of the key and not of its value.
 */
export type PlaceOf = (path: Path, part?: "key") => Place;

/** A `PlaceOf` that is created only when the first place is needed. */
export function createLazyPlaceOf(make: () => PlaceOf): PlaceOf {
  let placeOf: PlaceOf | null = null;
  return (path, part) => (placeOf ??= make())(path, part);
}

/** For input without lines: every path is mapped to `file` as a whole. */
export function placeNowhere(file: string): PlaceOf {
  const place = { file, line: 0, column: 0 };
  return () => place;
}

/**
 * Formats a path for a message, as in `pools.www.probes[0]`. A key that is not a plain word is
 * quoted.
 */
export function pathText(path: Path): string {
  let text = "";
  for (const step of path) {
    if (typeof step === "number") text += `[${step}]`;
    else if (/^[\w/@*-]+$/.test(step)) text += text === "" ? step : `.${step}`;
    else text += text === "" ? JSON.stringify(step) : `.${JSON.stringify(step)}`;
  }
  return text;
}

/** Returns the value at `path` in plain data, or undefined if there is none. */
export function valueAt(value: unknown, path: Path): unknown {
  let current = value;
  for (const step of path) {
    if (typeof current !== "object" || current === null) return undefined;
    if (current instanceof SortedMap) current = current.get(String(step));
    else if (Object.hasOwn(current, step))
      current = (current as Record<string | number, unknown>)[step];
    else return undefined;
  }
  return current;
}
