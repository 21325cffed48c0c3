// SPDX-License-Identifier: Apache-2.0
/**
 * Describes, for the notes of an import, how a REFLECT record (which answers with the client's
 * address) differs from its equivalent on other servers. Its empty answer for the other address
 * family is cached no longer than the record's TTL, since a resolver may send its next query over
 * that family.
 */

/**
 * Returns null if the old server's negative TTL, from the SOA, was no longer than the record's TTL.
 */
export function describeShorterDenial(ttlSecs: number, negativeTtlSecs: number): string | null {
  if (ttlSecs >= negativeTtlSecs) return null;
  return `the empty answer for the other address family lasts ${ttlSecs} seconds instead of ${negativeTtlSecs}`;
}
