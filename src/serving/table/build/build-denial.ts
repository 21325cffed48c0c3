// SPDX-License-Identifier: Apache-2.0
/**
 * Builds denial segments: the NSEC or NSEC3 chain of a signed zone, sorted so that a kernel can
 * search for the record that proves a name's absence.
 *
 * The "key" of an owner is what the chain is sorted by: its hash for NSEC3, its encoded name for
 * NSEC (denial-key.ts). An NSEC belongs to its owner and is stored at the owner's node. Its denial
 * segment has only the owner's key, to find the record that covers a name. An NSEC3 is stored only
 * in its denial segment, because its owner is not a name of the zone (RFC 5155 §7.2.8).
 *
 * Invariants
 *   DN1  A key begins a new segment if its hash says so, regardless of its position. So an edit
 *        replaces only the segment in which it falls.
 *   DN2  Equal zones give equal segments, whatever the order of records.
 */
import type { Fault } from "../../../base/common/faults.ts";
import { hashLabel, mixHash, NAME_HASH_ROOT } from "../../../base/common/hash.ts";
import { compareOctets } from "../../../base/common/octets.ts";
import {
  RRSET_FLAG_SIGNED,
  SEGMENT_KIND_DENIAL,
  ZONE_FLAG_NSEC,
  ZONE_FLAG_NSEC3,
} from "../../../base/layout/gen/enums.ts";
import * as layout from "../../../base/layout/gen/table.ts";
import { DENIAL_ENTRIES_MEAN, DENIAL_KEY_SIZE_MAX } from "../../../base/layout/limits.ts";
import { hashOfLabel } from "../../../dns/protocol/hash-label.ts";
import { Type } from "../../../dns/protocol/iana.ts";
import { nameToText } from "../../../dns/protocol/names.ts";
import { findRRset, type ZoneIndex } from "../../../dns/zone/owner-index.ts";
import { recordRdata, recordType } from "../../../dns/zone/records.ts";
import {
  type DenialForm,
  findDenialForm,
  findSignatureRange,
  isOfChain,
} from "../../../dns/zone/signed.ts";
import type { ZoneValue } from "../../../dns/zone/value.ts";
import { keyPrefix, putNameKey } from "../denial-key.ts";
import type { Digest } from "../digest.ts";
import { createRRsetSource, putSigned, type RRsetSource } from "../rrset.ts";
import { zoneFault } from "./shard-octets.ts";
import {
  align,
  type BuiltSegment,
  beginSegment,
  createWriter,
  endSegment,
  put16,
  put32,
  putOctets,
  sealLeaf,
  skip,
  type Writer,
} from "./writer.ts";

/** How a zone proves absence, as stored in its header and its denial segments. */
export interface BuiltDenial {
  /** ZONE_FLAG_NSEC, ZONE_FLAG_NSEC3 or 0. */
  readonly flag: number;
  /** After an edit, a segment that is already in the table has no octets. */
  readonly segments: readonly BuiltSegment[];
  /** The hash parameters of NSEC3; 0 and empty for other zones. */
  readonly iterations: number;
  readonly salt: Uint8Array;
}

export const NO_DENIAL: BuiltDenial = {
  flag: 0,
  segments: [],
  iterations: 0,
  salt: new Uint8Array(0),
};

/** The owners of the chain. The key of `owners[i]` is `keys[keyAt[i], keyAt[i + 1])`. */
interface Chain {
  /** Owner numbers of the ZoneIndex. */
  readonly owners: readonly number[];
  readonly keys: Uint8Array;
  readonly keyAt: Uint32Array;
}

/** Builds the denial segments of a zone. A zone without an NSEC or NSEC3 chain gets `NO_DENIAL`. */
export function buildDenial(
  zone: ZoneValue,
  index: ZoneIndex,
  digest: Digest,
): BuiltDenial | Fault {
  const form = findDenialForm(zone, index);
  if (form === null) return NO_DENIAL;

  const segments = buildChain(zone, index, form, digest);
  // This `key` is the field by which a fault is recognized, not a key of the chain.
  if ("key" in segments) return segments;
  if (segments.length === 0) return NO_DENIAL;

  const { iterations, salt } = form;
  const flag = form.kind === "nsec" ? ZONE_FLAG_NSEC : ZONE_FLAG_NSEC3;
  return { flag, segments, iterations, salt };
}

/** Builds the segments from the records of a zone that belong to a chain of this form. */
export function buildChain(
  zone: ZoneValue,
  index: ZoneIndex,
  form: DenialForm,
  digest: Digest,
): BuiltSegment[] | Fault {
  const chain = gatherChain(zone, index, form);
  const { keys, keyAt } = chain;
  const job = { source: createRRsetSource(zone), index, form, chain };

  const segments: BuiltSegment[] = [];
  const order = sortKeys(keys, keyAt);
  const beginsSegmentAt = (i: number) =>
    beginsSegment(keys, keyAt[order[i]!]!, keySizeAt(keyAt, order[i]!));
  for (const { from, to } of splitKeysIntoSegments(order.length, beginsSegmentAt)) {
    const built = putSegment(job, order.subarray(from, to), digest);
    // A result with a field `key` is a fault.
    if ("key" in built) return built;
    segments.push(built);
  }
  return segments;
}

/** Returns the indices of the keys in sorted order. Key `i` is `keys[keyAt[i], keyAt[i + 1])`. */
export function sortKeys(keys: Uint8Array, keyAt: Uint32Array): Uint32Array {
  const order = new Uint32Array(keyAt.length - 1);
  for (let i = 0; i < order.length; i += 1) order[i] = i;
  return order.sort((a, b) =>
    compareOctets(keys, keyAt[a]!, keySizeAt(keyAt, a), keys, keyAt[b]!, keySizeAt(keyAt, b)),
  );
}

/** Splits `count` ascending keys into segments. `begins(i)` is true if key `i` starts a new one. */
export function splitKeysIntoSegments(
  count: number,
  begins: (i: number) => boolean,
): { from: number; to: number }[] {
  const segments: { from: number; to: number }[] = [];
  // The first key always starts a segment. Each segment runs up to the next key that `begins`.
  for (let from = 0, to = 1; from < count; from = to, to += 1) {
    while (to < count && !begins(to)) to += 1;
    segments.push({ from, to });
  }
  return segments;
}

function keySizeAt(keyAt: Uint32Array, i: number): number {
  return keyAt[i + 1]! - keyAt[i]!;
}

/** Whether this key starts a segment, which depends on its hash alone (DN1). */
export function beginsSegment(keys: Uint8Array, at: number, size: number): boolean {
  const hash = hashLabel(NAME_HASH_ROOT, keys, at, size);
  // True for one key in DENIAL_ENTRIES_MEAN, which is a power of two.
  return (mixHash(hash) & (DENIAL_ENTRIES_MEAN - 1)) === 0;
}

/** Scratch of `putNsecKey`: the offset of each label of a name, which has at most 127. */
const labelAt = new Uint16Array(128);
/** The key that `putNsecKey` or `putNsec3Key` has written last. */
const keyBuffer = new Uint8Array(DENIAL_KEY_SIZE_MAX);

/** Collects the owners that have a record of the chain, with their keys, not yet sorted. */
function gatherChain(zone: ZoneValue, index: ZoneIndex, form: DenialForm): Chain {
  const owners: number[] = [];
  const keyAt: number[] = [0];
  // 24 octets for each key is only an estimate: the writer grows.
  const w = createWriter(index.ownerCount * 24);
  for (let owner = 0; owner < index.ownerCount; owner += 1) {
    const size =
      form.kind === "nsec" ? putNsecKey(zone, index, owner) : putNsec3Key(zone, index, owner, form);
    if (size < 0) continue;
    owners.push(owner);
    putOctets(w, keyBuffer.subarray(0, size));
    keyAt.push(w.at);
  }
  return { owners, keys: w.octets, keyAt: Uint32Array.from(keyAt) };
}

/**
 * Writes the NSEC key of an owner into `keyBuffer` and returns its size; −1 if the owner has no
 * NSEC.
 */
function putNsecKey(zone: ZoneValue, index: ZoneIndex, owner: number): number {
  if (findRRset(zone, index, owner, Type.NSEC) < 0) return -1;
  const start = index.ownerAt[owner]!;
  // The key is made of the labels in front of the apex.
  const end = start + index.ownerSize[owner]! - zone.apex.length;

  let labels = 0;
  for (let i = start; i < end; i += 1 + zone.octets[i]!) {
    labelAt[labels] = i - start;
    labels += 1;
  }
  return putNameKey(keyBuffer, zone.octets.subarray(start), labelAt, 0, labels);
}

/**
 * Like `putNsecKey`, for an NSEC3 of the chain. The owner of an NSEC3 is one label of 32 characters
 * below the apex, and its key is the hash that this label encodes.
 */
function putNsec3Key(zone: ZoneValue, index: ZoneIndex, owner: number, form: DenialForm): number {
  // 32 characters and the label's length octet.
  if (index.ownerSize[owner]! !== zone.apex.length + 33) return -1;
  if (listChainRecords(zone, index, owner, form).length === 0) return -1;
  const hash = hashOfLabel(zone.octets, index.ownerAt[owner]!);
  if (hash === null) return -1;
  keyBuffer.set(hash);
  return hash.length;
}

/** The indices of an owner's NSEC3 records that have the iterations and the salt of `form`. */
function listChainRecords(
  zone: ZoneValue,
  index: ZoneIndex,
  owner: number,
  form: DenialForm,
): Uint32Array {
  const records = index.order.subarray(index.start[owner]!, index.start[owner + 1]!);
  return records.filter(
    (record) =>
      recordType(zone, record) === Type.NSEC3 && isOfChain(recordRdata(zone, record), form),
  );
}

/** What all segments of one chain are written from. */
interface Job {
  /** The zone, with the scratch memory for writing its RRsets. */
  readonly source: RRsetSource;
  readonly index: ZoneIndex;
  /** NSEC or NSEC3, and the hash parameters of NSEC3. */
  readonly form: DenialForm;
  readonly chain: Chain;
}

/** Writes one segment. `entries` are indices into the chain, in the order of their keys. */
function putSegment(job: Job, entries: Uint32Array, digest: Digest): BuiltSegment | Fault {
  const { keys, keyAt, owners } = job.chain;
  let fault: Fault | null = null;
  const segmentKeys = Array.from(entries, (entry) =>
    keys.subarray(keyAt[entry]!, keyAt[entry + 1]!),
  );
  const built = writeDenial(segmentKeys, digest, (w, entryAt, i) => {
    if (job.form.kind === "nsec3") fault ??= putNsec3(job, w, entryAt, owners[entries[i]!]!);
  });
  return fault ?? built;
}

/**
 * Writes a segment of ascending keys: a list of fixed-size entries (DenialEntry), and behind it
 * each key with its data. `putData` appends the NSEC3 of key `i`, whose entry is at offset `entry`.
 * An NSEC chain has no data.
 */
export function writeDenial(
  keys: readonly Uint8Array[],
  digest: Digest,
  putData?: (w: Writer, entry: number, i: number) => void,
): BuiltSegment {
  const w = createWriter(64 + keys.length * 256);
  const start = beginSegment(w, SEGMENT_KIND_DENIAL, layout.DENIAL_SIZE);
  put32(w, start + layout.SEGMENT_SIZE + layout.DENIAL_ENTRY_COUNT, keys.length);
  const list = skip(w, keys.length * layout.DENIAL_ENTRY_SIZE);

  for (const [i, octets] of keys.entries()) {
    const entry = list + i * layout.DENIAL_ENTRY_SIZE;
    put16(w, entry + layout.DENIAL_ENTRY_KEY_SIZE, octets.length);
    // The first octets of the key as a number, so that a search seldom reads the key itself.
    put32(w, entry + layout.DENIAL_ENTRY_PREFIX, keyPrefix(octets, 0, octets.length));
    put32(w, entry + layout.DENIAL_ENTRY_KEY, putOctets(w, octets));
    align(w, 4);
    putData?.(w, entry, i);
  }

  endSegment(w, start);
  return sealLeaf(w, digest);
}

/** Writes the NSEC3 of an entry with its signatures. */
function putNsec3(job: Job, w: Writer, entry: number, owner: number): Fault | null {
  const { source, index, form } = job;
  const { zone } = source;
  const records = listChainRecords(zone, index, owner, form);
  const [from, to] = findSignatureRange(zone, index, owner, Type.NSEC3);
  const order = Uint32Array.from([...records, ...index.order.subarray(from, to)]);
  const signaturesStart = records.length;
  // The two ranges of `order` are the NSEC3 records and their RRSIGs. The result is the offset of
  // the RRset, or negative if it is too large.
  const rrset = putSigned(w, source, order, [0, signaturesStart], [signaturesStart, order.length]);

  if (rrset < 0) {
    const name = nameToText(zone.octets, index.ownerAt[owner]!);
    return zoneFault("TABLE_RRSET_TOO_LARGE", zone, records[0]!, name);
  }

  put32(w, entry + layout.DENIAL_ENTRY_DATA, rrset);
  if (signaturesStart < order.length)
    put16(w, entry + layout.DENIAL_ENTRY_FLAGS, RRSET_FLAG_SIGNED);
  return null;
}
