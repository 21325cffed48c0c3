// SPDX-License-Identifier: Apache-2.0
/** A batch that fits into no message reaches the leader in parts. Its entries must follow each other in the log. */
import { randomUUID } from "node:crypto";
import { BATCH_SIZE_MAX, PIECE_SIZE } from "../store/batch.ts";
import { RESULT_MS } from "../store/waiting.ts";
import type { Gather } from "./gather.ts";

export interface BatchPart {
  readonly kind: "batch-part";
  readonly id: string;
  /** The number of entries before these, and of all. */
  readonly at: number;
  readonly count: number;
  readonly data: readonly Uint8Array[];
}

/** Few enough for the messages of Raft to get in between. */
const PART_ENTRIES = 8;

export const needsParts = (entries: readonly Uint8Array[]): boolean =>
  entries.length > BATCH_SIZE_MAX / PIECE_SIZE;

/** False if the leader has not taken it, as version 0.3.0 never does. */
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

export function createPartJoiner(gather: Gather): TakePart {
  const open = new Map<string, { entries: readonly Uint8Array[]; timer: NodeJS.Timeout }>();
  return async ({ id, at, count, data }) => {
    const { entries: before = [], timer } = open.get(id) ?? {};
    clearTimeout(timer);
    open.delete(id);
    if (before.length !== at) return false;
    const entries = [...before, ...data];
    if (entries.length >= count) return gather(entries);
    open.set(id, { entries, timer: setTimeout(() => open.delete(id), RESULT_MS).unref() });
    return true;
  };
}
