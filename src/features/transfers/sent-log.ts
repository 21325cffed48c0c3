// SPDX-License-Identifier: Apache-2.0
/**
 * Remembers the result of the last transfer request of each client for each zone, so that the
 * operator can see it. The log is bounded, and kept only in the memory of the thread.
 */
import type { SentTransfer } from "../../runtime/dataplane/transfer-link.ts";

export const CLIENTS_MAX = 16;
/**
 * The most zones in one generation of the log. Two generations are kept, so the oldest zones are
 * dropped together and at no cost.
 */
export const ZONES_MAX = 5000;

export interface SentLog {
  note(apex: string, transfer: SentTransfer): void;
  /** Returns the last transfer to each client of the zone, the latest first. */
  of(apex: string): readonly SentTransfer[];
}

export function createSentLog(): SentLog {
  let recent = new Map<string, readonly SentTransfer[]>();
  let older: typeof recent = new Map();
  const of = (apex: string) => recent.get(apex) ?? older.get(apex) ?? [];
  return {
    of,
    note(apex, transfer) {
      const list = [transfer, ...of(apex).filter(({ client }) => client !== transfer.client)];
      if (list.length > CLIENTS_MAX) {
        // Unauthorized clients must not push out the secondaries, so the oldest of them goes first.
        // Without one, the index is −1, which drops the oldest entry.
        const refusedIndex = list.findLastIndex(({ result }) => result === "not-allowed");
        list.splice(refusedIndex, 1);
      }

      if (recent.size >= ZONES_MAX && !recent.has(apex)) [older, recent] = [recent, new Map()];
      recent.set(apex, list);
    },
  };
}
