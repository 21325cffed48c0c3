// SPDX-License-Identifier: Apache-2.0
/**
 * Schedules the repair of exports on the control thread. `azimuth export` writes changes made by
 * API into the files. When such files were applied, version 0.3.0 deleted those changes from the
 * store, so a rollback would lose them. The repair writes these rows again. It checks all zones
 * after a start, and then those that change, because in a mixed cluster a server of version 0.3.0
 * may still delete rows.
 */

import { reasonOf } from "../../../base/common/reason.ts";
import type { Earlier } from "../../../cluster/thread/earlier-servers.ts";
import type { StoreChanges } from "../../../reconciler/desired/store.ts";
import { ZONES_SCOPE } from "../../../reconciler/desired/stored-zone-rows.ts";
import type { Host } from "../../../reconciler/service-host/service.ts";
import { waitUntil } from "../../../reconciler/service-host/settled.ts";
import type {
  ClusterQuestion,
  ClusterReply,
  HistoryRow,
} from "../../../state/revision/documents.ts";
import { readEarlierRevision } from "../../../state/store/doubt-rows.ts";
import type { Put } from "../../../state/store/transaction.ts";
import { apexOfScope, FILE_KEY, zoneScope } from "../../../state/store/zone-rows.ts";
import { apexOf, diffZones, findZoneByApex } from "../../../steering/resource/changes.ts";
import type { RepairJob } from "./job.ts";
import { findRepairTrace, type Trace } from "./traces.ts";

/** Zones that are checked in one tick. */
const BATCH_MAX = 500;
/**
 * The delay after a failure, such as a missing majority. It doubles with each failure.
 * Milliseconds.
 */
const RETRY_MS = 500;
const RETRY_MAX_MS = 30_000;
/**
 * Failures before a warning is logged. The first ones are normal, since at a start there may be no
 * leader yet.
 */
const QUIET_FAILURES = 6;
/** How long the review of a rollback waits for the repair. Milliseconds. */
const WAIT_MS = 5000;

interface Repairer extends Host {
  ask(question: ClusterQuestion): Promise<ClusterReply>;
  /**
   * Asks the cluster thread about servers of version 0.3.0, which this file calls "earlier". Null
   * if that thread does not answer.
   */
  earlier(): Promise<Earlier | null>;
  /** Runs the job that computes the missing rows, in another thread. */
  compare(kind: "exportedRows", job: RepairJob): Promise<Put[]>;
}

export interface ExportRepair {
  /** Marks the zones that these changes of the store concern, to be checked again. */
  note(changes: StoreChanges): void;
  tick(): void;
  /** The last revision with which version 0.3.0 may have deleted changes by API; 0 for none. */
  lastEarlier(): Promise<number>;
  /**
   * Waits briefly until all zones are checked and the repairs are written. False if that takes
   * longer.
   */
  isDone(): Promise<boolean>;
}

/** Null unless this server is a voter. */
export function createExportRepair(host: Repairer): ExportRepair | null {
  const { configuration, store, data, log, now } = host;
  if (!data.node.cluster || "follow" in data.node.cluster) return null;

  /** The apexes of the zones to check. Null means all zones, and the steering too. */
  let unchecked: Set<string> | null = null;
  // The configuration at the last batch. Zones that differ from it are checked again.
  let checkedFiles = configuration.state.loaded.state;
  // `nextAt` is the time of the next batch, and infinite while one runs.
  let [nextAt, failures] = [0, 0];
  // All zones have been checked, and no repair is being written.
  let isComplete = false;

  // The server must have loaded a revision, and not refuse its configuration.
  const canRun = ({ isConfigured, isRefused, loaded } = configuration.state): boolean =>
    isConfigured && !isRefused && Boolean(loaded.revision);

  // Checks up to `BATCH_MAX` zones. A pass over all zones begins whenever `unchecked` is null: at
  // the start, after a failure, and after an unknown change of the store.
  const checkNextBatch = async (): Promise<void> => {
    // Before a new pass, wait until the store has data, because an empty one may still be copied.
    // Also wait for an answer of the cluster thread, whose failure has its own warning.
    if (unchecked === null && !(store.head().version > 0 && (await host.earlier()))) {
      nextAt = now() + RETRY_MS;
      return;
    }

    const { state } = configuration.state.loaded;
    const isFirstBatch = unchecked === null;
    unchecked ??= new Set(Array.from(state.zones, apexOf));
    if (state !== checkedFiles)
      for (const { apex } of diffZones(checkedFiles, state).put) unchecked.add(apex);
    checkedFiles = state;

    const batch = [...unchecked.values().take(BATCH_MAX)];
    for (const apex of batch) unchecked.delete(apex);
    const zones = batch.flatMap((apex) => findZoneByApex(state, apex) ?? []);
    // A trace is evidence in the store that version 0.3.0 has deleted rows of the zone.
    const traces = zones.flatMap((zone) => findRepairTrace(host, zone) ?? []);
    if (isFirstBatch || traces.length > 0) {
      isComplete = false;
      await repairRows(host, traces, isFirstBatch);
    }

    // `note` may have reset `unchecked` to null during the repair.
    if (unchecked?.size === 0) [failures, isComplete] = [0, true];
    nextAt = 0;
  };

  const scheduleRetry = (error: unknown): void => {
    // Warn once, after the quiet failures.
    const level = failures === QUIET_FAILURES ? "warn" : "debug";
    log[level](
      { reason: reasonOf(error) },
      "exports of version 0.3.0 cannot be prepared for a rollback yet",
    );

    unchecked = null;
    nextAt = now() + Math.min(RETRY_MS * 2 ** failures, RETRY_MAX_MS);
    failures += 1;
  };

  return {
    note(changes) {
      // Null means that anything may have changed.
      if (changes === null) unchecked = null;
      for (const { scope, key } of changes ?? []) {
        // Two rows concern a zone: its settings, whose key is the apex, and the row that names its
        // file, whose scope has the apex. Any other row gives no apex.
        const apex = scope === ZONES_SCOPE ? key : key === FILE_KEY && apexOfScope(scope);
        if (apex) unchecked?.add(apex);
      }
    },
    lastEarlier: () => findLastEarlierRevision(host),
    isDone: () => waitUntil(() => unchecked !== null && isComplete, { ms: WAIT_MS }),
    tick() {
      if (now() < nextAt || !canRun()) return;
      nextAt = Number.POSITIVE_INFINITY;
      checkNextBatch().catch(scheduleRetry);
    },
  };
}

/**
 * Returns the last revision that a server of version 0.3.0 may have run with. The cluster thread
 * knows it, and the store keeps it too, for voters that were stopped at that time or have joined
 * since.
 */
async function findLastEarlierRevision({ earlier, store }: Repairer): Promise<number> {
  if (store.head().version === 0) return 0;
  const seen = await earlier();
  if (seen === null) throw new Error("the versions of the servers are not known");
  return Math.max(seen.revision, readEarlierRevision(store.reader));
}

/**
 * Computes the missing rows in another thread, and commits them. The files are read before the
 * commit begins, because other changes would have to wait for it.
 */
async function repairRows(
  host: Repairer,
  traces: readonly Trace[],
  isFirstBatch: boolean,
): Promise<void> {
  const { configuration, store, log } = host;
  const [{ revision = 0 }, { version }] = [configuration.state.loaded, store.head()];
  // A server that is catching up knows of revisions whose files it has not loaded.
  const lastEarlier = Math.min(await findLastEarlierRevision(host), revision);
  // `upTo` is the last revision whose pools and policies are checked, or 0 for no check. A check is
  // due in two cases. A zone lacks the history of its records, so version 0.3.0 has merged files
  // since the last repair. Or that version has run with a later revision than the store has
  // recorded.
  const wasMergedAgain = isFirstBatch && traces.some(({ lacksRecords }) => lacksRecords);
  const upTo = wasMergedAgain || lastEarlier > readEarlierRevision(store.reader) ? lastEarlier : 0;
  if (traces.length === 0 && upTo === 0) return;

  const history = await host.ask({ kind: "history" });
  if (history.kind !== "answer") throw new Error("the revisions are not known");
  const revisions = history.value as readonly HistoryRow[];
  const writes = await host.compare("exportedRows", { revisions, revision, traces, upTo });
  if (writes.length === 0) return;

  const reads = traces.map(({ apex }) => ({ scope: zoneScope(apex), key: FILE_KEY }));
  // The commit is declined if the revision, or one of the `guarded` rows, has changed since the job
  // began. Guarded are the row of each zone that names its file (`reads`), and the written rows
  // that belong to no zone. The other rows of a zone need no such check: they change only together
  // with the row of its file, or by an identical repair.
  const guarded = [...reads, ...writes.filter(({ scope }) => apexOfScope(scope) === null)];
  const result = await store.commit(() => {
    const isOutdated =
      configuration.state.loaded.revision !== revision ||
      guarded.some((key) => (store.reader.get(key)?.version ?? 0) > version);
    return isOutdated
      ? { declined: null }
      : { transaction: { reads, writes, revision, isIndivisible: true } };
  });

  if (result.kind !== "done")
    throw new Error(
      result.kind === "declined" ? "the store was changed at the same time" : result.reason,
    );
  log.info({ rows: writes.length }, "exports of version 0.3.0 were prepared for a rollback");
}
