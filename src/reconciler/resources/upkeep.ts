// SPDX-License-Identifier: Apache-2.0
/**
 * Cleans up the steering rows after an edit of the configuration files. It logs the rows that the
 * edit overrides or conflicts with. A transaction then removes the overridden rows, and renews the
 * stored copies of the resources that rows depend on. In a cluster, whichever server is first does
 * this.
 */

import {
  describeSteeringConflicts,
  listOverridden,
  type Merged,
  planMergeWrites,
} from "../../state/merge/steering/merge.ts";
import { STEERING_SCOPE } from "../../state/store/steering-rows.ts";
import type { Host } from "../service-host/service.ts";
import { warnOfKeptChanges } from "./preview.ts";
import type { Stored } from "./stored.ts";

export interface Upkeep {
  /** Call it when the files or the rows have changed. */
  changed(): void;
  tick(): void;
  warnings(): readonly string[];
}

/** The delay after a failed commit, as on a follower or without a majority. */
const RETRY_MS = 5000;

export function createUpkeep(
  { store, log, data, configuration, review, now }: Host,
  stored: Stored,
): Upkeep {
  const present = () => (stored.hasRows() ? stored.present() : null);
  // The lines that the last merge gave, all of which are logged already.
  let logged = new Set<string>();
  let conflicts: readonly string[] = [];
  // When the next transaction is due: 0 for at once, and infinity for never.
  let dueAtMs = Number.POSITIVE_INFINITY;
  let isRunning = false;

  const computeWrites = () => {
    const current = present();
    // `early` has the rows that were written for a later revision. This server is behind then, and
    // must not clean up.
    if (current === null || current.merged.early.length > 0) return [];
    return planMergeWrites(current.overrides, current.merged);
  };

  const commitUpkeep = async (): Promise<void> => {
    dueAtMs = Number.POSITIVE_INFINITY;
    if (computeWrites().length === 0) return;

    isRunning = true;
    const result = await store.commit(() => {
      const writes = computeWrites();
      if (writes.length === 0) return { declined: null };
      const revision = data.node.cluster
        ? { revision: configuration.state.loaded.revision ?? 0 }
        : {};
      const reads = [{ scope: STEERING_SCOPE, prefix: "" }];
      // With `isIndivisible`, a cluster accepts the transaction at any size.
      return { transaction: { reads, writes, isIndivisible: true, ...revision } };
    });
    isRunning = false;
    if (result.kind === "unavailable") dueAtMs = Math.min(dueAtMs, now() + RETRY_MS);
  };

  const tick = (): void => {
    // While the files are refused, the last good configuration is served. It may be older than the
    // rows, so it must not remove any.
    if (!isRunning && now() >= dueAtMs && !configuration.state.isRefused) void commitUpkeep();
  };

  // A deleted zone disappears a moment before its steered names, which looks like a conflict. The next call of `changed`
  // then takes it out of `logged`, before the microtask runs.
  const logIfLasting = (conflict: string): void =>
    queueMicrotask(() => {
      if (logged.has(conflict)) log.warn(conflict);
    });

  let last: Merged | undefined;
  return {
    changed() {
      const merged = present()?.merged;
      if (merged?.rows === last?.rows && merged?.pastWrites === last?.pastWrites) return;
      const hasOtherFiles =
        last && merged && last.files.state.fileDigest !== merged.files.state.fileDigest;
      const keptWarnings = hasOtherFiles ? warnOfKeptChanges(last!, merged) : [];
      last = merged;

      conflicts = merged === undefined ? [] : describeSteeringConflicts(merged);
      const lines = [...listOverridden(merged), ...keptWarnings, ...conflicts];
      const newLines = lines.filter((line) => !logged.has(line));
      // The report on the edit of the files lists these lines too.
      if (hasOtherFiles) review.note(newLines);
      for (const line of newLines) {
        if (conflicts.includes(line)) logIfLasting(line);
        else log.warn(line);
      }
      logged = new Set(lines);

      dueAtMs = 0;
      if (merged !== undefined && merged.updates.size + merged.pastWrites.length > 0)
        setImmediate(tick);
    },
    tick,
    warnings: () => conflicts,
  };
}
