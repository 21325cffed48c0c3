// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { test } from "node:test";
import {
  applyCommand,
  type ClusterState,
  type Command,
  createClusterState,
  currentRevisionNumber,
  REVISIONS_MAX,
  stagedRevision,
} from "../../../../src/state/revision/changes.ts";
import { treeText } from "../../../../src/state/revision/revision.ts";
import {
  checkRolloutStages,
  nextStage,
  type RolloutPlan,
} from "../../../../src/state/revision/rollout.ts";

const plan: RolloutPlan = {
  stages: [5, 30, 100],
  stageMs: 1000,
  limits: { successMinRatio: 1, latencyMaxRatio: 2, servfailMaxRatio: 0, loadMaxRatio: 1 },
};

/** Applies these entries; gives what came of the last one. */
function run(state: ClusterState, commands: readonly Command[]) {
  let last = null;
  for (const command of commands) last = applyCommand(state, state.index + 1, command);
  return last;
}

function change(base: number, text: string, staged?: RolloutPlan): readonly Command[] {
  const tree = treeText(new Map([["azimuth.yaml", hash("sha256", text)]]));
  const parts = [text, tree].map((one): Command => {
    const data = new TextEncoder().encode(one);
    return { kind: "part", digest: hash("sha256", one), at: 0, size: data.length, data };
  });
  const who = { author: "ada", reason: text, atMs: 1, request: `${base} ${text}` };
  const wish = { kind: "change", base, tree: hash("sha256", tree), plan: staged, ...who } as const;
  return [...parts, wish];
}

function move(revision: number, step: number, percent: number, request = `${step}`): Command {
  const who = { author: "", reason: "", atMs: 2, request };
  return { kind: "rollout", revision, step, percent, ...who };
}

/** The text of azimuth.yaml in a list of files. */
const isText = (tree: ClusterState["tree"], text: string): boolean =>
  tree.get("azimuth.yaml") === hash("sha256", text);

test("a staged revision comes into force with its last stage", () => {
  const state = createClusterState();
  run(state, change(0, "one"));
  assert.equal(run(state, change(1, "two", plan))?.kind, "accepted");
  assert.equal(stagedRevision(state)?.number, 2);
  assert.equal(currentRevisionNumber(state), 1);
  assert.ok(isText(state.tree, "one") && isText(state.staged, "two"));
  run(state, [move(2, 1, 30), move(2, 2, 100)]);
  assert.equal(currentRevisionNumber(state), 2);
  assert.ok(isText(state.tree, "two") && state.staged.size === 0);
  assert.equal(stagedRevision(state), null);
});

test("O1: other changes are refused during a rollout, and possible after it was withdrawn", () => {
  const state = createClusterState();
  run(state, [...change(0, "one"), ...change(1, "two", plan)]);
  const refused = run(state, change(1, "three"));
  assert.ok(refused?.kind === "busy" && refused.rolledOut.number === 2);
  assert.equal(run(state, [move(2, 1, 0)])?.kind, "moved");
  assert.equal(currentRevisionNumber(state), 1);
  const next = run(state, change(1, "three"));
  // The number of the withdrawn revision stays with it.
  assert.ok(next?.kind === "accepted" && next.revision.number === 3);
  assert.deepEqual(
    state.revisions.map(({ number, rollout }) => [number, rollout?.percent]),
    [
      [1, undefined],
      [2, 0],
      [3, undefined],
    ],
  );
});

test("O2: of two moves of one step the second changes nothing, and a repeated one counts once", () => {
  const state = createClusterState();
  run(state, [...change(0, "one"), ...change(1, "two", plan)]);
  assert.equal(run(state, [move(2, 1, 30, "a")])?.kind, "moved");
  assert.equal(run(state, [move(2, 1, 30, "b")])?.kind, "late");
  assert.equal(run(state, [move(2, 1, 30, "a")])?.kind, "moved");
  assert.equal(stagedRevision(state)?.rollout.step, 2);
  run(state, [move(2, 2, 0, "c")]);
  assert.equal(run(state, [move(2, 3, 100, "d")])?.kind, "late");
  assert.equal(currentRevisionNumber(state), 1);
});

test("the revision in force is kept, however many were withdrawn after it", () => {
  const state = createClusterState();
  run(state, change(0, "one"));
  for (let i = 0; i < REVISIONS_MAX + 5; i += 1) {
    run(state, change(1, `wrong ${i}`, plan));
    run(state, [move(i + 2, 1, 0, `end ${i}`)]);
  }
  assert.equal(state.revisions.length, REVISIONS_MAX);
  assert.equal(currentRevisionNumber(state), 1);
  assert.ok(isText(state.tree, "one"));
});

test("stages are ascending percentages", () => {
  for (const good of [[5, 30, 100], [50], [99, 100]]) assert.equal(checkRolloutStages(good), "");
  for (const bad of [[], [100], [5, 5], [30, 5], [0, 5], [5, 101], [0.5, 100], [Number.NaN]]) {
    assert.notEqual(checkRolloutStages(bad), "", String(bad));
  }
  assert.equal(nextStage({ stages: [5, 30], percent: 5 }), 30);
  // An operator may go to a share between two stages.
  assert.equal(nextStage({ stages: [5, 30], percent: 10 }), 30);
  assert.equal(nextStage({ stages: [5, 30], percent: 30 }), null);
});
