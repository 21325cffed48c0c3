// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the records of a zone that do not fit into answers, and warns of them. There are two
 * limits. If an RRset exceeds one TCP message, answers leave out its excess records. These stay in
 * the zone for transfers (src/serving/table/overflow.ts), unless their type is in REMOVED_TYPES or
 * they are too large even alone. If a name has more than NODE_TYPES_MAX types, the highest are
 * removed.
 *
 * Other servers load such zones, and one RRset that is too large must not take all other names out
 * of service. Signatures are counted for each type that they cover, as they are stored. The
 * signatures of a truncated RRset are no longer valid.
 *
 * Invariants
 *   F1  The result does not depend on the order of the text: records are taken in canonical order,
 *       types by number.
 *   F2  If everything fits, the zone is returned unchanged, after one check of the size of each
 *       record.
 */
import type { Fault } from "../../base/common/faults.ts";
import {
  cutRRsetSize,
  NAME_SIZE_MAX,
  NODE_TYPES_MAX,
  rrsetSizeMax,
} from "../../base/layout/limits.ts";
import { Type, typeText } from "../protocol/iana.ts";
import { nameSize, nameToText } from "../protocol/names.ts";
import { createFaultList, type FaultList } from "./fault-list.ts";
import { report } from "./findings.ts";
import { filterZoneRecords, type MakeBuffer, type ZoneIndex } from "./owner-index.ts";
import { coveredType, recordOwnerAt, recordRdataSize, recordType } from "./records.ts";
import {
  createSteeredTypes,
  indexSteered,
  type Steered,
  type SteeredTypes,
  typesOfKind,
} from "./steered.ts";
import type { ZoneValue } from "./value.ts";

/** The size of a record without its RDATA: compression pointer, type, class, TTL and RDLENGTH. */
const RR_FIXED_SIZE = 12;

/**
 * Excess records of these types are removed, because the table stores them differently or fills in
 * their hints.
 */
const REMOVED_TYPES: ReadonlySet<number> = new Set([Type.RRSIG, Type.NSEC3, Type.SVCB, Type.HTTPS]);

export interface FittingZone {
  readonly zone: ZoneValue;
  readonly index: ZoneIndex;
  /** Warnings that name what was left out. */
  readonly faults: readonly Fault[];
}

/**
 * Returns the zone without the records that have to be removed. `owners` are the steered names, at
 * which a policy answers some types. `make` allocates the memory of the result, for a zone that
 * threads share.
 */
export function fitZone(
  zone: ZoneValue,
  index: ZoneIndex,
  owners: Steered = [],
  make?: MakeBuffer,
): FittingZone {
  let recordSizeMax = 0;
  for (let i = 0; i < zone.recordCount; i += 1) {
    recordSizeMax = Math.max(recordSizeMax, RR_FIXED_SIZE + recordRdataSize(zone, i));
  }

  const job: FitJob = { ...createFaultList(), zone, index, left: new Set() };
  // Steering adds to the types of a name.
  const steered = indexSteered(owners);
  const { typesOf } = createSteeredTypes(steered);
  // The most types that are steered at any one name.
  const steeredTypesMax = steered.kinds.reduce(
    (most, kind) => Math.max(most, typesOfKind(kind).length),
    0,
  );

  // An owner with at most this many records cannot exceed either limit.
  const safeRecordCount = Math.min(
    NODE_TYPES_MAX - steeredTypesMax,
    Math.floor(rrsetSizeMax(NAME_SIZE_MAX) / recordSizeMax),
  );
  for (let owner = 0; owner < index.ownerCount; owner += 1) {
    if (index.start[owner + 1]! - index.start[owner]! > safeRecordCount)
      fitOwner(job, owner, typesOf);
  }

  const { left: removed, faults } = job;
  if (removed.size === 0) return { zone, index, faults };
  return { ...filterZoneRecords(zone, (record) => !removed.has(record), make), faults };
}

interface FitJob extends FaultList {
  readonly zone: ZoneValue;
  readonly index: ZoneIndex;
  /** Records that are left out. */
  readonly left: Set<number>;
}

/**
 * Applies both limits to one owner. Its RRsets are ranges `[from, to)` of `index.order`, by
 * ascending type. RRSIG does not count as a type.
 */
function fitOwner(job: FitJob, owner: number, steeredAt: SteeredTypes["typesOf"]): void {
  const { zone, index, left: removed } = job;
  const end = index.start[owner + 1]!;
  const at = index.ownerAt[owner]!;
  const size = nameSize(zone.octets, at, zone.octets.length);
  const typesMax = NODE_TYPES_MAX - steeredAt(zone.octets.subarray(at, at + size)).length;

  let typeCount = 0;
  let firstExcessRecord = -1;
  for (let from = index.start[owner]!; from < end; ) {
    const to = findRRsetEnd(job, from, end);
    const record = index.order[from]!;
    if (recordType(zone, record) !== Type.RRSIG) typeCount += 1;
    if (typeCount <= typesMax || recordType(zone, record) === Type.RRSIG) {
      fitRRset(job, from, to, size);
    } else {
      if (firstExcessRecord < 0) firstExcessRecord = record;
      for (let i = from; i < to; i += 1) removed.add(index.order[i]!);
    }
    from = to;
  }

  if (firstExcessRecord < 0) return;
  const detail = `${nameToText(zone.octets, at)} has ${typeCount} types, but only ${typesMax} are served: ${typeText(recordType(zone, firstExcessRecord))} and higher types are left out`;
  report(job, "ZONE_TYPES_CUT", firstExcessRecord, detail);
}

/** Finds the end of the RRset at `from`. RRSIGs form one RRset for each type that they cover. */
function findRRsetEnd({ zone, index }: FitJob, from: number, end: number): number {
  const keyOf = (i: number): number => {
    const record = index.order[i]!;
    const type = recordType(zone, record);
    // Adding 0x10000 keeps the key of a signature apart from every type number.
    return type === Type.RRSIG ? 0x10000 + coveredType(zone, record) : type;
  };
  const key = keyOf(from);
  let to = from + 1;
  while (to < end && keyOf(to) === key) to += 1;
  return to;
}

/**
 * Lists the records of one RRset that answers leave out; none if it fits. Records are kept in order
 * while there is room. A record that is too large is skipped, and smaller ones after it may still
 * fit.
 */
export function recordsBeyond(zone: ZoneValue, records: Uint32Array, ownerSize: number): number[] {
  const sizeOf = (record: number): number => RR_FIXED_SIZE + recordRdataSize(zone, record);
  const beyond: number[] = [];
  const totalSize = records.reduce((sum, record) => sum + sizeOf(record), 0);
  if (totalSize <= rrsetSizeMax(ownerSize)) return beyond;

  // A truncated RRset gets a little less room than a whole one, so that every EDNS option fits
  // beside it.
  let room = cutRRsetSize(ownerSize);
  for (const record of records) {
    if (sizeOf(record) <= room) room -= sizeOf(record);
    else beyond.push(record);
  }
  return beyond;
}

/**
 * Warns of the excess records of one RRset, and removes those that cannot be kept for transfers.
 */
function fitRRset(job: FitJob, from: number, to: number, ownerSize: number): void {
  const { zone, index, left: removed } = job;
  const beyond = recordsBeyond(zone, index.order.subarray(from, to), ownerSize);
  const [first] = beyond;
  if (first === undefined) return;

  const type = recordType(zone, first);
  for (const record of beyond) {
    const fitsAlone = RR_FIXED_SIZE + recordRdataSize(zone, record) <= cutRRsetSize(ownerSize);
    if (!fitsAlone || REMOVED_TYPES.has(type)) removed.add(record);
  }

  const name = nameToText(zone.octets, recordOwnerAt(zone, first));
  const detail = `${name} ${typeText(type)} has ${to - from} records, but only ${to - from - beyond.length} of them fit`;
  report(job, "ZONE_RRSET_CUT", first, detail);
}
