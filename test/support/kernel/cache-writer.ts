// SPDX-License-Identifier: Apache-2.0
/**
 * A thread that fills the cache of forwarded zones without a pause, until it is terminated. The answer
 * for the name with the number n has only octets of the value n, and the ring holds fewer than all.
 */
import { isMainThread, workerData } from "node:worker_threads";
import { createAnswerCache } from "../../../src/serving/forward/cache.ts";
import { tableViews } from "../../../src/serving/table/reader.ts";
import { ANYBODY, answerOf, CORP, keyOf, recordOf } from "./forwarding.ts";

export const NAMES = 600;
export const sizeOf = (n: number): number => 64_000 - 7 * n;

/** In case that the test ends without terminating it. */
const PUTS_MAX = 1_000_000;

if (!isMainThread) {
  const cache = createAnswerCache(tableViews(workerData as SharedArrayBuffer), 7);
  const entries = Array.from({ length: NAMES }, (_, n) => {
    const key = keyOf(`n${n}`);
    const { octets, ...rest } = answerOf(key, { answers: [recordOf(key.name, 3600, 0)] });
    const whole = new Uint8Array(octets.length + sizeOf(n)).fill(n);
    whole.set(octets);
    new DataView(whole.buffer).setUint16(octets.length - 2, sizeOf(n));
    return { key, answer: { ...rest, octets: whole } };
  });
  for (let i = 0; i < PUTS_MAX; i += 1) {
    const { key, answer } = entries[i % NAMES]!;
    cache.put(key, answer, 0);
    cache.allow(CORP, ANYBODY, 0);
  }
}
