// SPDX-License-Identifier: Apache-2.0
/**
 * Speeds up an incoming AXFR: the addon reads a run of consecutive records of common kinds from a
 * message. It writes them directly into the input of the zone compiler and into the text of the
 * zone, and stops before any record that it cannot handle.
 *
 * Other side: native/src/zones/record_run.hh.
 */
import type { RecordRun } from "../../dns/protocol/message.ts";
import { reserve } from "../../dns/protocol/sink.ts";
import { PIECE_SIZE } from "../../dns/zone/chunks.ts";
import type { LineWriter } from "../../dns/zone/line-writer.ts";
import { type Collector, markRecord } from "../../dns/zone/received.ts";
import type { NativeAddon } from "./native-addon.ts";

/** Indices into `place`, the positions that the addon reads and updates (`Place` in C++). */
const [MESSAGE_AT, RECORDS_LEFT, TEXT_SIZE, TEXT_STOP, OCTETS_SIZE, RECORD_COUNT] = [
  0, 1, 2, 3, 4, 5,
];
const place = new Uint32Array(6);

/**
 * Reads up to `countMax` records from `offset` on. A run also ends at the next mark of the
 * collector, or when its arrays are full. They grow with the next record that TypeScript collects.
 */
export function readNativeRun(
  addon: Pick<NativeAddon, "readRecords">,
  { lines, collector }: { readonly lines: LineWriter; readonly collector: Collector },
  message: Uint8Array,
  offset: number,
  countMax: number,
): RecordRun {
  const { sink } = lines;
  const { apex, octets, records, recordCount, nextMarkAt } = collector;
  const textAt = lines.size();
  reserve(sink, 2 * PIECE_SIZE);

  place[MESSAGE_AT] = offset;
  place[RECORDS_LEFT] = countMax;
  place[TEXT_SIZE] = sink.at;
  place[TEXT_STOP] = sink.at + (textAt < nextMarkAt ? nextMarkAt - textAt : PIECE_SIZE);
  place[OCTETS_SIZE] = collector.size;
  place[RECORD_COUNT] = recordCount;
  addon.readRecords(message, apex, sink.octets, octets, records, place);

  const count = place[RECORD_COUNT]! - recordCount;
  if (count > 0) markRecord(collector, textAt);
  collector.size = place[OCTETS_SIZE]!;
  collector.recordCount += count;
  sink.at = place[TEXT_SIZE]!;
  lines.flushIfFull();
  return { count, end: place[MESSAGE_AT]! };
}
