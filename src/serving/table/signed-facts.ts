// SPDX-License-Identifier: Apache-2.0
/**
 * What is known of a zone that Azimuth has signed. It stands in the zone's header, so a restart and a
 * follower know it too.
 */

/** Seconds of UNIX time. */
export interface Window {
  readonly inception: number;
  readonly expiration: number;
}

export interface SignedFacts {
  /** Of the spec that it was signed by. */
  readonly step: number;
  /** Digest of all of that spec. */
  readonly spec: string;
  /** Of the signatures in each slice of its shards; empty if it has no keys. */
  readonly windows: readonly Window[];
  /** What its serial is ahead of that of its source. */
  readonly serialOffset: number;
  /** By policy, sorted: the versions of the policy whose answers are all signed. */
  readonly versions: Readonly<Record<string, readonly string[]>>;
  /** The largest TTL that is signed, negative ones included. Seconds. */
  readonly largestTtl: number;
  /** Signatures of steered answers. */
  readonly variants: number;
  /** For each of its policies a digest of what transfers have for it; not given: they have nothing. */
  readonly flattened?: readonly string[] | undefined;
}

export function encodeFacts(facts: SignedFacts): Uint8Array {
  const { step, spec, serialOffset, largestTtl, variants, flattened } = facts;
  // The octets are in the digest, so nothing may depend on the order of fields.
  const windows = facts.windows.map(({ inception, expiration }) => ({ inception, expiration }));
  const versions = Object.entries(facts.versions).sort(([a], [b]) => (a < b ? -1 : 1));
  const row = { step, spec, windows, serialOffset, versions, largestTtl, variants, flattened };
  return new TextEncoder().encode(JSON.stringify(row));
}

const UNKNOWN: SignedFacts = {
  step: 0,
  spec: "",
  windows: [],
  serialOffset: 0,
  versions: {},
  largestTtl: 0,
  variants: 0,
};

/** Octets that cannot be read give facts that fit no spec, so the zone is signed again. */
export function decodeFacts(octets: Uint8Array): SignedFacts {
  try {
    const row = JSON.parse(new TextDecoder().decode(octets.slice()));
    return { ...row, windows: [...row.windows], versions: Object.fromEntries(row.versions) };
  } catch {
    return UNKNOWN;
  }
}
