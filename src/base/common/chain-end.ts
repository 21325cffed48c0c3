// SPDX-License-Identifier: Apache-2.0
/** What the review of records passes to the control thread, which knows the policies and their health. */

/** Where a query for addresses ends. Names are absolute, in text form and lower case. */
export type ChainEnd =
  | {
      /** A and AAAA, as far as it has such records. */
      readonly types: readonly number[];
      /** Given if a policy answers for one of the two. */
      readonly steered?: { readonly apex: string; readonly owner: string };
    }
  /** It cannot be followed beyond this name. */
  | { readonly unknown: string };

/** Names whose CNAME or ALIAS has come, gone or changed, with the same ends. */
export interface Repointed {
  readonly ends: readonly [before: ChainEnd, after: ChainEnd];
  /** The first of them. */
  readonly owners: readonly string[];
  readonly count: number;
}
