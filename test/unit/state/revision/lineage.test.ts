// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  applyCommand,
  createClusterState,
  NOTHING_SAVED,
  type SavedCluster,
  toSavedCluster,
} from "../../../../src/state/revision/changes.ts";
import {
  appendChangeMark,
  chooseLaterState,
  mergeStates,
} from "../../../../src/state/revision/lineage.ts";

let atMs = 0;

/** Each step is a revision `a`, a forced state `fra=down`, or its end `fra=`. */
function after(saved: SavedCluster, ...steps: readonly string[]): SavedCluster {
  const state = { ...createClusterState(), ...saved };
  for (const step of steps) {
    atMs += 1;
    const [subject = "", status] = step.split("=");
    const about = { request: `request ${atMs}`, atMs };
    if (status === undefined) {
      const revision = { ...about, author: "", reason: step, tree: "" };
      const number = (state.revisions.at(-1)?.number ?? 0) + 1;
      state.revisions = [...state.revisions, { ...revision, number }];
      state.index += 1;
      state.marks = appendChangeMark(state, { ...revision, kind: "change", base: 0 });
    } else {
      const forced = status === "" ? null : { until: null, state: status };
      const command = { ...about, kind: "forced", subject, state: forced } as const;
      applyCommand(state, state.index + 1, command);
      state.marks = appendChangeMark(state, command);
    }
  }
  return toSavedCluster(state);
}

/** As an earlier version writes it. */
const unmarked = ({ marks: _, ...saved }: SavedCluster): SavedCluster => saved;

function merged(own: SavedCluster, stored: SavedCluster): string {
  assert.equal(chooseLaterState(own, stored), "both");
  const both = mergeStates(own, stored, { request: "merge", atMs });
  for (const one of [own, stored]) {
    assert.ok(both.index > one.index);
    assert.equal(chooseLaterState(one, both), "stored");
  }
  const revisions = both.revisions.map(({ number, reason }) => `${number}${reason}`);
  return `${revisions}; ${both.forced.map(({ subject, state }) => `${subject}=${state.state}`)}`;
}

test("G1: of two states of one history the later one counts, however far apart", () => {
  const old = after(NOTHING_SAVED, "a");
  for (const count of [1, 500]) {
    const next = after(old, ...Array<string>(count).fill("fra=draining"));
    for (const write of [(saved: SavedCluster) => saved, unmarked]) {
      assert.equal(chooseLaterState(old, write(next)), "stored");
      assert.equal(chooseLaterState(next, write(next)), "stored");
      assert.equal(chooseLaterState(next, write(old)), "own");
    }
  }
  assert.equal(chooseLaterState(old, NOTHING_SAVED), "own");
  assert.equal(chooseLaterState(NOTHING_SAVED, old), "stored");
});

test("G2: changes from before and after a restore are all kept", () => {
  const backup = after(NOTHING_SAVED, "a", "ams=draining", "lhr=draining");
  const own = after(backup, "b", "c", "lhr=", "iad=draining");
  const stored = after(backup, "d", "ams=", "fra=draining");
  assert.equal(merged(own, stored), "1a,2b,3c,4d; iad=draining,fra=draining");
  assert.equal(merged(after(backup, "ams="), after(backup, "lhr=")), "1a; ");
  assert.equal(merged(own, after(NOTHING_SAVED, "e")), "1a,2b,3c,4e; ams=draining,iad=draining");
  const far = after(backup, ...Array<string>(200).fill("ams="));
  assert.equal(merged(far, after(backup, "f")), "1a,2f; lhr=draining");
  assert.equal(chooseLaterState(unmarked(own), unmarked(stored)), "both");
});

test("G3: the combined states of both sides remove no last address", () => {
  const backup = after(NOTHING_SAVED, "a", "ams=down");
  const [own, stored] = [after(backup, "fra=down"), after(backup, "iad=down")];
  assert.equal(merged(own, stored), "1a; ams=down,fra=draining,iad=down");
});

test("a server of another cluster takes the longer history", () => {
  const [own, stored] = [after(NOTHING_SAVED, "x"), after(NOTHING_SAVED, "a", "b")];
  assert.equal(chooseLaterState(own, stored), "stored");
});
