// SPDX-License-Identifier: Apache-2.0
/**
 * Group commit on the Raft leader: batches of store changes that several servers send at about the
 * same time are proposed together. They share one message, one write to each disk, one publication
 * and one report, which cost more than the changes themselves.
 *
 * A server sends its next batch when it has applied the last one, so the writers of one round tend
 * to return together. The leader waits briefly for as many batches as were in flight at once. A
 * single writer never waits.
 */
import { lastIndex } from "../../state/raft/log.ts";
import type { Driver } from "./driver.ts";

/** The longest wait for the other batches. */
const GATHER_MS = 20;
/** A round older than this does not predict the current number of writers. */
const RECENT_MS = 500;

/** Proposes a batch. Resolves with false if this server is not the leader. */
export type Gather = (data: readonly Uint8Array[]) => Promise<boolean>;

export function createGatherer(driver: Pick<Driver, "raft" | "propose">): Gather {
  const { raft } = driver;
  const waiting: { readonly data: readonly Uint8Array[]; resolve(isTaken: boolean): void }[] = [];
  let lastRound = { index: 0, at: 0 };
  let expectedBatches = 0;
  let timer: NodeJS.Timeout | undefined;

  const proposeRound = (): void => {
    clearTimeout(timer);
    timer = undefined;
    const round = waiting.splice(0);
    const isTaken = driver.propose(round.flatMap(({ data }) => data));

    lastRound = { index: isTaken ? lastIndex(raft.log) : 0, at: performance.now() };
    expectedBatches = round.length;
    for (const { resolve } of round) resolve(isTaken);
  };

  return (data) =>
    new Promise((resolve) => {
      waiting.push({ data, resolve });
      // A batch that arrives while the last round is uncommitted comes from one more concurrent
      // writer.
      if (performance.now() > lastRound.at + RECENT_MS) expectedBatches = 0;
      else if (raft.commit < lastRound.index) expectedBatches += 1;

      if (waiting.length >= expectedBatches) proposeRound();
      else timer ??= setTimeout(proposeRound, GATHER_MS);
    });
}
