// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createSigningClock, type SavedClock } from "../../../../src/features/dnssec/clock.ts";

const [START, HOUR, DAY] = [1_800_000_000, 3600, 86_400];

/** A machine that has been up for a day, with a server that can be started again. */
function createMachine(hasCluster = false) {
  const machine = {
    ...{ wall: START, uptime: DAY, boot: "first" },
    pass(secs: number) {
      machine.wall += secs;
      machine.uptime += secs;
    },
    start: (saved: SavedClock | null = null) =>
      createSigningClock({
        ...{ wallSecs: () => machine.wall, uptimeSecs: () => machine.uptime },
        ...{ boot: machine.boot, saved, hasCluster },
      }),
  };
  const clock = machine.start();
  assert.equal(clock.nowSecs(), START);
  return { machine, clock };
}

test("a clock jump is ignored until the clock is back", () => {
  for (const jump of [30 * DAY, -2 * HOUR]) {
    const { machine, clock } = createMachine();
    machine.wall += jump;
    machine.pass(10);
    assert.deepEqual([clock.nowSecs(), clock.isTrusted()], [START + 10, false]);
    assert.deepEqual(clock.doubt(), { witness: "uptime", offsetSecs: jump });
    assert.equal(clock.aheadSecs(), Math.max(0, jump));
    machine.wall -= jump;
    assert.deepEqual([clock.nowSecs(), clock.isTrusted(), clock.doubt()], [START + 10, true, null]);
  }
});

test("a small step, sleep, and a confirmed jump are followed", () => {
  const { machine, clock } = createMachine();
  const isFollowed = () => clock.isTrusted() && clock.nowSecs() === machine.wall;
  machine.wall -= HOUR - 1;
  assert.ok(isFollowed());
  machine.pass(9 * DAY);
  assert.ok(isFollowed());
  machine.wall -= 20 * DAY;
  assert.ok(!isFollowed());
  clock.confirm();
  assert.ok(isFollowed());
});

test("a doubt about the clock survives a restart, but a server that was off for days follows the clock", () => {
  const { machine, clock } = createMachine();
  const trusted = clock.toSave();
  machine.wall += 9 * DAY;
  const doubted = clock.toSave();
  machine.pass(60);
  assert.equal(machine.start(doubted).nowSecs(), START + 60);
  assert.equal(machine.start(trusted).nowSecs(), machine.wall);
  machine.boot = "second";
  assert.equal(machine.start(doubted).nowSecs(), machine.wall);
});

test("a machine that boots with a past date continues from its last run, until its clock is set", () => {
  const { machine, clock } = createMachine();
  const saved = clock.toSave();
  Object.assign(machine, { wall: 20, uptime: 20, boot: "second" });
  const next = machine.start(saved);
  machine.pass(2 * HOUR);
  assert.deepEqual([next.nowSecs(), next.doubt()?.witness], [START + 2 * HOUR, "last run"]);
  machine.wall = START + 5 * DAY;
  assert.deepEqual([next.nowSecs(), next.isTrusted()], [machine.wall, true]);
});

test("the first setting of the clock after a boot is no jump", () => {
  const { machine, clock } = createMachine();
  const saved = clock.toSave();
  Object.assign(machine, { wall: START + 20, uptime: 20, boot: "second" });
  const next = machine.start(saved);
  assert.ok(next.isTrusted());
  machine.wall += 5 * DAY;
  assert.deepEqual([next.nowSecs(), next.isTrusted()], [machine.wall, true]);
});

test("a server that starts ahead of its cluster never signs by its own clock", () => {
  const { machine, clock } = createMachine(true);
  const saved = clock.toSave();
  machine.pass(DAY);
  machine.wall += 30 * DAY;
  const next = machine.start(saved);
  assert.deepEqual([next.nowSecs(), next.isTrusted(), next.doubt()], [START, false, null]);
  assert.equal(next.unconfirmedSecs(), 31 * DAY);
  next.setCluster(-30 * DAY);
  assert.equal(next.unconfirmedSecs(), 0);
  assert.deepEqual([next.nowSecs(), next.doubt()?.witness], [START + DAY, "cluster"]);
  // One that hears of no other server must not wait for ever.
  const alone = machine.start(saved);
  machine.pass(60);
  assert.equal(alone.nowSecs(), machine.wall);
});

test("the wrong clock of another server is not followed", () => {
  for (const offset of [30 * DAY, -30 * DAY]) {
    const { machine, clock } = createMachine(true);
    clock.setCluster(0);
    clock.setCluster(offset);
    machine.pass(10);
    assert.deepEqual([clock.nowSecs(), clock.isTrusted()], [START + 10, false]);
    clock.setCluster(0);
    assert.ok(clock.isTrusted());
  }
});
