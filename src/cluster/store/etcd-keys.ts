// SPDX-License-Identifier: Apache-2.0
/**
 * The layout of the store in etcd: a snapshot, and a log of the batches after it.
 *
 *   PREFIX/store/live/tip              the position of the last entry
 *   PREFIX/store/live/log/POSITION     an entry, which names the position before it
 *   PREFIX/store/live/served/NAME      how much of the store a server serves (serving.ts)
 *   PREFIX/store/pieces/POSITION/N     a batch that is too large for its entry
 *   PREFIX/store/snapshot              the description of the current snapshot
 *   PREFIX/store/pages/ID/PAGE/N       its rows
 *
 * Invariant
 *   Y1  A position is a timestamp with random digits, and never refers to two different states. The
 *       revisions of etcd could, because a restored etcd reuses them.
 */
import { randomInt } from "node:crypto";
import type { Head } from "../../state/store/transaction.ts";
import { type EtcdClient, keyAfter } from "../etcd/client.ts";
import { splitIntoPieces } from "./batch.ts";

/** Pieces in one request, of which etcd accepts 1.5 MiB. */
const PIECES_AT_ONCE = 4;
/** Pieces in one response, which must arrive within a few seconds. */
const PIECES_READ = 16;

/** The end of the log. */
export interface Tip {
  /** Random id of the store, made with its first entry or snapshot. */
  readonly history: string;
  readonly position: number;
  /** The approximate bytes of all entries so far. */
  readonly total: number;
}

export interface LogEntry extends Tip {
  readonly previous: number;
  readonly content: Content;
}

export type Content =
  | {
      readonly kind: "batch";
      readonly id: string;
      /** The revision that was in force when it was added. */
      readonly revision: number;
      /** The batch, or the position under which its pieces are stored. */
      readonly data: Uint8Array | number;
    }
  /** Makes the version continue above this one, which a server has used for other rows. */
  | { readonly kind: "raise"; readonly version: number };

export interface Snapshot extends Head {
  readonly id: string;
  readonly position: number;
  /** Bytes of its pages, and the `total` of the log at its time. */
  readonly size: number;
  readonly total: number;
  /** The entries up to this position were removed from the log. */
  readonly removed: number;
}

export type StoreKeys = ReturnType<typeof storeKeys>;

export function storeKeys(prefix: string) {
  const root = `${prefix}/store/`;
  const digits = (position: number): string => String(position).padStart(16, "0");
  return {
    live: `${root}live/`,
    tip: `${root}live/tip`,
    log: `${root}live/log/`,
    entry: (position: number): string => `${root}live/log/${digits(position)}`,
    served: `${root}live/served/`,
    pieces: (position: number): string => `${root}pieces/${digits(position)}/`,
    snapshot: `${root}snapshot`,
    pages: `${root}pages/`,
  };
}

/**
 * Returns a new position above `previous`: the time in microseconds, with random last digits (Y1).
 */
export function positionAfter(previous: number): number {
  return Math.max(previous, Date.now() * 1000) + randomInt(1, 1000);
}

const pieceKey = (prefix: string, i: number): string => `${prefix}${String(i).padStart(4, "0")}`;

export async function putPieces(client: EtcdClient, prefix: string, bytes: Uint8Array) {
  const puts = splitIntoPieces(bytes).map((value, i) => ({
    key: pieceKey(prefix, i),
    value,
  }));
  for (let start = 0; start < puts.length; start += PIECES_AT_ONCE) {
    await client.change({ puts: puts.slice(start, start + PIECES_AT_ONCE) });
  }
}

/**
 * Reads the pieces under a prefix. Returns none if they were removed, which happens to all of them
 * at once.
 */
export async function getPieces(client: EtcdClient, prefix: string): Promise<Uint8Array[]> {
  const pieces: Uint8Array[] = [];
  // Each response overlaps the previous one by a piece. So an empty one means removal, not the end.
  for (let start = 0; ; start += PIECES_READ - 1) {
    const page = await client.range(pieceKey(prefix, start), keyAfter(prefix), PIECES_READ);
    if (page.length === 0) return [];
    for (const [i, { value }] of page.entries()) pieces[start + i] = value;
    if (page.length < PIECES_READ) return pieces;
  }
}
