// SPDX-License-Identifier: Apache-2.0
/**
 * Paths into the operator's configuration, and the places in the text that they lead to.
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
 * Where a path stands. A path that leads nowhere stands where its nearest ancestor does. With `key`
 * the place is that of the key and not of its value.
 */
export type PlaceOf = (path: Path, part?: "key") => Place;

/** Finds places by a function that is made when the first one is needed. */
export function placesWhenAsked(make: () => PlaceOf): PlaceOf {
  let placeOf: PlaceOf | null = null;
  return (path, part) => (placeOf ??= make())(path, part);
}

/** For input without lines: every path stands for the whole of `file`. */
export function placeNowhere(file: string): PlaceOf {
  const place = { file, line: 0, column: 0 };
  return () => place;
}

/** `pools.www.probes[0]`: a path for people. A key that is no plain word is quoted. */
export function pathText(path: Path): string {
  let text = "";
  for (const step of path) {
    if (typeof step === "number") text += `[${step}]`;
    else if (/^[\w/@*-]+$/.test(step)) text += text === "" ? step : `.${step}`;
    else text += text === "" ? JSON.stringify(step) : `.${JSON.stringify(step)}`;
  }
  return text;
}

/** The value that `path` leads to in plain data; undefined if it leads nowhere. */
export function valueAt(value: unknown, path: Path): unknown {
  let at = value;
  for (const step of path) {
    if (typeof at !== "object" || at === null) return undefined;
    if (at instanceof SortedMap) at = at.get(String(step));
    else if (Object.hasOwn(at, step)) at = (at as Record<string | number, unknown>)[step];
    else return undefined;
  }
  return at;
}
