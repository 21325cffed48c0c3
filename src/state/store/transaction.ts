// SPDX-License-Identifier: Apache-2.0
/**
 * The rows of the store, and the transactions that change them.
 *
 * A change is prepared against one version of the store, on any server. It names what it has read,
 * and is applied only if none of that has changed since (optimistic concurrency). So servers need
 * to agree only on the order of transactions, and each one reaches the same result without knowing
 * what the rows mean.
 *
 * Invariant
 *   T1  A transaction counts as having read every row that it puts. So one that is sent twice is
 *       made once, if it puts a row.
 */

export interface Key {
  /** A group of rows that are read together, such as those of one zone. */
  readonly scope: string;
  readonly key: string;
}

export interface Row extends Key {
  /** Null for a row that was deleted. */
  readonly value: Uint8Array | null;
  /** The version of the transaction that has written it. */
  readonly version: number;
}

/** All rows of a scope whose keys begin with `prefix`. */
export interface KeyPrefix {
  readonly scope: string;
  readonly prefix: string;
}

export type Range = Key | KeyPrefix;

export type Write =
  | ({ readonly kind: "put"; readonly value: Uint8Array | null } & Key)
  /** Adds one to a counter, whatever its value is by then. A missing counter is a conflict. */
  | ({ readonly kind: "increment" } & Key)
  /** Copies the rows of `from`, whatever they are by then, into another scope. `prefix` replaces theirs. */
  | ({ readonly kind: "copy"; readonly from: KeyPrefix } & KeyPrefix)
  /** Deletes all rows of a scope, or those whose keys begin with `prefix`, whatever they are by then. */
  | { readonly kind: "clear"; readonly scope: string; readonly prefix?: string };

export type Put = Extract<Write, { readonly kind: "put" }>;

export function putText(scope: string, key: string, text: string | null): Put {
  return { kind: "put", scope, key, value: text === null ? null : new TextEncoder().encode(text) };
}

export interface Transaction {
  /** The version of the store that it was prepared against. */
  readonly base: number;
  readonly reads: readonly Range[];
  readonly writes: readonly Write[];
  /** In a cluster, it is applied only while this revision of the configuration is in force. */
  readonly revision?: number;
  /** The user cannot split it, so a cluster accepts it at any size. */
  readonly isIndivisible?: true;
}

export type Result =
  /** `counters`: the new values of the increments, in their order. */
  | { readonly kind: "done"; readonly version: number; readonly counters: readonly number[] }
  /** Nothing has changed. The change may be prepared again. */
  | { readonly kind: "conflict" };

/** Two stores with the same head have the same rows. */
export interface Head {
  /** The number of transactions that were made. */
  readonly version: number;
  /**
   * The sum of the hashes of all rows that are not deleted. It detects accidents, not forgeries.
   */
  readonly digest: number;
}

/**
 * Deleted rows are kept for at least this many versions, and are purged every PURGE_STEP versions.
 */
const KEPT_VERSIONS = 100_000;
export const PURGE_STEP = 1000;

/**
 * Returns the horizon: the version up to which deletions are forgotten. A transaction with an older
 * base conflicts, and an older copy of the store is replaced whole.
 */
export function horizonOf(version: number): number {
  return Math.max(0, version - (version % PURGE_STEP) - KEPT_VERSIONS);
}

export function encodeCounter(count: number): Uint8Array {
  const value = new Uint8Array(4);
  new DataView(value.buffer).setUint32(0, count);
  return value;
}

export function decodeCounter(value: Uint8Array): number {
  return new DataView(value.buffer, value.byteOffset).getUint32(0);
}

/** Counters are the serials of zones, which wrap and skip zero (RFC 2136 §7.11). */
export function nextCount(count: number): number {
  return (count + 1) >>> 0 || 1;
}
