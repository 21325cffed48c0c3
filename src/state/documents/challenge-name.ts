// SPDX-License-Identifier: Apache-2.0
/**
 * The name of the record that proves control of a domain to a certificate authority (RFC 8555
 * §8.4).
 */

export const CHALLENGE_LABEL = /^_acme-challenge\./i;

/**
 * Returns the owner of the challenge record, given the name in a certificate or that owner itself.
 * For a wildcard, the `*` label is dropped.
 */
export function toChallengeOwner(name: string): string {
  const bare = name.replace(/^\*\./, "");
  return CHALLENGE_LABEL.test(bare) ? bare : `_acme-challenge.${bare}`;
}
