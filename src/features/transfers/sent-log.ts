// SPDX-License-Identifier: Apache-2.0
/** The last transfer of each zone to each client, for the operator. It is bounded, and lost with the thread. */
import type { SentTransfer } from "../../runtime/dataplane/transfer-link.ts";

export const CLIENTS_MAX = 16;
/** Of one generation. Two are kept, so the oldest zones go together and at no cost. */
export const ZONES_MAX = 5000;

export interface SentLog {
  note(apex: string, transfer: SentTransfer): void;
  /** The latest first. */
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
        // Strangers must not push out the secondaries.
        const refused = list.findLastIndex(({ result }) => result === "not-allowed");
        list.splice(refused, 1);
      }
      if (recent.size >= ZONES_MAX && !recent.has(apex)) [older, recent] = [recent, new Map()];
      recent.set(apex, list);
    },
  };
}
