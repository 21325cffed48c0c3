// SPDX-License-Identifier: Apache-2.0
/**
 * Finds two symptoms that show only in the counters of the answering threads: slow answers, and
 * answers without a signature.
 */

import { DURATION_BOUNDS_MICROS } from "../../base/layout/counters.ts";
import { COUNTER_VARIANTS_MISSING } from "../../base/layout/gen/counters.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { counterBlock } from "../../runtime/dataplane/memory.ts";
import { sumAnswerTimes } from "../../runtime/dataplane/reader-counts.ts";
import { type Symptom, symptomsFromWarnings } from "../../state/documents/symptom.ts";

/** Counts are compared over at least this time. Milliseconds. */
const STEP_MS = 60_000;
/** The first bucket of answers that took more than 10 ms. */
const SLOW_FROM = DURATION_BOUNDS_MICROS.indexOf(10_000) + 1;
/** With fewer answers, a single slow one would already exceed 1 %. */
const ANSWERS_MIN = 100;

const sumOf = (counts: Float64Array): number => counts.reduce((sum, count) => sum + count, 0);

/**
 * Returns a function that lists the symptoms, from the counts since a sample that is at least
 * STEP_MS old.
 */
export function watchCounters(host: Pick<Host, "memory" | "data" | "now">): () => Symptom[] {
  const { memory, data, now } = host;
  const sampleCounters = () => {
    const times = sumAnswerTimes(memory, data.readers).subarray(
      0,
      DURATION_BOUNDS_MICROS.length + 1,
    );
    const unsigned = data.readers.reduce(
      (sum, { reader }) => sum + counterBlock(memory.shared, reader)[COUNTER_VARIANTS_MISSING]!,
      0,
    );
    return { at: now(), all: sumOf(times), slow: sumOf(times.subarray(SLOW_FROM)), unsigned };
  };

  let [older, newer] = [sampleCounters(), sampleCounters()];
  return () => {
    const current = sampleCounters();
    if (current.at >= newer.at + STEP_MS) [older, newer] = [newer, current];

    const [all, slow] = [current.all - older.all, current.slow - older.slow];
    const unsigned = current.unsigned - older.unsigned;
    const isSlow = all >= ANSWERS_MIN && slow > all / 100;
    return [
      ...symptomsFromWarnings(
        "slow-answers",
        isSlow ? [`${slow} of the last ${all} answers were slow`] : [],
      ),
      ...symptomsFromWarnings(
        "signatures-missing",
        unsigned > 0 ? [`answers without a signature in the last minutes: ${unsigned}`] : [],
      ),
    ];
  };
}
