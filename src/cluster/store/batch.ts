// SPDX-License-Identifier: Apache-2.0
/**
 * Transactions as the bytes that servers agree on. The cluster thread passes them on without reading
 * them: to decode a large batch would delay its heartbeats.
 */
import { promisify } from "node:util";
import { deflateRaw, inflateRawSync } from "node:zlib";
import { decode, encode } from "@msgpack/msgpack";
import type { Transaction } from "../../state/store/transaction.ts";

/** Bytes of a change after compression. Every version takes that in one message. */
export const BATCH_SIZE_MAX = 8 * 1024 * 1024;
/** Bytes of a piece of it in a log. */
export const PIECE_SIZE = 256 * 1024;
const COMPRESSED_SIZE_MIN = 16 * 1024;
/** The first byte. */
const PLAIN = 0;
const COMPRESSED = 1;

/** A batch at its place in the log. */
export interface Batch {
  readonly pieces: readonly Uint8Array[];
  /** The revision in force there; null if it may be another one than its transactions name. */
  readonly revision: number | null;
}

export async function encodeBatch(transactions: readonly Transaction[]): Promise<Uint8Array> {
  const plain = encode(transactions, { ignoreUndefined: true });
  if (plain.length < COMPRESSED_SIZE_MIN) return Buffer.concat([Uint8Array.of(PLAIN), plain]);
  const compressed = await promisify(deflateRaw)(plain, { level: 1 });
  return Buffer.concat([Uint8Array.of(COMPRESSED), compressed]);
}

export function decodeBatch(pieces: Batch["pieces"]): readonly Transaction[] {
  const bytes = Buffer.concat(pieces);
  const rest = bytes.subarray(1);
  return decode(bytes[0] === COMPRESSED ? inflateRawSync(rest) : rest) as Transaction[];
}

/** They are copies: a view would take all its memory along to another thread. */
export function piecesOf(bytes: Uint8Array): readonly Uint8Array[] {
  return Array.from(
    { length: Math.ceil(bytes.length / PIECE_SIZE) },
    (_, i) => new Uint8Array(bytes.subarray(i * PIECE_SIZE, (i + 1) * PIECE_SIZE)),
  );
}
