// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { Duplex } from "node:stream";
import { test } from "node:test";
import type { PublisherFrame, Signed } from "../../../../src/cluster/follow/frames.ts";
import { followerDocument } from "../../../../src/cluster/publish/follower-statuses.ts";
import { createFollowerBoard } from "../../../../src/cluster/publish/followers.ts";
import { receiveFrames } from "../../../../src/runtime/net/frames.ts";
import { until } from "../../../support/daemon.ts";

const signed = (size: number, mark: number): Signed => ({
  ...{ kind: "signed", author: "ns1", certificates: [] },
  ...{ signature: new Uint8Array(0), payload: new Uint8Array(size).fill(mark) },
});

/** A connection that takes nothing until it is told to. */
function createSlow() {
  const waiting: (() => void)[] = [];
  const got: PublisherFrame[] = [];
  const reader = new Duplex({ read() {}, write() {} });
  receiveFrames(reader, 1e9, (value) => got.push(value as PublisherFrame));
  let isRead = false;
  const socket = new Duplex({
    read() {},
    write(chunk, _, done) {
      const take = (): void => {
        reader.push(chunk);
        done();
      };
      if (isRead) take();
      else waiting.push(take);
    },
  });
  const readAll = (): void => {
    isRead = true;
    for (const take of waiting.splice(0)) take();
  };
  return { socket, got, readAll };
}

const store = { has: () => true, piece: async () => ({ size: 1, data: new Uint8Array([7]) }) };
const hello = { kind: "follow", protocol: 1, name: "edge1", index: 3 } as const;

test("B1, B2: a stalled follower uses no extra memory, and later gets the latest state", async () => {
  const board = createFollowerBoard("ns1", store);
  const [slow, quick] = [createSlow(), createSlow()];
  board.add(slow.socket, hello);
  board.add(quick.socket, { ...hello, name: "edge2" });
  quick.readAll();
  for (let i = 1; i <= 100; i += 1) {
    board.table(signed(100_000, i));
    if (i === 50) board.revision({ index: 4, signed: signed(10, 200), files: [] });
    await new Promise(setImmediate);
  }
  assert.ok(slow.socket.writableLength < 200_000);
  assert.equal(quick.got.length, 101);
  slow.readAll();
  await until("it has the latest", () => slow.got.length === 3);
  const marks = slow.got.map((frame) => (frame.kind === "signed" ? frame.payload[0] : null));
  assert.deepEqual(marks, [1, 200, 100]);
  assert.equal(board.count(), 2);
  slow.socket.destroy();
  await new Promise(setImmediate);
  assert.equal(board.count(), 1);
});

test("a follower that sends nonsense changes nothing", async () => {
  const board = createFollowerBoard("ns1", store);
  const one = createSlow();
  one.readAll();
  const handle = board.add(one.socket, hello)! as (frame: unknown) => void;
  for (const statuses of [null, 7, {}, []]) handle({ kind: "report", statuses });
  assert.deepEqual(board.statuses(), []);
  handle({ kind: "report", statuses: [null, { sinceMs: 1e300, revision: "x", reasons: [{}] }] });
  const documents = board.statuses().map(followerDocument);
  assert.deepEqual(
    documents.map(({ name, revision }) => [name, revision]),
    [
      ["edge1", 0],
      ["", 0],
    ],
  );
  handle({ kind: "ask", id: 1, question: null });
  await until("it is told so", () => one.got.length === 1);
  assert.match(JSON.stringify(one.got[0]), /"value":null/);
});

test("a new follower gets the state that it lacks; its report has its own name", async () => {
  const board = createFollowerBoard("ns1", store);
  board.revision({ index: 3, signed: signed(1, 3), files: [new Uint8Array(1)] });
  board.table(signed(1, 9));
  const [same, behind] = [createSlow(), createSlow()];
  for (const one of [same, behind]) one.readAll();
  const handle = board.add(same.socket, hello)!;
  board.add(behind.socket, { ...hello, index: 2 });
  const status = { follows: "", revision: 3, sinceMs: 0, generation: "", reasons: [] };
  const others = [{ ...status, name: "edge7", follows: "edge1" }];
  handle({ kind: "report", statuses: [{ ...status, name: "ns9" }, ...others] });
  handle({ kind: "ask", id: 5, question: { kind: "piece", digest: "a", at: 0 } });
  await until("both have everything", () => same.got.length + behind.got.length === 4);
  assert.deepEqual(
    board.statuses().map((one) => `${one.name} ${one.follows}`),
    ["edge1 ns1", "edge7 edge1"],
  );
  assert.deepEqual(
    same.got.map(({ kind }) => kind),
    ["signed", "answer"],
  );
  assert.deepEqual(
    behind.got.map(({ kind }) => kind),
    ["signed", "signed"],
  );
});
