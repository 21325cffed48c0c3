// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the revision that a server serves only in part, for the command line and the console. The
 * `revision` that a server reports is the last one that it has served completely.
 */

interface Server {
  readonly revision: number;
  readonly reasons: readonly string[];
  readonly report?: { readonly digest: { readonly revision: number } | null } | undefined;
}

/**
 * Returns the newer revision that the server serves except for the problems in `reasons`, or null
 * if there is none.
 */
export function findPartialRevision({ revision, reasons, report }: Server): number | null {
  const loaded = report?.digest?.revision ?? 0;
  return loaded > revision && reasons.length > 0 ? loaded : null;
}
