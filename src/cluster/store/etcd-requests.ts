// SPDX-License-Identifier: Apache-2.0
/**
 * Appends this server's batches of store changes to the log in etcd (etcd-keys.ts), and waits for
 * their results. If another server appends first, this one catches up and tries again.
 *
 * Invariant
 *   R1  An entry is added by a transaction that compares both the tip of the log and the state of
 *       the revisions. So the entry names the revision in force. And only one attempt to add a
 *       batch can succeed, because the next attempt compares a later tip only after the file has
 *       applied the entries up to it.
 */
import { randomBytes } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import { decode, encode } from "@msgpack/msgpack";
import {
  currentRevisionNumber,
  NOTHING_SAVED,
  type SavedCluster,
} from "../../state/revision/changes.ts";
import type { Result } from "../../state/store/transaction.ts";
import type { EtcdComparison } from "../etcd/client.ts";
import { EtcdError } from "../etcd/gateway.ts";
import { PIECE_SIZE } from "./batch.ts";
import type { EtcdApplier } from "./etcd-applier.ts";
import { type Content, type LogEntry, positionAfter, putPieces, type Tip } from "./etcd-keys.ts";
import { encodeTip, readSnapshot, SNAPSHOT_STEP, type SnapshotOptions } from "./etcd-snapshot.ts";
import {
  awaitUnless,
  CHECK_MS,
  MAY_BE_MADE,
  REFUSAL_MS,
  RESULT_MS,
  stopwatch,
  transportMs,
  WRITE_MS,
} from "./waiting.ts";

/** A generous estimate of the bytes that an entry takes in etcd, without its batch. */
const ENTRY_SIZE = 1024;

export interface EtcdRequestsOptions extends SnapshotOptions {
  readonly applier: EtcdApplier;
  /** The key of the cluster state, which has the revisions. */
  readonly stateKey: string;
  /**
   * Runs `act` after the entries that have arrived were applied, and before any other write to the
   * file.
   */
  readonly inTurn: <T>(act: () => Promise<T>) => Promise<T>;
  /** True if the last contact with etcd has failed. */
  readonly isInDoubt: () => boolean;
  /** Called when the log has grown by another `SNAPSHOT_STEP`. */
  readonly onGrown: (tip: Tip) => void;
}

interface PendingBatch {
  readonly id: string;
  readonly batch: Uint8Array;
  /**
   * For a large batch: where its pieces were uploaded, and a comparison that holds until a snapshot
   * removes them.
   */
  pieces: { readonly position: number; readonly unchanged: EtcdComparison } | null;
  /** An attempt may have succeeded without this server knowing. */
  mayBeMade: boolean;
  /** The batch is in the log. */
  isAgreed: boolean;
  /** No further attempt is to be made. */
  isOver: boolean;
  /** Set when this server has applied the batch; null before. */
  results: readonly Result[] | null;
}

export function createEtcdRequests(options: EtcdRequestsOptions) {
  const { applier, inTurn } = options;
  const pendingById = new Map<string, PendingBatch>();
  const { attempt, append } = createAppender(options);

  // Tries until the batch has results or is given up. A conflict is retried at once, and an
  // unreachable etcd for REFUSAL_MS. A refusal by etcd is final.
  const appendWithRetries = async (pending: PendingBatch): Promise<void> => {
    const elapsed = stopwatch();
    while (pending.results === null && !pending.isOver) {
      try {
        await inTurn(() => attempt(pending));
      } catch (error) {
        if (error instanceof EtcdError || elapsed() > REFUSAL_MS) throw error;
        await pause(CHECK_MS);
      }
    }
  };

  return {
    /**
     * Appends a batch, and returns the result of each of its transactions. If it fails after the
     * batch may have reached etcd, the error says so.
     */
    async apply(batch: Uint8Array): Promise<readonly Result[]> {
      const id = randomBytes(8).toString("hex");
      const pending: PendingBatch = {
        id,
        batch,
        pieces: null,
        mayBeMade: false,
        isAgreed: false,
        isOver: false,
        results: null,
      };

      const elapsed = stopwatch();
      let failure: unknown = new Error("etcd is too slow, or too busy: try again");
      pendingById.set(id, pending);
      const isLate = (): boolean =>
        elapsed() > (pending.isAgreed ? WRITE_MS : RESULT_MS) + transportMs(batch);
      await awaitUnless(appendWithRetries(pending), isLate).catch((error) => {
        failure = error;
      });

      pending.isOver = true;
      pendingById.delete(id);
      if (pending.results !== null) return pending.results;
      throw pending.mayBeMade ? new Error(MAY_BE_MADE, { cause: failure }) : failure;
    },
    /**
     * Appends an entry that raises the version of the store. Returns false if another server was
     * faster.
     */
    raise: (version: number): Promise<boolean> =>
      inTurn(async () => {
        // The entry has no data, and needs no comparison besides that of the tip.
        const entry = await append({ kind: "raise", version }, 0, []);
        return entry !== null && applier.take([entry]);
      }),
    onResults(id: string, results: readonly Result[]): void {
      if (pendingById.has(id)) pendingById.get(id)!.results = results;
    },
    /**
     * The file skips entries, so the result of a batch that may be in the log will never be known.
     */
    onReplaced(): void {
      for (const pending of pendingById.values()) pending.isOver ||= pending.mayBeMade;
    },
  };
}

function createAppender(options: EtcdRequestsOptions) {
  const { client, keys, applier, stateKey } = options;
  // The revision in force as last read, and a comparison that holds until the cluster state
  // changes.
  let revisionState: { readonly revision: number; readonly unchanged: EtcdComparison } | null =
    null;
  /** The position of the tip at which the last attempt failed; -1 for none. */
  let failedAt = -1;
  // The number of failed attempts in a row.
  let failures = 0;

  const readState = async () => {
    const [stateEntry] = (await client.get(stateKey)).keys;
    const saved =
      stateEntry === undefined ? NOTHING_SAVED : (decode(stateEntry.value) as SavedCluster);
    const unchanged = { key: stateKey, modified: stateEntry?.modified ?? 0 };
    return { revision: currentRevisionNumber(saved), unchanged };
  };

  /** Appends an entry after the tip. Returns null if a comparison has failed. */
  const append = async (content: Content, size: number, alsoCompare: readonly EtcdComparison[]) => {
    const end = applier.end();
    if (end === null) return null;

    const { history, position: previous, total: previousTotal } = end.tip;
    const [position, total] = [positionAfter(previous), previousTotal + size + ENTRY_SIZE];
    const entry: LogEntry = { history, position, total, previous, content };
    const puts = [
      { key: keys.tip, value: encodeTip(entry) },
      { key: keys.entry(position), value: encode(entry) },
    ];

    // Count the attempt as failed until etcd confirms it.
    [failedAt, failures] = [previous, failures + 1];
    if (!(await client.change({ compare: end.unchanged, alsoCompare, puts }))) return null;
    [failedAt, failures] = [-1, 0];
    return entry;
  };

  const prepare = async (pending: PendingBatch): Promise<void> => {
    // An unknown position counts as that of the failure, which forces a catch-up.
    const position = applier.end()?.tip.position ?? failedAt;
    // After a conflict, the winning entry has usually arrived already. That may hide a change of
    // the revisions, so they are reread after every third failure.
    if (failures % 3 === 2) revisionState = await readState();
    // Read etcd again at the first use, if the file has not moved since the last failure, or after
    // a loss of contact.
    if (revisionState === null || position === failedAt || options.isInDoubt()) {
      [revisionState] = await Promise.all([readState(), applier.catchUp()]);
    }

    if (pending.results !== null || pending.batch.length <= PIECE_SIZE) return;
    const { unchanged } = await readSnapshot(options);
    if (JSON.stringify(unchanged) === JSON.stringify(pending.pieces?.unchanged)) return;

    // A new snapshot may have removed the pieces of an earlier upload (Z1 of etcd-snapshot.ts).
    const piecesPosition = positionAfter(options.file.head().position);
    await putPieces(client, keys.pieces(piecesPosition), pending.batch);
    pending.pieces = { position: piecesPosition, unchanged };
  };

  return {
    append,
    /** Tries once to append the batch. After a conflict it returns without results. */
    async attempt(pending: PendingBatch): Promise<void> {
      await prepare(pending);
      const { id, batch, pieces, mayBeMade } = pending;
      if (pending.results !== null || pending.isOver) return;

      const { revision, unchanged } = revisionState!;
      const data = pieces?.position ?? batch;
      const content = { kind: "batch", id, revision, data } as const;

      pending.mayBeMade = true;
      const comparisons = pieces === null ? [unchanged] : [unchanged, pieces.unchanged];
      const entry = await append(content, batch.length, comparisons).catch((error) => {
        // etcd has refused this attempt, so only an earlier one may have succeeded.
        if (error instanceof EtcdError) pending.mayBeMade = mayBeMade;
        throw error;
      });

      // The entry may still have been added, through another endpoint (E2 of ../etcd/client.ts).
      if (entry === null) return;
      pending.isAgreed = true;
      if (!(await applier.take([entry]))) await applier.catchUp();

      const steps = (total: number): number => Math.floor(total / SNAPSHOT_STEP);
      if (steps(entry.total) > steps(entry.total - batch.length - ENTRY_SIZE))
        options.onGrown(entry);
    },
  };
}
