// SPDX-License-Identifier: Apache-2.0
/**
 * Checks a DNSSEC-signed zone for missing signatures and gaps in its NSEC or NSEC3 chain. It needs
 * neither keys nor a clock, and verifies no signature. Owners and records are numbers.
 * `index.order` lists the records by owner and type, and `index.start[owner]` is where those of an
 * owner begin in it. So an RRset is a range `[from, to)` of `index.order`. `index.find` and
 * `findRRset` return -1 if there is none.
 *
 * Nearly all findings are warnings: a zone with a gap is answered with its existing data, as in NSD
 * and Knot, and only queries that need the missing data fail. Errors are zones that the server
 * cannot serve: hashes that take too long, and answers without a signature.
 *
 * RFC 4034 §4, §6.1; RFC 4035 §2; RFC 5155 §4, §7.1; RFC 9077 §3; RFC 9276 §3.1.
 */

import { compareOctets } from "../../base/common/octets.ts";
import { SHA1_SIZE, sha1 } from "../../base/common/sha1.ts";
import { NSEC3_ITERATIONS_MAX } from "../../base/layout/limits.ts";
import { hashOfLabel } from "../protocol/hash-label.ts";
import { Type, typeText } from "../protocol/iana.ts";
import { compareNames, nameToText } from "../protocol/names.ts";
import { get32 } from "../protocol/sink.ts";
import { hasRoom } from "./fault-list.ts";
import { type Check, describeOwnerAndType, report, reportZone } from "./findings.ts";
import { findRRset, ownerName, rrsetEnd, rrsetTtl } from "./owner-index.ts";
import { coveredType, recordRdata, recordType } from "./records.ts";
import {
  type DenialForm,
  findDenialForm,
  findSignatureRange,
  isOfChain,
  isSigned,
} from "./signed.ts";
import { type SteeredIndex, steeredName } from "./steered.ts";

/**
 * Checks a zone whose SOA is signed. In an unsigned zone it only looks for leftover DNSSEC records.
 * `isHidden` recognises owners below a cut or a DNAME. The chain of an excerpt is not checked.
 */
export function checkSigned(
  check: Check,
  steered: SteeredIndex,
  isHidden: (owner: number) => boolean,
  isExcerpt: boolean,
): void {
  const { zone, index } = check;
  if (!isSigned(zone, index)) {
    checkLeftOver(check);
    return;
  }

  // How the zone proves that something does not exist: by NSEC or NSEC3. Null if it has no chain.
  const form = findDenialForm(zone, index);
  // Report every policy of every steered name, until the list of findings is full.
  for (let i = 0; i < steered.count && hasRoom(check, "ZONE_STEERED_SIGNED"); i += 1) {
    for (const { policy } of steered.kinds[steered.kindOf[i]!]!) {
      const subject = `${nameToText(steeredName(steered, i))} of policy ${policy}`;
      reportZone(check, "ZONE_STEERED_SIGNED", `${subject} would be answered without a signature`);
    }
  }

  if (form === null)
    reportZone(
      check,
      "ZONE_DENIAL_MISSING",
      `${nameToText(zone.apex)} has signatures, but no NSEC or NSEC3 chain`,
    );
  if (form?.kind === "nsec3") checkParameters(check, form);

  const chain: ChainRow[] = [];
  for (let owner = 0; owner < index.ownerCount; owner += 1) {
    checkOwner(check, owner, form, isHidden(owner), chain);
  }

  if (isExcerpt) return;
  // With too many iterations, the hashing that the chain check needs is refused.
  if (form !== null && form.iterations <= NSEC3_ITERATIONS_MAX) checkChain(check, form, chain);
}

/** Reports only the first leftover DNSSEC record, since they all have the same cause. */
function checkLeftOver(check: Check): void {
  const { zone } = check;
  for (let record = 0; record < zone.recordCount; record += 1) {
    const type = recordType(zone, record);
    if (type !== Type.RRSIG && type !== Type.NSEC && type !== Type.NSEC3) continue;
    const apex = nameToText(zone.apex);
    report(
      check,
      "ZONE_UNSIGNED",
      record,
      `${describeOwnerAndType(check, record)} is present, but the SOA of ${apex} is not signed`,
    );
    return;
  }
}

function checkParameters(check: Check, { iterations, salt }: DenialForm): void {
  const { zone, index } = check;
  const record = index.order[findRRset(zone, index, check.apex, Type.NSEC3PARAM)]!;
  const subject = `${describeOwnerAndType(check, record)} asks for ${iterations} iterations`;
  if (iterations > NSEC3_ITERATIONS_MAX) {
    report(check, "ZONE_NSEC3_ITERATIONS", record, `${subject}, more than ${NSEC3_ITERATIONS_MAX}`);
  } else if (iterations > 0 || salt.length > 0) {
    report(check, "ZONE_NSEC3_PARAMETERS", record, `${subject} and ${salt.length} bytes of salt`);
  }
}

/**
 * One NSEC or NSEC3 record. `key` is its owner name or hash, and `next` the one that it points to.
 */
interface ChainRow {
  readonly record: number;
  readonly key: Uint8Array;
  readonly next: Uint8Array;
}

/**
 * Checks the RRsets of one owner, and adds its NSEC or NSEC3 records to `chain`. In a zone with
 * NSEC, every owner that is not hidden must have one.
 */
function checkOwner(
  check: Check,
  owner: number,
  form: DenialForm | null,
  isHidden: boolean,
  chain: ChainRow[],
): void {
  const { zone, index } = check;
  const isCut = owner !== check.apex && findRRset(zone, index, owner, Type.NS) >= 0;
  for (let from = index.start[owner]!; from < index.start[owner + 1]!; ) {
    const to = rrsetEnd(zone, index, owner, from);
    const record = index.order[from]!;
    const type = recordType(zone, record);
    if (type === Type.RRSIG) checkStray(check, owner, from, to);
    else if (type === Type.NSEC3) checkNsec3(check, owner, from, to, form, chain);
    else if (type === Type.NSEC && form?.kind === "nsec") {
      const rdata = recordRdata(zone, record);
      chain.push({ record, key: ownerName(zone, index, owner), next: rdata });
    }
    // Only authoritative RRsets are signed. At a cut these are DS and NSEC, and below it none.
    const isAuthoritative = !isHidden && (!isCut || type === Type.DS || type === Type.NSEC);
    if (type !== Type.RRSIG && isAuthoritative) checkCovered(check, owner, type, from, to);
    from = to;
  }

  if (form?.kind !== "nsec" || isHidden || findRRset(zone, index, owner, Type.NSEC) >= 0) return;
  const record = index.order[index.start[owner]!]!;
  report(
    check,
    "ZONE_DENIAL_BROKEN",
    record,
    `${nameToText(ownerName(zone, index, owner))} has no NSEC`,
  );
}

/**
 * Checks that an authoritative RRset is signed, and that the TTL of NSEC or NSEC3 does not exceed
 * the negative TTL.
 */
function checkCovered(check: Check, owner: number, type: number, from: number, to: number): void {
  const { zone, index } = check;
  const record = index.order[from]!;
  const [signaturesStart, signaturesEnd] = findSignatureRange(zone, index, owner, type);
  if (signaturesStart === signaturesEnd)
    report(
      check,
      "ZONE_RRSIG_MISSING",
      record,
      `${describeOwnerAndType(check, record)} has no RRSIG`,
    );

  if (type !== Type.NSEC && type !== Type.NSEC3) return;
  const ttl = rrsetTtl(zone, index, from, to);
  const ttlMax = negativeTtl(check);
  if (ttl <= ttlMax) return;
  report(
    check,
    "ZONE_DENIAL_TTL",
    record,
    `${describeOwnerAndType(check, record)} has the TTL ${ttl}, but negative answers have ${ttlMax}`,
  );
}

/**
 * The TTL of negative answers: the lower of the SOA's TTL and its MINIMUM, the last four octets.
 * Without an SOA it is the largest TTL.
 */
function negativeTtl({ zone, index, apex }: Check): number {
  const soa = findRRset(zone, index, apex, Type.SOA);
  if (soa < 0) return 0x7fffffff;
  const rdata = recordRdata(zone, index.order[soa]!);
  return Math.min(rrsetTtl(zone, index, soa, soa + 1), get32(rdata, rdata.length - 4));
}

/** Reports those of the signatures `[from, to)` that cover a type that the owner lacks. */
function checkStray(check: Check, owner: number, from: number, to: number): void {
  const { zone, index } = check;
  for (let i = from; i < to; i += 1) {
    const type = coveredType(zone, index.order[i]!);
    if (findRRset(zone, index, owner, type) >= 0) continue;
    const record = index.order[i]!;
    const detail = `${describeOwnerAndType(check, record)} covers ${typeText(type)}, which does not exist`;
    report(check, "ZONE_RRSIG_STRAY", record, detail);
  }
}

/**
 * Adds the NSEC3 records `[from, to)` of an owner to `chain`, and reports those that do not belong
 * to it.
 */
function checkNsec3(
  check: Check,
  owner: number,
  from: number,
  to: number,
  form: DenialForm | null,
  chain: ChainRow[],
): void {
  const { zone, index } = check;
  for (let i = from; i < to; i += 1) {
    const record = index.order[i]!;
    const rdata = recordRdata(zone, record);
    if (form?.kind !== "nsec3" || !isOfChain(rdata, form)) {
      report(
        check,
        "ZONE_NSEC3_STRAY",
        record,
        `${describeOwnerAndType(check, record)} matches no NSEC3PARAM`,
      );
      continue;
    }

    // The next hash has a length octet, and follows the salt, whose length is at offset 4.
    const hashAt = 5 + rdata[4]!;
    const next = rdata.subarray(hashAt + 1, hashAt + 1 + rdata[hashAt]!);
    const key = hashOfLabel(zone.octets, index.ownerAt[owner]!);
    if (key === null || next.length !== SHA1_SIZE) {
      report(
        check,
        "ZONE_DENIAL_BROKEN",
        record,
        `${describeOwnerAndType(check, record)} is not a SHA-1 hash`,
      );
    } else chain.push({ record, key, next });
  }
}

/**
 * Checks that the apex is in the chain, that each link points to the next, and the last to the
 * first.
 */
function checkChain(check: Check, form: DenialForm, chain: ChainRow[]): void {
  const { zone } = check;
  const isHashed = form.kind === "nsec3";
  const compare = isHashed
    ? (a: Uint8Array, b: Uint8Array) => compareOctets(a, 0, a.length, b, 0, b.length)
    : compareNames;
  chain.sort((a, b) => compare(a.key, b.key));

  const apex = isHashed ? hashOfName(zone.apex, form) : zone.apex;
  if (!chain.some(({ key }) => compare(key, apex) === 0)) {
    reportZone(
      check,
      "ZONE_DENIAL_MISSING",
      `${nameToText(zone.apex)} is not in the NSEC or NSEC3 chain`,
    );
  }

  for (const [i, { record, next }] of chain.entries()) {
    if (compare(next, chain[(i + 1) % chain.length]!.key) === 0) continue;
    const detail = `${describeOwnerAndType(check, record)} does not point to the next name`;
    report(check, "ZONE_DENIAL_BROKEN", record, detail);
  }
}

/** Computes the NSEC3 hash of a name (RFC 5155 §5). */
export function hashOfName(name: Uint8Array, { iterations, salt }: DenialForm): Uint8Array {
  const hash = new Uint8Array(SHA1_SIZE);
  const input = new Uint8Array(Math.max(name.length, SHA1_SIZE) + salt.length);
  input.set(name);
  input.set(salt, name.length);
  sha1(input, 0, name.length + salt.length, hash, 0);

  for (let round = 0; round < iterations; round += 1) {
    input.set(hash);
    input.set(salt, SHA1_SIZE);
    sha1(input, 0, SHA1_SIZE + salt.length, hash, 0);
  }
  return hash;
}
