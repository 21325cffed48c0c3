// SPDX-License-Identifier: Apache-2.0
/**
 * Replicates the store through etcd (etcd-keys.ts); it implements `Replica`. A watch delivers the
 * entries of the log, and the reports on how much of the store the other servers serve. This file
 * connects that watch to the applier (etcd-applier.ts) and to the requests that add entries
 * (etcd-requests.ts). The "tip" is the key with the position of the log's last entry.
 *
 * Invariants
 *   X1  A silent watch does not prove that nothing has changed, so it is compared with the tip
 *       periodically.
 *   X2  No change is made while another server is known to have later changes than etcd. That
 *       server writes them back.
 */
import { setTimeout as pause } from "node:timers/promises";
import { decode, encode } from "@msgpack/msgpack";
import { reasonOf } from "../../base/common/reason.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { EtcdClient, EtcdEvent } from "../etcd/client.ts";
import { stateKey } from "../etcd/state-copy.ts";
import { describeDiskError, isDiskError } from "../thread/disk.ts";
import { createTurns } from "../thread/notifier.ts";
import type { Served } from "../thread/status.ts";
import { createEtcdApplier, type EtcdApplier } from "./etcd-applier.ts";
import { type LogEntry, type StoreKeys, storeKeys, type Tip } from "./etcd-keys.ts";
import { createEtcdRequests } from "./etcd-requests.ts";
import { snapshotIfDue } from "./etcd-snapshot.ts";
import { type StoreFile } from "./file.ts";
import { findAbsenceReason, type Replica } from "./replica.ts";
import { createServing, type Report, type Serving } from "./serving.ts";
import { awaitUnless, CHECK_MS, coalesce, REFUSAL_MS, RESULT_MS, stopwatch } from "./waiting.ts";

/** How often the watch is compared with the tip (X1). */
const REFRESH_MS = 3000;
const RETRY_MS = 1000;

export interface EtcdReplicaOptions {
  readonly name: string;
  readonly stateFolder: string;
  readonly client: EtcdClient;
  readonly prefix: string;
  readonly file: StoreFile;
  readonly log: Log;
  /** The other servers by name, with the status of those that are alive. */
  readonly others: () => ReadonlyMap<string, Served | undefined>;
  readonly isConnected: () => boolean;
  /**
   * Why this server no longer follows the store, namely its removal from the cluster; "" if it
   * takes part.
   */
  readonly removal: () => string;
}

export interface EtcdReplica extends Replica {
  /** Why the file cannot be written; "" if it can. */
  diskTrouble(): string;
  close(): Promise<void>;
}

export function createEtcdReplica(options: EtcdReplicaOptions): EtcdReplica {
  const { file, log } = options;
  const stopped = new AbortController();
  const parts = {
    ...options,
    keys: storeKeys(options.prefix),
    stateKey: stateKey(options.prefix),
    signal: stopped.signal,
    isInDoubt: () => !options.isConnected(),
  };

  let runningSnapshot: Promise<void> | null = null;
  const applier = createEtcdApplier({
    ...parts,
    onResults: (id, results) => requests.onResults(id, results),
    onReplaced: () => requests.onReplaced(),
    leaveFork: async () => (await import("./etcd-fork.ts")).leaveFork(parts),
  });

  const turns = createFileTurns(options, applier);
  const requests = createEtcdRequests({
    ...parts,
    applier,
    inTurn: turns.inTurn,
    onGrown(tip) {
      runningSnapshot ??= snapshotIfDue(parts, tip)
        .catch((error) =>
          log.warn(
            { reason: reasonOf(error) },
            "a snapshot of the store could not be written to etcd",
          ),
        )
        .finally(() => {
          runningSnapshot = null;
        });
    },
  });

  const others = () =>
    new Map([...options.others()].map(([name, status]) => [name, findAbsenceReason(status)]));
  const serving = createServing({ file, others });
  const publish = createPublisher(parts, serving);

  const refresh = async (): Promise<void> => {
    publish();
    await turns.inTurn(applier.catchUp);
  };

  serving.onChange(publish);
  const watching = keepWatching(parts, { serving, refresh, take: turns.take }, stopped.signal);

  return {
    serving,
    apply: requests.apply,
    confirm: () => confirm(parts, applier, turns.inTurn),
    diskTrouble: turns.diskTrouble,
    async close() {
      stopped.abort();
      await Promise.all([watching, turns.close(), runningSnapshot]);
    },
  };
}

type Parts = EtcdReplicaOptions & { readonly keys: StoreKeys };
type InTurn = ReturnType<typeof createTurns>;

/** Serialises the writes to the file. Each turn first applies the entries that have arrived. */
function createFileTurns({ file, removal, log }: EtcdReplicaOptions, applier: EtcdApplier) {
  const enqueue = createTurns();
  const arrived: LogEntry[] = [];
  let diskTrouble = "";
  let isClosed = false;

  const inTurn: InTurn = (act) =>
    enqueue(async () => {
      const entries = arrived.splice(0);
      if (isClosed || removal() !== "") throw new Error(removal() || "the server is stopping");

      try {
        await file.check();
        if (!(await applier.take(entries))) await applier.catchUp();
        const result = await act();
        // The trouble is over once the file is at a known position again.
        if (applier.end() !== null) diskTrouble = "";
        return result;
      } catch (error) {
        if (!isDiskError(error)) throw error;
        if (diskTrouble === "")
          log.error(`this server accepts no changes, because ${describeDiskError(error)}`);
        diskTrouble = describeDiskError(error);
        throw new Error(`this server accepts no changes, because ${diskTrouble}`);
      }
    });

  // Takes an empty turn, which applies the entries that have arrived. A failure is repaired by the
  // next periodic refresh.
  const drain = coalesce(() => inTurn(async () => {}).catch(() => {}));

  return {
    inTurn,
    diskTrouble: (): string => diskTrouble,
    take(entry: LogEntry): void {
      arrived.push(entry);
      void drain();
    },
    close(): Promise<void> {
      isClosed = true;
      // Resolves after all earlier turns.
      return enqueue(async () => {});
    },
  };
}

async function readTipPosition({ client, keys }: Parts) {
  const { keys: tipKeys, revision } = await client.get(keys.tip);
  return { position: tipKeys[0] ? (decode(tipKeys[0].value) as Tip).position : 0, revision };
}

/**
 * Resolves when the file has everything that etcd had at the time of the call. It retries for
 * REFUSAL_MS, and then rejects.
 */
async function confirm(parts: Parts, applier: EtcdApplier, inTurn: InTurn): Promise<void> {
  const { file } = parts;
  const elapsed = stopwatch();
  const attempt = async (): Promise<void> => {
    const others = [...parts.others()];
    const before = file.head().position;
    const tip = await awaitUnless(readTipPosition(parts), () => elapsed() > REFUSAL_MS + 500);
    if (tip === null) throw new Error("etcd does not answer in time");

    // The file has reached the tip. If it was beyond the tip even before the read, etcd has lost
    // changes, which `catchUp` writes back.
    const isUpToDate = (): boolean =>
      applier.end() !== null && before <= tip.position && tip.position <= file.head().position;
    // On a removed server, `inTurn` throws the reason.
    if (parts.removal() !== "" || !isUpToDate()) {
      const caughtUp = inTurn(async () => (isUpToDate() ? undefined : applier.catchUp()));
      if ((await awaitUnless(caughtUp, () => elapsed() > RESULT_MS)) === null) {
        throw new Error(`the store of ${parts.name} is not up to date: it is catching up`);
      }
    }

    // Refuse while another server has changes that etcd lacks (X2).
    const isAhead = (status?: Served): boolean =>
      status?.store?.isShared === true && status.store.version > file.head().version;
    const [ahead] = others.find(([, status]) => isAhead(status)) ?? [];
    if (ahead !== undefined) throw new Error(`etcd lacks changes that ${ahead} has: try again`);
  };

  for (; ; await pause(CHECK_MS)) {
    try {
      return await attempt();
    } catch (error) {
      if (elapsed() > REFUSAL_MS) throw error;
    }
  }
}

interface Watcher {
  readonly serving: Serving;
  take(entry: LogEntry): void;
  /** Compares the file with etcd. */
  refresh(): Promise<void>;
}

/** Watches etcd, and restarts the watch whenever it fails. Resolves when it is stopped. */
async function keepWatching(parts: Parts, watcher: Watcher, stopped: AbortSignal): Promise<void> {
  const { client, keys, log } = parts;
  let loggedReason = "";
  // The position of the tip that the watch reported last.
  let watchedPosition = 0;

  const takeReport = ({ key, value }: Pick<EtcdEvent, "key" | "value">): void =>
    watcher.serving.take(key.slice(keys.served.length), decode(value) as Report);
  const onEvents = (events: readonly EtcdEvent[]): void => {
    for (const { key, value } of events.filter(({ isRemoved }) => !isRemoved)) {
      if (key === keys.tip) watchedPosition = (decode(value) as Tip).position;
      else if (key.startsWith(keys.log)) watcher.take(decode(value) as LogEntry);
      else takeReport({ key, value });
    }
  };

  const onFailure = (error: unknown): void => {
    const reason = reasonOf(error);
    // The session reports what is wrong with etcd.
    const isNew = reason !== loggedReason && parts.isConnected() && !stopped.aborted;
    if (isNew) log.warn({ reason }, "the store is not up to date");
    loggedReason = reason;
  };

  // Refreshes the file periodically. It returns if the watch has not reported a position that the
  // file had at the previous refresh, which restarts the watch (X1).
  const refreshWhileWatchWorks = async (signal: AbortSignal): Promise<void> => {
    for (
      let expectedPosition = 0;
      watchedPosition >= expectedPosition;
      await pause(REFRESH_MS, null, { signal })
    ) {
      await watcher.refresh().catch(onFailure);
      expectedPosition = parts.file.isShared() ? parts.file.head().position : 0;
    }
  };

  while (!stopped.aborted) {
    const ended = new AbortController();
    const signal = AbortSignal.any([stopped, ended.signal]);
    try {
      const { position, revision } = await readTipPosition(parts);
      watchedPosition = position;
      // Read the existing reports too, because a request that changes nothing causes no new ones.
      for (const report of (await client.list(keys.served)).keys) takeReport(report);
      await Promise.race([
        client.watch(keys.live, revision + 1, onEvents, signal),
        refreshWhileWatchWorks(signal),
      ]);
    } catch {
      // The loop restarts the watch.
    }

    ended.abort();
    await pause(RETRY_MS, null, { signal: stopped }).catch(() => {});
  }
}

/** Returns a function that writes this server's progress report to etcd if it has changed. */
function createPublisher({ name, client, keys }: Parts, serving: Serving): () => void {
  let written = serving.own();
  const write = coalesce(async () => {
    const report = serving.own();
    if (report === written || report.progress.version === 0) return;
    await client.change({ puts: [{ key: `${keys.served}${name}`, value: encode(report) }] });
    written = report;
  });
  // A failed write is repeated by the next periodic refresh.
  return () => void write().catch(() => {});
}
