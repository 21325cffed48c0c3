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
import { setTimeout as pause } from "node:timers/promises";
import { encode } from "@msgpack/msgpack";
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
import { appendChangeMark } from "../../state/revision/lineage.ts";
import type { FileDigest } from "../../state/revision/revision.ts";
import type { Agreement } from "../thread/agreement.ts";
import { forEachInBatches as eachOf } from "../thread/batches.ts";
import { describeRevisionInUse } from "../thread/status.ts";
import type { EtcdKey } from "./client.ts";
import { EtcdError } from "./gateway.ts";
import {
  BUSY,
  createReplica,
  type EtcdStateOptions,
  isRemoved,
  Refusal,
  stateKey,
  TRIES_MAX,
} from "./state-copy.ts";
import { createEtcdFiles, FILES_AT_ONCE } from "./state-files.ts";

/** How long a change waits for etcd before it is sent. */
const WAIT_MS = 5000;
/** How long it waits in all once it was sent. */
const RESULT_WAIT_MS = 15_000;
const RETRY_MS = 200;

export interface EtcdState extends Agreement {
  /** Adopts the value of the state key; undefined if etcd has no such key. */
  take(found: EtcdKey | undefined): Promise<void>;
  /** The last state in etcd; null if it had nothing. */
  latest(): SavedCluster | null;
  /** Why this server cannot save the latest state; "" if it can. */
  diskTrouble(): string;
  /** Retries a failed save if that is due. Call it periodically. */
  retry(): void;
  /** Uploads the files of this server's revisions that etcd lacks. */
  repair(): Promise<void>;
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
    const trees = new Set(next.revisions.map(({ tree }) => tree));
    const dropsRevision = store.state.revisions.some(({ tree }) => !trees.has(tree));
    const removedPrefixes = await files.prepare(newFiles, next.revisions, dropsRevision);
    const puts = [{ key, value: encode(toSavedCluster(next)) }];
    return client.change({ compare: { key, modified }, puts, removedPrefixes });
  };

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

const isFinal = (error: unknown): boolean => error instanceof Refusal || error instanceof EtcdError;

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
