// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createExpiries } from "../../../../src/features/acme/expiries.ts";
import { challengeRowKey } from "../../../../src/state/store/challenge-rows.ts";

const [MINUTE, DAY] = [60_000, 86_400_000];

/** A server with a challenge of 30 minutes, which was made while its clock was `aheadMs` ahead. */
function openServer(aheadMs = 0) {
  const clock = { now: 0, setBy: aheadMs };
  const start = () =>
    createExpiries(
      () => clock.now,
      () => 1000 * DAY + clock.now + clock.setBy,
    );
  const expiries = start();
  const [until, forMs] = [expiries.timeAfter(30 * MINUTE), 30 * MINUTE];
  const challenge = { name: "a.example.", zone: "example.", value: "v", until, forMs, beside: [] };
  const read = (reader = expiries, row = challenge) => {
    reader.follow(new Map([[challengeRowKey(row), { ...row }]]));
    return reader;
  };
  const minutesLeft = (reader = expiries, row = challenge): number => {
    const begin = clock.now;
    while (!reader.isExpired(row) && clock.now < begin + DAY) clock.now += MINUTE;
    return (clock.now - begin) / MINUTE;
  };
  read();
  return { clock, expiries, challenge, start, read, minutesLeft };
}

for (const [aheadMs, setBy] of [
  [0, DAY],
  [400 * DAY, 0],
] as const) {
  test(`a challenge keeps its remaining time if the clock is set by ${(setBy - aheadMs) / DAY} days`, () => {
    const { clock, expiries, challenge, read, minutesLeft } = openServer(aheadMs);
    expiries.setClusterOffset(0);
    assert.equal(expiries.endOf(challenge), challenge.until);

    Object.assign(clock, { now: 10 * MINUTE, setBy });
    // Neither a new reading of the store nor a new report of the cluster changes it.
    read().setClusterOffset(0);
    assert.equal(expiries.endOf(challenge), expiries.timeAfter(20 * MINUTE));
    assert.equal(minutesLeft(), 20);
  });
}

test("after a start the stored end counts, but at most the duration is left", () => {
  const stopped = openServer();
  stopped.clock.now = 10 * MINUTE;
  assert.equal(stopped.minutesLeft(stopped.read(stopped.start())), 20);

  const corrected = openServer(400 * DAY);
  corrected.clock.setBy = 0;
  assert.equal(corrected.minutesLeft(corrected.read(corrected.start())), 30);
});

test("a server that starts with a wrong clock goes by that of its cluster", () => {
  const { clock, start, read, minutesLeft } = openServer();
  Object.assign(clock, { now: 10 * MINUTE, setBy: DAY });
  const expiries = read(start());
  expiries.setClusterOffset(-DAY);
  assert.equal(minutesLeft(expiries), 20);
});

test("a renewed challenge gets its new end", () => {
  const { clock, expiries, challenge, read, minutesLeft } = openServer();
  clock.now = 10 * MINUTE;
  const renewed = { ...challenge, until: expiries.timeAfter(30 * MINUTE) };
  assert.equal(minutesLeft(read(expiries, renewed), renewed), 30);
});
