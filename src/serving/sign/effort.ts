// SPDX-License-Identifier: Apache-2.0
/**
 * Rough costs of signing, in microseconds. Planning reports each cost before it does the work, so a
 * caller can stop a plan that would block its thread too long.
 */
import type { PublicKey } from "./types.ts";

/** Reports a cost. It may throw to stop the planning. */
export type Spend = (micros: number) => void;

export const COST = {
  /** To walk over the nodes of a shard in place. */
  walk: 10,
  /** To compare a shard with its published version. */
  compare: 50,
  /** To find that a name of the shard has changed. */
  differ: 8,
  /** To decode a node into an object. */
  read: 2,
  /** To read, sort and hash the records of a node for a ZONEMD. */
  zonemd: 20,
  /** To write, hash and verify an octet of a signed shard. */
  octet: 0.005,
} as const;

/** ECDSAP256SHA256 and ED25519. */
const QUICK_ALGORITHMS: ReadonlySet<number> = new Set([13, 15]);

/**
 * The cost of signing one RRset or variant with all `keys`, including the work around the
 * signatures.
 */
export function estimateSigningCost(keys: readonly PublicKey[]): number {
  return keys.reduce((sum, key) => sum + (QUICK_ALGORITHMS.has(key.algorithm) ? 40 : 1000), 0);
}
