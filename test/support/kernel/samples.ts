// SPDX-License-Identifier: Apache-2.0
/** Writes into shared memory what a UDP thread would: its counts, and samples of its queries. */

import {
  COUNTER_DROPPED_LATE,
  COUNTER_QUERIES_UDP,
} from "../../../src/base/layout/gen/counters.ts";
import * as at from "../../../src/base/layout/gen/overload.ts";
import { REGULAR_FILTER_WORDS, SAMPLES_MAX } from "../../../src/base/layout/limits.ts";
import { nameFromText } from "../../../src/dns/protocol/names.ts";
import { counterBlock, type Memory } from "../../../src/runtime/dataplane/memory.ts";
import { keyHigh, keyLow, parseAddress } from "../../../src/steering/geo/prefix.ts";

/** Of a query that got NOERROR. */
export function putSample(words: Uint32Array, reader: number, client: string, name = "."): void {
  const ringSize = at.SAMPLE_RING_SIZE + SAMPLES_MAX * at.QUERY_SAMPLE_SIZE;
  const ring = at.OVERLOAD_HEAD_SIZE + REGULAR_FILTER_WORDS * 4 + reader * ringSize;
  const count = (ring + at.SAMPLE_RING_COUNT) >> 2;
  const start = ring + at.SAMPLE_RING_SIZE + (words[count]! % SAMPLES_MAX) * at.QUERY_SAMPLE_SIZE;
  const { family, octets } = parseAddress(client)!;
  words[(start + at.QUERY_SAMPLE_HIGH) >> 2] = keyHigh(octets) & (family === 4 ? ~0xff : ~0);
  words[(start + at.QUERY_SAMPLE_LOW) >> 2] = (keyLow(octets) & ~0xffff) | family;
  words[(start + at.QUERY_SAMPLE_IS_NOERROR) >> 2] = 1;
  words[(start + at.QUERY_SAMPLE_QUERIES) >> 2] = 1;
  new Uint8Array(words.buffer).set(nameFromText(name)!, start + at.QUERY_SAMPLE_NAME);
  words[count]! += 1;
}

/** Queries of one client, with ten samples. */
export function putQueries(
  memory: Memory,
  reader: number,
  client: string,
  { answered = 0, dropped = 0 },
): void {
  const counters = counterBlock(memory.shared, reader);
  counters[COUNTER_QUERIES_UDP]! += answered;
  counters[COUNTER_DROPPED_LATE]! += dropped;
  for (let i = 0; i < 10; i += 1) putSample(memory.overload, reader, client);
}
