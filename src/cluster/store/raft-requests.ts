// SPDX-License-Identifier: Apache-2.0
/** Sends the batches of this server to the leader, and confirms that its file is up to date. */
import { randomBytes } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import type { Result } from "../../state/store/transaction.ts";
import type { Leadership } from "../raft/submit.ts";
import { type BatchOrigin, batchEntries } from "./raft-entries.ts";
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

export interface RequestsOptions {
  readonly leadership: Pick<Leadership, "leader" | "proposeBatch" | "read" | "trouble">;
  readonly origin: () => Omit<BatchOrigin, "id">;
  readonly hasDiskTrouble: () => boolean;
  /** Resolves when the file is shared, and has the entries up to `index`. Rejects if that takes too long. */
  readonly reach: (index: number) => Promise<void>;
}

/** `again`: it was not made. `unknown`: this server has missed entries. */
type Outcome = readonly Result[] | "again" | "unknown";

interface Sent {
  readonly term: number;
  isAgreed: boolean;
  resolve(outcome: Outcome): void;
}

export function createRequests({ leadership, origin, reach, hasDiskTrouble }: RequestsOptions) {
  const sent = new Map<string, Sent>();

  /** Repeats `attempt` with the present leader until it gives a value. */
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
  const send = async (leader: string, batch: Uint8Array): Promise<readonly Result[] | null> => {
    const about = { ...origin(), id: randomBytes(8).toString("hex") };
    const { promise, resolve } = Promise.withResolvers<Outcome>();
    const elapsed = stopwatch();
    let isInDoubt = false;
    const own: Sent = { term: about.term, isAgreed: false, resolve };
    sent.set(about.id, own);
    leadership.proposeBatch(leader, batchEntries(about, batch)).then(
      (isTaken) => isTaken || resolve("again"),
      () => {
        isInDoubt = true;
      },
    );
    const limit = (): number => {
      if (own.isAgreed && !hasDiskTrouble()) return WRITE_MS;
      return isInDoubt || leadership.leader() === "" ? REFUSAL_MS : RESULT_MS;
    };
    const outcome = await unless(promise, () => elapsed() > limit() + transportMs(batch));
    sent.delete(about.id);
    if (outcome === null || outcome === "unknown") throw new Error(MAY_BE_MADE);
    return outcome === "again" ? null : outcome;
  };
  return {
    async confirm(): Promise<void> {
      const elapsed = stopwatch();
      const read = (leader: string): Promise<number | null> =>
        unless(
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
    /** N3 of raft-entries.ts. */
    onTerm(term: number): void {
      for (const one of sent.values()) if (one.term < term) one.resolve("again");
    },
    /** The file is no longer shared, so the results of those that were sent may never come. */
    onLost(): void {
      for (const one of sent.values()) one.resolve("unknown");
    },
  };
}
