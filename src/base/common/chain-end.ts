// SPDX-License-Identifier: Apache-2.0
/**
 * Types for the end of a chain of CNAME and ALIAS records. The review of changed records finds
 * these ends, and passes them to the control thread. That thread knows the policies and their
 * health, and decides whether a name loses its addresses.
 */

/** Where a query for addresses ends. Names are absolute, in text form and lower case. */
export type ChainEnd =
  | {
      /** Those of A and AAAA for which the last name has records. */
      readonly types: readonly number[];
      /** The last name, if a policy answers A or AAAA for it. */
      readonly steered?: { readonly apex: string; readonly owner: string };
    }
  /** The chain cannot be followed beyond this name. */
  | { readonly unknown: string };

/**
 * Names whose CNAME or ALIAS was added, removed or changed, and whose chains have the same ends.
 */
export interface Repointed {
  readonly ends: readonly [before: ChainEnd, after: ChainEnd];
  /** The first few of these names. `count` is the number of all. */
  readonly owners: readonly string[];
  readonly count: number;
}
