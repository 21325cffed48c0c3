// SPDX-License-Identifier: Apache-2.0
/**
 * Has the addon read runs of usual records from the messages of an AXFR. It writes them straight into the
 * input of the compiler and into the text of the zone, and stops in front of any other record.
 *
 * Other side: native/src/zones/record_run.hh.
 */
import type { RecordRun } from "../../dns/protocol/message.ts";
import { reserve } from "../../dns/protocol/sink.ts";
import { PIECE_SIZE } from "../../dns/zone/chunks.ts";
import type { LineWriter } from "../../dns/zone/line-writer.ts";
import { type Collector, markRecord } from "../../dns/zone/received.ts";
import type { NativeAddon } from "./native.ts";

/** The words of `Place`. */
const [MESSAGE_AT, RECORDS_LEFT, TEXT_SIZE, TEXT_STOP, OCTETS_SIZE, RECORD_COUNT] = [
  0, 1, 2, 3, 4, 5,
];
const place = new Uint32Array(6);

/**
 * Takes up to `countMax` records from `at` on. A run also ends at the next mark of the collector, and where
 * its arrays are full: the next record that is collected by itself makes them grow.
 */
export function readNativeRun(
  addon: Pick<NativeAddon, "readRecords">,
  { lines, collector }: { readonly lines: LineWriter; readonly collector: Collector },
  message: Uint8Array,
  at: number,
  countMax: number,
): RecordRun {
  const { sink } = lines;
  const { apex, octets, records, recordCount, nextMarkAt } = collector;
  const textAt = lines.size();
  reserve(sink, 2 * PIECE_SIZE);

  place[MESSAGE_AT] = at;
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
