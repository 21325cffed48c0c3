// SPDX-License-Identifier: Apache-2.0
/** For the command line and the console: a server reports as its `revision` only one that it has served whole. */

interface Server {
  readonly revision: number;
  readonly reasons: readonly string[];
  readonly report?: { readonly digest: { readonly revision: number } | null } | undefined;
}

/** The later revision that it serves, except for what its reasons name. Null if there is none. */
export function partialRevision({ revision, reasons, report }: Server): number | null {
  const loaded = report?.digest?.revision ?? 0;
  return loaded > revision && reasons.length > 0 ? loaded : null;
}
