// SPDX-License-Identifier: Apache-2.0
/**
 * Counts failures that the process survives, for all threads together.
 *
 * The counters are in shared memory that each thread inherits from the one that starts it. So the
 * main thread imports this file before it starts any other.
 */
import { getEnvironmentData, setEnvironmentData } from "node:worker_threads";

const KEY = "azimuth.failures";
const INDEX = { droppedLines: 0, unhandledErrors: 1 } as const;

export type Failure = keyof typeof INDEX;

const inherited = getEnvironmentData(KEY) as BigInt64Array | undefined;
const words = inherited ?? new BigInt64Array(new SharedArrayBuffer(8 * Object.keys(INDEX).length));
setEnvironmentData(KEY, words);

export function countFailure(failure: Failure, count = 1): void {
  Atomics.add(words, INDEX[failure], BigInt(count));
}

export function failureCount(failure: Failure): number {
  return Number(Atomics.load(words, INDEX[failure]));
}
