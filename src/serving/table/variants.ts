// SPDX-License-Identifier: Apache-2.0
/**
 * Writes and reads a block of variants: the signatures of all RRsets that one name can give for one
 * type, if a policy chooses the answer ("steered"). A block has these parts, named as in
 * layout/table.ts: a header, the RRSIG fields of each signing key, and the hash table.
 *
 *   Variants │ VariantKeys │ pilots │ VariantEntries, each with its signatures │ NODATA record
 *
 * A "variant" is one of these RRsets. Its records are not in the block: whoever looks for their
 * signatures has them already. Its entry is found by a 64-bit hash of the records, in a perfect
 * hash table. The hash selects a bucket, and that bucket's "pilot" is a number that sends each of
 * its variants to an entry of its own (variant-index.ts). Reading assumes a valid block, which is
 * verified with its shard (open-variants.ts).
 */
import { assert } from "../../base/common/assert.ts";
import * as layout from "../../base/layout/gen/table.ts";
import { NSEC3_HASH_SIZE, RRSIG_FIELDS_SIZE } from "../../base/layout/limits.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { createWriter, put16, put32, putWords, skip, type Writer } from "./build/writer.ts";
import { signaturesAt, type TableViews, viewsOf } from "./reader.ts";
import { putWholeRRset } from "./rrset.ts";
import { readRRset } from "./shard-nodes.ts";
import { hashVariants, type VariantIndex } from "./variant-index.ts";
import { addRecordToHash, findVariantEntry } from "./variant-key.ts";

export { indexVariants, type VariantIndex, type VariantSets } from "./variant-index.ts";

/** The signatures of one key. */
export interface KeySignatures {
  /** The RDATA of its RRSIGs in front of the signer's name, which is the apex. */
  readonly fields: Uint8Array;
  /** All of one size, in the order of the variants. */
  readonly signatures: Uint8Array;
}

/**
 * The NSEC or NSEC3 of the name without the steered type. It proves NODATA when the policy has no
 * answer.
 */
export interface NodataRecord {
  /** The hash in the owner of an NSEC3; null for an NSEC. */
  readonly hash: Uint8Array | null;
  readonly ttl: number;
  readonly rdata: Uint8Array;
  /** RDATA of its RRSIGs. */
  readonly signatures: readonly Uint8Array[];
}

/**
 * Builds a block. `nodata` is null for a static SVCB or HTTPS RRset whose variants differ only in
 * their address hints: it is never absent.
 */
export function buildVariants(
  index: VariantIndex,
  keys: readonly KeySignatures[],
  nodata: NodataRecord | null,
): Uint8Array {
  // Each variant has two words in `hashes`, and the number of its entry in `places`.
  const { hashes, places, pilots } = index;
  const count = places.length;
  const signatureSizes = keys.map(({ signatures }) =>
    count === 0 ? 0 : signatures.length / count,
  );
  assert(signatureSizes.every(Number.isInteger), "each variant has a signature of each key");
  // An entry has the hash and one signature of each key, and is padded to a multiple of 4.
  const entrySize =
    (signatureSizes.reduce((sum, size) => sum + size, layout.VARIANT_ENTRY_SIZE) + 3) & ~3;

  const w = createWriter(pilots.byteLength + count * entrySize + 512 * keys.length);
  skip(w, layout.VARIANTS_SIZE);
  put32(w, layout.VARIANTS_COUNT, count);
  put32(w, layout.VARIANTS_SEED, index.seed);
  put32(w, layout.VARIANTS_BUCKET_MASK, pilots.length - 1);
  put16(w, layout.VARIANTS_STRIDE, entrySize);
  put16(w, layout.VARIANTS_KEY_COUNT, keys.length);

  for (const [i, { fields }] of keys.entries()) {
    assert(fields.length === RRSIG_FIELDS_SIZE, "the fields of an RRSIG end before its signer");
    const key = skip(w, layout.VARIANT_KEY_SIZE);
    w.octets.set(fields, key + layout.VARIANT_KEY_FIELDS);
    put16(w, key + layout.VARIANT_KEY_SIGNATURE_SIZE, signatureSizes[i]!);
  }

  putWords(w, pilots);
  const entries = skip(w, count * entrySize);
  for (let variant = 0; variant < count; variant += 1) {
    const entry = entries + places[variant]! * entrySize;
    put32(w, entry + layout.VARIANT_ENTRY_HIGH, hashes[variant * 2]!);
    put32(w, entry + layout.VARIANT_ENTRY_LOW, hashes[variant * 2 + 1]!);
    for (let i = 0, at = entry + layout.VARIANT_ENTRY_SIZE; i < keys.length; i += 1) {
      const size = signatureSizes[i]!;
      w.octets.set(keys[i]!.signatures.subarray(variant * size, (variant + 1) * size), at);
      at += size;
    }
  }

  if (nodata !== null) putNodata(w, nodata);
  put32(w, layout.VARIANTS_LENGTH, w.at);
  return w.octets.subarray(0, w.at);
}

function putNodata(w: Writer, { hash, ttl, rdata, signatures }: NodataRecord): void {
  // The room for the hash is there for an NSEC too, and stays zero.
  const at = skip(w, NSEC3_HASH_SIZE);
  put32(w, layout.VARIANTS_NODATA, at);
  if (hash !== null) w.octets.set(hash, at);
  putWholeRRset(w, hash === null ? Type.NSEC : Type.NSEC3, ttl, [rdata]);
  putWholeRRset(w, Type.RRSIG, ttl, signatures);
}

/** A block, read in place: it is valid as long as the octets of the block are. */
export interface ReadVariants {
  readonly count: number;
  /** `KeySignatures.fields` of each key. */
  readonly fields: readonly Uint8Array[];
  readonly nodata: NodataRecord | null;
  /**
   * The bare signature of each key for the variant with these records, which must be distinct and
   * in canonical form. Null if the block has no such variant.
   */
  signaturesOf(rdatas: readonly Uint8Array[]): Uint8Array[] | null;
  /** Like `signaturesOf`, as complete RDATA of RRSIGs. */
  rrsigsOf(rdatas: readonly Uint8Array[], apex: Uint8Array): Uint8Array[] | null;
  /**
   * The signatures that key number `key` has for the variants of `index`, as
   * `KeySignatures.signatures`. `missing` lists the variants that have none, and get zeros. A block
   * without variants has no signature size, and so gives no octets.
   */
  signaturesFor(index: VariantIndex, key: number): { signatures: Uint8Array; missing: number[] };
}

export function readVariants(block: Uint8Array): ReadVariants {
  const views = viewsOf(block);
  const { u8, u16, i32 } = views;
  const seed = i32[layout.VARIANTS_SEED >> 2]!;
  let end = layout.VARIANT_ENTRY_SIZE;
  // For each key: its RRSIG fields, and the range [from, to) of its signature within every entry.
  const keys = Array.from({ length: u16[layout.VARIANTS_KEY_COUNT >> 1]! }, (_, i) => {
    const key = layout.VARIANTS_SIZE + i * layout.VARIANT_KEY_SIZE;
    const from = end;
    end += u16[(key + layout.VARIANT_KEY_SIGNATURE_SIZE) >> 1]!;
    const fields = key + layout.VARIANT_KEY_FIELDS;
    return { fields: u8.subarray(fields, fields + RRSIG_FIELDS_SIZE), from, to: end };
  });

  const signaturesOf = (rdatas: readonly Uint8Array[]): Uint8Array[] | null => {
    const hash = new Int32Array(2);
    for (const rdata of rdatas) addRecordToHash(hash, seed, rdata, 0, rdata.length);
    // The block is at offset 0 of `views`. The result is 0 if no variant has this hash.
    const entry = findVariantEntry(views, 0, hash);
    return entry === 0 ? null : keys.map(({ from, to }) => u8.subarray(entry + from, entry + to));
  };

  return {
    count: i32[layout.VARIANTS_COUNT >> 2]!,
    fields: keys.map(({ fields }) => fields),
    nodata: readNodata(views),
    signaturesOf,
    rrsigsOf: (rdatas, apex) =>
      signaturesOf(rdatas)?.map((signature, i) =>
        Uint8Array.of(...keys[i]!.fields, ...apex, ...signature),
      ) ?? null,
    signaturesFor(index, key) {
      const { from, to } = keys[key]!;
      // The hashes must be made with the seed of this block.
      const hashes = index.seed === seed ? index.hashes : hashVariants(index.sets, seed);
      const signatures = new Uint8Array(index.places.length * (to - from));
      const missing: number[] = [];
      for (let i = 0; i < index.places.length; i += 1) {
        const entry = findVariantEntry(views, 0, hashes.subarray(i * 2, i * 2 + 2));
        if (entry === 0) missing.push(i);
        else signatures.set(u8.subarray(entry + from, entry + to), i * (to - from));
      }
      return { signatures, missing };
    },
  };
}

/** The names in these records are not compressed, so reading them needs neither owner nor apex. */
const NO_NAME = new Uint8Array(0);

function readNodata(views: TableViews): NodataRecord | null {
  const at = views.u32[layout.VARIANTS_NODATA >> 2]!;
  if (at === 0) return null;
  const rrset = at + NSEC3_HASH_SIZE;
  const { type, ttl, rdatas } = readRRset(views, rrset, NO_NAME, NO_NAME);
  return {
    hash: type === Type.NSEC3 ? views.u8.slice(at, rrset) : null,
    ttl,
    rdata: rdatas[0]!,
    signatures: readRRset(views, signaturesAt(views, rrset), NO_NAME, NO_NAME).rdatas,
  };
}
