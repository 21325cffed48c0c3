// SPDX-License-Identifier: Apache-2.0
/** The stream over a connection is in test/e2e/grpc.test.ts. */
import assert from "node:assert/strict";
import { EventEmitter } from "node:events";
import type { Writable } from "node:stream";
import { test } from "node:test";
import { createWatches } from "../../../../../src/app/api/grpc/watch.ts";
import { createTransitionRing } from "../../../../../src/runtime/telemetry/transitions.ts";
import { view } from "../sample.ts";

test("W1: a slow client gets the remaining events once it has read the earlier ones", () => {
  const ring = createTransitionRing();
  const about = { atMs: 0, kind: "endpoint", subject: "web/fra1", reason: "" } as const;
  const record = () => ring.record({ ...about, from: "up", to: "down" });
  for (let i = 0; i < 5; i += 1) record();
  let notify = (): void => {};
  const its = view({
    transitions: (limit, after = 0) => ring.list({ limit, after }),
    onTransition: (listener) => {
      notify = listener;
      return () => {};
    },
  });
  const sent: number[] = [];
  // Takes two at a time.
  const stream = Object.assign(new EventEmitter(), {
    writable: true,
    write: (octets: Buffer) => sent.push(octets[0]!) % 2 !== 0,
  });
  const watches = createWatches(its, ({ sequence }) => Buffer.from([sequence]));
  watches.start(stream as unknown as Writable, 1);
  assert.deepEqual(sent, [2, 3]);
  record();
  notify();
  assert.deepEqual(sent, [2, 3]);
  stream.emit("drain");
  assert.deepEqual(sent, [2, 3, 4, 5]);
  stream.emit("drain");
  assert.deepEqual(sent, [2, 3, 4, 5, 6]);
  assert.equal(watches.isFull(), false);
  stream.emit("close");
});
