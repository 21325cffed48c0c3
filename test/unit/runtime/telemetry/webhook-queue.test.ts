// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Transition, TransitionKind } from "../../../../src/runtime/telemetry/transitions.ts";
import {
  BATCH_MAX,
  createWebhookQueue,
  isNotable,
  TRIES_MAX,
  WAITING_MAX,
} from "../../../../src/runtime/telemetry/webhook-queue.ts";
import { until } from "../../../support/daemon.ts";
import { exposition } from "../../../support/families.ts";

const transition = (sequence: number): Transition => ({
  ...{ sequence, at: "", atMs: 0, kind: "endpoint", subject: "e", from: "up", to: "down" },
  reason: "",
});

/** A queue whose posts are recorded and answered by `answer`. */
function createTrial(answer: (post: number) => string | null | Promise<string | null>) {
  const posts: number[][] = [];
  const triesLeft: number[] = [];
  const queue = createWebhookQueue({
    id: "ops",
    waitMs: () => 0,
    onFailure: (_, left) => void triesLeft.push(left),
    post: async (batch) => {
      posts.push(batch.map(({ sequence }) => sequence));
      return answer(posts.length - 1);
    },
  });
  return { posts, triesLeft, queue };
}

test("W1: simultaneous transitions are sent together, in order, one request at a time", async (t) => {
  const first = Promise.withResolvers<null>();
  const { posts, queue } = createTrial((post) => (post === 0 ? first.promise : null));
  t.after(() => queue.close());
  for (const sequence of [1, 2]) queue.push(transition(sequence));
  await until("the first is on its way", () => posts.length === 1);
  for (let i = 3; i <= BATCH_MAX + 4; i += 1) queue.push(transition(i));
  assert.equal(posts.length, 1);
  first.resolve(null);
  await until("all are told", () => posts.length === 3);
  assert.deepEqual(
    posts.map((one) => one.length),
    [2, BATCH_MAX, 2],
  );
  assert.deepEqual(
    posts.flat(),
    Array.from({ length: BATCH_MAX + 4 }, (_, i) => i + 1),
  );
});

test("W2: a request is retried unchanged until it is accepted, and is finally given up", async (t) => {
  const { posts, triesLeft, queue } = createTrial((post) => (post < TRIES_MAX ? "no" : null));
  t.after(() => queue.close());
  queue.push(transition(1));
  await until("the first was tried", () => posts.length > 0);
  queue.push(transition(2));
  await until("the second is told", () => posts.length === TRIES_MAX + 1);
  assert.deepEqual(posts, [...Array(TRIES_MAX).fill([1]), [2]]);
  assert.equal(triesLeft.at(-1), 0);
  const text = exposition(queue.families());
  assert.match(text, /^azimuth_webhook_dropped_total\{webhook="ops"\} 1$/m);
  assert.match(text, /^azimuth_webhook_requests_total\{webhook="ops",result="failed"\} 14$/m);
});

test("W3: the oldest transitions are dropped when there are too many", async (t) => {
  const { posts, queue } = createTrial(() => null);
  t.after(() => queue.close());
  for (let i = 1; i <= WAITING_MAX + 5; i += 1) queue.push(transition(i));
  await until("the last is told", () => posts.flat().at(-1) === WAITING_MAX + 5);
  assert.equal(posts.flat()[0], 6);
  assert.match(exposition(queue.families()), /^azimuth_webhook_dropped_total\{.*\} 5$/m);
});

test("failures and recoveries are notable", () => {
  const rows: readonly [TransitionKind, string, string, boolean][] = [
    ["endpoint", "unknown", "up", false],
    ["endpoint", "unknown", "down", true],
    ["endpoint", "down", "up", true],
    ["pop", "unknown", "up", false],
    ["pop", "up", "degraded", true],
    ["zone", "loading 0", "loaded 4", false],
    ["zone", "loaded 4", "loaded 5", false],
    ["zone", "loaded 4", "stale 4", true],
    ["zone", "loading 0", "failed 0", true],
    ["zone", "stale 4", "loaded 5", true],
    ["zone", "stale 4", "stale 5", false],
    ["policy", "normal", "all down", true],
  ];
  for (const [kind, from, to, news] of rows) {
    assert.equal(isNotable({ kind, from, to }), news, `${kind} ${from} ${to}`);
  }
});
