// SPDX-License-Identifier: Apache-2.0
/**
 * The "facts" of a zone that Azimuth has signed: with which spec, for which times and for which
 * steering it was signed. They are stored in the zone's header, so they survive a restart and reach
 * followers too.
 */

/** The validity period of signatures, in UNIX seconds. */
export interface Window {
  readonly inception: number;
  readonly expiration: number;
}

export interface SignedFacts {
  /** The step of the signing spec. */
  readonly step: number;
  /** The digest of the whole spec. */
  readonly spec: string;
  /** The validity of the signatures in each slice of the shards; empty if the zone has no keys. */
  readonly windows: readonly Window[];
  /** How far the served serial is ahead of that of the source. */
  readonly serialOffset: number;
  /** By policy, sorted: the versions of the policy whose answers are all signed. */
  readonly versions: Readonly<Record<string, readonly string[]>>;
  /** The largest TTL that is signed, negative ones included. Seconds. */
  readonly largestTtl: number;
  /** The number of signatures of steered answers. */
  readonly variants: number;
  /**
   * For each of its policies, a digest of the flattened records that transfers send. Missing if the
   * zone is not flattened.
   */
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
