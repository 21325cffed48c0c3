// SPDX-License-Identifier: Apache-2.0
/**
 * Corrects the merge of endpoints, which cannot be served without their pool. If the files remove a pool, its endpoints go
 * too. If the API has deleted it, that holds for all of it or for nothing. Example: the API deletes a pool with the endpoint
 * fra1, and the next files add ams1 to it. The pool returns with both, and only its own conflict is reported.
 */

import {
  keyText,
  type Override,
  resourceKeyFromText,
  toWholeResourceKey,
} from "../../../steering/resource/overlay/keys.ts";
import type { RowMap } from "../../../steering/resource/overlay/row-map.ts";
import { findValueInView, readWrittenEndpoints } from "../../../steering/resource/overlay/view.ts";
import { isSame } from "../fields.ts";
import { type MergedResource, mergeResource, type SteeringStep } from "./merge-resource.ts";
import { rowValueIn } from "./values.ts";

interface Merge {
  readonly step: SteeringStep;
  readonly stored: RowMap<Override>;
  /** The results so far, by key. They are corrected in place. */
  readonly merged: Map<string, MergedResource>;
}

export function fitEndpointsToPools(merge: Merge): void {
  const keys = [...merge.merged.keys()].filter((key) => /^(endpoints|pools) /.test(key));
  const poolIds = new Set(keys.map((key) => toWholeResourceKey(resourceKeyFromText(key)).id));
  for (const id of poolIds) fitPool(merge, id);
}

function fitPool(merge: Merge, id: string): void {
  const { stored, merged } = merge;
  const pool = keyText({ kind: "pools", parent: "", id });
  const isDeletionOverridden =
    merged.get(pool)?.conflict !== undefined && stored.get(pool)?.value === null;
  if (readServed(merge, pool) !== null && !isDeletionOverridden) return;

  const endpoints = listEndpointKeys(merge, id);
  const served = [...endpoints].filter((key) => readServed(merge, key) !== null);
  if (readInFiles(merge, pool) === null) {
    for (const key of served) letFilesWin(merge, key);
    return;
  }
  const staysDeleted = served.length === 0 && !isDeletionOverridden;
  if (staysDeleted) return;

  // The pool returns. That is no conflict if the API itself has set all served endpoints after the deletion.
  const isOfFiles = (key: string): boolean =>
    isSame(readServed(merge, key), readInFiles(merge, key)) && !merged.get(key)?.isOfApi;
  const isConflict = isDeletionOverridden || served.some(isOfFiles);
  for (const key of endpoints) {
    if (readServed(merge, key) === null) letFilesWin(merge, key);
    const isSetByApi = (stored.get(key)?.value ?? null) !== null;
    if (merged.has(key) && !isSetByApi) dropConflict(merge, key);
  }
  letFilesWin(merge, pool);
  if (!isConflict) dropConflict(merge, pool);
}

function listEndpointKeys({ step, stored, merged }: Merge, poolId: string): Set<string> {
  const prefix = keyText({ kind: "endpoints", parent: poolId, id: "" });
  const poolInFiles = findValueInView(step.files, { kind: "pools", parent: "", id: poolId });
  return new Set([
    ...Array.from(readWrittenEndpoints(poolInFiles).keys(), (id) => prefix + id),
    ...Array.from(stored.others.entriesBelow(prefix), ([key]) => key),
    ...merged.keys().filter((key) => key.startsWith(prefix)),
  ]);
}

const readInFiles = ({ step }: Merge, key: string): unknown =>
  rowValueIn(step.files, resourceKeyFromText(key));

function readServed(merge: Merge, key: string): unknown {
  const found = merge.merged.get(key) ?? merge.stored.get(key);
  return found === undefined ? readInFiles(merge, key) : found.value;
}

function letFilesWin({ step, stored, merged }: Merge, key: string): void {
  merged.set(key, mergeResource(step, key, stored.get(key), step.past.read(key), true));
}

function dropConflict({ merged }: Merge, key: string): void {
  const { conflict: _, ...rest } = merged.get(key)!;
  merged.set(key, rest);
}
