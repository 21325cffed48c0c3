// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the records of endpoints into the Steering segment. They are RRsets as in a zone, but with
 * uncompressed names, since the owner differs from answer to answer (layout/table.ts T8).
 *
 * Equal RRsets are written once: those of a POP belong to all of its endpoints.
 */
import { assert } from "../../../base/common/assert.ts";
import { RRSET_FLAG_ADDITIONAL } from "../../../base/layout/gen/enums.ts";
import * as layout from "../../../base/layout/gen/table.ts";
import { typeNumber } from "../../../dns/protocol/iana.ts";
import { canonicalRdata, rdataTarget } from "../../../dns/protocol/rdata.ts";
import { rdatasFromText } from "../../../dns/protocol/rdata-text.ts";
import type { EndpointRecords } from "../../../steering/resource/types.ts";
import { putWholeRRset } from "../rrset.ts";
import { put8, put16, put32, skip, type Writer } from "./writer.ts";

/** One RRsetRef of an endpoint. */
export interface RecordsRef {
  readonly type: number;
  readonly flags: number;
  readonly data: number;
}

export interface RecordWriter {
  readonly w: Writer;
  /** The RRsets written so far, by the JSON of their type and data. */
  readonly known: Map<string, RecordsRef>;
}

/** Appends the RRset of `records`, unless an equal one was written before. */
export function putRecords({ w, known }: RecordWriter, records: EndpointRecords): RecordsRef {
  const key = JSON.stringify(records);
  const existing = known.get(key);
  if (existing !== undefined) return existing;

  const type = typeNumber(records.type);
  const rdatas = rdatasFromText(type, records.data);
  assert(rdatas !== null && rdatas.length > 0, `${key} was checked before`);
  const target = rdataTarget(type, rdatas[0]!);
  const canonical = rdatas.map((rdata) => canonicalRdata(type, rdata));

  const rrset = putWholeRRset(w, type, 0, canonical);
  put16(w, rrset + layout.RRSET_TARGET_AT, target?.at ?? 0);
  const ref = { type, flags: target === null ? 0 : RRSET_FLAG_ADDITIONAL, data: rrset };
  known.set(key, ref);
  return ref;
}

/** Appends the Node that names the RRsets of an endpoint. */
export function putRecordNode(w: Writer, refs: readonly RecordsRef[]): void {
  const node = skip(w, layout.NODE_SIZE + refs.length * layout.RRSET_REF_SIZE);
  put8(w, node + layout.NODE_RRSET_COUNT, refs.length);
  refs
    .toSorted((a, b) => a.type - b.type)
    .forEach(({ type, flags, data }, i) => {
      const ref = node + layout.NODE_SIZE + i * layout.RRSET_REF_SIZE;
      put16(w, ref + layout.RRSET_REF_TYPE, type);
      put16(w, ref + layout.RRSET_REF_FLAGS, flags);
      put32(w, ref + layout.RRSET_REF_DATA, data);
    });
}
