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

/** The readers of a process, as the control thread gets them. */
export interface Readers {
  readonly readers: readonly ReaderInfo[];
  readonly transferReader: number;
  /** Null without the program at XDP. */
  readonly xdpReader: number | null;
}

/** All readers that have counters of the data plane. */
export function countingReaders(input: Readers): readonly ReaderInfo[] {
  const { readers, transferReader, xdpReader } = input;
  return [
    ...readers,
    { name: "transfer", reader: transferReader },
    ...(xdpReader === null ? [] : [{ name: "xdp", reader: xdpReader }]),
  ];
}

/** One more than the highest number of a reader with counters. */
export function readersEnd(input: Readers): number {
  return countingReaders(input).reduce((most, { reader }) => Math.max(most, reader + 1), 0);
}

export function queriesOf(memory: Memory, reader: number): number {
  const words = counterBlock(memory.shared, reader);
  const encrypted = words[COUNTER_QUERIES_TLS]! + words[COUNTER_QUERIES_HTTPS]!;
  return words[COUNTER_QUERIES_UDP]! + words[COUNTER_QUERIES_TCP]! + encrypted;
}

/** Gives a function for the sums of some readers, by the value of the one label of a metric. */
export function followMetric(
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

/** Of all threads together: a count for each bound, and one for what is above all. */
export function allAnswerTimes(memory: Memory, readers: readonly ReaderInfo[]): Float64Array {
  const sums = new Float64Array(HISTOGRAM_WORDS - 1);
  for (const { reader } of readers) {
    const words = counterBlock(memory.shared, reader);
    for (let i = 0; i < sums.length; i += 1) sums[i]! += words[HISTOGRAM_ANSWER_TIME + i]!;
  }
  return sums;
}
