// SPDX-License-Identifier: Apache-2.0
/** Reads steering resources: their values as they are served, and where each comes from. */
import { digestTag } from "../../http/condition.ts";
import { zoneAt } from "../../resource/changes.ts";
import { byCode } from "../../resource/decode-rows.ts";
import {
  keyOf,
  keyText,
  type ResourceKey,
  type ResourceKind,
} from "../../resource/overlay/keys.ts";
import { type Merged, wholeOf } from "../../resource/overlay/merge.ts";
import { endpointsOf, valueIn } from "../../resource/overlay/view.ts";
import { canonicalText } from "../../resource/written.ts";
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

function sourceOf({ files, view, rows, held }: Readable, key: ResourceKey): Resource["source"] {
  if (held.has(keyText(wholeOf(key)))) return "held";
  // A pool is another object as soon as one of its endpoints was changed.
  const hasOwnEndpoints = key.kind === "pools" && valueIn(view, key) !== valueIn(files, key);
  return rows.has(keyText(key)) || hasOwnEndpoints ? "api" : "file";
}

/** Sorted. With those that were deleted by API, and those whose change is not served. */
export function keysIn(merged: Readable, kind: ResourceKind, parent?: string): ResourceKey[] {
  const stored = [...merged.rows.keys(), ...merged.suspended.keys()].filter((text) =>
    text.startsWith(parent === undefined ? `${kind} ` : `${kind} ${parent} `),
  );
  const all = new Set([...servedKeys(merged, kind, parent).map(keyText), ...stored]);
  return [...all].sort(byCode).map(keyOf);
}

function servedKeys({ view }: Readable, kind: ResourceKind, only?: string): ResourceKey[] {
  if (kind === "names") {
    const zones = only === undefined ? view.steeredZones : [zoneAt(view.state, only) ?? []].flat();
    return zones.flatMap(({ apex, steered }) =>
      steered.map(({ owner }) => ({ kind, parent: apex, id: owner })),
    );
  }
  if (kind !== "endpoints") {
    return [...view.sections[kind].keys()].map((id) => ({ kind, parent: "", id }));
  }
  const { pools } = view.sections;
  return (only === undefined ? [...pools.keys()] : [only]).flatMap((parent) =>
    [...endpointsOf(pools.get(parent)).keys()].map((id) => ({ kind, parent, id })),
  );
}
