// SPDX-License-Identifier: Apache-2.0
/** Reads the counters of the threads that answer, for status, metrics and history. */
import { counters } from "../../base/layout/counters.ts";
import {
  COUNTER_QUERIES_HTTPS,
  COUNTER_QUERIES_TCP,
  COUNTER_QUERIES_TLS,
  COUNTER_QUERIES_UDP,
  HISTOGRAM_ANSWER_TIME,
  HISTOGRAM_WORDS,
} from "../../base/layout/gen/counters.ts";
import { counterBlock, type Memory } from "./memory.ts";
import type { ReaderInfo } from "./threads.ts";

/**
 * The readers (threads that answer queries) of a process, as they are passed to the control thread.
 */
export interface Readers {
  readonly readers: readonly ReaderInfo[];
  readonly transferReader: number;
  /** Null without the program at XDP. */
  readonly xdpReader: number | null;
}

/** Lists all readers that have data-plane counters. */
export function listCountingReaders(input: Readers): readonly ReaderInfo[] {
  const { readers, transferReader, xdpReader } = input;
  return [
    ...readers,
    { name: "transfer", reader: transferReader },
    ...(xdpReader === null ? [] : [{ name: "xdp", reader: xdpReader }]),
  ];
}

/** One more than the highest number of a reader with counters. */
export function readersEnd(input: Readers): number {
  return listCountingReaders(input).reduce((end, { reader }) => Math.max(end, reader + 1), 0);
}

/** Returns the queries that a reader has received over all transports. */
export function countReaderQueries(memory: Memory, reader: number): number {
  const words = counterBlock(memory.shared, reader);
  const encrypted = words[COUNTER_QUERIES_TLS]! + words[COUNTER_QUERIES_HTTPS]!;
  return words[COUNTER_QUERIES_UDP]! + words[COUNTER_QUERIES_TCP]! + encrypted;
}

/**
 * For a metric with one label: returns a function that sums its counters over `readers`, for each
 * value of the label.
 */
export function createMetricReader(
  memory: Memory,
  readers: readonly number[],
  metric: string,
): () => readonly (readonly [string, number])[] {
  const blocks = readers.map((reader) => counterBlock(memory.shared, reader));
  const words = Object.values(counters).flatMap((row, word) =>
    row.metric === metric ? [{ name: row.labels.split('"')[1]!, word }] : [],
  );
  return () =>
    words.map(({ name, word }) => [name, blocks.reduce((sum, block) => sum + block[word]!, 0)]);
}

/**
 * Sums the histograms of answer times over all threads: a count for each bound, and one for longer
 * times.
 */
export function sumAnswerTimes(memory: Memory, readers: readonly ReaderInfo[]): Float64Array {
  const sums = new Float64Array(HISTOGRAM_WORDS - 1);
  for (const { reader } of readers) {
    const words = counterBlock(memory.shared, reader);
    for (let i = 0; i < sums.length; i += 1) sums[i]! += words[HISTOGRAM_ANSWER_TIME + i]!;
  }
  return sums;
}
