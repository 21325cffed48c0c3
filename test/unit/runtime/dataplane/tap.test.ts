// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import * as slot from "../../../../src/base/layout/gen/slab.ts";
import type { Answerer } from "../../../../src/runtime/dataplane/answerer.ts";
import { tapAnswerer } from "../../../../src/runtime/dataplane/tap.ts";
import type { QuerySample } from "../../../../src/runtime/telemetry/dnstap.ts";
import { tableViews } from "../../../../src/serving/table/reader.ts";

const STRIDE = 128;

/** Answers with the request backwards; to one that begins with 0 it gives nothing. */
function createMirror(): Answerer {
  const mirror: Answerer = {
    root: 0,
    answer({ u8, u32 }, at) {
      const size = u32[(at + slot.PACKET_SLOT_SIZE_IN) >> 2]!;
      const start = at + slot.PACKET_SLOT_SIZE;
      const sizeOut = u8[start] === 0 ? 0 : size;
      u8.subarray(start, start + size).reverse();
      u32[(at + slot.PACKET_SLOT_SIZE_OUT) >> 2] = sizeOut;
      return sizeOut;
    },
    answerBatch(slab, first, stride, count) {
      for (let i = 0; i < count; i += 1) mirror.answer(slab, first + i * stride);
    },
    refuseSlow: () => 0,
    native: {} as never,
  };
  return mirror;
}

/** Requests `[n, 9]` in a slab, n from `from` on. */
function slabOf(count: number, from = 1) {
  const slab = tableViews(new ArrayBuffer(STRIDE * count));
  for (let i = 0; i < count; i += 1) {
    slab.u8.set([from + i, 9], i * STRIDE + slot.PACKET_SLOT_SIZE);
    slab.u32[(i * STRIDE + slot.PACKET_SLOT_SIZE_IN) >> 2] = 2;
    slab.u8[i * STRIDE + slot.PACKET_SLOT_FAMILY] = 4;
  }
  return slab;
}

test("one request in N is sampled with its answer, alone or in a batch", () => {
  const samples: QuerySample[] = [];
  const tapped = tapAnswerer(createMirror(), 3, (sample) => samples.push(sample));
  assert.equal(tapped.native, null);
  tapped.answerBatch(slabOf(7), 0, STRIDE, 7);
  const single = slabOf(3, 8);
  for (let i = 0; i < 3; i += 1) assert.equal(tapped.answer(single, i * STRIDE), 2);
  assert.deepEqual(
    samples.map(({ query, answer }) => [...query, ...answer!]),
    [3, 6, 9].map((n) => [n, 9, 9, n]),
  );
  assert.ok(samples.every(({ receivedAt, answeredAt }) => receivedAt <= answeredAt));
  assert.ok(Math.abs(samples[0]!.receivedAt - Date.now()) < 60_000);
});

test("batches without a sample count as well", () => {
  const samples: QuerySample[] = [];
  const tapped = tapAnswerer(createMirror(), 10, (sample) => samples.push(sample));
  for (const [from, count] of [
    [1, 4],
    [5, 5],
    [10, 3],
    [13, 9],
  ] as const) {
    tapped.answerBatch(slabOf(count, from), 0, STRIDE, count);
  }
  assert.deepEqual(
    samples.map(({ query }) => query[0]),
    [10, 20],
  );
});

test("an unanswered request is sampled without an answer, and the root is passed to the inner answerer", () => {
  const samples: QuerySample[] = [];
  const inner = createMirror();
  const tapped = tapAnswerer(inner, 1, (sample) => samples.push(sample));
  tapped.root = 64;
  assert.equal(inner.root, 64);
  tapped.answer(slabOf(1, 0), 0);
  assert.equal(samples[0]!.answer, null);
});
