// SPDX-License-Identifier: Apache-2.0
/**
 * Signs all answers ("variants") of a steered type, or of an SVCB or HTTPS RRset with `auto`
 * address hints, and packs the signatures into a block (table/variants.ts). Signatures of the
 * published block are reused, so a changed pool signs only its new variants.
 */
import { isSubdomain } from "../../dns/protocol/names.ts";
import { awaitsHints } from "../../dns/protocol/rdata.ts";
import type { RRset } from "../../dns/zone/records.ts";
import type { ShardNode } from "../table/shard-nodes.ts";
import type { Window } from "../table/signed-facts.ts";
import {
  buildVariants,
  indexVariants,
  type NodataRecord,
  type ReadVariants,
  readVariants,
  type VariantIndex,
} from "../table/variants.ts";
import { addToBatch, type Batch, encodeRrsigFields, hasFields } from "./batch.ts";
import type { Basis } from "./draft.ts";
import type { HintSource } from "./hint-variants.ts";
import { findSourceNode, isAuthoritative, type Source } from "./source.ts";
import type { TypeVariants } from "./types.ts";

export interface BlockInput {
  readonly owner: Uint8Array;
  readonly type: number;
  readonly variants: TypeVariants;
  /** The record that denies the type. Its signatures may still be waiting in the batch. */
  readonly nodata: NodataRecord | null;
  readonly window: Window;
  /** The published block, whose signatures may be reused. */
  readonly before: ReadVariants | null;
}

/** A cache, because thousands of names may share one policy. */
const indexes = new WeakMap<TypeVariants, VariantIndex>();

/** `onBlock` receives the block when the batch is signed. */
export function signVariants(
  { zoneSigners }: Basis,
  batch: Batch,
  { owner, type, variants, nodata, window, before }: BlockInput,
  onBlock: (block: Uint8Array) => void,
): void {
  const index = indexes.get(variants) ?? indexVariants(variants);
  indexes.set(variants, index);

  const { rdatas, members, ends, originalTtl } = variants;
  const signaturesByKey = zoneSigners.map((key) => {
    const fields = encodeRrsigFields({ owner, type, ttl: originalTtl }, key, window);
    // The published block has reusable signatures if it has any variants, and was signed with the
    // same RRSIG fields: key, TTL and window. Otherwise the index is -1.
    const oldKeyIndex = before?.count
      ? before.fields.findIndex((oldFields) => hasFields(oldFields, fields))
      : -1;
    const reused = oldKeyIndex < 0 ? null : before!.signaturesFor(index, oldKeyIndex);
    const keySignatures = { fields, signatures: reused?.signatures ?? new Uint8Array(0) };

    // Queues the variants that lack a signature, or all if none is reused. `ends` has one element
    // for each variant, and `members` the indices of its records in `rdatas`.
    for (const i of reused?.missing ?? ends.keys()) {
      const variantRdatas = Array.from(
        members.subarray(ends[i - 1] ?? 0, ends[i]),
        (k) => rdatas[k]!,
      );
      addToBatch(batch, key, fields, { owner, rdatas: variantRdatas }, (signature) => {
        // The size of a signature is known only when the first one arrives.
        if (keySignatures.signatures.length === 0) {
          keySignatures.signatures = new Uint8Array(ends.length * signature.length);
        }
        keySignatures.signatures.set(signature, i * signature.length);
      });
    }
    return keySignatures;
  });

  batch.afterwards.push(() => onBlock(buildVariants(index, signaturesByKey, nodata)));
}

/** The block that a signed node has for a type. */
export function readVariantBlock(node: ShardNode | null, type: number): ReadVariants | null {
  const entries = [...(node?.steered ?? []), ...(node?.hinted ?? [])];
  const block = entries.find((entry) => entry.type === type)?.signed;
  return block === undefined ? null : readVariants(block);
}

/** The number of signatures in all variant blocks of a node. */
export function countVariantSignatures(node: ShardNode | null): number {
  if (node === null || (node.steered.length === 0 && node.hinted === undefined)) return 0;
  let sum = 0;
  for (const { signed } of [...node.steered, ...(node.hinted ?? [])]) {
    if (signed === undefined) continue;
    const { count, fields, nodata } = readVariants(signed);
    // Each key signs each variant, and the NODATA record if there is one.
    sum += (count + (nodata === null ? 0 : 1)) * fields.length;
  }
  return sum;
}

/** Whether an RRset is an SVCB or HTTPS with `auto` address hints. */
export function hasHints({ type, rdatas }: RRset): boolean {
  return rdatas.some((rdata) => awaitsHints(type, rdata));
}

/**
 * Looks up the addresses of a hint's target in the same place as the kernels do
 * (src/serving/answer/hints.ts).
 */
export function createHintSource(source: Source): HintSource {
  const { apex, policies } = source.built;
  return (target, type) => {
    const node = isSubdomain(target, apex) ? findSourceNode(source, target) : null;
    if (node === null || !isAuthoritative(node.flags, type)) return null;
    const steered = node.steered.find((entry) => entry.type === type);
    return steered ? policies[steered.policy]! : (node.rrsets.get(type)?.rdatas ?? null);
  };
}
