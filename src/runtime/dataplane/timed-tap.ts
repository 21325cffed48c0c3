// SPDX-License-Identifier: Apache-2.0
/**
 * Wraps an answerer (answerer.ts) so that it times every nth query for traces: receiving, lookup,
 * steering and sending.
 *
 * A measured query is answered separately from its batch. So the other queries need no reading of
 * the clock.
 */
import { STAGE_FOUND, STAGE_PICKED, STAGES } from "../../serving/answer/scratch.ts";
import type { QuerySample } from "../telemetry/dnstap.ts";
import type { Answerer, TimedAnswerer } from "./answerer.ts";
import { copySampledRequest, unixMs, withAnswer } from "./tap.ts";

/** All times are UNIX time in milliseconds, with fractions. */
export interface TimedSample extends QuerySample {
  /** When answering began, after the earlier queries of its batch. */
  readonly beganAt: number;
  /** End of the first look-up, and of the choice of endpoints; null if there was none. */
  readonly foundAt: number | null;
  readonly pickedAt: number | null;
  readonly sentAt: number;
}

/**
 * Returns an answerer that times one of `every` requests, and passes it to `onSample` once its
 * answer is sent.
 */
export function timeAnswerer(
  inner: TimedAnswerer,
  every: number,
  onSample: (sample: TimedSample) => void,
): Answerer {
  const { answer, answerBatch, answerTimed, refuseSlow } = inner;
  const times = new Float64Array(STAGES);
  let untilSample = every;
  let unsentSamples: Omit<TimedSample, "sentAt">[] = [];

  const reportSent = (agoMs: number): void => {
    if (unsentSamples.length === 0) return;
    const sentAt = unixMs() - agoMs;
    // The time of sending is approximate, so keep it from preceding the time of the answer.
    for (const sample of unsentSamples)
      onSample({ ...sample, sentAt: Math.max(sentAt, sample.answeredAt) });
    unsentSamples = [];
  };

  const measure: Answerer["answer"] = (slab, slotOffset) => {
    untilSample = every;
    const request = copySampledRequest(slab, slotOffset);
    times.fill(0);
    const beganAt = unixMs();
    const size = answerTimed(slab, slotOffset, times);

    const stageEnd = (stage: number): number | null =>
      times[stage] ? beganAt + times[stage] : null;
    const stages = { foundAt: stageEnd(STAGE_FOUND), pickedAt: stageEnd(STAGE_PICKED) };

    // The answers of this turn of the event loop have been sent at its end.
    if (unsentSamples.length === 0) process.nextTick(reportSent, 0);
    unsentSamples.push({ ...withAnswer(request, slab, slotOffset), beganAt, ...stages });
    return size;
  };

  return {
    get root() {
      return inner.root;
    },
    set root(root: number) {
      inner.root = root;
    },
    answer(slab, slotOffset) {
      untilSample -= 1;
      return untilSample > 0 ? answer(slab, slotOffset) : measure(slab, slotOffset);
    },
    answerBatch(slab, first, stride, count) {
      let nextSlot = 0;
      const receivedAt = untilSample > count ? 0 : unixMs();
      while (untilSample <= count - nextSlot) {
        const sampledSlot = nextSlot + untilSample - 1;
        if (sampledSlot > nextSlot)
          answerBatch(slab, first + nextSlot * stride, stride, sampledSlot - nextSlot);
        measure(slab, first + sampledSlot * stride);
        unsentSamples.push({ ...unsentSamples.pop()!, receivedAt });
        nextSlot = sampledSlot + 1;
      }

      untilSample -= count - nextSlot;
      if (count > nextSlot) answerBatch(slab, first + nextSlot * stride, stride, count - nextSlot);
    },
    refuseSlow,
    sent: reportSent,
    native: null,
  };
}
