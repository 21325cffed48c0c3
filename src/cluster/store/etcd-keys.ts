// SPDX-License-Identifier: Apache-2.0
/**
 * The store in etcd: a snapshot, and a log of the batches after it. Earlier versions read none of these keys.
 *
 *   PREFIX/store/live/tip              the position of the last entry
 *   PREFIX/store/live/log/POSITION     an entry, which names the position before it
 *   PREFIX/store/live/served/NAME      what a server serves (serving.ts)
 *   PREFIX/store/pieces/POSITION/N     a batch that is too large for its entry
 *   PREFIX/store/snapshot              the present snapshot
 *   PREFIX/store/pages/ID/PAGE/N       its rows
 *
 * Invariant
 *   Y1  A position is a time with random digits, and never stands for two states. The revisions of etcd
 *       would: a restored etcd counts them again.
 */
import { randomInt } from "node:crypto";
import type { Head } from "../../state/store/transaction.ts";
import { type EtcdClient, keyAfter } from "../etcd/client.ts";
import { piecesOf } from "./batch.ts";

/** Pieces in one request, of which etcd accepts 1.5 MiB. */
const PIECES_AT_ONCE = 4;
/** In one response, which has a few seconds. */
const PIECES_READ = 16;

export interface Tip {
  /** Random id of the store, made with its first entry or snapshot. */
  readonly history: string;
  readonly position: number;
  /** Bytes of all entries so far, about. */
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
      /** In force when it was added. */
      readonly revision: number;
      /** Or the position that its pieces are kept under. */
      readonly data: Uint8Array | number;
      /** Not given by version 0.3.0. */
      readonly isUpgraded?: true;
    }
  /** The version goes on above this one, which a server has had with other rows. */
  | { readonly kind: "raise"; readonly version: number };

export interface Snapshot extends Head {
  readonly id: string;
  readonly position: number;
  /** Bytes of its pages, and the `total` of the log at its time. */
  readonly size: number;
  readonly total: number;
  /** The entries up to here were removed. */
  readonly removed: number;
}

export type StoreKeys = ReturnType<typeof storeKeys>;

export function storeKeys(prefix: string) {
  const top = `${prefix}/store/`;
  const digits = (position: number): string => String(position).padStart(16, "0");
  return {
    live: `${top}live/`,
    tip: `${top}live/tip`,
    log: `${top}live/log/`,
    entry: (position: number): string => `${top}live/log/${digits(position)}`,
    served: `${top}live/served/`,
    pieces: (position: number): string => `${top}pieces/${digits(position)}/`,
    snapshot: `${top}snapshot`,
    pages: `${top}pages/`,
  };
}

/** Y1. */
export function positionAfter(previous: number): number {
  return Math.max(previous, Date.now() * 1000) + randomInt(1, 1000);
}

const pieceKey = (prefix: string, i: number): string => `${prefix}${String(i).padStart(4, "0")}`;

export async function putPieces(client: EtcdClient, prefix: string, bytes: Uint8Array) {
  const puts = piecesOf(bytes).map((value, i) => ({
    key: pieceKey(prefix, i),
    value,
  }));
  for (let at = 0; at < puts.length; at += PIECES_AT_ONCE) {
    await client.change({ puts: puts.slice(at, at + PIECES_AT_ONCE) });
  }
}

/** None if they were removed, which happens to all at once. */
export async function getPieces(client: EtcdClient, prefix: string): Promise<Uint8Array[]> {
  const pieces: Uint8Array[] = [];
  // Each response begins with the last piece of the one before, which tells a removal from the end.
  for (let at = 0; ; at += PIECES_READ - 1) {
    const found = await client.range(pieceKey(prefix, at), keyAfter(prefix), PIECES_READ);
    if (found.length === 0) return [];
    for (const [i, { value }] of found.entries()) pieces[at + i] = value;
    if (found.length < PIECES_READ) return pieces;
  }
}
