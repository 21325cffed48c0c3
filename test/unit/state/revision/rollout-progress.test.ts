// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import type { RolledOut } from "../../../../src/state/revision/changes.ts";
import type { StageFigures } from "../../../../src/state/revision/rollout-guard.ts";
import {
  decideStage,
  FAILING_MS,
  type StageStatus,
  type StageWatch,
} from "../../../../src/state/revision/rollout-progress.ts";

const STAGE_MS = 600_000;
const POLL_MS = 500;

const revision: RolledOut = {
  ...{ number: 7, atMs: 0, author: "ada", reason: "", request: "", tree: "" },
  rollout: {
    ...{ stages: [5, 30, 100], stageMs: STAGE_MS, percent: 5, step: 1 },
    ...{ movedAtMs: 0, movedBy: "", why: "", request: "" },
    limits: { successMinRatio: 1, latencyMaxRatio: 2, servfailMaxRatio: 0.005, loadMaxRatio: 1 },
  },
};

const good: StageFigures = {
  ...{ staged: { passed: 100, failed: 0 }, others: { passed: 100, failed: 0 }, latency: null },
  ...{ answers: 1000, servfail: 0, servfailBefore: 0, load: null },
};

const stageOf = (changes: Partial<StageStatus> = {}): StageStatus => {
  const stage = { revision: 7, percent: 5, isRefused: false, reasons: [], heldMs: STAGE_MS };
  return { ...stage, figures: good, ...changes };
};

/** Looks again and again for so long; gives the first move, and when it was made. */
function follow(stages: readonly (StageStatus | null)[], ms: number, of = revision) {
  const servers = stages.map((stage, i) => ({ name: `ns${i + 1}`, stage }));
  let watch: StageWatch | null = null;
  for (let at = 0; at <= ms; at += POLL_MS) {
    const decision = decideStage(of, servers, watch, POLL_MS);
    if (decision.move !== null) return { ...decision.move, at };
    ({ watch } = decision);
  }
  return null;
}

test("the next stage begins when the time is over on one server, and all serve the revision", () => {
  const early = stageOf({ heldMs: 1000 });
  const moved = follow([stageOf(), early], 60_000);
  assert.deepEqual([moved?.percent, moved?.reason], [30, ""]);
  // Not before a new leader has heard of the others.
  assert.ok(moved!.at >= 5000);
  assert.equal(follow([early, early], 60_000), null);
});

test("P2: a stage waits for a server that has not loaded the revision, or has another share", () => {
  for (const other of [null, stageOf({ percent: 0 }), stageOf({ revision: 6 })]) {
    assert.equal(follow([stageOf(), other], 60_000), null);
  }
});

test("P3: a guard that keeps failing withdraws the revision, and a single bad check does not", () => {
  const bad = stageOf({ figures: { ...good, servfail: 100 } });
  const moved = follow([stageOf(), bad], 2 * FAILING_MS);
  assert.equal(moved?.percent, 0);
  assert.match(moved.reason, /^guard servfail on ns2: 10 % of 1000 answers, before 0 %$/);
  assert.ok(moved.at >= FAILING_MS);

  // It begins anew when the guard holds in between.
  let watch: StageWatch | null = null;
  for (let at = 0; at < 4 * FAILING_MS; at += POLL_MS) {
    const isBad = at % (FAILING_MS / 2) !== 0;
    const stage = isBad ? bad : stageOf({ heldMs: 0 });
    const decision = decideStage(revision, [{ name: "ns1", stage }], watch, POLL_MS);
    assert.equal(decision.move, null);
    ({ watch } = decision);
  }
});

test("P3: a server that refuses the revision ends the rollout at once", () => {
  const refused = stageOf({ percent: 0, isRefused: true, reasons: ["no database"] });
  const moved = follow([stageOf(), refused], 0);
  assert.deepEqual(moved, { percent: 0, reason: "ns2 refuses it: no database", at: 0 });
});

test("the last stage stays until an operator moves on", () => {
  const rollout = { ...revision.rollout, stages: [5] };
  assert.equal(follow([stageOf()], 60_000, { ...revision, rollout }), null);
});
