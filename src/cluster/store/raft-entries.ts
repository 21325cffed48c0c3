// SPDX-License-Identifier: Apache-2.0
/**
 * Encodes and reads the store's entries in the Raft log. They have the field `store`. Other entries
 * with data are commands for the list of revisions (src/state/revision/changes.ts).
 *
 * The "fence" is the index of the last entry that may have changed the revision in force, or begun
 * the store. Each entry carries `seen`, the last index that its sender had applied. If that is
 * below the fence, the sender has missed such a change.
 *
 * Invariants
 *   N1  What an entry means depends on the log and the fence alone, not on the saved revisions, which may
 *       be ahead of the store after a restart or a snapshot.
 *   N2  The pieces of a batch are adjacent. A batch whose leader was replaced in between is void.
 *   N3  A batch is valid only in the term for which it was sent. So its sender knows that it is
 *       lost when an entry of a later term is applied, and can resend it.
 */
import { decode, encode } from "@msgpack/msgpack";
import type { Log } from "../../state/raft/log.ts";
import type { Entry } from "../../state/raft/types.ts";
import type { Command } from "../../state/revision/changes.ts";
import type { Head } from "../../state/store/transaction.ts";
import { type Batch, splitIntoPieces } from "./batch.ts";

export interface BatchOrigin {
  readonly id: string;
  readonly term: number;
  /** The last entry that the sender had applied, and the revision in force after it. */
  readonly seen: number;
  readonly revision: number;
}

/**
 * Begins the store of a cluster: from this entry on it is the file with this head, under the new
 * `version`.
 */
export interface Begin {
  readonly seen: number;
  readonly head: Head;
  readonly version: number;
}

type StoreCommand =
  | ({ readonly kind: "batch"; readonly piece: number; readonly pieces: number } & BatchOrigin)
  | ({ readonly kind: "begin" } & Begin);

/** How far the log was read. */
export interface Place {
  readonly position: number;
  readonly fence: number;
}

export interface Reading extends Place {
  readonly batches: readonly (Batch & { readonly id: string; readonly index: number })[];
  /** A valid `begin` entry that follows the batches, at `position`. */
  readonly begin: Begin | null;
}

function encodeEntry(store: StoreCommand, data: Uint8Array): Uint8Array {
  return encode({ store, data });
}

export function encodeBatchEntries(origin: BatchOrigin, batch: Uint8Array): readonly Uint8Array[] {
  return splitIntoPieces(batch).map((data, piece, { length: pieces }) =>
    encodeEntry({ kind: "batch", piece, pieces, ...origin }, data),
  );
}

export function encodeBeginEntry(begin: Begin): Uint8Array {
  return encodeEntry({ kind: "begin", ...begin }, new Uint8Array(0));
}

/**
 * Reads the entries after `from`, up to `last`. It stops after a valid `begin` entry, and before a
 * batch whose last piece is still to come.
 */
export function readEntries(
  { entries, snapshot }: Pick<Log, "entries" | "snapshot">,
  from: Place,
  last: number,
): Reading {
  const batches: Reading["batches"][number][] = [];
  let { position, fence } = from;
  let unfinished: { readonly id: string; readonly pieces: Uint8Array[] } | null = null;
  const end = Math.max(position, last) - snapshot.index;

  for (const entry of entries.slice(position - snapshot.index, end)) {
    const { index, term } = entry;
    const { kind, store, data } = decodeEntry(entry);
    if (store?.kind === "batch" && store.term === term) {
      const { id, piece, pieces, seen } = store;
      if (piece === 0) unfinished = { id, pieces: [] };
      if (unfinished?.id === id) unfinished.pieces.push(new Uint8Array(data!));
      if (unfinished?.id === id && piece + 1 < pieces) continue;
      const revision = fence <= seen ? store.revision : null;
      if (unfinished?.id === id) batches.push({ ...unfinished, index, revision });
    }

    unfinished = null;
    position = index;
    if (store?.kind === "begin" && fence <= store.seen) {
      return { position, fence: index, batches, begin: store };
    }
    if (kind === "change" || kind === "rollout" || store?.kind === "begin") fence = index;
  }
  return { position, fence, batches, begin: null };
}

export function decodeEntry(entry: Entry) {
  type Fields = { kind?: Command["kind"]; store?: StoreCommand; data?: Uint8Array };
  return (entry.kind === "data" ? decode(entry.data) : {}) as Fields;
}

/** Returns null unless the entry is for the list of revisions. */
export function decodeCommand(entry: Entry): Command | null {
  const fields = decodeEntry(entry);
  return entry.kind === "data" && fields.store === undefined ? (fields as Command) : null;
}
