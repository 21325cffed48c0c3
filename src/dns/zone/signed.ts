// SPDX-License-Identifier: Apache-2.0
/**
 * Rules for the records of a signed zone: signatures belong to the RRsets that they cover, and
 * NSEC3 owners are not names of the zone.
 *
 * The table stores signatures and NSEC3 records apart from the other records. The table builder and
 * the checks both use this file to pick them out. `index.order` lists the records by owner and
 * type, so an RRset is a range of it.
 *
 * RFC 4034 §3 RRSIG, §4 NSEC; RFC 5155 §4 NSEC3PARAM, §7.1 which chain is in force.
 */
import { HASH_LABEL_SIZE, putHashLabel } from "../protocol/hash-label.ts";
import { Type } from "../protocol/iana.ts";
import { get16 } from "../protocol/sink.ts";
import {
  filterZoneRecords,
  findRRset,
  type MakeBuffer,
  rrsetEnd,
  type ZoneIndex,
} from "./owner-index.ts";
import { coveredType, recordRdata, recordType } from "./records.ts";
import type { ZoneValue } from "./value.ts";

/** NSEC3 by SHA-1, the only algorithm there is. */
const ALGORITHM_SHA1 = 1;

/**
 * How a zone proves that a name or type does not exist: by NSEC, or by NSEC3 with these parameters.
 */
export interface DenialForm {
  readonly kind: "nsec" | "nsec3";
  readonly iterations: number;
  readonly salt: Uint8Array;
}

/**
 * Finds the range `[from, to)` of the RRSIGs that cover `type`, within one owner's records
 * `order[at, end)`. `at` must be at an RRSIG, or where the previous range ended. RRSIGs are sorted
 * by covered type, since their RDATA begins with it.
 */
export function signaturesFrom(
  zone: ZoneValue,
  order: Uint32Array,
  at: number,
  end: number,
  type: number,
): readonly [from: number, to: number] {
  const coversTypeBelow = (i: number, typeLimit: number): boolean =>
    i < end &&
    recordType(zone, order[i]!) === Type.RRSIG &&
    coveredType(zone, order[i]!) < typeLimit;
  // Skip the signatures of lower types, and then take those of `type` itself.
  let from = at;
  while (coversTypeBelow(from, type)) from += 1;
  let to = from;
  while (coversTypeBelow(to, type + 1)) to += 1;
  return [from, to];
}

/** The signatures of an owner that cover `type`, as a run of `index.order`. */
export function findSignatureRange(
  zone: ZoneValue,
  index: ZoneIndex,
  owner: number,
  type: number,
): readonly [from: number, to: number] {
  const first = findRRset(zone, index, owner, Type.RRSIG);
  if (first < 0) return [0, 0];
  return signaturesFrom(zone, index.order, first, index.start[owner + 1]!, type);
}

/**
 * Whether the zone counts as signed, which it does if its SOA is. The kernels use the same rule,
 * and otherwise leave signatures and proofs out of answers.
 */
export function isSigned(zone: ZoneValue, index: ZoneIndex): boolean {
  const apex = index.find(zone.apex, 0, zone.apex.length);
  const [from, to] = apex < 0 ? [0, 0] : findSignatureRange(zone, index, apex, Type.SOA);
  return from < to;
}

/**
 * Finds the zone's form of denial; null if it has none. An NSEC3PARAM means that its chain is
 * complete, so it takes precedence over an NSEC chain that is being built or removed (RFC 5155
 * §10.4, §10.5).
 */
export function findDenialForm(zone: ZoneValue, index: ZoneIndex): DenialForm | null {
  const apex = index.find(zone.apex, 0, zone.apex.length);
  if (apex < 0) return null;

  const param = findRRset(zone, index, apex, Type.NSEC3PARAM);
  // Without an NSEC3PARAM both are -1, and the loop is skipped.
  const end = param < 0 ? -1 : rrsetEnd(zone, index, apex, param);
  for (let i = param; i < end; i += 1) {
    // The RDATA is algorithm, flags, iterations (two octets), the length of the salt, and the salt.
    // That of NSEC3 begins in the same way.
    const rdata = recordRdata(zone, index.order[i]!);
    // An NSEC3PARAM with any flag set must be ignored (RFC 5155 §4.1.2).
    if (rdata[0] !== ALGORITHM_SHA1 || rdata[1] !== 0) continue;
    return {
      kind: "nsec3",
      iterations: get16(rdata, 2),
      salt: rdata.slice(5, 5 + rdata[4]!),
    };
  }

  if (findRRset(zone, index, apex, Type.NSEC) < 0) return null;
  return { kind: "nsec", iterations: 0, salt: new Uint8Array(0) };
}

/**
 * Returns the zone without its NSEC3 records and their signatures, whose owners are not names of
 * the zone.
 */
export function withoutNsec3(
  zone: ZoneValue,
  make?: MakeBuffer,
): { readonly zone: ZoneValue; readonly index: ZoneIndex } {
  return filterZoneRecords(zone, (record) => !isNsec3Data(zone, record), make);
}

/** Whether the record is an NSEC3, or the signature of one. */
function isNsec3Data(zone: ZoneValue, record: number): boolean {
  const type = recordType(zone, record);
  return type === Type.NSEC3 || (type === Type.RRSIG && coveredType(zone, record) === Type.NSEC3);
}

/** Whether NSEC3 RDATA has the algorithm, iterations and salt of this chain. */
export function isOfChain(rdata: Uint8Array, { iterations, salt }: DenialForm): boolean {
  if (rdata[0] !== ALGORITHM_SHA1 || get16(rdata, 2) !== iterations) return false;
  if (rdata[4] !== salt.length) return false;
  return salt.every((octet, i) => octet === rdata[5 + i]);
}

/**
 * The owner of the NSEC3 for the hash at `octets[at]`: the hash as a label in front of the apex
 * (RFC 5155 §3).
 */
export function ownerOfHash(octets: Uint8Array, at: number, apex: Uint8Array): Uint8Array {
  const owner = new Uint8Array(HASH_LABEL_SIZE + apex.length);
  putHashLabel(owner, 0, octets, at);
  owner.set(apex, HASH_LABEL_SIZE);
  return owner;
}
