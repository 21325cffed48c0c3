// SPDX-License-Identifier: Apache-2.0
/**
 * Encodes a batch of store transactions as the bytes that the servers replicate. The cluster thread
 * passes them on without reading them, because decoding a large batch would delay its heartbeats.
 */
import { promisify } from "node:util";
import { deflateRaw, inflateRawSync } from "node:zlib";
import { decode, encode } from "@msgpack/msgpack";
import type { Transaction } from "../../state/store/transaction.ts";

/** The most bytes of a batch in one message, after compression. */
export const BATCH_SIZE_MAX = 8 * 1024 * 1024;
/** The most bytes of a batch in one log entry. */
export const PIECE_SIZE = 256 * 1024;
const COMPRESSED_SIZE_MIN = 16 * 1024;
/** The first byte of a batch states its encoding. */
const PLAIN = 0;
const COMPRESSED = 1;

/** A batch at its place in the log. */
export interface Batch {
  readonly pieces: readonly Uint8Array[];
  /**
   * The revision in force at that place; null if it may differ from the one that its transactions
   * name.
   */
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
  const body = bytes.subarray(1);
  return decode(bytes[0] === COMPRESSED ? inflateRawSync(body) : body) as Transaction[];
}

/**
 * Splits a batch into pieces. They are copies, because a view would take its whole buffer along to
 * another thread.
 */
export function splitIntoPieces(bytes: Uint8Array): readonly Uint8Array[] {
  return Array.from(
    { length: Math.ceil(bytes.length / PIECE_SIZE) },
    (_, i) => new Uint8Array(bytes.subarray(i * PIECE_SIZE, (i + 1) * PIECE_SIZE)),
  );
}
