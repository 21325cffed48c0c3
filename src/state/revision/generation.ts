// SPDX-License-Identifier: Apache-2.0
/**
 * The order of what a cluster sends to the servers that follow it.
 *
 * A message that was delayed on its way, or comes from a server that was restored from an old backup,
 * must not replace a newer one. The leader of the cluster numbers the tables of health, and there is
 * one leader in a term, so generations can be compared whoever has passed them on.
 */

export interface Generation {
  /** Of the configuration that the publisher serves. */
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
