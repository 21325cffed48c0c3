// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the records that an edit of a zone file removed and added, without scanning the whole file
 * again.
 *
 * The old and new text are compared octet by octet, at the speed of memory. Only the spans that
 * differ are scanned, from a checkpoint before a difference to one after it. A checkpoint is a
 * position between two entries, with the scanner's state there. Between the spans the texts are
 * equal, so their entries have the same meaning as before.
 *
 * Only simple edits are handled: records of types whose checks look at their own RRset alone. Null
 * is not an error; it means that the whole text has to be scanned.
 *
 * Invariants
 *   E1  If the result is not null, the new text as a whole scans without faults, and its records are
 *       those of the old one, less `removed`, plus `added`.
 *   E2  If the search for equal parts makes a mistake, spans get larger or the result is null, no
 *       more.
 *
 * E1 rests on this: a span is scanned to its end without faults, so no parenthesis, quote or comment
 * is open there, and it ends with a newline; and what the next entry inherits is compared.
 */
import { sameOctets } from "../../base/common/octets.ts";
import { Type } from "../protocol/iana.ts";
import { isSubdomainAt, lowerName } from "../protocol/names.ts";
import { isDoubled, isRemark } from "./check-names.ts";
import {
  type Checkpoint,
  commonSize,
  type EqualOctets,
  firstCheckpointFrom,
  lastCheckpointUpTo,
  locateCheckpoint,
  type Texts,
  type ZoneText,
} from "./checkpoints.ts";
import { diffZones } from "./diff.ts";
import { findRRset, indexZone, rrsetEnd, type ZoneIndex } from "./owner-index.ts";
import { type RRset, recordRdata, recordTtl, recordType, TTL_MAX } from "./records.ts";
import { createScanner, type ScanContext } from "./scan.ts";
import { RECORD_TTL, RECORD_WORDS, type ZoneValue } from "./value.ts";

export interface ZoneEdit {
  /** The removed records, grouped by owner and type. A group may be only part of an RRset. */
  readonly removed: readonly RRset[];
  readonly added: readonly RRset[];
  /** The change in the number of records. */
  readonly recordDelta: number;
  /** The checkpoints of the new text. */
  readonly checkpoints: readonly Checkpoint[];
}

/** Types whose RRsets can be checked in isolation, as long as the owner has no alias or cut. */
const PLAIN_TYPES: ReadonlySet<number> = new Set([
  Type.A,
  Type.AAAA,
  Type.CAA,
  Type.PTR,
  Type.SOA,
  Type.SSHFP,
  Type.TLSA,
  Type.TXT,
]);

/** The size of the five numbers that end an SOA. */
const SOA_NUMBERS_SIZE = 20;

/** With more differing spans than this, a full scan is not much slower. */
const SPANS_MAX = 16;
/** Octets of all spans together. The control thread does the edit, and other changes wait meanwhile. */
const EDIT_SIZE_MAX = 192 * 1024;
/**
 * The limit in octets on the scanned records of a span. Only $GENERATE can exceed it, and then the
 * whole zone is compiled.
 */
const SCANNED_SIZE_MAX = 4 * 1024 * 1024;

/** before[from, to) became after[newFrom, newTo). */
interface Span {
  readonly from: number;
  readonly to: number;
  readonly newFrom: number;
  readonly newTo: number;
}

/**
 * Returns the records that the edit removed and added, or null if the whole text has to be scanned.
 */
export function readEdit(before: ZoneText, after: Uint8Array, equal: EqualOctets): ZoneEdit | null {
  const texts: Texts = { before, after, equal };
  const removed: RRset[] = [];
  const added: RRset[] = [];
  const checkpoints: Checkpoint[] = [];
  let recordDelta = 0;
  // How far the old text (`at`) and the new text (`newAt`) have been dealt with.
  let at = 0;
  let newAt = 0;
  let sizeLeft = EDIT_SIZE_MAX;

  // Each round passes over an equal part, and reads the differing span that follows. The loop ends
  // when both texts are equal to their ends.
  for (let spans = 0; ; spans += 1) {
    const equalSize = commonSize(texts, at, newAt);
    const isAtEnd = at + equalSize === before.octets.length && newAt + equalSize === after.length;
    if (!isAtEnd && spans === SPANS_MAX) return null;

    // The checkpoints in the equal part stay valid, at shifted offsets.
    const first = firstCheckpointFrom(before.checkpoints, at);
    const last = isAtEnd
      ? before.checkpoints.length
      : lastCheckpointUpTo(before.checkpoints, at + equalSize) + 1;
    for (let i = first; i < last; i += 1) {
      const { at: place, context } = before.checkpoints[i]!;
      checkpoints.push({ at: place + newAt - at, context });
    }
    if (isAtEnd) return { removed, added, recordDelta, checkpoints };

    // The span begins at the last checkpoint before the first differing octet.
    const spanEdit = readSpan(texts, last - 1, newAt - at, at + equalSize, sizeLeft);
    if (spanEdit === null) return null;
    sizeLeft -= spanEdit.span.newTo - spanEdit.span.newFrom;
    removed.push(...spanEdit.removed);
    added.push(...spanEdit.added);
    recordDelta += spanEdit.recordDelta;
    at = spanEdit.span.to;
    newAt = spanEdit.span.newTo;
  }
}

interface SpanEdit extends Omit<ZoneEdit, "checkpoints"> {
  readonly span: Span;
}

/**
 * Reads the span that begins at checkpoint `start`, contains the difference at `at`, and ends at
 * the first checkpoint from which the texts agree again. `delta` is the new offset minus the old
 * one at the start of the span.
 */
function readSpan(
  texts: Texts,
  start: number,
  delta: number,
  at: number,
  sizeMax: number,
): SpanEdit | null {
  const { before, after } = texts;
  const { checkpoints } = before;
  const from = checkpoints[start]!;
  // Try each later checkpoint as the end of the span, and finally the end of the text, where `to`
  // is undefined. A checkpoint serves if it lies behind the difference, is found in the new text,
  // and has the same scanner state there.
  for (let i = start + 1; ; i += 1) {
    const to = checkpoints[i];
    const end = to?.at ?? before.octets.length;
    if (end - from.at > sizeMax) return null;
    if (to !== undefined && to.at <= at) continue;

    const newTo = to === undefined ? after.length : locateCheckpoint(texts, from.at, to.at, delta);
    if (newTo < 0) continue;
    const span: Span = { from: from.at, to: end, newFrom: from.at + delta, newTo };
    if (span.newTo - span.newFrom > sizeMax) return null;

    const spanEdit = compareSpan(texts, span, from.context, to?.context ?? null);
    // The entries after the span would inherit another state, so extend the span.
    if (spanEdit === "inherits otherwise") continue;
    return spanEdit;
  }
}

/**
 * Scans a span in both texts and compares the records. Returns null if the edit is not simple, and
 * "inherits otherwise" if the scanner's state after the new span differs from `next`.
 */
function compareSpan(
  texts: Texts,
  span: Span,
  context: ScanContext,
  next: ScanContext | null,
): SpanEdit | "inherits otherwise" | null {
  const { apex, file, octets } = texts.before;
  const scan = (text: Uint8Array): { value: ZoneValue; context: ScanContext } | null => {
    const scanner = createScanner({
      apex,
      file,
      context,
      sizeHint: text.length,
      sizeMax: SCANNED_SIZE_MAX,
    });
    scanner.push(text);
    const { value, faults } = scanner.end();
    return faults.length > 0 ? null : { value, context: scanner.context() };
  };

  const before = scan(octets.subarray(span.from, span.to));
  const after = scan(texts.after.subarray(span.newFrom, span.newTo));
  if (before === null || after === null) return null;
  if (next !== null && !sameContext(after.context, next)) return "inherits otherwise";

  const beforeIndex = indexZone(before.value);
  const afterIndex = indexZone(after.value);
  const { removed, added } = diffZones(before.value, after.value, beforeIndex, afterIndex);
  for (const list of [removed, added]) {
    for (const { type } of list) if (!PLAIN_TYPES.has(type)) return null;
  }
  if (!isUniform(before.value, beforeIndex) || !isUniform(after.value, afterIndex)) return null;
  if (added.some((rrset) => hasSuspectNames(rrset, apex, removed))) return null;

  const recordDelta = after.value.recordCount - before.value.recordCount;
  return { span, removed, added, recordDelta };
}

/**
 * Whether an added RRset has names that check-names.ts might warn about. A removed name that
 * another record points at is only noticed by the next full scan.
 */
function hasSuspectNames(
  { owner, type, rdatas }: RRset,
  apex: Uint8Array,
  removed: readonly RRset[],
): boolean {
  if (isSuspectName(owner, apex)) return true;
  // A PTR target in this zone might not exist, which only the full check can find out.
  if (type === Type.PTR) {
    return rdatas.some(
      (target) => isSuspectName(target, apex) || isSubdomainAt(target, 0, target.length, apex),
    );
  }

  if (type !== Type.SOA) return false;
  // An SOA passes only if its two names are unchanged.
  const before = removed.find((rrset) => rrset.type === Type.SOA)?.rdatas[0];
  const names = (rdata: Uint8Array): Uint8Array => rdata.subarray(0, -SOA_NUMBERS_SIZE);
  return before === undefined || !sameOctets(names(before), names(rdatas[0]!));
}

/** Whether a name has non-ASCII octets, begins with `#`, or ends in the zone's name twice. */
function isSuspectName(name: Uint8Array, apex: Uint8Array): boolean {
  if (isRemark(name, 0) || isDoubled(apex, name, 0, name.length)) return true;
  return name.some((octet) => octet >= 0x80);
}

/**
 * Whether there is no duplicate, no TTL out of range, and only one TTL in each RRset of the plain
 * types.
 */
function isUniform(zone: ZoneValue, index: ZoneIndex): boolean {
  if (index.duplicates.length > 0) return false;
  for (let record = 0; record < zone.recordCount; record += 1) {
    if (zone.records[record * RECORD_WORDS + RECORD_TTL]! > TTL_MAX) return false;
  }
  for (let owner = 0; owner < index.ownerCount; owner += 1) {
    for (let from = index.start[owner]!; from < index.start[owner + 1]!; ) {
      const to = rrsetEnd(zone, index, owner, from);
      const ttl = recordTtl(zone, index.order[from]!);
      const isPlainType = PLAIN_TYPES.has(recordType(zone, index.order[from]!));
      for (let i = from + 1; isPlainType && i < to; i += 1) {
        if (recordTtl(zone, index.order[i]!) !== ttl) return false;
      }
      from = to;
    }
  }
  return true;
}

function sameContext(a: ScanContext, b: ScanContext): boolean {
  return (
    a.ttlDefault === b.ttlDefault &&
    a.ttlLast === b.ttlLast &&
    a.class === b.class &&
    sameOctets(a.origin, b.origin) &&
    (a.owner === null || b.owner === null ? a.owner === b.owner : sameOctets(a.owner, b.owner))
  );
}

/**
 * Lists the NS targets inside the zone, or returns null if one has no address. As long as an edit
 * leaves these owners alone, it cannot remove glue.
 */
export function listAddressedServers(
  zone: ZoneValue,
  index: ZoneIndex,
): readonly Uint8Array[] | null {
  const servers: Uint8Array[] = [];
  for (let record = 0; record < zone.recordCount; record += 1) {
    if (recordType(zone, record) !== Type.NS) continue;
    const name = lowerName(recordRdata(zone, record));
    if (!isSubdomainAt(name, 0, name.length, zone.apex)) continue;
    const owner = index.find(name, 0, name.length);
    const has = (type: number): boolean => findRRset(zone, index, owner, type) >= 0;
    if (!has(Type.A) && !has(Type.AAAA)) return null;
    servers.push(name.slice());
  }
  return servers;
}
