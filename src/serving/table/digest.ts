// SPDX-License-Identifier: Apache-2.0
/**
 * Digests of table segments. Two servers whose roots have equal digests hold equal tables.
 *
 * A leaf (ZoneShard, Denial, Map, Steering) refers to no other segment, so its digest is taken over
 * its octets. An inner segment (Directory, IndexShard, Zone) refers to other segments by their
 * position, which differs between processes. So its digest is taken with these refs zeroed and the
 * children's digests appended. The digest of the root is therefore a Merkle tree over everything.
 *
 * Invariants
 *   D1  The digest depends on the state alone: not on positions, not on the order of changes.
 *   D2  Three fields count as zeros. `Directory.planRows` (where the plans of each policy are) and
 *       `Zone.tally` (the number of its statistics counter) are local to the process.
 *       `Directory.revision` depends on the history of a server, and two servers with the same data
 *       may have different histories.
 *
 * SHA-256 is an argument, because pure code imports no Node module. Callers pass the native
 * implementation.
 */
import * as at from "../../base/layout/gen/table.ts";

/** SHA-256, 32 octets. Callers pass that of node:crypto. */
export type Digest = (octets: Uint8Array) => Uint8Array;

/**
 * The octets of SHA-256 that a segment keeps. With 128 bits, accidental collisions do not occur.
 */
export const DIGEST_SIZE = 16;

/** Digest of a leaf segment that lies in `octets`; its digest field is taken as zeros. */
export function leafDigest(octets: Uint8Array, digest: Digest): Uint8Array {
  const saved = octets.slice(at.SEGMENT_DIGEST, at.SEGMENT_DIGEST + DIGEST_SIZE);
  octets.fill(0, at.SEGMENT_DIGEST, at.SEGMENT_DIGEST + DIGEST_SIZE);
  const result = digest(octets).slice(0, DIGEST_SIZE);
  octets.set(saved, at.SEGMENT_DIGEST);
  return result;
}

/** A run of u32 words inside a segment, by octet offset. */
export interface WordRun {
  readonly at: number;
  readonly count: number;
  /** Octets between two words: 4 in a list, SLOT_SIZE in slots. */
  readonly step: number;
  /** Octets of each; 4 unless given. */
  readonly width?: number;
}

/** The field `Zone.tally`, which the digest takes as zeros, like the refs (D2). */
export const ZONE_TALLY_RUN: WordRun = {
  at: at.SEGMENT_SIZE + at.ZONE_TALLY,
  count: 1,
  step: 2,
  width: 2,
};

/**
 * Digest of an inner segment: `masked` words are taken as zeros, and `children` (their digests in
 * order, DIGEST_SIZE octets each) are appended.
 */
export function innerDigest(
  octets: Uint8Array,
  masked: readonly WordRun[],
  children: Uint8Array,
  digest: Digest,
): Uint8Array {
  const input = new Uint8Array(octets.length + children.length);
  input.set(octets);
  input.fill(0, at.SEGMENT_DIGEST, at.SEGMENT_DIGEST + DIGEST_SIZE);
  for (const { at: first, count, step, width = 4 } of masked) {
    // A call of `fill` for each word would cost more than the digest.
    for (let word = first; word < first + count * step; word += step) {
      for (let i = 0; i < width; i += 1) input[word + i] = 0;
    }
  }
  input.set(children, octets.length);
  return digest(input).slice(0, DIGEST_SIZE);
}

/** Concatenates digests. */
export function joinDigests(list: readonly Uint8Array[]): Uint8Array {
  const out = new Uint8Array(list.reduce((sum, digest) => sum + digest.length, 0));
  let offset = 0;
  for (const digest of list) {
    out.set(digest, offset);
    offset += digest.length;
  }
  return out;
}

/** True if the DIGEST_SIZE octets of `a` at `atA` are those of `b` at `atB`. */
export function equalDigests(a: Uint8Array, atA: number, b: Uint8Array, atB: number): boolean {
  for (let i = 0; i < DIGEST_SIZE; i += 1) if (a[atA + i] !== b[atB + i]) return false;
  return true;
}

/** For people and heartbeats: 32 hexadecimal digits. */
export function digestText(digest: Uint8Array): string {
  return Array.from(digest, (octet) => octet.toString(16).padStart(2, "0")).join("");
}
