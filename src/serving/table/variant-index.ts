// SPDX-License-Identifier: Apache-2.0
/**
 * Decides the position of each variant (a possible answer of a steering policy) in a block of
 * signatures (variants.ts). It does not depend on the owner, so one index serves all names of the
 * policy.
 *
 * It is a minimal perfect hash. Variants fall into small buckets, and each bucket gets a number, its
 * pilot, that sends all of its variants to free entries. So no entry is empty, and a lookup reads one
 * pilot and one entry, without a loop.
 *
 * Invariant
 *   VI1  Seed, pilots and places depend on the set of variants, not on their order.
 *
 * Belazzougui, Botelho and Dietzfelbinger 2009 (hash and displace).
 */
import { assert } from "../../base/common/assert.ts";
import { mixHash } from "../../base/common/hash.ts";
import { bitsFor } from "./build/writer.ts";
import { addRecordToHash, variantEntryIndex } from "./variant-key.ts";

/** RRsets, no two of them equal. */
export interface VariantSets {
  /** Each RDATA once, in canonical form. */
  readonly rdatas: readonly Uint8Array[];
  /** Variant `i` has the records `members[ends[i - 1] ?? 0, ends[i])`, indices into `rdatas`. */
  readonly members: Uint32Array;
  readonly ends: Uint32Array;
}

export interface VariantIndex {
  readonly sets: VariantSets;
  readonly seed: number;
  /** Two words for each variant: high, low. */
  readonly hashes: Int32Array;
  /** By bucket; their number is a power of two. */
  readonly pilots: Uint32Array;
  /** By variant: the number of its entry. */
  readonly places: Uint32Array;
}

/** Larger buckets save little memory, and take much longer to place. */
const BUCKET_MEAN_MAX = 3;
/** The last bucket of n variants needs about n tries. */
const PILOTS_MAX = 2 ** 28;
/** As a rule a seed fails only if two variants of a bucket have the same low word. */
const SEEDS_MAX = 8;

export function indexVariants(sets: VariantSets): VariantIndex {
  // Tries one seed after another. If all fail, two variants must be equal, which the caller has to
  // prevent.
  for (let attempt = 1; ; attempt += 1) {
    assert(attempt <= SEEDS_MAX, "no two variants are equal");
    const seed = mixHash(attempt) | 0;
    const hashes = hashVariants(sets, seed);
    const placed = findPilots(hashes);
    if (placed !== null) return { sets, seed, hashes, ...placed };
  }
}

/**
 * Two words for each variant: the sum of the hashes of its records, so their order does not matter.
 */
export function hashVariants({ rdatas, members, ends }: VariantSets, seed: number): Int32Array {
  const records = new Int32Array(rdatas.length * 2);
  for (const [i, rdata] of rdatas.entries()) {
    addRecordToHash(records.subarray(i * 2), seed, rdata, 0, rdata.length);
  }

  const hashes = new Int32Array(ends.length * 2);
  for (let variant = 0, i = 0; variant < ends.length; variant += 1) {
    for (; i < ends[variant]!; i += 1) {
      hashes[variant * 2]! += records[members[i]! * 2]!;
      hashes[variant * 2 + 1]! += records[members[i]! * 2 + 1]!;
    }
  }
  return hashes;
}

/** Finds a pilot for each bucket. Returns null if no pilot can separate two variants. */
function findPilots(hashes: Int32Array): Pick<VariantIndex, "pilots" | "places"> | null {
  const count = hashes.length / 2;
  const pilots = new Uint32Array(2 ** bitsFor(count, BUCKET_MEAN_MAX));
  const buckets = Array.from(pilots, (): number[] => []);
  for (let i = 0; i < count; i += 1) buckets[hashes[i * 2]! & (pilots.length - 1)]!.push(i);

  const places = new Uint32Array(count);
  const taken = new Uint8Array(count);
  // Takes an entry for each variant of a bucket. If one is taken already, it frees the others
  // again.
  const tryPilot = (variants: readonly number[], pilot: number): boolean => {
    for (let i = 0; i < variants.length; i += 1) {
      const entry = variantEntryIndex(hashes[variants[i]! * 2 + 1]!, pilot, count);
      if (taken[entry] !== 0) {
        for (let j = 0; j < i; j += 1) taken[places[variants[j]!]!] = 0;
        return false;
      }
      taken[entry] = 1;
      places[variants[i]!] = entry;
    }
    return true;
  };

  // The largest first, while most entries are free.
  const order = [...buckets.keys()].sort((a, b) => buckets[b]!.length - buckets[a]!.length);
  for (const bucket of order) {
    const variants = buckets[bucket]!;
    // Two variants with the same low word land on one entry with any pilot.
    if (new Set(variants.map((i) => hashes[i * 2 + 1])).size < variants.length) return null;
    let pilot = 0;
    while (!tryPilot(variants, pilot)) {
      pilot += 1;
      if (pilot === PILOTS_MAX) return null;
    }
    pilots[bucket] = pilot;
  }
  return { pilots, places };
}
