// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import { test } from "node:test";
import { encodeFrame, receiveFrames, sendFrame } from "../../../../src/runtime/net/frames.ts";

test("values arrive whole and in order, however the stream is split", async () => {
  const values = [{ a: 1 }, new Uint8Array(70_000).fill(7), "", [null, true]];
  const whole = new PassThrough();
  for (const value of values) sendFrame(whole, value);
  whole.end();
  const octets = Buffer.concat(await whole.toArray());
  for (const step of [1, 3, 4096, octets.length]) {
    const cut = new PassThrough();
    const got: unknown[] = [];
    receiveFrames(cut, 100_000, (value) => got.push(value));
    for (let at = 0; at < octets.length; at += step) {
      cut.emit("data", octets.subarray(at, at + step));
    }
    assert.deepEqual(got, values, `in steps of ${step}`);
  }
});

test("a peer that sends too much, or no value, is cut off", () => {
  for (const octets of [
    [0xff, 0, 0, 0],
    [0, 0, 0, 1, 0xc1],
  ]) {
    const socket = new PassThrough();
    socket.on("error", () => {});
    receiveFrames(socket, 1000, () => assert.fail("a value"));
    socket.emit("data", Buffer.from(octets));
    assert.ok(socket.destroyed);
  }
});

test("a repeated frame is the same value, and is not mistaken for another", () => {
  const socket = new PassThrough();
  const got: unknown[] = [];
  receiveFrames(socket, 1000, (value) => got.push(value));
  for (const value of [{ a: 1 }, { a: 1 }, { a: 2 }]) socket.emit("data", encodeFrame(value));
  assert.deepEqual(got, [{ a: 1 }, { a: 1 }, { a: 2 }]);
  assert.equal(got[0], got[1]);
});
