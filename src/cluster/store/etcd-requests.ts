// SPDX-License-Identifier: Apache-2.0
/**
 * Adds the batches of this server to the log in etcd.
 *
 * Invariant
 *   R1  An entry is added by a transaction that compares the tip, and the state of the revisions. So it
 *       names the revision in force, and of all attempts to add one batch only one succeeds: the next one
 *       compares another tip only after the file has got the entries up to there.
 */
import { randomBytes } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import { decode, encode } from "@msgpack/msgpack";
import { currentNumber, NOTHING_SAVED, type SavedCluster } from "../../state/revision/changes.ts";
import type { Result } from "../../state/store/transaction.ts";
import { type EtcdComparison, EtcdError } from "../etcd/client.ts";
import { PIECE_SIZE } from "./batch.ts";
import type { EtcdApplier } from "./etcd-applier.ts";
import { type Content, type LogEntry, positionAfter, putPieces, type Tip } from "./etcd-keys.ts";
import { encodeTip, readSnapshot, SNAPSHOT_STEP, type SnapshotOptions } from "./etcd-snapshot.ts";
import {
  CHECK_MS,
  MAY_BE_MADE,
  REFUSAL_MS,
  RESULT_MS,
  stopwatch,
  transportMs,
  unless,
  WRITE_MS,
} from "./waiting.ts";

/** What an entry takes in etcd beside its batch, generously. Bytes. */
const ENTRY_SIZE = 1024;

export interface EtcdRequestsOptions extends SnapshotOptions {
  readonly applier: EtcdApplier;
  /** Of the state of the revisions. */
  readonly stateKey: string;
  /** Runs it after the entries that have arrived were applied, and before any other write of the file. */
  readonly inTurn: <T>(act: () => Promise<T>) => Promise<T>;
  /** The last contact with etcd has failed. */
  readonly isInDoubt: () => boolean;
  /** The log has grown by another `SNAPSHOT_STEP`. */
  readonly onGrown: (tip: Tip) => void;
}

/** A batch on its way. */
interface Sending {
  readonly id: string;
  readonly batch: Uint8Array;
  /** Of pieces that are in etcd. */
  pieces: { readonly position: number; readonly unchanged: EtcdComparison } | null;
  /** An attempt had no answer. */
  mayBeMade: boolean;
  isAgreed: boolean;
  isOver: boolean;
  results: readonly Result[] | null;
}

export function createEtcdRequests(options: EtcdRequestsOptions) {
  const { applier, inTurn } = options;
  const sendings = new Map<string, Sending>();
  const { attempt, append } = createAppender(options);
  const send = async (sending: Sending): Promise<void> => {
    const elapsed = stopwatch();
    while (sending.results === null && !sending.isOver) {
      try {
        await inTurn(() => attempt(sending));
      } catch (error) {
        if (error instanceof EtcdError || elapsed() > REFUSAL_MS) throw error;
        await pause(CHECK_MS);
      }
    }
  };
  return {
    async apply(batch: Uint8Array): Promise<readonly Result[]> {
      const id = randomBytes(8).toString("hex");
      const sending: Sending = {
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
      sendings.set(id, sending);
      const isLate = (): boolean =>
        elapsed() > (sending.isAgreed ? WRITE_MS : RESULT_MS) + transportMs(batch);
      await unless(send(sending), isLate).catch((error) => {
        failure = error;
      });
      sending.isOver = true;
      sendings.delete(id);
      if (sending.results !== null) return sending.results;
      throw sending.mayBeMade ? new Error(MAY_BE_MADE, { cause: failure }) : failure;
    },
    /** False if another server was faster. */
    raise: (version: number): Promise<boolean> =>
      inTurn(async () => {
        const entry = await append({ kind: "raise", version }, 0, []);
        return entry !== null && applier.take([entry]);
      }),
    onResults(id: string, results: readonly Result[]): void {
      if (sendings.has(id)) sendings.get(id)!.results = results;
    },
    onReplaced(): void {
      for (const one of sendings.values()) one.isOver ||= one.mayBeMade;
    },
  };
}

function createAppender(options: EtcdRequestsOptions) {
  const { client, keys, applier, stateKey } = options;
  let state: { readonly revision: number; readonly unchanged: EtcdComparison } | null = null;
  /** Of the tip that the last attempt has failed with. */
  let failedAt = -1;
  let failures = 0;
  const readState = async () => {
    const [found] = (await client.get(stateKey)).keys;
    const saved = found === undefined ? NOTHING_SAVED : (decode(found.value) as SavedCluster);
    const unchanged = { key: stateKey, modified: found?.modified ?? 0 };
    return { revision: currentNumber(saved), unchanged };
  };
  /** Null if a comparison has failed. */
  const append = async (content: Content, size: number, alsoCompare: readonly EtcdComparison[]) => {
    const end = applier.end();
    if (end === null) return null;
    const { history, position: previous, total: before } = end.tip;
    const [position, total] = [positionAfter(previous), before + size + ENTRY_SIZE];
    const entry: LogEntry = { history, position, total, previous, content };
    const puts = [
      { key: keys.tip, value: encodeTip(entry) },
      { key: keys.entry(position), value: encode(entry) },
    ];
    [failedAt, failures] = [previous, failures + 1];
    if (!(await client.change({ compare: end.unchanged, alsoCompare, puts }))) return null;
    [failedAt, failures] = [-1, 0];
    return entry;
  };
  const prepare = async (sending: Sending): Promise<void> => {
    const position = applier.end()?.tip.position ?? failedAt;
    // Mostly the entry that was faster has arrived already. It may hide that the revisions have changed.
    if (failures % 3 === 2) state = await readState();
    if (state === null || position === failedAt || options.isInDoubt()) {
      [state] = await Promise.all([readState(), applier.catchUp()]);
    }
    if (sending.results !== null || sending.batch.length <= PIECE_SIZE) return;
    const { unchanged } = await readSnapshot(options);
    if (JSON.stringify(unchanged) === JSON.stringify(sending.pieces?.unchanged)) return;
    // Z1 of etcd-snapshot.ts.
    const at = positionAfter(options.file.head().position);
    await putPieces(client, keys.pieces(at), sending.batch);
    sending.pieces = { position: at, unchanged };
  };
  return {
    append,
    async attempt(sending: Sending): Promise<void> {
      await prepare(sending);
      const { id, batch, pieces, mayBeMade } = sending;
      if (sending.results !== null || sending.isOver) return;
      const { revision, unchanged } = state!;
      const data = pieces?.position ?? batch;
      const content = { kind: "batch", id, revision, data, isUpgraded: true } as const;
      sending.mayBeMade = true;
      const compared = pieces === null ? [unchanged] : [unchanged, pieces.unchanged];
      const entry = await append(content, batch.length, compared).catch((error) => {
        if (error instanceof EtcdError) sending.mayBeMade = mayBeMade;
        throw error;
      });
      // It may have been made all the same, at another endpoint (E2 of ../etcd/client.ts).
      if (entry === null) return;
      sending.isAgreed = true;
      if (!(await applier.take([entry]))) await applier.catchUp();
      const steps = (total: number): number => Math.floor(total / SNAPSHOT_STEP);
      if (steps(entry.total) > steps(entry.total - batch.length - ENTRY_SIZE))
        options.onGrown(entry);
    },
  };
}
