// SPDX-License-Identifier: Apache-2.0
/**
 * Marks the pools of a dynamic record that a caller with rights has sent. No server probes their endpoints at one of
 * its own addresses.
 *
 * The mark is `probesUpMin: 1`, which changes nothing for a pool with one probe. Releases up to 0.5.0 share the rows
 * and would refuse a new key, and other ids would end the drains of these endpoints.
 */

/** Of the POP of all dynamic records, of the probe that checks them if it exists, and before ids of maps. */
export const OCTODNS = "octodns";

export const LIMITED_MARK = { probesUpMin: 1 } as const;

export function isLimitedEndpoint(
  pool: { readonly probes: readonly string[]; readonly probesUpMin?: number | undefined },
  endpoint: { readonly pop?: string },
): boolean {
  const isMarked = pool.probesUpMin === LIMITED_MARK.probesUpMin && pool.probes.length === 1;
  return isMarked && endpoint.pop === OCTODNS;
}
