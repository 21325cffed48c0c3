// SPDX-License-Identifier: Apache-2.0
/**
 * Verifies an RRset. It is stored as a "template": its RRs in wire form, ready to be copied into an
 * answer. Every name must end, and every pointer that will be patched must be inside its RRset,
 * because the kernel, which answers queries, checks neither. part.ts has the functions that read a
 * segment.
 */
import type { Fault } from "../../../base/common/faults.ts";
import * as layout from "../../../base/layout/gen/table.ts";
import {
  NAME_SIZE_MAX,
  PLACE_APEX,
  PLACE_OWNER,
  RRSET_SIZE_MAX,
} from "../../../base/layout/limits.ts";
import { Type } from "../../../dns/protocol/iana.ts";
import { signaturesAt } from "../reader.ts";
import { RR_FIXED_SIZE } from "../rrset.ts";
import { half, holds, makeSegmentFault, octet, type Part, walkLabels } from "./part.ts";

/**
 * Verifies the RRset of signatures behind the already verified RRset at `at` (layout/table.ts T5).
 */
export function checkSignatures(part: Part, at: number, apexSize: number): Fault | null {
  const signatures = signaturesAt(part.views, part.ref + at) - part.ref;
  return checkRRset(part, signatures, Type.RRSIG, false, apexSize);
}

/**
 * Verifies an RRset template of `type`. `hasTarget`: a kernel reads the names in it for the
 * additional section. `ownerSize` is the size of the longest owner that it has in an answer. A
 * "fix-up" is the offset of a compression pointer that the kernel patches.
 */
export function checkRRset(
  part: Part,
  at: number,
  type: number,
  hasTarget: boolean,
  apexSize: number,
  ownerSize = apexSize,
): Fault | null {
  const bad = (detail: string): Fault => makeSegmentFault("TABLE_RRSET", part, at, detail);
  if (!holds(part, at, 1, layout.RRSET_SIZE)) return bad("the RRset is cut off");
  const count = half(part, at + layout.RRSET_COUNT);
  const length = half(part, at + layout.RRSET_LENGTH);
  const fixupCount = half(part, at + layout.RRSET_FIXUP_COUNT);
  const firstRr = at + layout.RRSET_SIZE;
  // The list of fix-ups follows the records, at an even offset.
  const fixupList = firstRr + length + (length & 1);
  if (length > RRSET_SIZE_MAX || count === 0) return bad("no RRs, or too many octets of them");
  if (!holds(part, firstRr, fixupList - firstRr + fixupCount * 2, 1))
    return bad("the RRset is cut off");

  const isAlias = type === Type.CNAME || type === Type.DNAME;
  if (isAlias && count !== 1) return bad("an alias has one target");
  // The offset of the target name in each RDATA.
  const targetAt = half(part, at + layout.RRSET_TARGET_AT);
  // Kernels read the names of these types at the start of the RDATA, regardless of the flags.
  const startsWithName = isAlias || type === Type.NS;
  if (startsWithName && targetAt !== 0) return bad("the name of an alias or NS stands first");

  const end = firstRr + length;
  const names = { first: firstRr, apexSize, ownerSize };
  // An RR is an owner pointer (0xc00c), the type at offset 2, the class at 4, the TTL at 6,
  // RDLENGTH at 10, and the RDATA.
  const ttl = ttlAt(part, firstRr + 6);
  let rr = firstRr;
  let fixup = 0;
  for (let i = 0; i < count; i += 1) {
    const rdata = rr + RR_FIXED_SIZE;
    if (rdata > end) return bad("an RR is cut off");
    if (readWire16(part, rr) !== 0xc00c || readWire16(part, rr + 2) !== type)
      return bad("another RR");
    // The class must be IN (1), and all RRs have one TTL.
    if (readWire16(part, rr + 4) !== 1 || ttlAt(part, rr + 6) !== ttl) return bad("class or TTL");
    rr = rdata + readWire16(part, rr + 10);
    if (rr > end) return bad("an RDATA is cut off");
    if (type === Type.A && rr - rdata !== 4) return bad("an A has four octets");
    if (type === Type.AAAA && rr - rdata !== 16) return bad("an AAAA has sixteen octets");

    // The fix-ups that lie in this RR. The list ascends, so the first one beyond it belongs to a
    // later RR.
    for (; fixup < fixupCount; fixup += 1) {
      const pointer = firstRr + half(part, fixupList + fixup * 2);
      if (pointer + 2 > rr) break;
      // A fix-up must point into the RDATA, at a compression pointer (first octet at least 0xc0).
      if (pointer < rdata || octet(part, pointer) < 0xc0) return bad("a stray fix-up");
      if (sizeBehindPointer(part, pointer, names) < 0) return bad("a pointer leads nowhere");
      // Each begins at least 2 octets, the size of a pointer, behind the previous one.
      if (fixup > 0 && pointer - firstRr < half(part, fixupList + fixup * 2 - 2) + 2) {
        return bad("the fix-ups ascend");
      }
    }
    if ((hasTarget || startsWithName) && !holdsTargetName(part, rdata + targetAt, rr, names)) {
      return makeSegmentFault("TABLE_NAME", part, rdata, "a target is malformed");
    }
  }

  // The RRs must fill their length, all fix-ups must be used, and the TTL has 31 bits (RFC 2181
  // §8).
  if (rr !== end || fixup !== fixupCount || ttl > 0x7fffffff) return bad("the RRset does not end");
  return null;
}

/** What is needed to resolve the compression pointers of an RRset. */
interface Names {
  /** The first RR. */
  readonly first: number;
  readonly apexSize: number;
  readonly ownerSize: number;
}

/**
 * Whether `at` holds a valid name, which ends with the root or with a pointer that will be patched.
 */
function holdsTargetName(part: Part, at: number, end: number, names: Names): boolean {
  if (at >= end) return false;
  // `true` allows upper case. The result is where the labels stop: at the root label, at a pointer,
  // or −1.
  const stop = walkLabels(part, at, end, true);
  if (stop < 0 || stop >= end) return false;
  if (octet(part, stop) === 0) return true;
  // The labels stop at a pointer. It must be complete, lead to a valid end, and be listed as a
  // fix-up.
  const restSize =
    stop > names.first && stop + 2 <= end ? sizeBehindPointer(part, stop, names) : -1;
  return restSize >= 0 && stop - at + restSize <= NAME_SIZE_MAX && isFixup(part, names.first, stop);
}

/** The size of the rest of a name, behind a pointer; −1 if it does not end, or points forward. */
function sizeBehindPointer(
  part: Part,
  pointer: number,
  { first, apexSize, ownerSize }: Names,
): number {
  let size = 0;
  // Each round follows one pointer. Its low 14 bits are a "place": PLACE_APEX, PLACE_OWNER, or an
  // offset from the first RR, where more labels follow.
  for (let at = pointer; size < NAME_SIZE_MAX; ) {
    const place = readWire16(part, at) & 0x3fff;
    if (place === PLACE_APEX) return size + apexSize;
    if (place === PLACE_OWNER) return size + ownerSize;
    const next = first + place;
    // Those labels must lie behind the fixed fields of the first RR, and end before the pointer. So
    // each round moves backwards, and the loop ends.
    if (place < RR_FIXED_SIZE || next >= at || octet(part, next) >= 0xc0) return -1;
    const stop = walkLabels(part, next, at, true);
    if (stop < 0 || stop >= at) return -1;
    size += stop - next;
    if (octet(part, stop) === 0) return size + 1;
    if (stop + 2 > at || !isFixup(part, first, stop)) return -1;
    at = stop;
  }
  return -1;
}

/**
 * Whether the pointer at `stop` is in the list of fix-ups, so that an answer gets a real pointer
 * there.
 */
function isFixup(part: Part, first: number, stop: number): boolean {
  const at = first - layout.RRSET_SIZE;
  const length = half(part, at + layout.RRSET_LENGTH);
  const list = first + length + (length & 1);
  // A binary search: the list ascends.
  let low = 0;
  let high = half(part, at + layout.RRSET_FIXUP_COUNT);
  while (low < high) {
    const middle = (low + high) >> 1;
    if (half(part, list + middle * 2) < stop - first) low = middle + 1;
    else high = middle;
  }
  return (
    low < half(part, at + layout.RRSET_FIXUP_COUNT) && half(part, list + low * 2) === stop - first
  );
}

/** A 16-bit number in wire order. */
export function readWire16(part: Part, at: number): number {
  return (octet(part, at) << 8) | octet(part, at + 1);
}

function ttlAt(part: Part, at: number): number {
  return readWire16(part, at) * 0x10000 + readWire16(part, at + 2);
}
