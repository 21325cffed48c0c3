// SPDX-License-Identifier: Apache-2.0
/**
 * Has the store follow zone files that were changed: the serial with which such a file is served is
 * committed, and the rows that it overrides are deleted. Every member of a cluster tries that, and the
 * first one succeeds. The next change of the zone would do it too (P3 of prepare.ts), but may never come.
 */
import type { Host } from "../../reload/service.ts";

/** Zones at a time: a revision may change all files. */
const RUNNING_MAX = 256;
/** After a failure, as without a majority or on a full disk. Milliseconds. */
const RETRY_MS = 3000;

/** Returns what is to be called at each tick. */
export function createRebases({ data, loop, transfer, log, now }: Host): () => void {
  const { cluster } = data.node;
  // A follower serves the same, and gets the rows from its cluster.
  if (cluster && "follow" in cluster) return () => {};
  /** By apex: when it may be tried again. */
  const notBefore = new Map<string, number>();
  let running = 0;
  const rebase = async (apex: string): Promise<void> => {
    const isFirst = !notBefore.has(apex);
    notBefore.set(apex, Number.POSITIVE_INFINITY);
    running += 1;
    const change = { serial: null, sets: [], records: [], by: "an edit of the file" };
    const { outcome, reason } = await transfer.change(apex, { ...change, pin: true });
    running -= 1;
    if (outcome === "done") notBefore.delete(apex);
    else notBefore.set(apex, now() + RETRY_MS);
    if (outcome !== "done" && isFirst) {
      log.warn(
        { zone: apex, reason },
        "the serial of the changed zone file is not in the store yet",
      );
    }
  };
  return () => {
    const { unsettled } = loop.rows;
    for (const [apex, at] of notBefore)
      if (at <= now() && !unsettled.has(apex)) notBefore.delete(apex);
    for (const apex of unsettled) {
      if (running >= RUNNING_MAX) return;
      if ((notBefore.get(apex) ?? 0) <= now()) void rebase(apex);
    }
  };
}
