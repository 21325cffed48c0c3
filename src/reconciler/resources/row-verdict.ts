// SPDX-License-Identifier: Apache-2.0
/**
 * Finds out whether stored rows of steering are served, are on their way into the table, or have
 * failed, and why.
 */

import type { Merged } from "../../state/merge/steering/merge.ts";
import { resourceKeyFromText } from "../../steering/resource/overlay/keys.ts";
import type { Serving, ServingView } from "../core/serving.ts";
import { faultText } from "../desired/unserved-text.ts";

export const NOT_COMBINED = "the server has no usable configuration or store, see `azimuth status`";

/**
 * `suspended` has the rows that cannot be served, by key, and `early` the keys of rows that wait
 * for a later revision. Null if the rows cannot be combined with the files at all.
 */
export type MergedRows = Pick<Merged, "suspended" | "early"> | null;

export interface Verdict {
  /** By key: why the row will not be served. */
  readonly reasons: ReadonlyMap<string, string>;
  /** Why no change of steering can be served. */
  readonly reasonForAll: string | null;
  /** Some of the rows are still on their way into the table. */
  readonly isLate: boolean;
}

/** Returns the reasons why the rows with these keys will not be served. */
export function listFailures(
  merged: MergedRows,
  keys: ReadonlySet<string>,
  serving: ServingView,
): readonly string[] {
  return listReasons(judgeRows(merged, keys, serving));
}

export function listReasons({ reasons, reasonForAll }: Verdict): string[] {
  return [...reasons.values(), ...(reasonForAll === null ? [] : [reasonForAll])];
}

/**
 * Finds out whether the rows with these keys are served, pending or failed. All rows depend on the
 * publication of the steering. A map or a steered name also has a state of its own.
 */
export function judgeRows(
  merged: MergedRows,
  rows: Pick<ReadonlySet<string>, "has"> & { keys(): Iterable<string> },
  serving: ServingView,
): Verdict {
  const reasons = new Map<string, string>();
  if (merged === null) return { reasons, reasonForAll: NOT_COMBINED, isLate: false };

  const steering = serving.ofSteering();
  let isLate = steering.kind === "pending" || merged.early.some((key) => rows.has(key));

  for (const key of rows.keys()) {
    const { kind, parent, id } = resourceKeyFromText(key);
    let rowServing: Serving | null = null;
    if (kind === "maps") rowServing = serving.ofMap(id);
    if (kind === "names") rowServing = serving.ofSteeredName(parent, id, steering);

    // `ofSteeredName` may return the state of the whole steering itself. That is reported only
    // once, in `reasonForAll` and `isLate`.
    if (rowServing === steering) rowServing = null;

    isLate ||= rowServing?.kind === "pending";
    const reason =
      merged.suspended.get(key)?.reason ??
      (kind === "maps"
        ? readMapFailure(rowServing)
        : readReason(rowServing, `the zone ${parent} has no data`));
    if (reason !== null) reasons.set(key, reason);
  }

  const reasonForAll = readReason(steering, "a map could not be built, see `azimuth status`");
  return { reasons, reasonForAll, isLate };
}

/**
 * Returns the fault of a failed map, or else null. The text names the file, because a map can have
 * several.
 */
export function readMapFailure(serving: Serving | null): string | null {
  return serving?.kind === "failed" ? faultText(serving.faults[0]!) : null;
}

/**
 * Returns the reason of a failure, or null if there is none. `defaultReason` is for a failure
 * without faults.
 */
function readReason(serving: Serving | null, defaultReason: string): string | null {
  return serving?.kind === "failed" ? (serving.faults[0]?.detail ?? defaultReason) : null;
}
