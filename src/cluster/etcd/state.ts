// SPDX-License-Identifier: Apache-2.0
/**
 * Agreement by way of an etcd, which keeps the state of the cluster under one key:
 *
 *   PREFIX/shared/state            revisions, removed servers, forced states (SavedCluster)
 *   PREFIX/files/DIGEST/OFFSET     files of the revisions, in pieces
 *
 * A change reads the state, adds its files, and replaces the state in a transaction that compares it
 * with what was read. There is no log: the latest value is everything that a server needs, so it
 * does not matter what etcd has compacted.
 *
 * Invariants
 *   S1  The pieces of a file are written from last to first. With its first piece it is complete.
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
  currentNumber,
  NOTHING_SAVED,
  type Outcome,
  type SavedCluster,
  savedOf,
} from "../../state/revision/changes.ts";
import { laterState, marksAfter, mergeStates } from "../../state/revision/lineage.ts";
import type { FileDigest, Revision } from "../../state/revision/revision.ts";
import { fetchFilesOf, PIECE_SIZE } from "../raft/install.ts";
import type { Agreement } from "../thread/agreement.ts";
import { diskReason, isDiskError } from "../thread/disk.ts";
import type { Notifier } from "../thread/notifier.ts";
import { diskText, staysText } from "../thread/status.ts";
import { inTurn as eachOf, type Store } from "../thread/store.ts";
import { type EtcdClient, EtcdError, type EtcdKey, type EtcdPut } from "./client.ts";

/** The longest that a change waits for etcd, and for its result. Milliseconds. */
const WAIT_MS = 5000;
const RESULT_WAIT_MS = 15_000;
const RETRY_MS = 200;
/** Each attempt to save fetches a file again. Milliseconds. */
const DISK_RETRY_MS = 2000;
/** Transactions that other servers may overtake, one after the other. */
const TRIES_MAX = 100;
const FILES_AT_ONCE = 32;
/** Of one request: etcd accepts 1.5 MiB and 128 operations if it is not configured otherwise. */
const REQUEST_SIZE = 1024 * 1024;
const OPERATIONS_MAX = 100;

export interface EtcdState extends Agreement {
  /** Takes the value that etcd has; undefined if it has none. */
  take(found: EtcdKey | undefined): Promise<void>;
  /** The last state in etcd; null if it had nothing. */
  latest(): SavedCluster | null;
  /** Why this server cannot save that; "" if it can. */
  diskTrouble(): string;
  /** Tries to save it again if that is due. To be called now and then. */
  retry(): void;
  /** Adds files of its revisions that etcd lacks. Earlier versions took a refused upload for done. */
  repair(): Promise<void>;
}

export interface EtcdStateOptions {
  readonly name: string;
  readonly client: EtcdClient;
  readonly prefix: string;
  readonly store: Store;
  readonly notifier: Notifier;
  readonly inTurn: <T>(act: () => Promise<T>) => Promise<T>;
  readonly log: Log;
  /** Revisions that the other servers serve, by name. */
  readonly statuses: () => Iterable<readonly [string, { readonly revision: number }]>;
  /** etcd takes no writes at all. */
  readonly onFull: (error: Error) => void;
}

export const stateKey = (prefix: string): string => `${prefix}/shared/state`;

export function isRemoved({ servers }: Pick<SavedCluster, "servers">, name: string): boolean {
  return servers.some((one) => one.name === name && one.removed);
}

export function createEtcdState(options: EtcdStateOptions): EtcdState {
  const { client, prefix, store } = options;
  const key = stateKey(prefix);
  const files = createEtcdFiles(client, `${prefix}/files/`, store);
  const replica = createReplica(options, files);

  /** False if another server was faster. */
  const replace = async (
    modified: number,
    next: ClusterState,
    fresh: Iterable<FileDigest>,
  ): Promise<boolean> => {
    const trees = new Set(next.revisions.map(({ tree }) => tree));
    const isOneGone = store.state.revisions.some(({ tree }) => !trees.has(tree));
    const removedPrefixes = await files.prepare(fresh, next.revisions, isOneGone);
    const puts = [{ key, value: encode(savedOf(next)) }];
    return client.change({ compare: { key, modified }, puts, removedPrefixes });
  };
  const refuse = (error: Error): never => {
    if (/space exceeded/.test(error.message)) options.onFull(error);
    throw new Error(`${error.message}${staysText(store.state)}`);
  };

  return {
    take: async (found) => void (await replica.take(found)),
    latest: replica.latest,
    diskTrouble: replica.diskTrouble,
    retry: replica.retry,
    async repair() {
      if (isRemoved(replica.latest() ?? NOTHING_SAVED, options.name)) return;
      await options
        .inTurn(() => files.prepare(null, store.state.revisions, false))
        .catch((error) => {
          options.log.warn(`files that etcd lacks could not be added: ${error.message}`);
        });
    },
    confirmed: () => persist(replica.catchUp, () => WAIT_MS).catch(refuse),
    async submit(commands, request, base) {
      let isSent = false;
      const attempt = async (): Promise<Outcome> => {
        for (let tries = 0; tries < TRIES_MAX; tries += 1) {
          const modified = await replica.catchUp();
          const { outcome, next } = decided(store.state, commands, request, base);
          if (next === null) return outcome;
          const fresh = outcome.kind === "accepted" ? outcome.files : new Map();
          await eachOf([...fresh], ([digest, octets]) => store.keep(digest, octets), FILES_AT_ONCE);
          isSent = true;
          if (!(await replace(modified, next, fresh.keys()))) continue;
          await replica.install(savedOf(next));
          return outcome;
        }
        throw new Refusal(BUSY);
      };
      try {
        return await persist(attempt, () => (isSent ? RESULT_WAIT_MS : WAIT_MS));
      } catch (error) {
        if (!isSent || isFinal(error)) return refuse(error as Error);
        // A1.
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

/** The state of this server, which follows that of etcd. */
function createReplica(options: EtcdStateOptions, files: EtcdFiles) {
  const { name, client, prefix, store, notifier, inTurn } = options;
  let latest: SavedCluster | null = null;
  let announced = store.state.forced;
  const save = async (saved: SavedCluster): Promise<void> => {
    latest = saved;
    // A server that was removed keeps what it has.
    if (isRemoved(saved, name)) return;
    if (saved.index > store.state.index) {
      // Drains need neither files nor a disk, and may be urgent.
      if (JSON.stringify(saved.forced) !== JSON.stringify(announced)) notifier.forced(saved);
      const isOther = JSON.stringify(saved.forced) !== JSON.stringify(store.state.forced);
      announced = saved.forced;
      await files.fetch(saved);
      await store.install({ marks: [], ...saved });
      // Followers get what the store has.
      if (isOther) notifier.forced();
    }
    await notifier.show();
    await notifier.staged();
  };
  const { install, diskTrouble, retry } = keepTrying(save, () => latest, options);
  /** False if the value in etcd is another one by now. */
  const take = (found: EtcdKey | undefined): Promise<boolean> =>
    inTurn(async () => {
      const stored = found === undefined ? NOTHING_SAVED : (decode(found.value) as SavedCluster);
      const later = laterState(store.state, stored);
      if (later === "stored" || (later === "both" && isRemoved(stored, name))) {
        await install(stored);
        return true;
      }
      const written = await writeBack(options, files, stored, found?.modified ?? 0, later);
      if (written !== null) await install(written);
      return false;
    });
  return {
    install: (saved: SavedCluster) =>
      inTurn(async () => {
        if (saved.index > store.state.index) await install(saved);
      }),
    take,
    diskTrouble,
    retry,
    latest: () => latest,
    /** Gives when etcd has changed the state last. */
    async catchUp(): Promise<number> {
      for (let tries = 0; tries < TRIES_MAX; tries += 1) {
        const [found] = (await client.get(stateKey(prefix))).keys;
        if (!(await take(found))) continue;
        if (isRemoved(latest!, name)) throw new Refusal(removedText(name));
        if (diskTrouble() !== "") throw new Refusal(diskText(name, diskTrouble()));
        checkOthers(options);
        return found?.modified ?? 0;
      }
      throw new Refusal(BUSY);
    },
  };
}

/** A full disk does not end the session with etcd, by which the server gets health and drains. */
function keepTrying(
  save: (saved: SavedCluster) => Promise<void>,
  latest: () => SavedCluster | null,
  { inTurn, log }: EtcdStateOptions,
) {
  let trouble = "";
  let retryAt = Number.POSITIVE_INFINITY;
  const install = async (saved: SavedCluster): Promise<void> => {
    try {
      await save(saved);
      trouble = "";
    } catch (error) {
      if (!isDiskError(error)) throw error;
      if (trouble === "") log.error(`this server accepts no changes, because ${diskReason(error)}`);
      trouble = diskReason(error);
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

/** S3. Returns the present state in etcd; null if another server has changed it. */
async function writeBack(
  { client, prefix, store, log }: EtcdStateOptions,
  files: EtcdFiles,
  stored: SavedCluster,
  modified: number,
  later: "own" | "both",
): Promise<SavedCluster | null> {
  const key = stateKey(prefix);
  // Mostly the value is only late: this server has taken a newer one since it was read.
  const [present] = (await client.list(key, true)).keys;
  if ((present?.modified ?? 0) !== modified) return null;
  const own = savedOf(store.state);
  const change = { request: randomBytes(8).toString("hex"), atMs: Date.now() };
  const next = later === "own" ? own : mergeStates(own, stored, change);
  await files.fetch(next);
  await files.prepare(null, next.revisions, false);
  const puts = [{ key, value: encode(next) }];
  if (!(await client.change({ compare: { key, modified }, puts }))) return null;
  const about = { revision: currentNumber(next), revisionInEtcd: currentNumber(stored) };
  if (later === "own") log.warn(about, "etcd had lost changes; they were written back");
  else log.warn(about, "etcd had lost changes, and has received others since; both were merged");
  return next;
}

/** S4. A server of an earlier version writes its state back only with a change of its own. */
function checkOthers({ store, statuses }: EtcdStateOptions): void {
  const last = store.state.revisions.at(-1)?.number ?? 0;
  for (const [name, { revision }] of statuses()) {
    if (revision <= last || isRemoved(store.state, name)) continue;
    throw new Error(
      `etcd lacks revision ${revision}, which ${name} has: make the change on ${name}`,
    );
  }
}

export const removedText = (name: string): string =>
  `${name} was removed from the cluster. \`azimuth fleet add ${name}\` on one of the others brings it back`;

/** Another attempt would have the same result. */
class Refusal extends Error {}

const isFinal = (error: unknown): boolean => error instanceof Refusal || error instanceof EtcdError;

/** Repeats what fails because etcd cannot be reached, for so many milliseconds. */
async function persist<T>(act: () => Promise<T>, longest: () => number): Promise<T> {
  const start = performance.now();
  for (;;) {
    try {
      return await act();
    } catch (error) {
      if (isFinal(error) || performance.now() - start > longest()) throw error;
      await pause(RETRY_MS);
    }
  }
}

/** The result of these commands, without changing `state`; `next` null: it stays as it is. */
function decided(
  state: ClusterState,
  commands: readonly Command[],
  request: string,
  base = state.index,
): { readonly outcome: Outcome; readonly next: ClusterState | null } {
  if (base !== state.index) {
    // E2 of etcd.ts: the change in between may be this one.
    const isMade = state.marks?.some((one) => one.request === request);
    const conflict = { kind: "conflict", request, current: currentNumber(state) } as const;
    return { outcome: isMade ? { kind: "done", request } : conflict, next: null };
  }
  const next = { ...state, incoming: new Map(), incomingFrom: 0 };
  let outcome: Outcome | null = null;
  for (const command of commands) {
    const index = next.index + 1;
    outcome = applyCommand(next, index, command);
    if (next.index === index && command.kind !== "part") next.marks = marksAfter(next, command);
  }
  if (outcome === null || outcome.kind === "incomplete")
    throw new Refusal("nothing was changed, because files of the new revision are missing");
  return { outcome, next: next.index === state.index ? null : next };
}

/** The files of all revisions in etcd. */
function createEtcdFiles(client: EtcdClient, prefix: string, store: Store) {
  const keyOf = (digest: FileDigest, at: number): string =>
    `${prefix}${digest}/${String(at).padStart(9, "0")}`;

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
      const last = Math.max(0, Math.ceil(octets.length / PIECE_SIZE) - 1) * PIECE_SIZE;
      // S1.
      for (let at = last; at >= 0; at -= PIECE_SIZE) {
        const data = octets.subarray(at, at + PIECE_SIZE);
        if (size + data.length > REQUEST_SIZE || puts.length === OPERATIONS_MAX) await send();
        puts.push({ key: keyOf(digest, at), value: encode({ size: octets.length, data }) });
        size += data.length;
      }
    }
    await send();
  };
  const usedBy = async (revisions: readonly Revision[]): Promise<Set<FileDigest>> => {
    const used = new Set(revisions.map(({ tree }) => tree));
    for (const revision of revisions) {
      for (const digest of (await store.treeOf(revision)).values()) used.add(digest);
    }
    return used;
  };
  const read = async ({ digest, at }: { digest: FileDigest; at: number }): Promise<unknown> => {
    const [found] = (await client.get(keyOf(digest, at))).keys;
    if (found !== undefined) return decode(found.value);
    throw new Error(`etcd lacks the file ${digest}; a server that has it adds it when it connects`);
  };
  return {
    /** Fetches the files that this server lacks. */
    fetch: (saved: SavedCluster) => fetchFilesOf(saved, read, store, FILES_AT_ONCE),
    /**
     * Adds the files that a change needs; `fresh` null: those of all revisions. Gives the prefixes of
     * those that no revision needs any more, if one is gone.
     */
    async prepare(
      fresh: Iterable<FileDigest> | null,
      revisions: readonly Revision[],
      isOneGone: boolean,
    ): Promise<readonly string[]> {
      const wanted = new Set(fresh ?? (await usedBy(revisions)));
      if (wanted.size === 0) return [];
      const { keys } = await client.list(prefix, true);
      const present = new Set(keys.map(({ key }) => key.slice(prefix.length)));
      await upload([...wanted].filter((one) => !present.has(keyOf(one, 0).slice(prefix.length))));
      if (!isOneGone) return [];
      const used = await usedBy(revisions);
      const stored = new Set([...present].map((one) => one.slice(0, one.indexOf("/"))));
      const unused = [...stored].filter((one) => !used.has(one));
      return unused.slice(0, OPERATIONS_MAX).map((one) => `${prefix}${one}/`);
    },
  };
}
