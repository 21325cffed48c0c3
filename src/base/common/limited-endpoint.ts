// SPDX-License-Identifier: Apache-2.0
/**
 * Marks the pools that were created for an octoDNS dynamic record by an API caller with limited
 * rights. A server does not probe an endpoint of such a pool at one of its own addresses.
 *
 * The mark is `probesUpMin: 1`, which has no effect on a pool with one probe. Operators' exported
 * files have it, so with another mark their endpoints would lose this guard.
 */

/**
 * The id of the POP of all dynamic records, and of the probe that checks them if it exists. It is
 * also the prefix of their maps' ids.
 */
export const OCTODNS = "octodns";

export const LIMITED_MARK = { probesUpMin: 1 } as const;

export function isLimitedEndpoint(
  pool: { readonly probes: readonly string[]; readonly probesUpMin?: number | undefined },
  endpoint: { readonly pop?: string },
): boolean {
  const isMarked = pool.probesUpMin === LIMITED_MARK.probesUpMin && pool.probes.length === 1;
  return isMarked && endpoint.pop === OCTODNS;
}
