// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import * as slot from "../../../../src/base/layout/gen/slab.ts";
import type { TimedAnswerer } from "../../../../src/runtime/dataplane/answerer.ts";
import { type TimedSample, timeAnswerer } from "../../../../src/runtime/dataplane/timed-tap.ts";
import { STAGE_FOUND } from "../../../../src/serving/answer/scratch.ts";
import { type TableViews, tableViews } from "../../../../src/serving/table/reader.ts";

const STRIDE = 128;

/** Answers with the request, and notes the order of them. */
function createEcho(order: number[]): TimedAnswerer {
  const answer = ({ u8, u32 }: TableViews, at: number): number => {
    order.push(u8[at + slot.PACKET_SLOT_SIZE]!);
    u32[(at + slot.PACKET_SLOT_SIZE_OUT) >> 2] = 1;
    return 1;
  };
  return {
    root: 0,
    native: null,
    refuseSlow: () => 0,
    answer,
    answerBatch(slab, first, stride, count) {
      for (let i = 0; i < count; i += 1) answer(slab, first + i * stride);
    },
    answerTimed(slab, at, times) {
      times[STAGE_FOUND] = 0.25;
      return answer(slab, at);
    },
  };
}

/** Requests of one octet, from `from` on. */
function slabOf(count: number, from: number): TableViews {
  const slab = tableViews(new ArrayBuffer(STRIDE * count));
  for (let i = 0; i < count; i += 1) {
    slab.u8[i * STRIDE + slot.PACKET_SLOT_SIZE] = from + i;
    slab.u32[(i * STRIDE + slot.PACKET_SLOT_SIZE_IN) >> 2] = 1;
    slab.u8[i * STRIDE + slot.PACKET_SLOT_FAMILY] = 4;
  }
  return slab;
}

test("one request in N is timed, and none is answered twice or out of order", async () => {
  const [order, samples]: [number[], TimedSample[]] = [[], []];
  const timed = timeAnswerer(createEcho(order), 3, (sample) => samples.push(sample));
  timed.answerBatch(slabOf(7, 1), 0, STRIDE, 7);
  assert.deepEqual(samples, [], "they have not left yet");
  timed.sent!(0);
  timed.answerBatch(slabOf(1, 8), 0, STRIDE, 1);
  timed.answer(slabOf(1, 9), 0);
  await turn();
  assert.deepEqual(order, [1, 2, 3, 4, 5, 6, 7, 8, 9]);
  assert.deepEqual(
    samples.map(({ query }) => query[0]),
    [3, 6, 9],
  );
  for (const { receivedAt, beganAt, foundAt, pickedAt, answeredAt, sentAt } of samples) {
    assert.ok(receivedAt <= beganAt && beganAt <= answeredAt && answeredAt <= sentAt);
    assert.deepEqual([foundAt, pickedAt], [beganAt + 0.25, null]);
  }
});
