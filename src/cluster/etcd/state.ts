// SPDX-License-Identifier: Apache-2.0
/**
 * Reads and changes the shared state of the cluster (revisions of the configuration, servers,
 * drains) in an external etcd. It implements `Agreement`, as the Raft backend does. The state is
 * the value of one key, and files have keys of their own:
 *
 *   PREFIX/shared/state            revisions, removed servers, forced states (SavedCluster)
 *   PREFIX/files/DIGEST/OFFSET     files of the revisions, in pieces
 *
 * A change reads the state, adds its files, and replaces the state in a transaction that compares
 * it with what was read. There is no log: the latest value is everything that a server needs, so it
 * does not matter what etcd has compacted. Three numbers are easily confused: a revision is a
 * version of the configuration; `index` counts all changes of the state, including drains; and
 * `modified` is etcd's own counter at the last write of a key, 0 if the key is missing.
 *
 * Invariants
 *   S1  The pieces of a file are written from last to first, so a file is complete once its first
 *       piece exists.
 *   S2  Files are only removed in a transaction that replaces the state. So a change that relied on
 *       one of them fails, and begins again.
 *   S3  A server never returns to an older state. If etcd lacks changes that this server has, because
 *       it was restored or replaced, the server writes them back at once (src/state/revision/lineage.ts).
 *   S4  No change is made while another server is known to have a later revision than etcd.
 */
import { randomBytes } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import { decode, encode } from "@msgpack/msgpack";
import type { Log } from "../../runtime/telemetry/log.ts";
import {
  applyCommand,
  type ClusterState,
  type Command,
  currentRevisionNumber,
  NOTHING_SAVED,
  type Outcome,
  type SavedCluster,
  toSavedCluster,
} from "../../state/revision/changes.ts";
import { appendChangeMark, chooseLaterState, mergeStates } from "../../state/revision/lineage.ts";
import type { FileDigest, Revision } from "../../state/revision/revision.ts";
import { fetchMissingFiles, PIECE_SIZE } from "../raft/install.ts";
import type { Agreement } from "../thread/agreement.ts";
import { describeDiskError, isDiskError } from "../thread/disk.ts";
import type { Notifier } from "../thread/notifier.ts";
import { describeDiskRefusal, describeRevisionInUse } from "../thread/status.ts";
import { forEachInBatches as eachOf, type Store } from "../thread/store.ts";
import { type EtcdClient, EtcdError, type EtcdKey, type EtcdPut } from "./client.ts";

/** How long a change waits for etcd before it is sent. */
const WAIT_MS = 5000;
/** How long it waits in all once it was sent. */
const RESULT_WAIT_MS = 15_000;
const RETRY_MS = 200;
/**
 * The pause before a failed save is retried. It is long because each attempt fetches a file again.
 */
const DISK_RETRY_MS = 2000;
/** How often a transaction is retried when other servers change the state first. */
const TRIES_MAX = 100;
const FILES_AT_ONCE = 32;
/** Limits of one request. By default, etcd accepts 1.5 MiB and 128 operations. */
const REQUEST_SIZE = 1024 * 1024;
const OPERATIONS_MAX = 100;

export interface EtcdState extends Agreement {
  /** Adopts the value of the state key; undefined if etcd has no such key. */
  take(found: EtcdKey | undefined): Promise<void>;
  /** The last state in etcd; null if it had nothing. */
  latest(): SavedCluster | null;
  /** Why this server cannot save the latest state; "" if it can. */
  diskTrouble(): string;
  /** Retries a failed save if that is due. Call it periodically. */
  retry(): void;
  /**
   * Uploads the files of this server's revisions that etcd lacks. Earlier versions mistook a
   * refused upload for a success.
   */
  repair(): Promise<void>;
}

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

export function isRemoved({ servers }: Pick<SavedCluster, "servers">, name: string): boolean {
  return servers.some((server) => server.name === name && server.removed);
}

export function createEtcdState(options: EtcdStateOptions): EtcdState {
  const { client, prefix, store } = options;
  const key = stateKey(prefix);
  const files = createEtcdFiles(client, `${prefix}/files/`, store);
  const replica = createReplica(options, files);

  /**
   * Uploads the new files and replaces the state in etcd. Returns false if another server has
   * changed the state key since `modified`.
   */
  const replaceState = async (
    modified: number,
    next: ClusterState,
    newFiles: Iterable<FileDigest>,
  ): Promise<boolean> => {
    // A tree lists the files of a revision, and is named by its digest.
    const trees = new Set(next.revisions.map(({ tree }) => tree));
    const dropsRevision = store.state.revisions.some(({ tree }) => !trees.has(tree));
    const removedPrefixes = await files.prepare(newFiles, next.revisions, dropsRevision);
    const puts = [{ key, value: encode(toSavedCluster(next)) }];
    return client.change({ compare: { key, modified }, puts, removedPrefixes });
  };

  // Throws the error, extended by the revision that this server goes on serving. Also reports a
  // full etcd.
  const refuse = (error: Error): never => {
    if (/space exceeded/.test(error.message)) options.onFull(error);
    throw new Error(`${error.message}${describeRevisionInUse(store.state)}`);
  };

  return {
    take: async (found) => void (await replica.take(found)),
    latest: replica.latest,
    diskTrouble: replica.diskTrouble,
    retry: replica.retry,
    async repair() {
      if (isRemoved(replica.latest() ?? NOTHING_SAVED, options.name)) return;
      // null stands for the files of all revisions, and false removes none.
      await options
        .inTurn(() => files.prepare(null, store.state.revisions, false))
        .catch((error) => {
          options.log.warn(`files that etcd lacks could not be added: ${error.message}`);
        });
    },
    confirmed: () => retryWhileUnreachable(replica.catchUp, () => WAIT_MS).catch(refuse),
    async submit(commands, request, base) {
      // Once the transaction may have reached etcd, a failure no longer proves that nothing has
      // changed.
      let isSent = false;
      // Reads the state, applies the commands to a copy, and writes it back. It starts again if
      // another server has written in between.
      const attempt = async (): Promise<Outcome> => {
        for (let tries = 0; tries < TRIES_MAX; tries += 1) {
          const modified = await replica.catchUp();
          const { outcome, next } = applyToCopy(store.state, commands, request, base);
          if (next === null) return outcome;

          const newFiles = outcome.kind === "accepted" ? outcome.files : new Map();
          await eachOf(
            [...newFiles],
            ([digest, octets]) => store.keep(digest, octets),
            FILES_AT_ONCE,
          );
          isSent = true;
          if (!(await replaceState(modified, next, newFiles.keys()))) continue;

          await replica.install(toSavedCluster(next));
          return outcome;
        }
        throw new Refusal(BUSY);
      };

      try {
        return await retryWhileUnreachable(attempt, () => (isSent ? RESULT_WAIT_MS : WAIT_MS));
      } catch (error) {
        if (!isSent || isFinal(error)) return refuse(error as Error);
        // The transaction was sent, so its outcome is unknown (A1 of ../thread/agreement.ts).
        throw new Error(
          "the change was sent, but etcd has not confirmed it: it may still be made. Look at `azimuth history` before you repeat it",
          { cause: error },
        );
      }
    },
  };
}

const BUSY = "the change kept conflicting with other changes in etcd: try again";

type EtcdFiles = ReturnType<typeof createEtcdFiles>;

/** Keeps the local copy of the state in step with etcd. */
function createReplica(options: EtcdStateOptions, files: EtcdFiles) {
  const { name, client, prefix, store, notifier, inTurn } = options;
  let latest: SavedCluster | null = null;
  // The forced states (such as drains) that were announced last. They are ahead of the store while
  // a save fails.
  let announcedForced = store.state.forced;

  // Fetches the files of a state from etcd, saves it on disk, and announces it.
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

/**
 * Throws if another server has a later revision than etcd (S4). A server of an earlier version
 * writes its state back only when it makes a change itself.
 */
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
class Refusal extends Error {}

const isFinal = (error: unknown): boolean => error instanceof Refusal || error instanceof EtcdError;

/** Retries `act` while etcd is unreachable, for up to `timeoutMs()`. */
async function retryWhileUnreachable<T>(
  act: () => Promise<T>,
  timeoutMs: () => number,
): Promise<T> {
  const start = performance.now();
  for (;;) {
    try {
      return await act();
    } catch (error) {
      if (isFinal(error) || performance.now() - start > timeoutMs()) throw error;
      await pause(RETRY_MS);
    }
  }
}

/**
 * Applies the commands to a copy of `state`. `next` is null if they change nothing. `base` is the
 * index of the state for which they were prepared.
 */
function applyToCopy(
  state: ClusterState,
  commands: readonly Command[],
  request: string,
  base = state.index,
): { readonly outcome: Outcome; readonly next: ClusterState | null } {
  if (base !== state.index) {
    // The intervening change may be this very request, repeated at another endpoint (E2 of
    // client.ts).
    const isMade = state.marks?.some((mark) => mark.request === request);
    const conflict = { kind: "conflict", request, current: currentRevisionNumber(state) } as const;
    return { outcome: isMade ? { kind: "done", request } : conflict, next: null };
  }

  // `incoming` collects the file data that "part" commands bring ahead of a revision.
  const next = { ...state, incoming: new Map(), incomingFrom: 0 };
  let outcome: Outcome | null = null;
  for (const command of commands) {
    const index = next.index + 1;
    outcome = applyCommand(next, index, command);
    // A command has changed the state if the state has taken its index.
    if (next.index === index && command.kind !== "part")
      next.marks = appendChangeMark(next, command);
  }

  if (outcome === null || outcome.kind === "incomplete")
    throw new Refusal("nothing was changed, because files of the new revision are missing");
  return { outcome, next: next.index === state.index ? null : next };
}

/**
 * The files of all revisions in etcd. Each piece holds the size of the whole file and up to
 * PIECE_SIZE bytes of it.
 */
function createEtcdFiles(client: EtcdClient, prefix: string, store: Store) {
  const pieceKey = (digest: FileDigest, offset: number): string =>
    `${prefix}${digest}/${String(offset).padStart(9, "0")}`;

  const upload = async (digests: readonly FileDigest[]): Promise<void> => {
    let puts: EtcdPut[] = [];
    let size = 0;
    const send = async (): Promise<void> => {
      if (puts.length > 0) await client.change({ puts });
      puts = [];
      size = 0;
    };

    for (const digest of digests) {
      const octets = await store.read(digest);
      const lastOffset = Math.max(0, Math.ceil(octets.length / PIECE_SIZE) - 1) * PIECE_SIZE;
      // The first piece is written last, because it marks the file as complete (S1).
      for (let offset = lastOffset; offset >= 0; offset -= PIECE_SIZE) {
        const data = octets.subarray(offset, offset + PIECE_SIZE);
        if (size + data.length > REQUEST_SIZE || puts.length === OPERATIONS_MAX) await send();
        puts.push({ key: pieceKey(digest, offset), value: encode({ size: octets.length, data }) });
        size += data.length;
      }
    }
    await send();
  };

  const listUsedFiles = async (revisions: readonly Revision[]): Promise<Set<FileDigest>> => {
    const used = new Set(revisions.map(({ tree }) => tree));
    for (const revision of revisions) {
      for (const digest of (await store.treeOf(revision)).values()) used.add(digest);
    }
    return used;
  };

  const readPiece = async ({
    digest,
    at: offset,
  }: {
    digest: FileDigest;
    at: number;
  }): Promise<unknown> => {
    const [piece] = (await client.get(pieceKey(digest, offset))).keys;
    if (piece !== undefined) return decode(piece.value);
    throw new Error(`etcd lacks the file ${digest}; a server that has it adds it when it connects`);
  };

  return {
    /** Fetches the files that this server lacks. */
    fetch: (saved: SavedCluster) => fetchMissingFiles(saved, readPiece, store, FILES_AT_ONCE),
    /**
     * Uploads the files among `newFiles` that etcd lacks; null means the files of all revisions. If
     * the change drops a revision, returns the key prefixes of the files that are no longer used.
     */
    async prepare(
      newFiles: Iterable<FileDigest> | null,
      revisions: readonly Revision[],
      dropsRevision: boolean,
    ): Promise<readonly string[]> {
      const wanted = new Set(newFiles ?? (await listUsedFiles(revisions)));
      if (wanted.size === 0) return [];

      // `true` lists the keys without their values.
      const { keys } = await client.list(prefix, true);
      const present = new Set(keys.map(({ key }) => key.slice(prefix.length)));
      await upload(
        [...wanted].filter((digest) => !present.has(pieceKey(digest, 0).slice(prefix.length))),
      );
      if (!dropsRevision) return [];

      const used = await listUsedFiles(revisions);
      const stored = new Set([...present].map((key) => key.slice(0, key.indexOf("/"))));
      const unused = [...stored].filter((digest) => !used.has(digest));
      // One transaction can remove only so many. The rest goes when the next revision is dropped.
      return unused.slice(0, OPERATIONS_MAX).map((digest) => `${prefix}${digest}/`);
    },
  };
}
