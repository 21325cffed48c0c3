// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps this server's copy of the shared state in step with etcd, and writes back what etcd has
 * lost. The head of state.ts explains `index` and `modified`, and has the invariants S3 and S4.
 */

import { randomBytes } from "node:crypto";
import { decode, encode } from "@msgpack/msgpack";
import type { Log } from "../../runtime/telemetry/log.ts";
import {
  currentRevisionNumber,
  NOTHING_SAVED,
  type SavedCluster,
  toSavedCluster,
} from "../../state/revision/changes.ts";
import { chooseLaterState, mergeStates } from "../../state/revision/lineage.ts";
import { describeDiskError, isDiskError } from "../thread/disk.ts";
import type { Notifier } from "../thread/notifier.ts";
import { describeDiskRefusal } from "../thread/status.ts";
import type { Store } from "../thread/store.ts";
import type { EtcdClient, EtcdKey } from "./client.ts";
import type { EtcdFiles } from "./state-files.ts";

/**
 * The pause before a failed save is retried. It is long because each attempt fetches a file again.
 */
const DISK_RETRY_MS = 2000;
/** How often a transaction is retried when other servers change the state first. */
export const TRIES_MAX = 100;

export interface EtcdStateOptions {
  readonly name: string;
  readonly client: EtcdClient;
  readonly prefix: string;
  /** This server's copy of the state, with the files of its revisions. */
  readonly store: Store;
  /** Announces changes to the main thread. */
  readonly notifier: Notifier;
  /** Runs the actions one at a time, in the order of the calls. */
  readonly inTurn: <T>(act: () => Promise<T>) => Promise<T>;
  readonly log: Log;
  /** Revisions that the other servers serve, by name. */
  readonly statuses: () => Iterable<readonly [string, { readonly revision: number }]>;
  /** Called when etcd is out of space and accepts no writes. */
  readonly onFull: (error: Error) => void;
}

export const stateKey = (prefix: string): string => `${prefix}/shared/state`;

/**
 * Replaces the state when the data moves to the prefix of a later protocol. No MessagePack begins with
 * this octet, so each change fails.
 */
export const FENCE = Uint8Array.of(0xc1);

export function isRemoved({ servers }: Pick<SavedCluster, "servers">, name: string): boolean {
  return servers.some((server) => server.name === name && server.removed);
}

export const BUSY = "the change kept conflicting with other changes in etcd: try again";

export function createReplica(options: EtcdStateOptions, files: EtcdFiles) {
  const { name, client, prefix, store, notifier, inTurn } = options;
  let latest: SavedCluster | null = null;
  // The forced states (such as drains) that were announced last. They are ahead of the store while
  // a save fails.
  let announcedForced = store.state.forced;

  const save = async (saved: SavedCluster): Promise<void> => {
    latest = saved;
    // A server that was removed keeps what it has.
    if (isRemoved(saved, name)) return;

    if (saved.index > store.state.index) {
      // Drains need neither files nor a disk, and may be urgent.
      if (JSON.stringify(saved.forced) !== JSON.stringify(announcedForced)) notifier.forced(saved);
      const hasForcedChanged = JSON.stringify(saved.forced) !== JSON.stringify(store.state.forced);
      announcedForced = saved.forced;

      await files.fetch(saved);
      await store.install({ marks: [], ...saved });
      // Followers are served from the store, so they are notified again after it is updated.
      if (hasForcedChanged) notifier.forced();
    }

    await notifier.show();
    await notifier.staged();
  };

  const { install, diskTrouble, retry } = withDiskRetries(save, () => latest, options);

  /**
   * Adopts a value that was read from etcd, or writes this server's later state back. Returns false
   * if the value is outdated afterwards and must be read again.
   */
  const take = (entry: EtcdKey | undefined): Promise<boolean> =>
    inTurn(async () => {
      if (entry?.value[0] === FENCE[0])
        throw new Refusal(`most servers run a newer version of Azimuth: upgrade ${name}`);

      const stored = entry === undefined ? NOTHING_SAVED : (decode(entry.value) as SavedCluster);
      // "stored": etcd has everything that this server has. "own": etcd has lost changes. "both":
      // each has changes that the other lacks; a removed server then yields to etcd.
      const later = chooseLaterState(store.state, stored);
      if (later === "stored" || (later === "both" && isRemoved(stored, name))) {
        await install(stored);
        return true;
      }

      const written = await writeBack(options, files, stored, entry?.modified ?? 0, later);
      if (written !== null) await install(written);
      return false;
    });

  return {
    /** Saves a state that this server has just written to etcd, unless the watch was faster. */
    install: (saved: SavedCluster) =>
      inTurn(async () => {
        if (saved.index > store.state.index) await install(saved);
      }),
    take,
    diskTrouble,
    retry,
    latest: () => latest,
    /**
     * Adopts the current state of etcd, and returns the etcd revision at which it was last
     * modified. Throws if this server may make no change: it was removed, cannot save, or another
     * server is ahead of etcd.
     */
    async catchUp(): Promise<number> {
      for (let tries = 0; tries < TRIES_MAX; tries += 1) {
        const [entry] = (await client.get(stateKey(prefix))).keys;
        if (!(await take(entry))) continue;

        if (isRemoved(latest!, name)) throw new Refusal(describeRemoval(name));
        if (diskTrouble() !== "") throw new Refusal(describeDiskRefusal(name, diskTrouble()));
        checkNoServerIsAhead(options);
        return entry?.modified ?? 0;
      }
      throw new Refusal(BUSY);
    },
  };
}

/**
 * Wraps `save`, so that a disk error is remembered and retried instead of thrown. A full disk must
 * not end the session with etcd, through which the server gets health and drains.
 */
function withDiskRetries(
  save: (saved: SavedCluster) => Promise<void>,
  latest: () => SavedCluster | null,
  { inTurn, log }: EtcdStateOptions,
) {
  let trouble = "";
  // Infinite while a retry is running, so that only one runs.
  let retryAt = Number.POSITIVE_INFINITY;

  const install = async (saved: SavedCluster): Promise<void> => {
    try {
      await save(saved);
      trouble = "";
    } catch (error) {
      if (!isDiskError(error)) throw error;
      if (trouble === "")
        log.error(`this server accepts no changes, because ${describeDiskError(error)}`);
      trouble = describeDiskError(error);
    } finally {
      retryAt = performance.now() + DISK_RETRY_MS;
    }
  };

  return {
    install,
    diskTrouble: (): string => trouble,
    retry(): void {
      if (trouble === "" || performance.now() < retryAt) return;
      retryAt = Number.POSITIVE_INFINITY;
      // The session reports what is wrong with etcd.
      inTurn(() => install(latest()!)).catch(() => {});
    },
  };
}

/**
 * Restores changes that etcd has lost (S3). `later` is "both" if etcd also has changes that this
 * server lacks; then the two states are merged. Returns the new state in etcd, or null if another
 * server has changed it meanwhile.
 */
async function writeBack(
  { client, prefix, store, log }: EtcdStateOptions,
  files: EtcdFiles,
  stored: SavedCluster,
  modified: number,
  later: "own" | "both",
): Promise<SavedCluster | null> {
  const key = stateKey(prefix);
  // Usually nothing is lost: this server has just adopted a newer value since this one was read.
  const [present] = (await client.list(key, true)).keys;
  if ((present?.modified ?? 0) !== modified) return null;

  const localState = toSavedCluster(store.state);
  const change = { request: randomBytes(8).toString("hex"), atMs: Date.now() };
  const next = later === "own" ? localState : mergeStates(localState, stored, change);
  await files.fetch(next);
  // Upload the files of all revisions (null), and remove none (false).
  await files.prepare(null, next.revisions, false);

  const puts = [{ key, value: encode(next) }];
  if (!(await client.change({ compare: { key, modified }, puts }))) return null;

  const logFields = {
    revision: currentRevisionNumber(next),
    revisionInEtcd: currentRevisionNumber(stored),
  };
  if (later === "own") log.warn(logFields, "etcd had lost changes; they were written back");
  else
    log.warn(logFields, "etcd had lost changes, and has received others since; both were merged");
  return next;
}

/** Throws if another server has a later revision than etcd, and has not written it back yet (S4). */
function checkNoServerIsAhead({ store, statuses }: EtcdStateOptions): void {
  const last = store.state.revisions.at(-1)?.number ?? 0;
  for (const [name, { revision }] of statuses()) {
    if (revision <= last || isRemoved(store.state, name)) continue;
    throw new Error(
      `etcd lacks revision ${revision}, which ${name} has: make the change on ${name}`,
    );
  }
}

export const describeRemoval = (name: string): string =>
  `${name} was removed from the cluster. \`azimuth fleet add ${name}\` on one of the others brings it back`;

/** An error that is not retried, because another attempt would have the same result. */
export class Refusal extends Error {}
