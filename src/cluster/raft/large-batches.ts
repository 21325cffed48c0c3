// SPDX-License-Identifier: Apache-2.0
/**
 * Sends a batch of store changes that is too large for one message to the Raft leader in parts. The
 * leader joins the parts before it proposes them, because the entries of a batch must be adjacent
 * in the log.
 */
import { randomUUID } from "node:crypto";
import { BATCH_SIZE_MAX, PIECE_SIZE } from "../store/batch.ts";
import { RESULT_MS } from "../store/waiting.ts";
import type { Gather } from "./gather.ts";

export interface BatchPart {
  readonly kind: "batch-part";
  readonly id: string;
  /** `at` is the number of entries in earlier parts, and `count` the number in the whole batch. */
  readonly at: number;
  readonly count: number;
  readonly data: readonly Uint8Array[];
}

/** Entries in one part: few enough that Raft messages get through in between. */
const PART_ENTRIES = 8;

export const needsParts = (entries: readonly Uint8Array[]): boolean =>
  entries.length > BATCH_SIZE_MAX / PIECE_SIZE;

/** Returns false if the leader has not accepted the batch. */
export async function sendInParts(
  entries: readonly Uint8Array[],
  send: (part: BatchPart) => Promise<unknown>,
): Promise<boolean> {
  const [id, count] = [randomUUID(), entries.length];
  for (let at = 0; at < count; at += PART_ENTRIES) {
    const data = entries.slice(at, at + PART_ENTRIES);
    if ((await send({ kind: "batch-part", id, at, count, data })) !== true) return false;
  }
  return true;
}

export type TakePart = (part: BatchPart) => Promise<boolean>;

/**
 * Returns the leader's handler for parts. It rejects a part that is out of order, and forgets an
 * unfinished batch after RESULT_MS.
 */
export function createPartJoiner(gather: Gather): TakePart {
  const unfinished = new Map<string, { entries: readonly Uint8Array[]; timer: NodeJS.Timeout }>();
  return async ({ id, at, count, data }) => {
    const { entries: before = [], timer } = unfinished.get(id) ?? {};
    clearTimeout(timer);
    unfinished.delete(id);

    if (before.length !== at) return false;

    const entries = [...before, ...data];
    if (entries.length >= count) return gather(entries);
    unfinished.set(id, {
      entries,
      timer: setTimeout(() => unfinished.delete(id), RESULT_MS).unref(),
    });
    return true;
  };
}
