// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { createGatherer } from "../../../../src/cluster/raft/gather.ts";
import type { Raft } from "../../../../src/state/raft/state.ts";

function create(t: TestContext, isLeader = true) {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const clock = t.mock.method(performance, "now", () => 0);
  const raft = { commit: 0, log: { snapshot: { index: 0 }, entries: [] as unknown[] } };
  const rounds: string[] = [];
  const gather = createGatherer({
    raft: raft as Raft,
    propose(data) {
      rounds.push(Buffer.concat(data).toString());
      raft.log.entries.push(...data);
      return isLeader;
    },
  });
  /** A letter is a batch, and a dot commits all so far. */
  const play = (script: string): string => {
    for (const one of script) {
      if (one === ".") raft.commit = raft.log.entries.length;
      else void gather([Buffer.from(one)]);
    }
    return rounds.splice(0).join(" ");
  };
  return { gather, play, clock };
}

test("a single writer never waits, whichever server it uses", (t) => {
  assert.equal(create(t).play("a.b.c.a."), "a b c a");
});

test("batches that were under way at once share the next rounds", (t) => {
  assert.equal(create(t).play("abc.a.bca.cab."), "a bca bca cab");
});

test("a writer that has stopped is waited for once, and not after a pause", (t) => {
  const { play, clock } = create(t);
  assert.equal(play("ab.a.b"), "a ba");
  t.mock.timers.tick(1000);
  assert.equal(play(".b.b."), "b b b");
  play("ab.a.");
  clock.mock.mockImplementation(() => 10_000);
  assert.equal(play("c"), "c");
});

test("a server that is not the leader refuses batches", async (t) => {
  assert.equal(await create(t, false).gather([Buffer.from("a")]), false);
});
