// SPDX-License-Identifier: Apache-2.0
/**
 * Which steering rows of a server that joins a cluster are taken over. A row is, if it merges with the files of the
 * cluster without a conflict.
 * Nothing that the cluster serves may break by it, and no name may lose its addresses.
 */

import { type Merged, merge, wantedCopies } from "../../state/merge/steering/merge.ts";
import { type Put, steeringWrites } from "../../state/store/steering-rows.ts";
import {
  isChange,
  keyOf,
  type Override,
  type Overrides,
} from "../../steering/resource/overlay/keys.ts";
import { RowMap } from "../../steering/resource/overlay/row-map.ts";
import { valueIn } from "../../steering/resource/overlay/view.ts";
import { canonicalText } from "../../steering/resource/written.ts";
import { refuseFiles } from "./guards.ts";
import { lossesOf, type Present, steeredPart } from "./prepare.ts";

type Cluster = Pick<Present, "merged" | "overrides" | "revision" | "context" | "core">;
type Rows = readonly (readonly [string, Override])[];

/** `isClosed`: the cluster has a later word on this key. `lost`: the keys of the rows that are left out. */
export function joinRows(
  cluster: Cluster,
  own: Overrides["rows"],
  isClosed: (key: string) => boolean,
): { readonly writes: readonly Put[]; readonly lost: readonly string[] } {
  const { merged, overrides, revision } = cluster;
  const differs = ([text, { value, base }]: Rows[number]): boolean => {
    const served = overrides.rows.get(text)?.value ?? valueIn(merged.view, keyOf(text));
    return (
      base !== null && isChange({ value, base }) && canonicalText(served) !== canonicalText(value)
    );
  };
  const wanted = [...own].filter(differs);
  const candidates = wanted
    .filter(([text]) => !overrides.rows.has(text) && !isClosed(text))
    .filter((row) => refuseFiles([merged.files, merged.view], new Map([row])) === null)
    .map(
      ([text, { other: _, taken: _taken, ...row }]) =>
        [text, { ...row, revision: revision ?? 0 }] as const,
    );
  const additions = candidates.filter(([, { base }]) => base === "");
  const next = withRows(cluster, candidates) ?? withRows(cluster, additions) ?? merged;
  const taken = new Map(candidates.filter(([text]) => next.rows.has(text)));
  return {
    writes: taken.size === 0 ? [] : steeringWrites(overrides, taken, wantedCopies(next)),
    lost: wanted.flatMap(([text]) => (taken.has(text) ? [] : text)),
  };
}

/** With those of the rows that count. Null if they do harm. */
function withRows(cluster: Cluster, rows: Rows): Merged | null {
  const { merged, overrides, revision, context, core } = cluster;
  const all = { ...overrides, rows: RowMap.from(overrides.rows).with(rows) };
  const next = merge(merged.files, all, revision, context);
  const counting = rows.filter(([text]) => next.rows.has(text) && !next.conflicting.has(text));
  if (counting.length < rows.length) return withRows(cluster, counting);
  const isWhole =
    next.suspended.size <= merged.suspended.size && next.held.size <= merged.held.size;
  const losses = isWhole && lossesOf(core, [steeredPart(merged), steeredPart(next)]);
  return losses && losses.length === 0 ? next : null;
}
