// SPDX-License-Identifier: Apache-2.0
/**
 * Agreement by way of an etcd, which keeps the state of the cluster under one key:
 *
 *   PREFIX/shared/state            revisions, removed servers, forced states (SavedFleet)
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
 *   S3  A server never returns to an older state. If etcd has an older one, or none, because it was
 *       restored or replaced, the next change writes back everything that this server has.
 */
import { setTimeout as pause } from "node:timers/promises";
import { decode, encode } from "@msgpack/msgpack";
import {
  applyCommand,
  type Command,
  type FleetState,
  type Outcome,
  type SavedFleet,
  savedOf,
} from "../../src/fleet/changes.ts";
import type { FileDigest, Revision } from "../../src/fleet/revision.ts";
import { type EtcdClient, EtcdError, type EtcdKey, type EtcdPut } from "../../src/io/etcd.ts";
import type { Agreement } from "./agreement.ts";
import { staysText } from "./fleet-status.ts";
import { installFrom, PIECE_SIZE } from "./install.ts";
import type { News } from "./news.ts";
import { inTurn as eachOf, type Store } from "./store.ts";

/** The longest that a change waits for etcd, and for its result. Milliseconds. */
const WAIT_MS = 5000;
const RESULT_WAIT_MS = 15_000;
const RETRY_MS = 200;
const FILES_AT_ONCE = 32;
/** Of one request: etcd accepts 1.5 MiB and 128 operations if it is not configured otherwise. */
const REQUEST_SIZE = 1024 * 1024;
const OPERATIONS_MAX = 100;

/** Outcomes with another state. */
const CHANGES: ReadonlySet<Outcome["kind"]> = new Set(["accepted", "done", "moved"]);

export interface EtcdState extends Agreement {
  /** Takes the value that etcd has; undefined if it has none. */
  take(found: EtcdKey | undefined): Promise<void>;
  /** What etcd had last; null if it had nothing. */
  latest(): SavedFleet | null;
}

export interface EtcdStateOptions {
  readonly name: string;
  readonly client: EtcdClient;
  readonly prefix: string;
  readonly store: Store;
  readonly news: News;
  readonly inTurn: <T>(act: () => Promise<T>) => Promise<T>;
}

export const stateKey = (prefix: string): string => `${prefix}/shared/state`;

export function isRemoved({ servers }: Pick<SavedFleet, "servers">, name: string): boolean {
  return servers.some((one) => one.name === name && one.removed);
}

export function createEtcdState(options: EtcdStateOptions): EtcdState {
  const { client, prefix, store } = options;
  const key = stateKey(prefix);
  const files = createEtcdFiles(client, `${prefix}/files/`, store);
  const replica = createReplica(options, files.read);

  /** False if somebody else was faster. */
  const replace = async (
    modified: number,
    next: FleetState,
    fresh: Iterable<FileDigest>,
  ): Promise<boolean> => {
    const trees = new Set(next.revisions.map(({ tree }) => tree));
    const isOneGone = store.state.revisions.some(({ tree }) => !trees.has(tree));
    const wanted = replica.isCurrent() ? fresh : null;
    const removedPrefixes = await files.prepare(wanted, next.revisions, isOneGone);
    const puts = [{ key, value: encode(savedOf(next)) }];
    return client.change({ compare: { key, modified }, puts, removedPrefixes });
  };
  const refuse = (error: Error): never => {
    throw new Error(`${error.message}${staysText(store.state)}`);
  };

  return {
    take: replica.take,
    latest: replica.latest,
    confirmed: () => persist(replica.catchUp, () => WAIT_MS).catch(refuse),
    async submit(commands) {
      let isSent = false;
      const attempt = async (): Promise<Outcome> => {
        for (;;) {
          const modified = await replica.catchUp();
          const { outcome, next } = decided(store.state, commands);
          if (!CHANGES.has(outcome.kind)) return outcome;
          const fresh = outcome.kind === "accepted" ? outcome.files : new Map();
          await eachOf([...fresh], ([digest, octets]) => store.keep(digest, octets), FILES_AT_ONCE);
          isSent = true;
          if (!(await replace(modified, next, fresh.keys()))) continue;
          await replica.install(savedOf(next));
          return outcome;
        }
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

/** The state of this server, which follows that of etcd. */
function createReplica(
  { name, client, prefix, store, news, inTurn }: EtcdStateOptions,
  readPiece: (digest: FileDigest, at: number) => Promise<unknown>,
) {
  let latest: SavedFleet | null = null;
  const install = (saved: SavedFleet): Promise<void> =>
    inTurn(async () => {
      latest = saved;
      // A server that was removed keeps what it has.
      if (isRemoved(saved, name)) return;
      const forced = JSON.stringify(store.state.forced);
      await installFrom(
        async (question) => {
          const { kind, ...piece } = question as { kind: string; digest: string; at: number };
          return kind === "state" ? saved : readPiece(piece.digest, piece.at);
        },
        store,
        FILES_AT_ONCE,
      );
      if (await store.show()) news.revision();
      await news.staged();
      if (JSON.stringify(store.state.forced) !== forced) news.forced();
    });
  const take = async (found: EtcdKey | undefined): Promise<void> => {
    if (found === undefined) latest = null;
    else await install(decode(found.value) as SavedFleet);
  };
  return {
    install,
    take,
    latest: () => latest,
    /** S3. */
    isCurrent: () => latest !== null && latest.index >= store.state.index,
    /** Gives when etcd has changed the state last. */
    async catchUp(): Promise<number> {
      const [found] = (await client.get(stateKey(prefix))).keys;
      await take(found);
      if (latest !== null && isRemoved(latest, name)) throw new Refusal(removedText(name));
      return found?.modified ?? 0;
    },
  };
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

/** What comes of these commands, without changing `state`. */
function decided(
  state: FleetState,
  commands: readonly Command[],
): { readonly outcome: Outcome; readonly next: FleetState } {
  const next = { ...state, incoming: new Map(), incomingFrom: 0 };
  let outcome: Outcome | null = null;
  for (const command of commands) outcome = applyCommand(next, state.index + 1, command);
  if (outcome === null || outcome.kind === "incomplete") throw new Refusal("files are missing");
  return { outcome, next };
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
  return {
    async read(digest: FileDigest, at: number): Promise<unknown> {
      const [found] = (await client.get(keyOf(digest, at))).keys;
      if (found === undefined) throw new Error("etcd has a newer revision by now");
      return decode(found.value);
    },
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
