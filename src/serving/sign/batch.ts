// SPDX-License-Identifier: Apache-2.0
/**
 * Makes RRSIGs in batches: collects the messages to sign, signs them with one call for each key,
 * and verifies a sample.
 *
 * Invariants
 *   B1  At least one signature of each call is verified with the DNSKEY record alone, and so is
 *       every signature of a DNSKEY or SOA. This catches a private key that does not match its
 *       record, and a broken library.
 *   B2  A signature is reused only if all octets that it covers are equal.
 *
 * RFC 4034 §3.1 RRSIG, §3.1.8.1 what is signed, §6 canonical form and order.
 */
import { compareOctets, sameOctets } from "../../base/common/octets.ts";
import { scratchOctets } from "../../base/common/slab.ts";
import { RRSIG_FIELDS_SIZE } from "../../base/layout/limits.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { labelCount, nameToText } from "../../dns/protocol/names.ts";
import { canonicalRdata, equalRdata, lowersNames } from "../../dns/protocol/rdata.ts";
import { get16 } from "../../dns/protocol/sink.ts";
import type { RRset } from "../../dns/zone/records.ts";
import { createWriter, putOctets, skip, type Writer } from "../table/build/writer.ts";
import type { Window } from "../table/signed-facts.ts";
import { refuseSigning } from "./refusal.ts";
import type { PublicKey, Signer } from "./types.ts";

/** The messages that one key is to sign. */
interface Queue {
  /** The messages, one after the other; `ends` has the end offset of each. */
  readonly w: Writer;
  readonly ends: number[];
  /** For each message, the callback that receives its signature. */
  readonly takers: ((signature: Uint8Array) => void)[];
  /** The indices of the messages that are always verified (SOA and DNSKEY). */
  readonly checked: number[];
}

export interface Batch {
  readonly apex: Uint8Array;
  readonly queues: Map<PublicKey, Queue>;
  /** Callbacks that run after all signatures are made. */
  readonly afterwards: (() => void)[];
}

/** Records with the RDATA of their RRSIGs. */
export interface SignedRecords {
  readonly rdatas: readonly Uint8Array[];
  readonly signatures: readonly Uint8Array[];
}

export function createBatch(apex: Uint8Array): Batch {
  return { apex, queues: new Map(), afterwards: [] };
}

/** The RDATA of an RRSIG in front of the signer's name. */
export function encodeRrsigFields(
  { owner, type, ttl }: Omit<RRset, "rdatas">,
  key: PublicKey,
  { inception, expiration }: Window,
): Uint8Array {
  const fields = new Uint8Array(RRSIG_FIELDS_SIZE);
  // The label `*` (0x2a) is not counted in the Labels field.
  const isWildcard = owner[0] === 1 && owner[1] === 0x2a;

  // The layout is that of RFC 4034 §3.1: type covered, algorithm, labels, original TTL, expiration,
  // inception, key tag.
  putNumber(fields, 0, 2, type);
  fields[2] = key.algorithm;
  fields[3] = labelCount(owner) - (isWildcard ? 1 : 0);
  putNumber(fields, 4, 4, ttl);
  putNumber(fields, 8, 4, expiration);
  putNumber(fields, 12, 4, inception);
  putNumber(fields, 16, 2, key.tag);
  return fields;
}

/** Writes the low `size` octets of `value` in network order. */
function putNumber(octets: Uint8Array, offset: number, size: number, value: number): void {
  for (let i = 0; i < size; i += 1) octets[offset + i] = value >>> (8 * (size - 1 - i));
}

/**
 * Whether an RRSIG names this key. Its algorithm is octet 2 of the RDATA, and its key tag begins at
 * octet 16.
 */
export function isOfKey(rrsig: Uint8Array, { algorithm, tag }: PublicKey): boolean {
  return rrsig[2] === algorithm && get16(rrsig, 16) === tag;
}

/** Returns the RDATAs in canonical form and order, without duplicates. */
export function canonicalizeRdatas(
  type: number,
  rdatas: readonly Uint8Array[],
): readonly Uint8Array[] {
  const lowered = lowersNames(type) ? rdatas.map((rdata) => canonicalRdata(type, rdata)) : rdatas;
  if (lowered.length === 1) return lowered;
  return lowered
    .toSorted((a, b) => compareOctets(a, 0, a.length, b, 0, b.length))
    .filter((rdata, i, all) => i === 0 || !sameOctets(rdata, all[i - 1]!));
}

/** Writes the octets that an RRSIG signs (RFC 4034 §3.1.8.1). `rdatas` must be canonical. */
function putMessage(
  w: Writer,
  fields: Uint8Array,
  apex: Uint8Array,
  owner: Uint8Array,
  rdatas: readonly Uint8Array[],
): void {
  putOctets(w, fields);
  putOctets(w, apex);
  for (const rdata of rdatas) {
    putOctets(w, owner);
    // Ten octets follow the owner: TYPE (2), CLASS (2), TTL (4) and RDLENGTH (2). TYPE and TTL are
    // copied from the RRSIG fields, and CLASS is IN (1).
    const offset = skip(w, 10);
    const { octets } = w;
    octets[offset] = fields[0]!;
    octets[offset + 1] = fields[1]!;
    octets[offset + 3] = 1;
    for (let i = 4; i < 8; i += 1) octets[offset + i] = fields[i]!;
    putNumber(octets, offset + 8, 2, rdata.length);
    putOctets(w, rdata);
  }
}

/** Queues canonical `rdatas` for signing. `signBatch` passes the signature to `onSigned`. */
export function addToBatch(
  batch: Batch,
  key: PublicKey,
  fields: Uint8Array,
  { owner, rdatas }: Pick<RRset, "owner" | "rdatas">,
  onSigned: (signature: Uint8Array) => void,
): void {
  let queue = batch.queues.get(key);
  if (queue === undefined) {
    queue = { w: createWriter(), ends: [], takers: [], checked: [] };
    batch.queues.set(key, queue);
  }

  const type = get16(fields, 0);
  if (type === Type.SOA || type === Type.DNSKEY) queue.checked.push(queue.ends.length);
  putMessage(queue.w, fields, batch.apex, owner, rdatas);
  queue.ends.push(queue.w.at);
  queue.takers.push(onSigned);
}

/**
 * Returns the RDATA of an RRSIG for each key. `window` is the period of validity. `before` is the
 * RRset as it was signed last, if any; its signatures are reused if they still fit. The other
 * elements stay empty until `signBatch` fills them in.
 */
export function signRRset(
  batch: Batch,
  rrset: RRset,
  keys: readonly PublicKey[],
  window: Window,
  before: SignedRecords | null,
): Uint8Array[] {
  const { apex } = batch;
  const { owner, type, rdatas } = rrset;
  // A signature is reused if the records are the same and its fields (key, TTL and window) are too
  // (B2).
  const isSame =
    before?.rdatas.length === rdatas.length &&
    rdatas.every((rdata, i) => equalRdata(type, rdata, before.rdatas[i]!));

  const rrsigs = new Array<Uint8Array>(keys.length);
  for (let i = 0; i < keys.length; i += 1) {
    const fields = encodeRrsigFields(rrset, keys[i]!, window);
    const reusable = isSame
      ? before.signatures.find((rrsig) => hasFields(rrsig, fields))
      : undefined;
    if (reusable !== undefined) {
      rrsigs[i] = reusable;
      continue;
    }

    const records = { owner, rdatas: canonicalizeRdatas(type, rdatas) };
    addToBatch(batch, keys[i]!, fields, records, (signature) => {
      const rrsig = scratchOctets(fields.length + apex.length + signature.length);
      rrsig.set(fields);
      rrsig.set(apex, fields.length);
      rrsig.set(signature, fields.length + apex.length);
      rrsigs[i] = rrsig;
    });
  }
  return rrsigs;
}

/** Whether an RRSIG begins with `fields`, a result of `encodeRrsigFields`. */
export function hasFields(rrsig: Uint8Array, fields: Uint8Array): boolean {
  return compareOctets(rrsig, 0, RRSIG_FIELDS_SIZE, fields, 0, RRSIG_FIELDS_SIZE) === 0;
}

/** Signs all queued messages, and returns the number of signatures made. */
export function signBatch({ apex, queues, afterwards }: Batch, signer: Signer): number {
  let made = 0;
  for (const [key, { w, ends, takers, checked }] of queues) {
    const octets = w.octets.subarray(0, w.at);
    const signatures = signer.sign(key, { octets, ends: Uint32Array.from(ends) });
    // All signatures of one key have the same size, and come one after the other.
    const size = signatures.length / ends.length;
    const signatureOf = (i: number): Uint8Array => signatures.subarray(i * size, (i + 1) * size);

    // Verifies the SOA and DNSKEY signatures, or the last signature if there are none (B1).
    for (const i of checked.length > 0 ? checked : [ends.length - 1]) {
      if (signer.verify(key, octets.subarray(ends[i - 1] ?? 0, ends[i]), signatureOf(i))) continue;
      const keyText = `the key with the tag ${key.tag} of ${nameToText(apex)}`;
      refuseSigning(
        "DNSSEC_NOT_VERIFIED",
        `${keyText} made a signature that its DNSKEY does not verify`,
      );
    }

    for (let i = 0; i < takers.length; i += 1) takers[i]!(signatureOf(i));
    made += ends.length;
  }

  for (const finish of afterwards) finish();
  return made;
}

/** Whether `key` has made this RRSIG of an RRset at the apex. */
export function verifyAtApex(
  signer: Signer,
  key: PublicKey,
  { owner, type, rdatas }: RRset,
  rrsig: Uint8Array,
): boolean {
  const w = createWriter();
  // At the apex, the owner is also the signer's name.
  putMessage(
    w,
    rrsig.subarray(0, RRSIG_FIELDS_SIZE),
    owner,
    owner,
    canonicalizeRdatas(type, rdatas),
  );
  const signature = rrsig.subarray(RRSIG_FIELDS_SIZE + owner.length);
  return signer.verify(key, w.octets.subarray(0, w.at), signature);
}
