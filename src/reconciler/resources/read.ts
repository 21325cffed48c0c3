// SPDX-License-Identifier: Apache-2.0
/** Reads steering resources: their values as they are served, and where each comes from. */

import { entriesOf, type PackedMap } from "../../base/common/packed-map.ts";
import { digestTag } from "../../runtime/http/condition.ts";
import type { Merged } from "../../state/merge/steering/merge.ts";
import { isSame } from "../../state/merge/steering/three-way.ts";
import { zoneAt } from "../../steering/resource/changes.ts";
import { byCode } from "../../steering/resource/decode/decode-rows.ts";
import {
  isChange,
  keyOf,
  keyText,
  type ResourceKey,
  type ResourceKind,
  wholeOf,
} from "../../steering/resource/overlay/keys.ts";
import { RowMap } from "../../steering/resource/overlay/row-map.ts";
import { endpointsOf, valueIn } from "../../steering/resource/overlay/view.ts";
import { packedNames } from "../../steering/resource/steered-names.ts";
import { canonicalText } from "../../steering/resource/written.ts";
import type { Resource } from "./types.ts";

export type Readable = Pick<Merged, "files" | "view" | "rows" | "held" | "suspended">;

export const tagOf = (value: unknown): string => digestTag(canonicalText(value));

/** Its value is null if it does not exist. */
export function resourceIn(merged: Readable, { kind, parent, id }: ResourceKey): Resource {
  const key = { kind, parent, id };
  const value = valueIn(merged.view, key);
  const { note } = merged.rows.get(keyText(key)) ?? {};
  const { reason: problem } = merged.suspended.get(keyText(key)) ?? {};
  const resource: Resource = { ...key, value, source: sourceOf(merged, key), etag: tagOf(value) };
  return { ...resource, ...(note !== undefined && { note }), ...(problem && { problem }) };
}

export function differsFromFiles(merged: Readable, key: ResourceKey): boolean {
  return sourceOf(merged, key) !== "file" || merged.suspended.has(keyText(key));
}

function sourceOf({ files, view, rows, held }: Readable, key: ResourceKey): Resource["source"] {
  if (held.has(keyText(wholeOf(key)))) return "held";
  const hasOwnEndpoints = key.kind === "pools" && !isSame(valueIn(view, key), valueIn(files, key));
  const row = rows.get(keyText(key));
  return (row !== undefined && isChange(row)) || hasOwnEndpoints ? "api" : "file";
}

/** Sorted. With those that were deleted by API, and those whose change is not served. */
export function* keysIn(
  merged: Readable,
  kind: ResourceKind,
  parent?: string,
): Generator<ResourceKey> {
  if (kind === "names") {
    for (const zone of namesByZone(merged, false, parent)) yield* zone("");
    return;
  }
  const stored = [...merged.rows.others.keys(), ...merged.suspended.keys()].filter((text) =>
    text.startsWith(parent === undefined ? `${kind} ` : `${kind} ${parent} `),
  );
  const all = new Set([...servedKeys(merged, kind, parent).map(keyText), ...stored]);
  yield* [...all].sort(byCode).map(keyOf);
}

/** Gives the steered names of one zone in order, from an owner on. */
export type ZoneKeys = (from: string) => Iterable<ResourceKey>;

/** As `keysIn`. `isStored`: only those that were changed by API. */
export function namesByZone(merged: Readable, isStored: boolean, only?: string): ZoneKeys[] {
  const { view, rows } = merged;
  const suspended = RowMap.from(merged.suspended).names;
  const steering = isStored ? [] : view.steeredZones.map(({ apex }) => apex);
  const apexes =
    only === undefined ? [...steering, ...rows.names.keys(), ...suspended.keys()] : [only];
  return [...new Set(apexes)].sort(byCode).map((parent) => (from) => {
    const files = isStored ? [] : packedNames(zoneAt(view.state, parent)?.steered ?? []);
    const maps = [files, rows.names.get(parent) ?? [], suspended.get(parent) ?? []];
    return keysOfAll(maps, from).map((id) => ({ kind: "names", parent, id }) as const);
  });
}

/** In order, each once. */
function* keysOfAll(maps: readonly PackedMap<unknown>[], from: string): Generator<string> {
  const lists = maps.map((map) => entriesOf(map, from));
  const next = (i: number): string | undefined => lists[i]!.next().value?.[0];
  const heads = lists.map((_, i) => next(i));
  for (;;) {
    // Undefined is sorted to the end.
    const [least] = heads.toSorted();
    if (least === undefined) return;
    yield least;
    for (const [i, head] of heads.entries()) if (head === least) heads[i] = next(i);
  }
}

function servedKeys(
  { view }: Readable,
  kind: Exclude<ResourceKind, "names">,
  only?: string,
): ResourceKey[] {
  if (kind !== "endpoints") {
    return [...view.sections[kind].keys()].map((id) => ({ kind, parent: "", id }));
  }
  const { pools } = view.sections;
  return (only === undefined ? [...pools.keys()] : [only]).flatMap((parent) =>
    [...endpointsOf(pools.get(parent)).keys()].map((id) => ({ kind, parent, id })),
  );
}
