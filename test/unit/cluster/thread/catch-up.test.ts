// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  createCatchUp,
  createDrainFetcher,
  isBehind,
} from "../../../../src/cluster/thread/catch-up.ts";

test("the last entry is that of the leader, not the last that has arrived", () => {
  const catchUp = createCatchUp({ term: 2, commit: 10 });
  catchUp.observe({ kind: "append", term: 2, commit: 40 } as never);
  catchUp.observe({ kind: "append", term: 1, commit: 5 } as never);
  assert.deepEqual(
    [10, 40].map((index) => catchUp.isLast({ index, term: 2 })),
    [false, true],
  );
});

test("a server that is always a little behind still finishes catching up", () => {
  const catchUp = createCatchUp({ term: 2, commit: 0 });
  const lasts = [10, 11, 12, 13].map((index) => {
    catchUp.observe({ kind: "append", term: 2, commit: index + 2 } as never);
    return catchUp.isLast({ index, term: 2 });
  });
  assert.deepEqual(lasts, [false, false, true, false]);
});

test("after a start only an entry of the present term shows that nothing is missing", () => {
  const catchUp = createCatchUp({ term: 2, commit: 10 });
  assert.equal(catchUp.isLast({ index: 10, term: 1 }), false);
  assert.equal(catchUp.isLast({ index: 11, term: 2 }), true);
});

test("a server is behind if another one serves a revision that it lacks", () => {
  const behind = (revision: number) =>
    isBehind({
      state: { revisions: [{ number: 4 }] },
      statuses: new Map([["ns2", { revision }]]),
    } as never);
  assert.deepEqual([3, 4, 5].map(behind), [false, false, true]);
});

test("a server that cannot save applies drains and a withdrawal, and otherwise keeps its share", async () => {
  for (const percent of [null, 0, 30, 100]) {
    const revisions = percent === null ? [] : [{ number: 4, rollout: { percent } }];
    const later = { index: 9, forced: [], revisions };
    const done: string[] = [];
    const fetch = createDrainFetcher(
      async () => later,
      ({ kind }) => done.push(kind),
      () => done.push("withdrawn"),
    );
    await fetch({
      state: { index: 8, revisions: [{ number: 4, rollout: { percent: 5 } }] },
      statuses: new Map([["ns2", { history: { committed: { index: 9 } } }]]),
    } as never);
    assert.deepEqual(done, percent ? ["forced"] : ["forced", "staged", "withdrawn"]);
  }
});
