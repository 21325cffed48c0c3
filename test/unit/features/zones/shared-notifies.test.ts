// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { SharedNotifies } from "../../../../src/features/zones/shared-notifies.ts";
import type { NotifiedQuestion } from "../../../../src/state/documents/survey.ts";

function createServers(apexes: readonly string[] = ["a.", "b."]) {
  const secondaries = new Map(apexes.map((apex) => [apex, null]));
  const questions: NotifiedQuestion[] = [];
  let nowMs = 0;

  const servers = ["ns1", "ns2"].map((name) => {
    const woken: (readonly [string, number | null])[] = [];
    const notifies: SharedNotifies = new SharedNotifies({
      name,
      secondaries,
      now: () => nowMs,
      wake(zones) {
        for (const zone of zones) woken.push(zone);
      },
      async survey(question) {
        questions.push(question);
        for (const server of servers) server.notifies.take(question);
        return { freshMs: 1000 };
      },
    });
    return { notifies, woken };
  });

  const runFor = async (ms: number, beforeTick = () => {}): Promise<void> => {
    for (const end = nowMs + ms; nowMs < end; nowMs += 250) {
      beforeTick();
      for (const { notifies } of servers) notifies.tick();
      await turn();
    }
  };
  return { first: servers[0]!, second: servers[1]!, questions, runFor };
}

test("no-loop: a NOTIFY wakes the other server once, for the zones that it has", async () => {
  const { first, second, questions, runFor } = createServers();
  first.notifies.passOn(Object.entries({ "a.": 7, "unknown.": 1 }));
  await runFor(30_000);
  assert.deepEqual([first.woken, second.woken, questions.length], [[], [["a.", 7]], 1]);
});

test("a NOTIFY that all servers get, or that is repeated, is passed on once", async () => {
  const { first, second, questions, runFor } = createServers();
  await runFor(5000, () => {
    for (const { notifies } of [first, second]) notifies.passOn([["a.", 7]]);
  });
  assert.equal(questions.length, 1);
});

test("an old serial does not hide a new one", async () => {
  const { first, second, runFor } = createServers();
  for (const serial of [7, 3]) first.notifies.passOn([["a.", serial]]);
  await runFor(1000);
  assert.deepEqual(second.woken, [["a.", null]]);
});

test("paced: a flood of NOTIFYs causes one survey per pause", async () => {
  const { first, questions, runFor } = createServers();
  await runFor(10_000, () => first.notifies.passOn([["a.", null]]));
  assert.equal(questions.length, 10);
});

test("bounded: 100,000 zones take one small question, and 200 of them wake few others", async () => {
  const apexes = Array.from({ length: 100_000 }, (_, i) => `zone${i}.example.`);
  for (const count of [200, apexes.length]) {
    const { first, second, questions, runFor } = createServers(apexes);
    const notified = apexes.slice(0, count);
    first.notifies.passOn(notified.map((apex) => [apex, 7]));
    await runFor(5000);

    const woken = new Map(second.woken);
    assert.ok(notified.every((apex) => woken.has(apex)));
    assert.ok(woken.size <= 5 * count, `${woken.size}`);
    assert.ok(JSON.stringify(questions).length < 6000);
  }
});
