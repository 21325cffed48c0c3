// SPDX-License-Identifier: Apache-2.0
/**
 * Has the store follow zone files that were changed: the serial with which such a file is served is
 * committed, and the rows are merged with it. Every member of a cluster tries that, and the
 * first one succeeds. The next change of the zone would do it too (P3 of prepare.ts), but may never come.
 */

import { serialNewer } from "../../dns/zone/serial.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { putFile, readZoneHead, zoneScope } from "../../state/store/zone-rows.ts";

/** Zones at a time: a revision may change all files. */
const RUNNING_MAX = 256;
/** After a failure, as without a majority or on a full disk. Milliseconds. */
const RETRY_MS = 3000;

/** Returns what is to be called at each tick. */
export function createRebases(host: Host): () => void {
  const { data, loop, transfer, log, now } = host;
  const { cluster } = data.node;
  // A follower serves the same, and gets the rows from its cluster.
  if (cluster && "follow" in cluster) return () => {};
  if (cluster) keepMergedSerials(host);
  /** By apex: when it may be tried again. */
  const notBefore = new Map<string, number>();
  const { rebasing } = loop.rows;
  let renumberAt = 0;
  const rebase = async (apex: string): Promise<void> => {
    const isFirst = !notBefore.has(apex);
    notBefore.set(apex, Number.POSITIVE_INFINITY);
    rebasing.add(apex);
    const change = { serial: null, sets: [], records: [], by: "an edit of the file" };
    const { outcome, reason } = await transfer.change(apex, { ...change, pin: true });
    rebasing.delete(apex);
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
    const { unsettled, early } = loop.rows;
    if (now() >= renumberAt && early().length > 0) {
      renumberAt = Number.POSITIVE_INFINITY;
      const again = (): void => void (renumberAt = now() + RETRY_MS);
      renumber(host).then(again, again);
    }
    for (const [apex, at] of notBefore)
      if (at <= now() && !unsettled.has(apex)) notBefore.delete(apex);
    for (const apex of unsettled) {
      if (rebasing.size >= RUNNING_MAX) return;
      if ((notBefore.get(apex) ?? 0) <= now()) void rebase(apex);
    }
  };
}

/** A voter of version 0.3.0 may be first, with a result and a serial of its own. Secondaries may have ours. */
export function keepMergedSerials({ loop, transfer }: Pick<Host, "loop" | "transfer">): void {
  const merged = new Map<string, number>();
  loop.rows.onBasis((apex) => {
    const { rebase, serial } = loop.rows.served(apex)!;
    if (rebase?.isMerged) return void merged.set(apex, serial);
    const serialAbove = merged.get(apex);
    merged.delete(apex);
    if (serialAbove === undefined || !serialNewer(serialAbove, serial)) return;
    void transfer.change(apex, {
      serial: null,
      sets: [],
      records: [],
      by: "an edit of the file",
      serialAbove,
    });
  });
}

/**
 * Rows that name a later revision than the one in force are from a cluster that has lost its revisions, and
 * counts anew. On a server that is merely behind, this transaction has a conflict.
 */
async function renumber({ store, loop, transfer, configuration }: Host): Promise<void> {
  const { revision = 0 } = configuration.state.loaded;
  const base = store.reader.head().version;
  const writes = loop.rows.early().flatMap((apex) => {
    const { revision: theirs = 0, ...file } = readZoneHead(store.reader, zoneScope(apex)).file!;
    return theirs > revision ? putFile(zoneScope(apex), file) : [];
  });
  const transaction = { base, revision, reads: [], writes };
  if (writes.length > 0) await transfer.store({ method: "submit", transaction });
}
