// SPDX-License-Identifier: Apache-2.0
/**
 * Starts a rebase for each zone whose file was edited. A rebase merges the changes in the store
 * (the zone's rows) with the new file, and commits the serial with which that file is served. Every
 * member of a cluster tries it, and the first one succeeds. The next change of the zone would
 * rebase too (P3 in changes/prepare.ts), but may never come.
 */

import type { Host } from "../../reconciler/service-host/service.ts";
import { putFile, readZoneHead, zoneScope } from "../../state/store/zone-rows.ts";

/** The most rebases that run at once. A revision may change all files. */
const RUNNING_MAX = 256;
/** The pause after a failure, such as a lost majority or a full disk. Milliseconds. */
const RETRY_MS = 3000;

/** Returns a function to call at each tick. */
export function createRebases(host: Host): () => void {
  const { data, loop, transfer, log, now } = host;
  const { cluster } = data.node;
  // A follower serves the same records, and gets the rebased rows from its cluster.
  if (cluster && "follow" in cluster) return () => {};

  /** The time of the next attempt, by apex. It is infinite while an attempt runs. */
  const notBefore = new Map<string, number>();
  const { rebasing } = loop.rows;
  let nextRenumberAtMs = 0;

  const rebaseZone = async (apex: string): Promise<void> => {
    const isFirstAttempt = !notBefore.has(apex);
    notBefore.set(apex, Number.POSITIVE_INFINITY);
    rebasing.add(apex);

    // An empty change makes the transfer thread commit the pending rebase.
    const change = { serial: null, sets: [], records: [], by: "an edit of the file" };
    const { outcome, reason } = await transfer.change(apex, { ...change, pin: true });
    rebasing.delete(apex);

    if (outcome === "done") notBefore.delete(apex);
    else notBefore.set(apex, now() + RETRY_MS);
    if (outcome !== "done" && isFirstAttempt) {
      log.warn(
        { zone: apex, reason },
        "the serial of the changed zone file is not in the store yet",
      );
    }
  };

  return () => {
    const { unsettled, early } = loop.rows;
    if (now() >= nextRenumberAtMs && early().length > 0) {
      nextRenumberAtMs = Number.POSITIVE_INFINITY;
      const scheduleNextRenumber = (): void => void (nextRenumberAtMs = now() + RETRY_MS);
      clearLaterRevisions(host).then(scheduleNextRenumber, scheduleNextRenumber);
    }

    for (const [apex, retryAtMs] of notBefore)
      if (retryAtMs <= now() && !unsettled.has(apex)) notBefore.delete(apex);
    for (const apex of unsettled) {
      if (rebasing.size >= RUNNING_MAX) return;
      if ((notBefore.get(apex) ?? 0) <= now()) void rebaseZone(apex);
    }
  };
}

/**
 * Removes the revision number from file rows that name a later revision than the current one. Such
 * rows remain when a cluster has lost its revisions and numbers them from the start again. On a
 * server that is merely behind, this transaction conflicts.
 */
async function clearLaterRevisions({ store, loop, transfer, configuration }: Host): Promise<void> {
  const { revision = 0 } = configuration.state.loaded;
  const base = store.reader.head().version;
  const writes = loop.rows.early().flatMap((apex) => {
    const { revision: rowRevision = 0, ...file } = readZoneHead(store.reader, zoneScope(apex))
      .file!;
    return rowRevision > revision ? putFile(zoneScope(apex), file) : [];
  });
  const transaction = { base, revision, reads: [], writes };
  if (writes.length > 0) await transfer.store({ method: "submit", transaction });
}
