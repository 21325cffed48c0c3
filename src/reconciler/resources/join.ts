// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which steering rows (changes made through the API) of a server are taken over when it
 * joins a cluster. A row is taken if it merges with the cluster's files without a conflict, breaks
 * nothing that the cluster serves, and makes no name lose its addresses.
 */

import { type Merged, mergeSteering, planMergeWrites } from "../../state/merge/steering/merge.ts";
import type { Put } from "../../state/store/steering-rows.ts";
import { readPresentHealth } from "../../steering/planning/answer-sources.ts";
import {
  isChange,
  type Override,
  type Overrides,
  resourceKeyFromText,
} from "../../steering/resource/overlay/keys.ts";
import { RowMap } from "../../steering/resource/overlay/row-map.ts";
import { findValueInView } from "../../steering/resource/overlay/view.ts";
import { canonicalText } from "../../steering/resource/written.ts";
import { reviewSteeredNames } from "../review/addresses.ts";
import { refuseFiles } from "./guards.ts";
import { extractSteeredState } from "./prepare.ts";
import type { Present } from "./present.ts";

type Cluster = Pick<Present, "merged" | "overrides" | "context" | "core">;
type Rows = readonly (readonly [string, Override])[];

/**
 * `isClosed` is true for a key that must not be written, such as one that the cluster has deleted
 * since this server was last a member. `lost` lists the keys of the rows that are left out.
 */
export function joinRows(
  cluster: Cluster,
  joiningRows: Overrides["rows"],
  isClosed: (key: string) => boolean,
): { readonly writes: readonly Put[]; readonly lost: readonly string[] } {
  const { merged, overrides } = cluster;
  const differsFromCluster = ([text, { value, base }]: Rows[number]): boolean => {
    const served =
      overrides.rows.get(text)?.value ?? findValueInView(merged.view, resourceKeyFromText(text));
    return isChange({ value, base }) && canonicalText(served) !== canonicalText(value);
  };

  const wanted = [...joiningRows].filter(differsFromCluster);
  // The cluster's own rows win. `staged` is dropped, because it belongs to a rollout of the old store.
  const candidates = wanted
    .filter(([text]) => !overrides.rows.has(text) && !isClosed(text))
    .filter((row) => refuseFiles([merged.files, merged.view], new Map([row])) === null)
    .map(([text, { staged: _, ...row }]) => [text, row] as const);

  // If the rows together do harm, only additions are tried. A base of "" means that the files lacked the resource.
  const additions = candidates.filter(([, { base }]) => base === "");
  const next = tryMergingRows(cluster, candidates) ?? tryMergingRows(cluster, additions) ?? merged;
  const taken = new Map(candidates.filter(([text]) => next.rows.has(text)));
  return {
    writes: taken.size === 0 ? [] : planMergeWrites(overrides, merged, taken, next),
    lost: wanted.filter(([text]) => !taken.has(text)).map(([text]) => text),
  };
}

/**
 * Merges those of the rows that apply without a conflict. Returns null if they break a resource or
 * cost a name its addresses.
 */
function tryMergingRows(cluster: Cluster, rows: Rows): Merged | null {
  const { merged, overrides, context, core } = cluster;
  // The cluster's rows as they will be stored after the merge with its files (`updates`), plus the joining ones.
  const combinedOverrides = {
    ...overrides,
    rows: RowMap.from(overrides.rows)
      .with(merged.updates.entries().map(([key, row]) => [key, row ?? undefined]))
      .with(rows),
  };
  const next = mergeSteering(merged.files, combinedOverrides, context);
  const applicable = rows.filter(([text]) => next.rows.has(text) && !next.conflicts.has(text));
  if (applicable.length < rows.length) return tryMergingRows(cluster, applicable);

  const breaksResource =
    next.suspended.size > merged.suspended.size || next.held.size > merged.held.size;
  if (breaksResource) return null;

  const states = [extractSteeredState(merged), extractSteeredState(next)] as const;
  const losses = reviewSteeredNames(states, readPresentHealth(core), Date.now());
  return losses.length === 0 ? next : null;
}
