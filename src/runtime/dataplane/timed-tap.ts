// SPDX-License-Identifier: Apache-2.0
/**
 * An answerer that measures some of its queries: the times of receiving, lookup, steering and
 * sending.
 *
 * A measured query is answered separately from its batch. So the other queries need no reading of
 * the clock.
 */
import { STAGE_FOUND, STAGE_PICKED, STAGES } from "../../serving/answer/scratch.ts";
import type { QuerySample } from "../telemetry/dnstap.ts";
import type { Answerer, TimedAnswerer } from "./answerer.ts";
import { keepRequest, unixMs, withAnswer } from "./tap.ts";

/** All times are UNIX time in milliseconds, with fractions. */
export interface TimedSample extends QuerySample {
  /** When it had its turn in its batch. */
  readonly beganAt: number;
  /** End of the first look-up, and of the choice of endpoints; null if there was none. */
  readonly foundAt: number | null;
  readonly pickedAt: number | null;
  readonly sentAt: number;
}

/** The same answers; of every so many requests `onSample` gets one. */
export function timeAnswerer(
  inner: TimedAnswerer,
  every: number,
  onSample: (sample: TimedSample) => void,
): Answerer {
  const { answer, answerBatch, answerTimed, refuseSlow } = inner;
  const times = new Float64Array(STAGES);
  let left = every;
  let answered: Omit<TimedSample, "sentAt">[] = [];
  const sent = (agoMs: number): void => {
    if (answered.length === 0) return;
    const sentAt = unixMs() - agoMs;
    // A clock that was read later has nothing to say of what came before.
    for (const one of answered) onSample({ ...one, sentAt: Math.max(sentAt, one.answeredAt) });
    answered = [];
  };
  const measure: Answerer["answer"] = (slab, at) => {
    left = every;
    const request = keepRequest(slab, at);
    times.fill(0);
    const beganAt = unixMs();
    const size = answerTimed(slab, at, times);
    const endOf = (stage: number): number | null => (times[stage] ? beganAt + times[stage] : null);
    const stages = { foundAt: endOf(STAGE_FOUND), pickedAt: endOf(STAGE_PICKED) };
    // The answers of this turn of the event loop have been sent at its end.
    if (answered.length === 0) process.nextTick(sent, 0);
    answered.push({ ...withAnswer(request, slab, at), beganAt, ...stages });
    return size;
  };
  return {
    get root() {
      return inner.root;
    },
    set root(root: number) {
      inner.root = root;
    },
    answer(slab, at) {
      left -= 1;
      return left > 0 ? answer(slab, at) : measure(slab, at);
    },
    answerBatch(slab, first, stride, count) {
      let from = 0;
      const receivedAt = left > count ? 0 : unixMs();
      while (left <= count - from) {
        const due = from + left - 1;
        if (due > from) answerBatch(slab, first + from * stride, stride, due - from);
        measure(slab, first + due * stride);
        answered.push({ ...answered.pop()!, receivedAt });
        from = due + 1;
      }
      left -= count - from;
      if (count > from) answerBatch(slab, first + from * stride, stride, count - from);
    },
    refuseSlow,
    sent,
    native: null,
  };
}
