// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the records of the picked endpoints, for steered answers of all types except A, AAAA and
 * CNAME.
 *
 * They are stored in the table like those of a zone, but with uncompressed names. So they can be
 * written for any owner, one by one, with the TTL of the plan. Their refs are relative to
 * `steering`, the table's segment of policies and endpoints.
 *
 * Invariants
 *   N1  No record is repeated in an answer, even if several endpoints have it (RFC 2181 §5).
 *
 * Twin: native/src/kernel/records.cc.
 */

import { ENDPOINT_FLAG_RECORDS, RRSET_FLAG_ADDITIONAL } from "../../base/layout/gen/enums.ts";
import {
  DIRECTORY_STEERING,
  ENDPOINT_FLAGS,
  ENDPOINT_TARGET,
  ENDPOINT_TARGET_SIZE,
  RRSET_COUNT,
  RRSET_REF_DATA,
  RRSET_REF_FLAGS,
  RRSET_SIZE,
  RRSET_TARGET_AT,
  SEGMENT_SIZE,
} from "../../base/layout/gen/table.ts";
import { get16 } from "../../dns/protocol/sink.ts";
import type { TableViews } from "../table/reader.ts";
import { findRRset } from "./lookup.ts";
import type { Kernel } from "./scratch.ts";
import { beginRR, RR_HEAD_SIZE } from "./writer.ts";

/** The records do not fit; nothing is written. */
export const RECORDS_FULL = -1;
/** The records are written, and have no target names that need additional addresses. */
export const NO_TARGET = -2;

/** RRsetRef of the records of `type` that the endpoint at absolute ref `endpoint` has, or 0. */
export function findRecords(
  table: TableViews,
  steering: number,
  endpoint: number,
  type: number,
): number {
  if ((table.u16[(endpoint + ENDPOINT_FLAGS) >> 1]! & ENDPOINT_FLAG_RECORDS) === 0) return 0;
  const size = table.u16[(endpoint + ENDPOINT_TARGET_SIZE) >> 1]!;
  // The endpoint's records form a node. It follows the endpoint's CNAME target, at a multiple of 4.
  const node = steering + table.u32[(endpoint + ENDPOINT_TARGET) >> 2]! + ((size + 3) & ~3);
  return findRRset(table, node, type);
}

/**
 * Writes the records of all picked endpoints into the answer section. Each endpoint must have the
 * type. Returns the offset, within the RDATA, of the target name that needs additional addresses,
 * or NO_TARGET or RECORDS_FULL.
 */
export function answerRecords(k: Kernel, type: number): number {
  const { out, picked, table } = k;
  const steering = table.u32[(k.root + SEGMENT_SIZE + DIRECTORY_STEERING) >> 2]!;
  const owner = k.name.labelPos[0]!;
  const before = out.at;
  let targetAt = NO_TARGET;
  let count = 0;

  for (let i = 0; i < picked.count; i += 1) {
    const ref = findRecords(table, steering, picked.endpoints[i]!, type);
    const rrset = steering + table.u32[(ref + RRSET_REF_DATA) >> 2]!;
    if ((table.u16[(ref + RRSET_REF_FLAGS) >> 1]! & RRSET_FLAG_ADDITIONAL) !== 0) {
      targetAt = table.u16[(rrset + RRSET_TARGET_AT) >> 1]!;
    }

    const records = table.u16[(rrset + RRSET_COUNT) >> 1]!;
    // `from` is the RDATA of the current record. Its RDLENGTH is in the 2 octets before.
    let from = rrset + RRSET_SIZE + RR_HEAD_SIZE;
    for (let n = 0; n < records; n += 1) {
      const size = get16(table.u8, from - 2);
      if (i === 0 || !isWritten(k, before, from, size)) {
        const data = beginRR(out, owner, type, picked.ttl, size);
        if (data < 0) {
          out.at = before;
          return RECORDS_FULL;
        }
        for (let j = 0; j < size; j += 1) out.packet[data + j] = table.u8[from + j]!;
        count += 1;
      }
      from += size + RR_HEAD_SIZE;
    }
  }

  out.answers += count;
  return targetAt;
}

/**
 * Whether a record written at or after message offset `first` has the same RDATA as the table at
 * `from` (N1).
 */
function isWritten(k: Kernel, first: number, from: number, size: number): boolean {
  const { out, table } = k;
  for (let recordAt = first; recordAt < out.at; ) {
    const data = out.start + recordAt + RR_HEAD_SIZE;
    const writtenSize = get16(out.packet, data - 2);
    let equalOctets = 0;
    if (writtenSize === size) {
      while (equalOctets < size && out.packet[data + equalOctets] === table.u8[from + equalOctets])
        equalOctets += 1;
      if (equalOctets === size) return true;
    }
    recordAt += RR_HEAD_SIZE + writtenSize;
  }
  return false;
}
