// SPDX-License-Identifier: Apache-2.0
/**
 * Generations order the messages that a cluster sends to its followers.
 *
 * A message that was delayed, or comes from a server that was restored from an old backup, must not
 * replace a newer one. The leader of the cluster numbers the health tables, and each term has one
 * leader. So generations can be compared regardless of which server has relayed them.
 */

export interface Generation {
  /** The revision of the configuration that the publisher serves. */
  readonly revision: number;
  /** Number of the election that the publisher has won. */
  readonly term: number;
  /** Counts the tables of one term. */
  readonly tick: number;
}

export const NO_GENERATION: Generation = { revision: 0, term: 0, tick: 0 };

/** Below zero if `a` is older than `b`, 0 if they are the same. */
export function compareGenerations(a: Generation, b: Generation): number {
  return a.revision - b.revision || a.term - b.term || a.tick - b.tick;
}

/** `12.3.456` */
export function generationText({ revision, term, tick }: Generation): string {
  return `${revision}.${term}.${tick}`;
}
