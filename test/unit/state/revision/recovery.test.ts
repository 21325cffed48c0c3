// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  currentRevision,
  NOTHING_SAVED,
  stagedRevision,
} from "../../../../src/state/revision/changes.ts";
import {
  buildRecoveredState,
  chooseRecoveryRevision,
  skipRevisionNumbers,
} from "../../../../src/state/revision/recovery.ts";
import { beginRollout } from "../../../../src/state/revision/rollout.ts";

test("revision numbers continue at a multiple of 1,000 that is far enough ahead", () => {
  assert.deepEqual(
    [12, 500, 501, 1000, 1499].map(skipRevisionNumbers),
    [1000, 1000, 2000, 2000, 2000],
  );
  assert.equal(chooseRecoveryRevision(NOTHING_SAVED, 5000), 0);
});

test("recovery keeps history and drains, makes the active files a revision, and ends a rollout", () => {
  const revision = (number: number) => {
    return { number, atMs: 1, author: "", reason: "", request: `r${number}`, tree: `t${number}` };
  };
  const limits = { successMinRatio: 1, latencyMaxRatio: 1, servfailMaxRatio: 1, loadMaxRatio: 1 };
  const rollout = beginRollout({ stages: [5, 100], stageMs: 1, limits }, "r2", 1);
  const forced = [{ subject: "pop:fra", state: { until: null } }];
  const revisions = [revision(1), { ...revision(2), rollout }];
  const before = { ...NOTHING_SAVED, index: 9, revisions, forced };
  assert.deepEqual(
    [chooseRecoveryRevision(before), chooseRecoveryRevision(before, 1234)],
    [1000, 1234],
  );
  const snapshot = { index: 700, term: 50, members: { voters: ["ns1/a"], learners: [] } };
  const lost = [{ name: "ns2", address: "192.0.2.2:5301" }];
  const who = { name: "ns1", author: "ops", request: "a", atMs: 2 };
  const after = buildRecoveredState(before, { ...who, lost, revision: 1000, snapshot });
  assert.deepEqual(
    after.revisions.map(({ number }) => number),
    [1, 2, 1000],
  );
  assert.deepEqual([currentRevision(after.revisions)!.tree, stagedRevision(after)], ["t1", null]);
  assert.equal(after.revisions[1]!.rollout!.percent, 0);
  assert.deepEqual([after.index, after.recoveredTerm, after.forced], [700, 50, forced]);
  assert.deepEqual(after.servers, [
    { ...lost[0], removed: true, isLost: true, author: "ops", atMs: 2 },
  ]);
});
