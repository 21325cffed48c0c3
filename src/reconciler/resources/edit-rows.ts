// SPDX-License-Identifier: Apache-2.0
/** Finds the rows that a request writes or deletes, from the draft of edit.ts: the values after its changes. */

import {
  keyText,
  type Override,
  type ResourceKey,
  resourceKeyFromText,
  toWholeResourceKey,
} from "../../steering/resource/overlay/keys.ts";
import {
  findValueInView,
  omitPoolEndpoints,
  readWrittenEndpoints,
  type Values,
  writtenName,
} from "../../steering/resource/overlay/view.ts";
import { decodeName } from "../../steering/resource/overlay/zone-names.ts";
import { valueAt } from "../../steering/resource/place.ts";
import { canonicalText, isMapping } from "../../steering/resource/written.ts";
import { createOverride, type EditInput } from "./edit-override.ts";
import { listResourceKeys } from "./read.ts";
import type { ResourceChange } from "./types.ts";

/** In place of a value: the resource needs no row. A value of null is a deletion, which does need one. */
const NO_ROW = undefined;

export interface Edit {
  /** By key; null deletes a row. */
  readonly rows: ReadonlyMap<string, Override | null>;
  /** The resources that are still held afterwards. */
  readonly held: ReadonlyMap<string, unknown>;
}

/** Builds the rows of all changed resources from the finished draft. `requested` has the changes by key. */
export function deriveRows(
  input: EditInput,
  draft: Values,
  changes: readonly ResourceChange[],
  requested: ReadonlyMap<string, ResourceChange>,
): Edit {
  const rows = new Map<string, Override | null>();
  const held = new Map(input.held);
  // A changed endpoint is handled with its whole pool, so each resource is visited once.
  const wholeKeys = new Set(changes.map((change) => keyText(toWholeResourceKey(change))));
  for (const wholeKey of wholeKeys) {
    const key = resourceKeyFromText(wholeKey);
    const values =
      key.kind === "pools"
        ? listPoolValues(input, draft, key, requested)
        : [[key, normalizeValue(input, draft, key)] as const];

    for (const [rowKey, value] of values) {
      const change = requested.get(keyText(rowKey));
      // A reset returns to the value of the files, so it deletes the row. That of a pool covers its endpoints.
      const isReset = (change ?? requested.get(wholeKey))?.reset === true;
      const needsRow = !isReset && value !== NO_ROW;
      rows.set(keyText(rowKey), needsRow ? createOverride(input, rowKey, value, change) : null);
    }

    // A resource that the request changes is no longer served from a held copy.
    held.delete(wholeKey);
  }
  return { rows, held };
}

/**
 * Returns the value to store: a steered name in the form that the files use, and a policy with its
 * map filled in.
 */
function normalizeValue({ files }: EditInput, draft: Values, key: ResourceKey): unknown {
  const value = findValueInView(draft, key);
  // A name with errors decodes to nothing. It is kept as it is, so that the validation reports them.
  if (key.kind === "names" && value !== null) return writtenName(decodeName(key, value)) ?? value;
  if (key.kind !== "policies" || !isMapping(value) || "map" in value) return value;

  // A policy that the files have without a map stays without one.
  const written = findValueInView(files, key);
  if (written !== null && valueAt(written, ["map"]) === undefined) return value;
  // `map` may be omitted while there is only one. That of the files, or else of the draft, is
  // written into the policy, so that it stays valid when more maps are added.
  const soleMaps = [files.sections.maps, draft.sections.maps].find(({ size }) => size === 1);
  const [soleMap] = soleMaps?.keys() ?? [];
  return soleMap === undefined ? value : { map: soleMap, ...value };
}

/** Returns the values of those settings and endpoints of a pool whose row changes. */
function listPoolValues(
  input: EditInput,
  draft: Values,
  key: ResourceKey,
  requested: ReadonlyMap<string, ResourceChange>,
): (readonly [ResourceKey, unknown])[] {
  const [before, pool] = [findValueInView(input.view, key), findValueInView(draft, key)];
  // If the pool is deleted, the endpoints that the staged revision gives it are deleted too.
  const stagedPool =
    pool === null && input.staged ? findValueInView(input.staged.files, key) : null;
  // The ids of all endpoints that the pool has in any version: served or stored, after the change,
  // in the files, or staged.
  const ids = new Set([
    ...listResourceKeys(input, "endpoints", key.id).map(({ id }) => id),
    ...[pool, findValueInView(input.files, key), stagedPool].flatMap((version) => [
      ...readWrittenEndpoints(version).keys(),
    ]),
  ]);
  const endpoints = [...ids].map((id) => ({ kind: "endpoints", parent: key.id, id }) as const);

  if (pool === null) {
    // Only an endpoint that the files in force or the staged ones have needs a row for its deletion.
    const isInFiles = (endpoint: ResourceKey): boolean =>
      findValueInView(input.files, endpoint) !== null ||
      readWrittenEndpoints(stagedPool).has(endpoint.id);
    const rows = endpoints.map(
      (endpoint) => [endpoint, isInFiles(endpoint) ? null : NO_ROW] as const,
    );
    return [[key, null], ...rows];
  }

  // Unchanged endpoints are listed too if the pool is new, is reset, or is held: this request ends the use of its copy.
  const rewritesAllRows =
    before === null || input.held.has(keyText(key)) || requested.get(keyText(key))?.reset;
  // The first entry is for the settings of the pool, without its endpoints.
  const rows = [
    { key, old: omitPoolEndpoints(before), value: omitPoolEndpoints(pool) },
    ...endpoints.map((endpoint) => ({
      key: endpoint,
      old: findValueInView(input.view, endpoint),
      value: findValueInView(draft, endpoint),
    })),
  ];
  return rows
    .filter(({ key: rowKey, old, value }) => {
      const isChanged = old !== value && canonicalText(old) !== canonicalText(value);
      return rewritesAllRows || isChanged || requested.has(keyText(rowKey));
    })
    .map((row) => [row.key, row.value]);
}
