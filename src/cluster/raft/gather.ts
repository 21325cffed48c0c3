// SPDX-License-Identifier: Apache-2.0
/**
 * Lets the batches that several servers send to the leader at about the same time share one round: one
 * message, one write to each disk, one publication and one report. These cost more than the changes do.
 *
 * A server sends its next batch when it has applied the last one, so those of one round come again
 * together. The leader waits briefly for as many as were under way at once. A single writer never waits.
 */
import { lastIndex } from "../../state/raft/log.ts";
import type { Driver } from "./driver.ts";

/** The longest wait for the other batches. Milliseconds. */
const GATHER_MS = 20;
/** An older round says nothing about the writers of now. */
const RECENT_MS = 500;

/** Resolves with false if this server does not lead. */
export type Gather = (data: readonly Uint8Array[]) => Promise<boolean>;

export function createGatherer(driver: Pick<Driver, "raft" | "propose">): Gather {
  const { raft } = driver;
  const waiting: { readonly data: readonly Uint8Array[]; resolve(isTaken: boolean): void }[] = [];
  let last = { index: 0, at: 0 };
  let expected = 0;
  let timer: NodeJS.Timeout | undefined;
  const propose = (): void => {
    clearTimeout(timer);
    timer = undefined;
    const round = waiting.splice(0);
    const isTaken = driver.propose(round.flatMap(({ data }) => data));
    last = { index: isTaken ? lastIndex(raft.log) : 0, at: performance.now() };
    expected = round.length;
    for (const { resolve } of round) resolve(isTaken);
  };
  return (data) =>
    new Promise((resolve) => {
      waiting.push({ data, resolve });
      if (performance.now() > last.at + RECENT_MS) expected = 0;
      else if (raft.commit < last.index) expected += 1;
      if (waiting.length >= expected) propose();
      else timer ??= setTimeout(propose, GATHER_MS);
    });
}
