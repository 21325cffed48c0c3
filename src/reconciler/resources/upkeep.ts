// SPDX-License-Identifier: Apache-2.0
/**
 * What follows an edit of the files: the log names what it overrides and what does not fit, and a
 * transaction removes overridden rows and renews the copies. Any server of a cluster may be the first.
 */

import { conflictLines, type Merged, wantedCopies } from "../../state/merge/steering/merge.ts";
import { STEERING_SCOPE, steeringWrites } from "../../state/store/steering-rows.ts";
import type { Host } from "../service-host/service.ts";
import type { Stored } from "./stored.ts";

export interface Upkeep {
  /** Files or rows have changed. */
  changed(): void;
  tick(): void;
  warnings(): readonly string[];
}

/** After a failure, as on a follower or without a majority. Milliseconds. */
const RETRY_MS = 5000;

export function createUpkeep(
  { store, log, data, configuration, now }: Host,
  stored: Stored,
): Upkeep {
  const present = () => (stored.hasRows() ? stored.present() : null);
  let logged = new Set<string>();
  let conflicts: readonly string[] = [];
  let dueAt = Number.POSITIVE_INFINITY;
  let isRunning = false;
  const writesNow = () => {
    const found = present();
    if (found === null || found.merged.early.length > 0) return [];
    return steeringWrites(found.overrides, found.merged.updates, wantedCopies(found.merged));
  };
  const run = async (): Promise<void> => {
    dueAt = Number.POSITIVE_INFINITY;
    if (writesNow().length === 0) return;
    isRunning = true;
    const result = await store.commit(() => {
      const writes = writesNow();
      if (writes.length === 0) return { declined: null };
      const revision = data.node.cluster && { revision: configuration.state.loaded.revision ?? 0 };
      return {
        transaction: { reads: [{ scope: STEERING_SCOPE, prefix: "" }], writes, ...revision },
      };
    });
    isRunning = false;
    if (result.kind === "unavailable") dueAt = Math.min(dueAt, now() + RETRY_MS);
  };
  const tick = (): void => {
    // The last good configuration may be older than the rows.
    if (!isRunning && now() >= dueAt && !configuration.state.isRefused) void run();
  };
  let seen: Merged["rows"] | undefined;
  return {
    changed() {
      const merged = present()?.merged;
      if (merged?.rows === seen) return;
      seen = merged?.rows;
      conflicts = merged === undefined ? [] : conflictLines(merged);
      const lines = [...(merged?.overridden ?? []), ...conflicts];
      for (const line of lines.filter((one) => !logged.has(one))) {
        // A zone that is deleted goes a moment before its steered names.
        if (conflicts.includes(line)) queueMicrotask(() => logged.has(line) && log.warn(line));
        else log.warn(line);
      }
      logged = new Set(lines);
      dueAt = 0;
      if (merged === undefined || merged.updates.size === 0) return;
      // An edit that is taken back must not bring an overridden row back.
      if (!data.node.cluster && !configuration.state.isRefused) stored.end(merged.updates);
      setImmediate(tick);
    },
    tick,
    warnings: () => conflicts,
  };
}
