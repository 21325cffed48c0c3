// SPDX-License-Identifier: Apache-2.0
/**
 * Collects what is to be signed, signs it with one call for each key, and verifies a sample.
 *
 * Invariants
 *   B1  Of each call, one signature is verified by the DNSKEY record alone, and so is each one of a
 *       DNSKEY or SOA. A private key that does not match its record, or a broken library, ends here.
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
import { refuse } from "./refusal.ts";
import type { PublicKey, Signer } from "./types.ts";

/** What one key is to sign. */
interface Queue {
  readonly w: Writer;
  readonly ends: number[];
  readonly takers: ((signature: Uint8Array) => void)[];
  /** Messages that are verified in any case. */
  readonly checked: number[];
}

export interface Batch {
  readonly apex: Uint8Array;
  readonly queues: Map<PublicKey, Queue>;
  /** Called when all signatures are there. */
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
export function rrsigFields(
  { owner, type, ttl }: Omit<RRset, "rdatas">,
  key: PublicKey,
  { inception, expiration }: Window,
): Uint8Array {
  const fields = new Uint8Array(RRSIG_FIELDS_SIZE);
  const isWildcard = owner[0] === 1 && owner[1] === 0x2a;
  putNumber(fields, 0, 2, type);
  fields[2] = key.algorithm;
  fields[3] = labelCount(owner) - (isWildcard ? 1 : 0);
  putNumber(fields, 4, 4, ttl);
  putNumber(fields, 8, 4, expiration);
  putNumber(fields, 12, 4, inception);
  putNumber(fields, 16, 2, key.tag);
  return fields;
}

/** The low `size` octets, as on the wire. */
function putNumber(octets: Uint8Array, at: number, size: number, value: number): void {
  for (let i = 0; i < size; i += 1) octets[at + i] = value >>> (8 * (size - 1 - i));
}

/** Whether an RRSIG names this key. */
export function isOfKey(rrsig: Uint8Array, { algorithm, tag }: PublicKey): boolean {
  return rrsig[2] === algorithm && get16(rrsig, 16) === tag;
}

/** In canonical form and order, each once. */
export function canonicalSet(type: number, rdatas: readonly Uint8Array[]): readonly Uint8Array[] {
  const lowered = lowersNames(type) ? rdatas.map((one) => canonicalRdata(type, one)) : rdatas;
  if (lowered.length === 1) return lowered;
  return lowered
    .toSorted((a, b) => compareOctets(a, 0, a.length, b, 0, b.length))
    .filter((one, i, all) => i === 0 || !sameOctets(one, all[i - 1]!));
}

/** `rdatas` are canonical. */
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
    const at = skip(w, 10);
    const { octets } = w;
    octets[at] = fields[0]!;
    octets[at + 1] = fields[1]!;
    octets[at + 3] = 1;
    for (let i = 4; i < 8; i += 1) octets[at + i] = fields[i]!;
    putNumber(octets, at + 8, 2, rdata.length);
    putOctets(w, rdata);
  }
}

/** Has canonical `rdatas` signed. `take` is called by `signBatch`. */
export function addToBatch(
  batch: Batch,
  key: PublicKey,
  fields: Uint8Array,
  { owner, rdatas }: Pick<RRset, "owner" | "rdatas">,
  take: (signature: Uint8Array) => void,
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
  queue.takers.push(take);
}

/** The RDATA of an RRSIG for each key. Those that `before` lacks are filled in by `signBatch`. */
export function signRRset(
  batch: Batch,
  rrset: RRset,
  keys: readonly PublicKey[],
  window: Window,
  before: SignedRecords | null,
): Uint8Array[] {
  const { apex } = batch;
  const { owner, type, rdatas } = rrset;
  const isSame =
    before?.rdatas.length === rdatas.length &&
    rdatas.every((one, i) => equalRdata(type, one, before.rdatas[i]!));
  const rrsigs = new Array<Uint8Array>(keys.length);
  for (let i = 0; i < keys.length; i += 1) {
    const fields = rrsigFields(rrset, keys[i]!, window);
    const known = isSame ? before.signatures.find((one) => hasFields(one, fields)) : undefined;
    if (known !== undefined) {
      rrsigs[i] = known;
      continue;
    }
    const records = { owner, rdatas: canonicalSet(type, rdatas) };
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

export function hasFields(rrsig: Uint8Array, fields: Uint8Array): boolean {
  return compareOctets(rrsig, 0, RRSIG_FIELDS_SIZE, fields, 0, RRSIG_FIELDS_SIZE) === 0;
}

/** Gives the number of signatures that were made. */
export function signBatch({ apex, queues, afterwards }: Batch, signer: Signer): number {
  let made = 0;
  for (const [key, { w, ends, takers, checked }] of queues) {
    const octets = w.octets.subarray(0, w.at);
    const signatures = signer.sign(key, { octets, ends: Uint32Array.from(ends) });
    const size = signatures.length / ends.length;
    const signatureOf = (i: number): Uint8Array => signatures.subarray(i * size, (i + 1) * size);
    for (const i of checked.length > 0 ? checked : [ends.length - 1]) {
      if (signer.verify(key, octets.subarray(ends[i - 1] ?? 0, ends[i]), signatureOf(i))) continue;
      const which = `the key with the tag ${key.tag} of ${nameToText(apex)}`;
      refuse("DNSSEC_NOT_VERIFIED", `${which} made a signature that its DNSKEY does not verify`);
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
  putMessage(w, rrsig.subarray(0, RRSIG_FIELDS_SIZE), owner, owner, canonicalSet(type, rdatas));
  const signature = rrsig.subarray(RRSIG_FIELDS_SIZE + owner.length);
  return signer.verify(key, w.octets.subarray(0, w.at), signature);
}
