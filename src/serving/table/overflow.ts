// SPDX-License-Identifier: Apache-2.0
/**
 * Writes and reads the "overflow" of a shard: the records that no answer has, because their RRset
 * is larger than a message (layout/table.ts T9). Transfers and flushes need them. It is stored
 * between the slots and the nodes.
 *
 *   OVERFLOW_MARK │ u32 octets of the records │ records │ pad 4
 *   record = u8 size │ labels in front of the apex │ u16 type │ u32 TTL │ u16 size │ RDATA
 *
 * Why a mark and no flag: a new flag would change the fingerprint, and no saved table would open
 * after an upgrade or a rollback. Kernels never read this part, so it is not verified; the reader
 * stays inside the segment instead.
 */
import { sameOctets } from "../../base/common/octets.ts";
import * as layout from "../../base/layout/gen/table.ts";
import { concat } from "../../dns/protocol/message.ts";
import type { RRset } from "../../dns/zone/records.ts";
import { align, put8, put16, put32, putOctets, skip, type Writer } from "./build/writer.ts";
import { segmentLength, type TableViews } from "./reader.ts";

/** No node can begin with this word, which would be invalid flags. */
const OVERFLOW_MARK = 0xffff_ffff;
const HEAD_SIZE = 8;
/** Type, TTL, size. */
const FIELDS_SIZE = 8;

/** Appends these records, if there are any. */
export function putOverflow(w: Writer, apex: Uint8Array, rrsets: readonly RRset[]): void {
  if (rrsets.length === 0) return;

  const head = skip(w, HEAD_SIZE);
  for (const { owner, type, ttl, rdatas } of rrsets) {
    const labels = owner.subarray(0, owner.length - apex.length);
    for (const rdata of rdatas) {
      put8(w, skip(w, 1), labels.length);
      putOctets(w, labels);
      const fields = skip(w, FIELDS_SIZE);
      put16(w, fields, type);
      put32(w, fields + 2, ttl);
      put16(w, fields + 6, rdata.length);
      putOctets(w, rdata);
    }
  }

  put32(w, head, OVERFLOW_MARK);
  put32(w, head + 4, w.at - head - HEAD_SIZE);
  align(w, 4);
}

/** The overflow records of the ZoneShard at `ref`, as copies. */
export function readOverflow(views: TableViews, ref: number, apex: Uint8Array): readonly RRset[] {
  const { u8, u32 } = views;
  const slotCount = u32[(ref + layout.SEGMENT_SIZE + layout.ZONE_SHARD_SLOT_COUNT) >> 2]!;
  const head = ref + layout.SEGMENT_SIZE + layout.ZONE_SHARD_SIZE + slotCount * layout.SLOT_SIZE;
  const segmentEnd = ref + segmentLength(views, ref);
  if (head + HEAD_SIZE > segmentEnd || u32[head >> 2] !== OVERFLOW_MARK) return [];

  const end = Math.min(segmentEnd, head + HEAD_SIZE + u32[(head + 4) >> 2]!);
  const view = new DataView(u8.buffer, u8.byteOffset);
  const rrsets: (RRset & { readonly rdatas: Uint8Array[] })[] = [];
  for (let offset = head + HEAD_SIZE; offset + 1 + u8[offset]! + FIELDS_SIZE <= end; ) {
    const fields = offset + 1 + u8[offset]!;
    const owner = concat([u8.subarray(offset + 1, fields), apex]);
    const type = view.getUint16(fields, true);
    offset = Math.min(end, fields + FIELDS_SIZE + view.getUint16(fields + 6, true));
    const rdata = u8.slice(fields + FIELDS_SIZE, offset);
    const last = rrsets.at(-1);
    if (last?.type === type && sameOctets(last.owner, owner)) last.rdatas.push(rdata);
    else rrsets.push({ owner, type, ttl: view.getUint32(fields + 2, true), rdatas: [rdata] });
  }
  return rrsets;
}
