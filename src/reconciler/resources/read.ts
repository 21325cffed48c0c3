// SPDX-License-Identifier: Apache-2.0
/**
 * Reads steering resources for the API: their served values, and whether each comes from the files
 * or from a change by API.
 */

import { entriesOf, type PackedMap } from "../../base/common/packed-map.ts";
import { digestTag } from "../../runtime/http/condition.ts";
import { isSame } from "../../state/merge/fields.ts";
import type { Merged } from "../../state/merge/steering/merge.ts";
import { findZoneByApex } from "../../steering/resource/changes.ts";
import { compareByCodeUnits } from "../../steering/resource/decode/decode-rows.ts";
import {
  isChange,
  keyText,
  type ResourceKey,
  type ResourceKind,
  resourceKeyFromText,
  toWholeResourceKey,
} from "../../steering/resource/overlay/keys.ts";
import { RowMap } from "../../steering/resource/overlay/row-map.ts";
import { findValueInView, readWrittenEndpoints } from "../../steering/resource/overlay/view.ts";
import { toPackedNames } from "../../steering/resource/steered-names.ts";
import { canonicalText } from "../../steering/resource/written.ts";
import type { Resource } from "./types.ts";

/** `files` is the view of the files, and `view` the served one. `rows` has the overrides that are served. */
export type Readable = Pick<Merged, "files" | "view" | "rows" | "held" | "suspended">;

export const computeResourceEtag = (value: unknown): string => digestTag(canonicalText(value));

/** Returns a resource as the API shows it. Its value is null if it does not exist. */
export function readResource(merged: Readable, { kind, parent, id }: ResourceKey): Resource {
  const key = { kind, parent, id };
  const value = findValueInView(merged.view, key);
  const { note } = merged.rows.get(keyText(key)) ?? {};
  const { reason: problem } = merged.suspended.get(keyText(key)) ?? {};
  const source = determineSource(merged, key);
  const remarks = { ...(note !== undefined && { note }), ...(problem && { problem }) };
  return { kind, parent, id, value, source, etag: computeResourceEtag(value), ...remarks };
}

export function differsFromFiles(merged: Readable, key: ResourceKey): boolean {
  return determineSource(merged, key) !== "file" || merged.suspended.has(keyText(key));
}

/** A pool comes from the API even if only one of its endpoints differs from the files. */
function determineSource(
  { files, view, rows, held }: Readable,
  key: ResourceKey,
): Resource["source"] {
  if (held.has(keyText(toWholeResourceKey(key)))) return "held";
  const isChangedPool =
    key.kind === "pools" && !isSame(findValueInView(view, key), findValueInView(files, key));
  const row = rows.get(keyText(key));
  return (row !== undefined && isChange(row)) || isChangedPool ? "api" : "file";
}

/**
 * Yields the keys of one kind in sorted order. They include resources that were deleted through the
 * API, and those whose change is not served.
 */
export function* listResourceKeys(
  merged: Readable,
  kind: ResourceKind,
  parent?: string,
): Generator<ResourceKey> {
  if (kind === "names") {
    // The "" starts at the first name of the zone.
    for (const listZoneKeys of listSteeredNamesByZone(merged, false, parent))
      yield* listZoneKeys("");
    return;
  }

  // `rows.others` has the rows of all kinds but steered names.
  const stored = [...merged.rows.others.keys(), ...merged.suspended.keys()].filter((text) =>
    text.startsWith(parent === undefined ? `${kind} ` : `${kind} ${parent} `),
  );
  const keyTexts = new Set([...listServedKeys(merged, kind, parent).map(keyText), ...stored]);
  yield* [...keyTexts].sort(compareByCodeUnits).map(resourceKeyFromText);
}

/** Lists the steered names of one zone in order, starting at the owner `from`. */
export type ZoneKeys = (from: string) => Iterable<ResourceKey>;

/**
 * Like `listResourceKeys` for steered names, with one function for each zone. `isStoredOnly` limits
 * them to those changed through the API.
 */
export function listSteeredNamesByZone(
  merged: Readable,
  isStoredOnly: boolean,
  onlyApex?: string,
): ZoneKeys[] {
  const { view, rows } = merged;
  // `names` has the rows of steered names, by apex and then by owner.
  const suspended = RowMap.from(merged.suspended).names;
  const steeredApexes = isStoredOnly ? [] : view.steeredZones.map(({ apex }) => apex);
  const apexes =
    onlyApex === undefined
      ? [...steeredApexes, ...rows.names.keys(), ...suspended.keys()]
      : [onlyApex];

  return [...new Set(apexes)].sort(compareByCodeUnits).map((parent) => (from) => {
    const namesInFiles = isStoredOnly
      ? []
      : toPackedNames(findZoneByApex(view.state, parent)?.steered ?? []);
    const maps = [namesInFiles, rows.names.get(parent) ?? [], suspended.get(parent) ?? []];
    return mergeSortedKeys(maps, from).map((id) => ({ kind: "names", parent, id }) as const);
  });
}

/** Merges the keys of sorted maps: in order, and each key once. */
function* mergeSortedKeys(maps: readonly PackedMap<unknown>[], from: string): Generator<string> {
  const lists = maps.map((map) => entriesOf(map, from));
  const next = (i: number): string | undefined => lists[i]!.next().value?.[0];
  // The next key of each map, or undefined when it is exhausted. The loop ends when all are.
  const heads = lists.map((_, i) => next(i));
  for (;;) {
    // Undefined is sorted to the end.
    const [least] = heads.toSorted();
    if (least === undefined) return;
    yield least;
    for (const [i, head] of heads.entries()) if (head === least) heads[i] = next(i);
  }
}

function listServedKeys(
  { view }: Readable,
  kind: Exclude<ResourceKind, "names">,
  onlyPool?: string,
): ResourceKey[] {
  if (kind !== "endpoints") {
    return [...view.sections[kind].keys()].map((id) => ({ kind, parent: "", id }));
  }
  const { pools } = view.sections;
  return (onlyPool === undefined ? [...pools.keys()] : [onlyPool]).flatMap((parent) =>
    [...readWrittenEndpoints(pools.get(parent)).keys()].map((id) => ({ kind, parent, id })),
  );
}
