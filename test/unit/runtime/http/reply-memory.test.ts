// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { findRefusal } from "../../../../src/base/system/budget/room.ts";
import { ReplyMemory } from "../../../../src/runtime/http/reply-memory.ts";

/** Without a budget the share is 1 GiB, so two of these do not fit. */
const LARGE = 600 * 2 ** 20;

function open(t: TestContext, kind: string, isGone = () => false): ReplyMemory {
  const memory = new ReplyMemory(kind, isGone);
  t.after(() => memory.release());
  return memory;
}

test("large replies of one kind take turns, and others do not wait", async (t) => {
  const [first, second, third] = [1, 2, 3].map(() => open(t, "file"));
  assert.equal(first.reserve(2 * LARGE), null);
  const begun: string[] = [];
  const secondTurn = second.reserve(LARGE).then(() => begun.push("second"));
  const thirdTurn = third.reserve(LARGE).then(() => begun.push("third"));
  assert.equal(open(t, "metrics").reserve(1_000_000), null);

  first.release();
  await secondTurn;
  await nextTurn();
  assert.deepEqual(begun, ["second"]);
  second.hold(0);
  await thirdTurn;
});

test("a client that has left holds nothing, and waits no longer", async (t) => {
  const isGone = { sender: false, waiter: false };
  open(t, "file", () => isGone.sender).hold(LARGE);
  const abandoned = open(t, "file", () => isGone.waiter).reserve(LARGE);
  isGone.waiter = true;
  await assert.rejects(abandoned, (error) => findRefusal(error).kind === "busy");

  const waiting = open(t, "file").reserve(LARGE);
  assert.notEqual(waiting, null);
  isGone.sender = true;
  await waiting;
});

test("no reply is begun for a client that has left", async (t) => {
  const abandoned = open(t, "export", () => true).reserve(0);
  await assert.rejects(abandoned, (error) => findRefusal(error).kind === "busy");
});

test("two requests that both want more do not wait for each other", async (t) => {
  const [first, second] = [open(t, "search"), open(t, "search")];
  for (const memory of [first, second]) memory.hold(LARGE / 2);
  const firstTurn = first.reserve(2 * LARGE);
  assert.notEqual(firstTurn, null);
  assert.equal(second.reserve(2 * LARGE), null);
  second.release();
  await firstTurn;
});
