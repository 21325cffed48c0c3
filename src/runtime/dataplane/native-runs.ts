// SPDX-License-Identifier: Apache-2.0
/**
 * Speeds up an incoming AXFR: the addon reads a run of consecutive records of common kinds from a
 * message. It appends them to the wire form of the zone, and stops before any record that it cannot
 * handle.
 *
 * Other side: native/src/zones/record_run.hh.
 */
import type { RecordRun } from "../../dns/protocol/message.ts";
import { reserve, type Sink } from "../../dns/protocol/sink.ts";
import type { NativeAddon } from "./native-addon.ts";

/** Indices into `place`, the positions that the addon reads and updates (`Place` in C++). */
const [MESSAGE_AT, RECORDS_LEFT, WIRE_SIZE] = [0, 1, 2];
const place = new Uint32Array(3);

/** Few messages grow by more than this factor when their names are written in full. */
const GROWTH = 4;

/** Reads up to `countMax` records from `offset` on. A run also ends when the sink is full. */
export function readNativeRun(
  addon: Pick<NativeAddon, "readRecords">,
  sink: Sink,
  message: Uint8Array,
  offset: number,
  countMax: number,
): RecordRun {
  reserve(sink, GROWTH * (message.length - offset));
  place[MESSAGE_AT] = offset;
  place[RECORDS_LEFT] = countMax;
  place[WIRE_SIZE] = sink.at;
  addon.readRecords(message, sink.octets, place);

  sink.at = place[WIRE_SIZE]!;
  return { count: countMax - place[RECORDS_LEFT]!, end: place[MESSAGE_AT]! };
}
