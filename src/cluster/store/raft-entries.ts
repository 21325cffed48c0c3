// SPDX-License-Identifier: Apache-2.0
/**
 * The entries of the store in the Raft log. They look like parts of a file that do not fit into it, which
 * every version passes on and the list of revisions ignores (src/state/revision/changes.ts).
 *
 * The fence is the last entry that may have changed the revision in force, or begun the store. An entry
 * names the last one that its sender had applied, and so shows whether it has missed such a change.
 *
 * Invariants
 *   N1  What an entry means depends on the log and the fence alone, not on the saved revisions, which may
 *       be ahead of the store after a restart or a snapshot.
 *   N2  The pieces of a batch follow each other. A batch whose leader was replaced in between is void.
 *   N3  A batch counts only in the term for which it was sent. So its sender knows that it is lost when
 *       an entry of a later term is applied, and can send it again.
 */
import { decode, encode } from "@msgpack/msgpack";
import type { Log } from "../../state/raft/log.ts";
import type { Entry } from "../../state/raft/types.ts";
import type { Command } from "../../state/revision/changes.ts";
import type { Head } from "../../state/store/transaction.ts";
import { type Batch, piecesOf } from "./batch.ts";

export interface BatchOrigin {
  readonly id: string;
  readonly term: number;
  /** The last entry that the sender had applied, and the revision in force after it. */
  readonly seen: number;
  readonly revision: number;
}

/** From here on the store of the cluster is the one with this head, under a new `version`. */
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
  /** It follows the batches, at `position`. */
  readonly begin: Begin | null;
}

function entryOf(store: StoreCommand, data: Uint8Array): Uint8Array {
  return encode({ kind: "part", digest: "", at: 1, size: 0, data, store });
}

export function batchEntries(origin: BatchOrigin, batch: Uint8Array): readonly Uint8Array[] {
  return piecesOf(batch).map((data, piece, { length: pieces }) =>
    entryOf({ kind: "batch", piece, pieces, ...origin }, data),
  );
}

export function beginEntry(begin: Begin): Uint8Array {
  return entryOf({ kind: "begin", ...begin }, new Uint8Array(0));
}

/** Reads on to `last`. Stops after a begin that counts, and before a batch whose end is still to come. */
export function readEntries(
  { entries, snapshot }: Pick<Log, "entries" | "snapshot">,
  from: Place,
  last: number,
): Reading {
  const batches: Reading["batches"][number][] = [];
  let { position, fence } = from;
  let open: { readonly id: string; readonly pieces: Uint8Array[] } | null = null;
  const end = Math.max(position, last) - snapshot.index;
  for (const entry of entries.slice(position - snapshot.index, end)) {
    const { index, term } = entry;
    const { kind, store, data } = commandOf(entry);
    if (store?.kind === "batch" && store.term === term) {
      const { id, piece, pieces, seen } = store;
      if (piece === 0) open = { id, pieces: [] };
      if (open?.id === id) open.pieces.push(new Uint8Array(data!));
      if (open?.id === id && piece + 1 < pieces) continue;
      const revision = fence <= seen ? store.revision : null;
      if (open?.id === id) batches.push({ ...open, index, revision });
    }
    open = null;
    position = index;
    if (store?.kind === "begin" && fence <= store.seen) {
      return { position, fence: index, batches, begin: store };
    }
    if (kind === "change" || kind === "rollout" || store?.kind === "begin") fence = index;
  }
  return { position, fence, batches, begin: null };
}

function commandOf(entry: Entry) {
  type Fields = { kind?: Command["kind"]; store?: StoreCommand; data?: Uint8Array };
  return (entry.kind === "data" ? decode(entry.data) : {}) as Fields;
}
