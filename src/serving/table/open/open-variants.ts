// SPDX-License-Identifier: Apache-2.0
/**
 * Verifies a block of variants. A "variant" is one of the RRsets that a name can give for one type,
 * if a policy chooses the answer ("steered") or its SVCB address hints ("hinted"). The block has
 * the signatures of all variants, made in advance. All of it must be inside the shard, and each
 * variant must be where the block's perfect hash puts it (variant-key.ts).
 *
 * The parts of a block, in this order:
 *   header     The counts and offsets.
 *   keys       For each signing key, the RRSIG fields that all its signatures share.
 *   pilots     One number for each bucket of the perfect hash, which steers its variants to free
 *              entries.
 *   entries    For each variant its hash, and its signature by each key: `stride` octets in all.
 *   NODATA     Only for a steered type: the NSEC or NSEC3 that denies it. open-shard.ts verifies it.
 *   flattened  Optional: the static RRset that transfers send instead.
 *
 * `part` is the shard. `octet`, `half` and `word` read 8, 16 and 32 bits of it, and `holds` checks
 * that a list lies inside it.
 *
 * Twin: native/src/image/image_variants.cc.
 */
import type { Fault } from "../../../base/common/faults.ts";
import { RRSET_FLAG_HINTS, RRSET_FLAG_STEERED } from "../../../base/layout/gen/enums.ts";
import * as layout from "../../../base/layout/gen/table.ts";
import { VARIANT_KEYS_MAX } from "../../../base/layout/limits.ts";
import { variantListAt, variantsAt } from "../reader.ts";
import { entriesAt, pilotsAt, variantEntryIndex } from "../variant-key.ts";
import { half, holds, makeSegmentFault, octet, type Part, word } from "./part.ts";

/**
 * Verifies the block of one type. `node` is the offset of the node in the shard, and `ref` that of
 * its entry for the type (an RRsetRef). The node's entries and owner are already known to be in the
 * shard.
 */
export function checkVariants(part: Part, node: number, ref: number): Fault | null {
  // The readers of reader.ts take offsets in the whole memory, so `shardAt` is added and subtracted
  // again.
  const { views, ref: shardAt } = part;
  const flags = half(part, ref + layout.RRSET_REF_FLAGS);
  const list = variantListAt(views, shardAt + node) - shardAt;
  if ((flags & (RRSET_FLAG_STEERED | RRSET_FLAG_HINTS)) === 0) {
    return makeSegmentFault("TABLE_NODE", part, ref, "a static RRset has no variants");
  }
  if (!holds(part, list, octet(part, node + layout.NODE_RRSET_COUNT), 4)) {
    return makeSegmentFault("TABLE_NODE", part, ref, "the list of variants is cut off");
  }

  const block = variantsAt(views, shardAt + node, shardAt + ref) - shardAt;
  const bad = (detail: string): Fault => makeSegmentFault("TABLE_RRSET", part, ref, detail);
  if (!holds(part, block, 1, layout.VARIANTS_SIZE)) return bad("the variants are cut off");
  const length = word(part, block + layout.VARIANTS_LENGTH);
  if (length % 4 !== 0 || !holds(part, block, length, 1)) return bad("the variants are cut off");

  const keyCount = half(part, block + layout.VARIANTS_KEY_COUNT);
  if (keyCount === 0 || keyCount > VARIANT_KEYS_MAX) return bad(`variants of ${keyCount} keys`);
  // The number of pilots, less one.
  const mask = word(part, block + layout.VARIANTS_BUCKET_MASK);
  if ((mask & (mask + 1)) !== 0) return bad("the pilots are no power of two");

  const count = word(part, block + layout.VARIANTS_COUNT);
  const stride = half(part, block + layout.VARIANTS_STRIDE);
  // This and the following offsets count from the start of the block. 0 means that the part is
  // missing.
  const entriesEnd = entriesAt(views, shardAt + block) - shardAt - block + count * stride;
  const nodata = word(part, block + layout.VARIANTS_NODATA);
  const isSteered = (flags & RRSET_FLAG_STEERED) !== 0;

  const flattened = word(part, block + layout.VARIANTS_FLATTENED);
  if (flattened % 4 !== 0 || flattened >= length) return bad("the flattened RRset is cut off");
  const endBeforeFlattened = flattened === 0 ? length : flattened;
  // The entries of a steered type are followed by its NODATA record. A hinted RRset has none.
  const fillsBlock = isSteered
    ? nodata === entriesEnd && entriesEnd < endBeforeFlattened
    : nodata === 0 && entriesEnd === endBeforeFlattened;
  if (!fillsBlock) return bad("the variants do not fill their block");

  if (!keysFit(part, block, half(part, ref + layout.RRSET_REF_TYPE))) {
    return bad("the keys do not fit the variants");
  }
  return allAreFound(part, block) ? null : bad("a variant is not found");
}

/**
 * Whether the RRSIG fields of all keys cover `type`, and their signatures fill an entry exactly.
 */
function keysFit(part: Part, block: number, type: number): boolean {
  let size = layout.VARIANT_ENTRY_SIZE;
  for (let i = 0; i < half(part, block + layout.VARIANTS_KEY_COUNT); i += 1) {
    const key = block + layout.VARIANTS_SIZE + i * layout.VARIANT_KEY_SIZE;
    const fields = key + layout.VARIANT_KEY_FIELDS;
    // The fields begin with the covered type, in network order.
    if (((octet(part, fields) << 8) | octet(part, fields + 1)) !== type) return false;
    size += half(part, key + layout.VARIANT_KEY_SIGNATURE_SIZE);
  }
  return ((size + 3) & ~3) === half(part, block + layout.VARIANTS_STRIDE);
}

/** Whether the perfect hash leads to each entry's own position. */
function allAreFound(part: Part, block: number): boolean {
  const { i32 } = part.views;
  const count = word(part, block + layout.VARIANTS_COUNT);
  const mask = word(part, block + layout.VARIANTS_BUCKET_MASK);
  const stride = half(part, block + layout.VARIANTS_STRIDE);
  const pilots = pilotsAt(part.views, part.ref + block) >> 2;
  let entry = entriesAt(part.views, part.ref + block);
  for (let place = 0; place < count; place += 1, entry += stride) {
    // The high word of a variant's hash chooses its pilot. The low word and the pilot give its
    // position.
    const pilot = i32[pilots + (i32[(entry + layout.VARIANT_ENTRY_HIGH) >> 2]! & mask)]!;
    if (variantEntryIndex(i32[(entry + layout.VARIANT_ENTRY_LOW) >> 2]!, pilot, count) !== place)
      return false;
  }
  return true;
}
