// SPDX-License-Identifier: Apache-2.0
/** Looks at all zones after a start, and then at those that change: in a mixed cluster either version may merge them. */

import { reasonOf } from "../../../base/reason.ts";
import type { StoreChanges } from "../../../desired/store.ts";
import { ZONES_SCOPE } from "../../../desired/stored-zone-rows.ts";
import type { Host } from "../../../host/service.ts";
import { waitUntil } from "../../../host/settled.ts";
import { apexOf, zoneAt, zoneChanges } from "../../../resource/changes.ts";
import type { ClusterQuestion, ClusterReply, HistoryRow } from "../../../revision/documents.ts";
import type { Put } from "../../../store/transaction.ts";
import { apexOfScope, FILE_KEY, zoneScope } from "../../../store/zone-rows.ts";
import type { RepairJob } from "./job.ts";
import { lacksSteering, type Trace, traceOf } from "./traces.ts";

/** Zones that are checked in one tick. */
const BATCH_MAX = 500;
/** After a failure, as without a majority. It doubles. Milliseconds. */
const RETRY_MS = 500;
const RETRY_MAX_MS = 30_000;
/** The first ones are usual: at a start there may be no leader yet. */
const QUIET_FAILURES = 6;
/** Of the review of a rollback. Milliseconds. */
const WAIT_MS = 5000;

interface Repairer extends Host {
  ask(question: ClusterQuestion): Promise<ClusterReply>;
  compare(kind: "exportedRows", job: RepairJob): Promise<Put[]>;
}

export interface ExportRepair {
  note(changes: StoreChanges): void;
  tick(): void;
  /** False if what was found is not written soon. */
  isDone(): Promise<boolean>;
}

/** Null unless this server is a voter. */
export function createExportRepair(host: Repairer): ExportRepair | null {
  const { configuration, store, data, log, now } = host;
  if (!data.node.cluster || "follow" in data.node.cluster) return null;
  /** Apexes. Null: all, and the steering. */
  let unchecked: Set<string> | null = null;
  let files = configuration.state.loaded.state;
  let [nextAt, failures] = [0, 0];
  let hasFound = false;
  const canRun = ({ isConfigured, isRefused, loaded } = configuration.state): boolean =>
    isConfigured && !isRefused && Boolean(loaded.revision);
  const run = async (): Promise<void> => {
    const { state } = configuration.state.loaded;
    const isFirst = unchecked === null;
    unchecked ??= new Set(Array.from(state.zones, apexOf));
    if (state !== files) for (const { apex } of zoneChanges(files, state).put) unchecked.add(apex);
    files = state;
    const batch = [...unchecked.values().take(BATCH_MAX)];
    for (const apex of batch) unchecked.delete(apex);
    const zones = batch.flatMap((apex) => zoneAt(state, apex) ?? []);
    const traces = zones.flatMap((zone) => traceOf(host, zone) ?? []);
    const hasSteering = isFirst && lacksSteering(store.reader, traces);
    if (traces.length > 0 || hasSteering) {
      hasFound = true;
      await repair(host, traces, hasSteering);
    }
    if (unchecked?.size === 0) [failures, hasFound] = [0, false];
    nextAt = 0;
  };
  const retry = (error: unknown): void => {
    const level = failures === QUIET_FAILURES ? "warn" : "debug";
    log[level](
      { reason: reasonOf(error) },
      "what version 0.3.0 has exported cannot be recovered yet",
    );
    unchecked = null;
    nextAt = now() + Math.min(RETRY_MS * 2 ** failures, RETRY_MAX_MS);
    failures += 1;
  };
  return {
    note(changes) {
      if (changes === null) unchecked = null;
      for (const { scope, key } of changes ?? []) {
        const apex = scope === ZONES_SCOPE ? key : key === FILE_KEY && apexOfScope(scope);
        if (apex) unchecked?.add(apex);
      }
    },
    isDone: () => waitUntil(() => !canRun() || (unchecked !== null && !hasFound), { ms: WAIT_MS }),
    tick() {
      if (now() < nextAt || !canRun()) return;
      nextAt = Number.POSITIVE_INFINITY;
      run().catch(retry);
    },
  };
}

/** The files are read before the commit begins, since other changes would wait for it. */
async function repair(
  host: Repairer,
  traces: readonly Trace[],
  hasSteering: boolean,
): Promise<void> {
  const { configuration, store, log } = host;
  const [{ revision = 0 }, { version }] = [configuration.state.loaded, store.head()];
  const history = await host.ask({ kind: "history" });
  if (history.kind !== "answer") throw new Error("the revisions are not known");
  const revisions = history.value as readonly HistoryRow[];
  const writes = await host.compare("exportedRows", { revisions, revision, traces, hasSteering });
  if (writes.length === 0) return;
  const reads = traces.map(({ apex }) => ({ scope: zoneScope(apex), key: FILE_KEY }));
  // The other rows of a zone change only together with one of `reads`, or by an equal repair.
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
    throw new Error(result.kind === "declined" ? "they have changed meanwhile" : result.reason);
  log.info({ rows: writes.length }, "what version 0.3.0 has exported is prepared for a rollback");
}
