// SPDX-License-Identifier: Apache-2.0
/**
 * Writes RRsets into the table as "templates": wire form that the kernel, which answers queries,
 * copies into an answer. Only some compression pointers, the "fix-ups", have to be patched there.
 *
 *   RRset │ RR RR … │ pad 2 │ fix-ups: u16 offsets, counted from the first RR │ pad 4
 *   RR = C0 0C │ type │ class IN │ TTL │ RDLENGTH │ RDATA
 *
 * Why names in RDATA are shortened: most names in a zone end in the apex or the owner, which have
 * known positions in the question of an answer. Others end like an earlier name. A pointer to these
 * places costs the kernel one store. Searching for them in each answer would need a table.
 *
 * Invariants
 *   T4a  Only names that may be compressed are shortened (RFC 3597 §4).
 *   T4b The TTL is the lowest of the RRset; one above 2^31 − 1 counts as 0 (RFC 2181 §5.2, §8).
 *   T4c  A fix-up is the position of two octets, the last two of a shortened name. They hold a
 *        "place": C0 00 for the apex, C0 01 for the owner, else C000 plus the distance from the
 *        first RR to the rest of the name. The owner of a wildcard is never used, because the
 *        answer has another name there.
 */

import { RRSET_FLAG_ADDITIONAL, RRSET_FLAG_HINTS } from "../../base/layout/gen/enums.ts";
import * as layout from "../../base/layout/gen/table.ts";
import {
  NAME_SIZE_MAX,
  PLACE_APEX,
  PLACE_OWNER,
  RRSET_SIZE_MAX,
  rrsetSizeMax,
} from "../../base/layout/limits.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { equalSpan, nameSize } from "../../dns/protocol/names.ts";
import { rdataNames, rdataTarget } from "../../dns/protocol/rdata.ts";
import { hasAutoHint } from "../../dns/protocol/svcb.ts";
import {
  recordOwnerAt,
  recordOwnerSize,
  recordRdata,
  recordRdataAt,
  recordRdataSize,
  recordTtl,
  recordType,
} from "../../dns/zone/records.ts";
import type { ZoneValue } from "../../dns/zone/value.ts";
import { createNameEnds, findNameEnd, rememberNameEnd } from "./build/name-ends.ts";
import { align, put16, putOctets, reserve, skip, type Writer } from "./build/writer.ts";

/** Octets of an RR in a template in front of its RDATA: pointer, type, class, TTL, RDLENGTH. */
export const RR_FIXED_SIZE = 12;

/** What the templates of one type have in common. */
interface TypeTraits {
  /**
   * The offset in every RDATA of the target name for the additional section; 0 if there is none.
   */
  readonly targetAt: number;
  /** RRSET_FLAG_ADDITIONAL if the type has such a target name; else 0. */
  readonly flags: number;
  /** The RDATA has names that may be compressed (T4a). */
  readonly cuts: boolean;
  /** If every RDATA ends in its only name, the offset of that name; else −1. */
  readonly lastNameAt: number;
}

/** A zone whose RRsets are being written, with a cache of the traits of its types. */
export interface RRsetSource {
  readonly zone: ZoneValue;
  readonly traits: Map<number, TypeTraits>;
  /** The most recently used type, and its traits. */
  lastType: number;
  last: TypeTraits | null;
}

export function createRRsetSource(zone: ZoneValue): RRsetSource {
  return { zone, traits: new Map(), lastType: -1, last: null };
}

/** The RRSET_FLAG_ bits that follow from the type of `record`. */
export function rrsetFlagsOf(source: RRsetSource, record: number): number {
  return getTypeTraits(source, record).flags;
}

/**
 * RRSET_FLAG_HINTS if one of the records [from, to), all of one RRset, has an `auto` address hint,
 * which is filled in for each answer; else 0.
 */
export function hintsFlagOf({ zone }: RRsetSource, from: number, to: number): number {
  const type = recordType(zone, from);
  if (type !== Type.SVCB && type !== Type.HTTPS) return 0;
  for (let record = from; record < to; record += 1) {
    if (hasAutoHint(recordRdata(zone, record))) return RRSET_FLAG_HINTS;
  }
  return 0;
}

/**
 * Looks up the traits once per type and not once per record. The offsets found in the first RDATA
 * hold for all: only fields of fixed size precede a target name, or the only name of a type of RFC
 * 1035.
 */
function getTypeTraits(source: RRsetSource, record: number): TypeTraits {
  const { zone, traits } = source;
  const type = recordType(zone, record);
  if (type === source.lastType) return source.last!;

  const cached = traits.get(type);
  source.lastType = type;
  source.last = cached ?? null;
  if (cached !== undefined) return cached;

  const rdata = recordRdata(zone, record);
  const names = rdataNames(type, rdata);
  const [first] = names;
  const target = rdataTarget(type, rdata);
  const endsInName = names.length === 1 && first!.at + first!.size === rdata.length;
  const computed = {
    targetAt: target?.at ?? 0,
    flags: target === null ? 0 : RRSET_FLAG_ADDITIONAL,
    cuts: names.some((name) => name.compressible),
    lastNameAt: endsInName ? first!.at : -1,
  };
  traits.set(type, computed);
  source.last = computed;
  return computed;
}

/**
 * Scratch of the RRset that is being written: its fix-ups, and the suffixes of its names that later
 * names can point to.
 */
const fixups = new Uint16Array(RRSET_SIZE_MAX);
const nameSuffixes = createNameEnds();

/**
 * Appends the RRset of records `order[from, to)`, which are of one type and sorted. `ttlCap` lowers
 * the TTL further (the negative SOA, RFC 2308 §3). Returns the offset of the RRset, or −1 if it is
 * larger than rrsetSizeMax of its owner.
 */
export function putRRset(
  w: Writer,
  source: RRsetSource,
  order: Uint32Array,
  from: number,
  to: number,
  ttlCap = 0x7fffffff,
): number {
  let ttl = ttlCap;
  for (let i = from; i < to; i += 1) ttl = Math.min(ttl, recordTtl(source.zone, order[i]!));
  return putTemplate(w, source, order, from, to, ttl);
}

/**
 * Like `putRRset`, followed by the RRSIGs `order[rrsigFrom, rrsigTo)` that cover the RRset. They
 * get its TTL, whatever the zone file has (RFC 4034 §3).
 */
export function putSigned(
  w: Writer,
  source: RRsetSource,
  order: Uint32Array,
  [from, to]: readonly [number, number],
  [rrsigFrom, rrsigTo]: readonly [number, number],
  ttlCap = 0x7fffffff,
): number {
  const rrset = putRRset(w, source, order, from, to, ttlCap);
  if (rrset < 0 || rrsigFrom === rrsigTo) return rrset;
  // The TTL of the first RR, which follows the owner pointer, the type and the class.
  const ttl = w.view.getUint32(rrset + layout.RRSET_SIZE + 6);
  return putTemplate(w, source, order, rrsigFrom, rrsigTo, ttl) < 0 ? -1 : rrset;
}

/** Appends an RRset whose names are not shortened, so that it suits any owner. Returns its offset. */
export function putWholeRRset(
  w: Writer,
  type: number,
  ttl: number,
  rdatas: readonly Uint8Array[],
): number {
  const rrset = skip(w, layout.RRSET_SIZE);
  for (const rdata of rdatas) {
    const rr = skip(w, RR_FIXED_SIZE);
    putFixed(w, rr, type, ttl);
    // RDLENGTH, in network order.
    w.view.setUint16(rr + RR_FIXED_SIZE - 2, rdata.length);
    putOctets(w, rdata);
  }
  put16(w, rrset + layout.RRSET_COUNT, rdatas.length);
  put16(w, rrset + layout.RRSET_LENGTH, w.at - rrset - layout.RRSET_SIZE);
  align(w, 4);
  return rrset;
}

/**
 * Appends the records `order[from, to)` with this TTL. Returns the offset of the RRset, or −1 if it
 * is too large.
 */
function putTemplate(
  w: Writer,
  source: RRsetSource,
  order: Uint32Array,
  from: number,
  to: number,
  ttl: number,
): number {
  const { zone } = source;
  const rrset = skip(w, layout.RRSET_SIZE);
  const first = w.at;
  const type = recordType(zone, order[from]!);
  const traits = getTypeTraits(source, order[from]!);
  let fixupCount = 0;
  nameSuffixes.count = 0;

  for (let i = from; i < to; i += 1) {
    const record = order[i]!;
    const size = recordRdataSize(zone, record);
    if (w.at - first > RRSET_SIZE_MAX) return -1;
    reserve(w, RR_FIXED_SIZE + size);
    const rr = w.at;
    w.at += RR_FIXED_SIZE;
    putFixed(w, rr, type, ttl);
    if (traits.cuts) fixupCount = putCompressedRdata(w, zone, traits, record, first, fixupCount);
    else copyOctets(w, zone.octets, recordRdataAt(zone, record), size);
    const rdlength = w.at - rr - RR_FIXED_SIZE;
    // RDLENGTH is at offset 10 of the RR.
    w.octets[rr + 10] = rdlength >> 8;
    w.octets[rr + 11] = rdlength & 0xff;
  }

  const length = w.at - first;
  // An RRset that fits with the longest possible owner fits with any. Only a larger one needs the
  // size of its real owner.
  if (length > rrsetSizeMax(NAME_SIZE_MAX) && length > sizeMaxOf(zone, order[from]!)) return -1;
  put16(w, rrset + layout.RRSET_COUNT, to - from);
  put16(w, rrset + layout.RRSET_LENGTH, length);
  put16(w, rrset + layout.RRSET_FIXUP_COUNT, fixupCount);
  put16(w, rrset + layout.RRSET_TARGET_AT, traits.targetAt);

  align(w, 2);
  const list = skip(w, fixupCount * 2);
  for (let i = 0; i < fixupCount; i += 1) put16(w, list + i * 2, fixups[i]!);
  align(w, 4);
  return rrset;
}

function sizeMaxOf(zone: ZoneValue, record: number): number {
  return rrsetSizeMax(nameSize(zone.octets, recordOwnerAt(zone, record), zone.octets.length));
}

/**
 * Writes the front of an RR: a pointer to the question's name (C0 0C), the type, the class IN and
 * the TTL. RDLENGTH is filled in later.
 */
function putFixed(w: Writer, rr: number, type: number, ttl: number): void {
  const { octets } = w;
  octets[rr] = 0xc0;
  octets[rr + 1] = 0x0c;
  octets[rr + 2] = type >> 8;
  octets[rr + 3] = type & 0xff;
  octets[rr + 4] = 0;
  octets[rr + 5] = 1;
  octets[rr + 6] = ttl >>> 24;
  octets[rr + 7] = (ttl >>> 16) & 0xff;
  octets[rr + 8] = (ttl >>> 8) & 0xff;
  octets[rr + 9] = ttl & 0xff;
  octets[rr + 10] = 0;
  octets[rr + 11] = 0;
}

/**
 * Short RDATA is copied in a loop, which is faster than a call of `set`. The caller has reserved
 * the room.
 */
function copyOctets(w: Writer, octets: Uint8Array, at: number, size: number): void {
  const to = w.at;
  if (size > 48) w.octets.set(octets.subarray(at, at + size), to);
  else for (let i = 0; i < size; i += 1) w.octets[to + i] = octets[at + i]!;
  w.at = to + size;
}

/**
 * Writes RDATA with compressed names (T4c), and returns the new number of fix-ups. `first` is the
 * offset of the RRset's first RR in the writer. The caller has reserved the room.
 */
function putCompressedRdata(
  w: Writer,
  zone: ZoneValue,
  traits: TypeTraits,
  record: number,
  first: number,
  fixupCount: number,
): number {
  const { octets } = zone;
  const at = recordRdataAt(zone, record);
  const end = at + recordRdataSize(zone, record);
  // The first octet of the RDATA that is not written yet.
  let from = at;
  let count = fixupCount;

  // If a suffix of the name can be replaced, writes the RDATA up to it, and a pointer in its place.
  // `place` is the target of the pointer, or −1. In the zone example.com, `mail.example.com`
  // becomes `mail` and a pointer to the apex. A later `a.mail.example.com` becomes `a` and a
  // pointer to that `mail`.
  const compressName = (nameAt: number, nameEnd: number): void => {
    // Find a suffix that is the apex or the owner.
    let tailAt = nameAt;
    let place = -1;
    while (octets[tailAt] !== 0) {
      place = findApexOrOwnerPlace(zone, record, tailAt, nameEnd);
      if (place >= 0) break;
      tailAt += 1 + octets[tailAt]!;
    }

    // The size of that suffix, or 0. Without one, `tailAt` is at the root label.
    const tailSize = place < 0 ? 0 : nameEnd - tailAt;
    // Prefer a longer suffix that an earlier name of the RRset has. Suffixes that are new are
    // remembered, with the offset that they will have. After the loop, `suffixAt` is the suffix
    // that the pointer replaces.
    let suffixAt = nameAt;
    while (suffixAt < tailAt) {
      const earlierPlace = findNameEnd(
        nameSuffixes,
        octets,
        suffixAt,
        nameEnd - suffixAt,
        tailSize,
      );
      if (earlierPlace >= 0) {
        place = earlierPlace;
        break;
      }
      rememberNameEnd(
        nameSuffixes,
        suffixAt,
        nameEnd - suffixAt,
        tailSize,
        w.at - first + suffixAt - from,
      );
      suffixAt += 1 + octets[suffixAt]!;
    }

    if (place < 0) return;
    copyOctets(w, octets, from, suffixAt - from);
    fixups[count] = w.at - first;
    count += 1;
    w.octets[w.at] = 0xc0 | (place >> 8);
    w.octets[w.at + 1] = place;
    w.at += 2;
    from = nameEnd;
  };

  // NS, CNAME, PTR and MX end in their only name. A zone may have millions of them, so no list of
  // names is made for these.
  if (traits.lastNameAt >= 0) compressName(at + traits.lastNameAt, end);
  else {
    for (const name of rdataNames(recordType(zone, record), octets.subarray(at, end))) {
      if (name.compressible) compressName(at + name.at, at + name.at + name.size);
    }
  }
  copyOctets(w, octets, from, end - from);
  return count;
}

/**
 * PLACE_APEX or PLACE_OWNER if octets[at, end) is that name, else −1. An owner that begins with the
 * label `*` (0x2a) does not count (T4c).
 */
function findApexOrOwnerPlace(zone: ZoneValue, record: number, at: number, end: number): number {
  const { octets, apex } = zone;
  const size = end - at;
  if (size === apex.length && equalSpan(octets, at, apex, 0, size)) return PLACE_APEX;
  const owner = recordOwnerAt(zone, record);
  if (size === recordOwnerSize(zone, record) && equalSpan(octets, at, octets, owner, size)) {
    const isWildcard = octets[owner] === 1 && octets[owner + 1] === 0x2a;
    if (!isWildcard) return PLACE_OWNER;
  }
  return -1;
}
