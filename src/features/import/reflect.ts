// SPDX-License-Identifier: Apache-2.0
/**
 * How a REFLECT record differs from the names of other servers that show the client. Its empty answer
 * lasts no longer than the record, since a resolver may send its next query in the other family.
 */

/** Null if the old server's denials, which follow the SOA, lasted no longer either. */
export function describeShorterDenial(ttlSecs: number, negativeTtlSecs: number): string | null {
  if (ttlSecs >= negativeTtlSecs) return null;
  return `the empty answer for the other address family lasts ${ttlSecs} seconds instead of ${negativeTtlSecs}`;
}
