// SPDX-License-Identifier: Apache-2.0
/**
 * Adds the signatures to an RRset that depends on the client. Every RRset that a policy can give, a
 * "variant", was signed in advance. So this file only looks the signatures up, by a hash of the
 * records that were just written.
 *
 * Invariants
 *   VA1  In a signed zone, a client that sets DO never gets such an RRset without its signatures.
 *   VA2  RRset and RRSIGs have one TTL, which is at most the original TTL (RFC 4034 §3, §3.1.4).
 *
 * Twin: native/src/kernel/variants.cc.
 */

import { RRSET_FLAG_VARIANTS } from "../../base/layout/gen/enums.ts";
import {
  RRSET_REF_FLAGS,
  SEGMENT_SIZE,
  VARIANT_ENTRY_SIZE,
  VARIANT_KEY_FIELDS,
  VARIANT_KEY_SIGNATURE_SIZE,
  VARIANT_KEY_SIZE,
  VARIANTS_KEY_COUNT,
  VARIANTS_NODATA,
  VARIANTS_SEED,
  VARIANTS_SIZE,
  ZONE_APEX,
} from "../../base/layout/gen/table.ts";
import { RRSIG_FIELDS_SIZE } from "../../base/layout/limits.ts";
import { get16, get32 } from "../../dns/protocol/sink.ts";
import { variantsAt } from "../table/reader.ts";
import { addRecordToHash, findVariantEntry } from "../table/variant-key.ts";
import { TYPE_RRSIG } from "./codes.ts";
import { isSignedZone } from "./respond.ts";
import type { Kernel } from "./scratch.ts";
import { beginRR, lowerTtls, RR_HEAD_SIZE, ttlAt } from "./writer.ts";

export const VARIANT_WRITTEN = 0;
/** The signatures do not fit. */
export const VARIANT_FULL = 1;
/** The RRset was never signed. */
export const VARIANT_MISSING = 2;

/** Offset of the original TTL in the RDATA of an RRSIG. */
const ORIGINAL_TTL_AT = 4;

/** Whether the answer from the zone that was found needs signatures. */
export function wantsVariant(k: Kernel): boolean {
  const { question: q } = k;
  return q.type === TYPE_RRSIG || (q.dnssecOk !== 0 && isSignedZone(k.table, k.found.zone));
}

/** Whether the RRset that was found has variants that are signed in advance. */
export function hasVariants({ table, found }: Kernel): boolean {
  return (table.u16[(found.rrset + RRSET_REF_FLAGS) >> 1]! & RRSET_FLAG_VARIANTS) !== 0;
}

/**
 * Appends the signatures of the RRset written at message offset `from`, and returns a VARIANT_
 * outcome. For a query of type RRSIG they replace the RRset.
 */
export function signVariant(k: Kernel, from: number): number {
  if (!hasVariants(k)) return VARIANT_MISSING;

  const { out, table, found, variantHash: sum } = k;
  // The block has the signing keys of this RRset, and an entry with signatures for each variant.
  const block = variantsAt(table, found.node, found.rrset);
  const seed = table.i32[(block + VARIANTS_SEED) >> 2]!;

  // Hash the RDATA of the records just written. The hash is a sum, so their order does not matter.
  // RDLENGTH is at octet 10 of an RR.
  sum[0] = 0;
  sum[1] = 0;
  let count = 0;
  for (let recordAt = from; recordAt < out.at; count += 1) {
    const size = get16(out.packet, out.start + recordAt + 10);
    addRecordToHash(sum, seed, out.packet, out.start + recordAt + RR_HEAD_SIZE, size);
    recordAt += RR_HEAD_SIZE + size;
  }

  const entry = findVariantEntry(table, block, sum);
  if (entry === 0) return VARIANT_MISSING;

  // Cap the TTL at the original TTL in the first key's RRSIG fields (VA2).
  lowerTtls(
    out,
    from,
    get32(table.u8, block + VARIANTS_SIZE + VARIANT_KEY_FIELDS + ORIGINAL_TTL_AT),
  );
  const ttl = ttlAt(out, from);

  if (k.question.type === TYPE_RRSIG) {
    out.at = from;
    out.answers -= count;
  }
  return putSignatures(k, block, entry, ttl) ? VARIANT_WRITTEN : VARIANT_FULL;
}

/** Writes an RRSIG for each key of the block. Returns false if they do not fit. */
function putSignatures(k: Kernel, block: number, entry: number, ttl: number): boolean {
  const { out, table, found } = k;
  const apex = found.zone + table.u32[(found.zone + SEGMENT_SIZE + ZONE_APEX) >> 2]!;
  const keyCount = table.u16[(block + VARIANTS_KEY_COUNT) >> 1]!;

  let signature = entry + VARIANT_ENTRY_SIZE;
  for (let i = 0; i < keyCount; i += 1) {
    const key = block + VARIANTS_SIZE + i * VARIANT_KEY_SIZE;
    const size = table.u16[(key + VARIANT_KEY_SIGNATURE_SIZE) >> 1]!;
    const dataSize = RRSIG_FIELDS_SIZE + found.apexSize + size;
    let to = beginRR(out, k.name.labelPos[0]!, TYPE_RRSIG, ttl, dataSize);
    if (to < 0) return false;
    // The RDATA is the fixed fields of the key, the signer's name (the apex), and the signature.
    to = copy(k, to, key + VARIANT_KEY_FIELDS, RRSIG_FIELDS_SIZE);
    to = copy(k, to, apex, found.apexSize);
    copy(k, to, signature, size);
    signature += size;
  }
  out.answers += keyCount;
  return true;
}

/** Copies octets from the table into the packet. Returns the packet offset after them. */
function copy(k: Kernel, to: number, from: number, size: number): number {
  const { packet } = k.out;
  const { u8 } = k.table;
  for (let i = 0; i < size; i += 1) packet[to + i] = u8[from + i]!;
  return to + size;
}

/**
 * For a steered RRset that has no record for this client: returns the ref of the name's NSEC or
 * NSEC3 without that type, or 0 if the RRset is not signed.
 */
export function findNodata(k: Kernel): number {
  if (!hasVariants(k)) return 0;
  const block = variantsAt(k.table, k.found.node, k.found.rrset);
  return block + k.table.u32[(block + VARIANTS_NODATA) >> 2]!;
}
