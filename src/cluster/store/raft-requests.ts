// SPDX-License-Identifier: Apache-2.0
/**
 * Proposes this server's batches of store changes to the Raft leader, and waits until they are
 * applied to the local file. It resends a batch that a change of leader has lost. It also confirms,
 * for reads, that the file is up to date.
 */
import { randomBytes } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import type { Result } from "../../state/store/transaction.ts";
import type { Leadership } from "../raft/submit.ts";
import { type BatchOrigin, encodeBatchEntries } from "./raft-entries.ts";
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

export interface RequestsOptions {
  readonly leadership: Pick<Leadership, "leader" | "proposeBatch" | "read" | "trouble">;
  readonly origin: () => Omit<BatchOrigin, "id">;
  readonly hasDiskTrouble: () => boolean;
  /** Resolves when the file is shared, and has the entries up to `index`. Rejects if that takes too long. */
  readonly reach: (index: number) => Promise<void>;
}

/**
 * `again`: the batch was not applied, and can be resent. `unknown`: this server has missed entries,
 * so it cannot tell.
 */
type Outcome = readonly Result[] | "again" | "unknown";

interface PendingBatch {
  readonly term: number;
  isAgreed: boolean;
  resolve(outcome: Outcome): void;
}

export function createRequests({ leadership, origin, reach, hasDiskTrouble }: RequestsOptions) {
  const sent = new Map<string, PendingBatch>();

  /** Repeats `attempt` with the current leader until it returns a value other than null. */
  const withLeader = async <T>(attempt: (leader: string) => Promise<T | null>): Promise<T> => {
    const elapsed = stopwatch();
    for (; ; await pause(CHECK_MS)) {
      const leader = leadership.leader();
      const result = leader === "" ? null : await attempt(leader);
      if (result !== null) return result;
      if (elapsed() > (leader === "" ? REFUSAL_MS : RESULT_MS)) {
        throw new Error(leadership.trouble());
      }
    }
  };

  // Proposes a batch once. Returns null if it must be resent, and throws if its outcome is unknown.
  const send = async (leader: string, batch: Uint8Array): Promise<readonly Result[] | null> => {
    const batchOrigin = { ...origin(), id: randomBytes(8).toString("hex") };
    const { promise, resolve } = Promise.withResolvers<Outcome>();
    const elapsed = stopwatch();
    let isInDoubt = false;
    const pending: PendingBatch = { term: batchOrigin.term, isAgreed: false, resolve };
    sent.set(batchOrigin.id, pending);

    leadership.proposeBatch(leader, encodeBatchEntries(batchOrigin, batch)).then(
      (isAccepted) => isAccepted || resolve("again"),
      () => {
        isInDoubt = true;
      },
    );

    const chooseTimeoutMs = (): number => {
      if (pending.isAgreed && !hasDiskTrouble()) return WRITE_MS;
      return isInDoubt || leadership.leader() === "" ? REFUSAL_MS : RESULT_MS;
    };
    const outcome = await awaitUnless(
      promise,
      () => elapsed() > chooseTimeoutMs() + transportMs(batch),
    );
    sent.delete(batchOrigin.id);

    if (outcome === null || outcome === "unknown") throw new Error(MAY_BE_MADE);
    return outcome === "again" ? null : outcome;
  };

  return {
    async confirm(): Promise<void> {
      const elapsed = stopwatch();
      const read = (leader: string): Promise<number | null> =>
        awaitUnless(
          leadership.read(leader),
          () => leadership.leader() !== leader || elapsed() > RESULT_MS,
        );
      await reach(await withLeader(read));
    },
    apply: (batch: Uint8Array): Promise<readonly Result[]> =>
      withLeader((leader) => reach(0).then(() => send(leader, batch))),
    onAgreed(id: string): void {
      if (sent.has(id)) sent.get(id)!.isAgreed = true;
    },
    onResults: (id: string, results: readonly Result[]): void => sent.get(id)?.resolve(results),
    /**
     * A batch of an earlier term that has no result by now is lost, and can be resent (N3 of
     * raft-entries.ts).
     */
    onTerm(term: number): void {
      for (const pending of sent.values()) if (pending.term < term) pending.resolve("again");
    },
    /** The file is no longer shared, so the results of pending batches may never arrive. */
    onLost(): void {
      for (const pending of sent.values()) pending.resolve("unknown");
    },
  };
}
