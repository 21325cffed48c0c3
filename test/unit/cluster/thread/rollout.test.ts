// SPDX-License-Identifier: Apache-2.0
/** What one server does; `agreement.test.ts` has whole rollouts of a cluster. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createRolloutService } from "../../../../src/cluster/thread/rollout.ts";
import { isStagePending } from "../../../../src/features/cluster/wait-served.ts";
import { createLog } from "../../../../src/runtime/telemetry/log.ts";
import type { RolloutMoved } from "../../../../src/runtime/threads/cluster-messages.ts";
import type { Revision } from "../../../../src/state/revision/revision.ts";
import {
  beginRollout,
  moveRollout,
  type RolloutMove,
  type RolloutPlan,
} from "../../../../src/state/revision/rollout.ts";

const plan: RolloutPlan = {
  stages: [5, 30, 100],
  stageMs: 60_000,
  limits: { successMinRatio: 1, latencyMaxRatio: 2, servfailMaxRatio: 0, loadMaxRatio: 1 },
};

/** Builds a rollout service on a fake clock, with a staged revision and helpers to advance it. */
function world(
  submit: (move: RolloutMove) => Promise<boolean>,
  review = async () => ({ warnings: [], refusals: [] }),
) {
  const about = { atMs: 0, author: "ada", reason: "", tree: "" };
  const state: { revisions: Revision[] } = {
    revisions: [{ ...about, number: 1, request: "a" }],
  };
  const told: RolloutMoved[] = [];
  const statuses = new Map<string, never>();
  const clock = { now: 0, decides: true };
  const service = createRolloutService({
    ...{ name: "ns1", state, submit, review, confirmed: async () => {} },
    log: createLog({ thread: "raft", level: "silent" }),
    now: () => clock.now,
    statuses: () => statuses,
    decides: () => clock.decides,
    notify: (moved) => told.push(moved),
  });
  const move = (made: RolloutMove): void => {
    const last = state.revisions.at(-1)!;
    const rollout = moveRollout(last.rollout!, made, `${made.step}`);
    state.revisions = [...state.revisions.slice(0, -1), { ...last, rollout }];
  };
  state.revisions.push({ ...about, number: 2, request: "b", rollout: beginRollout(plan, "b", 0) });
  const load = (share: number, revision = 2): void =>
    service.take({
      ...{ kind: "stage-loaded", revision, share, inForce: true, reasons: [] },
      policies: ["www"],
    });
  const pass = (ms: number): void => {
    for (const end = clock.now + ms; clock.now < end; clock.now += 500) service.poll();
  };
  return { state, statuses, told, clock, service, move, load, pass };
}

test("P1: stage time counts while the share is served, and not while the machine is suspended", async () => {
  const moves: RolloutMove[] = [];
  const made = world(async (move) => moves.push(move) > 0);
  made.pass(120_000);
  assert.deepEqual([moves.length, made.service.document("").next?.inSecs], [0, 60]);
  made.load(0.05);
  made.pass(50_000);
  made.clock.now += 3_600_000;
  made.service.poll();
  assert.equal(moves.length, 0);
  made.pass(10_000);
  assert.deepEqual(
    moves.map(({ step, percent }) => [step, percent]),
    [[1, 30]],
  );
});

test("the first stage of a rollout does not inherit the time of the previous rollout", () => {
  const made = world(async () => true);
  made.load(0.05);
  made.pass(50_000);
  const { state } = made;
  const [last] = state.revisions.slice(-1);
  made.move({ revision: 2, step: 1, percent: 0, author: "", reason: "", atMs: 0 });
  made.pass(1000);
  // It is served before the next poll.
  state.revisions.push({ ...last!, number: 3, request: "c", rollout: beginRollout(plan, "c", 0) });
  made.load(0.05, 3);
  assert.equal(made.service.document("").next?.inSecs, 60);
  made.pass(1000);
  assert.ok(made.service.document("").next!.inSecs >= 59);
});

test("a revision that loses addresses is withdrawn at once, unless its author allows it", () => {
  for (const limits of [plan.limits, { ...plan.limits, allowsLoss: true as const }]) {
    const moves: RolloutMove[] = [];
    const made = world(async (move) => moves.push(move) > 0);
    const rollout = beginRollout({ ...plan, limits }, "b", 0);
    made.state.revisions[1] = { ...made.state.revisions[1]!, rollout };
    const served = { revision: 2, share: 0.05, inForce: true, reasons: [], policies: [] };
    made.service.take({ kind: "stage-loaded", ...served, losses: ["www: no address"] });
    made.pass(1000);
    assert.deepEqual(
      moves.map(({ percent, reason }) => [percent, reason]),
      limits.allowsLoss ? [] : [[0, "ns1 refuses it: www: no address"]],
    );
  }
});

test("while no server serves the revision, the document leaves its policies out", () => {
  const made = world(async () => true);
  // MessagePack would bring `undefined` to the command as null.
  assert.ok(!("policies" in made.service.document("")));
  made.load(0.05);
  assert.deepEqual(made.service.document("").policies, ["www"]);
});

test("the service reports when there is no majority to advance the rollout", () => {
  const made = world(async () => true);
  made.load(0.05);
  assert.deepEqual(made.service.document("").obstacles, []);
  assert.deepEqual(made.service.document("no majority").obstacles, ["no majority"]);
});

test("another share begins a new stage, and each move is reported once", async () => {
  const made = world(async () => true);
  made.load(0.05);
  made.pass(40_000);
  const who = { author: "bob", reason: "soon", atMs: 0 };
  made.move({ revision: 2, step: 1, percent: 30, ...who });
  made.load(0.3);
  made.pass(1000);
  assert.ok(made.service.document("").next!.inSecs > 55);
  made.move({ revision: 2, step: 2, percent: 0, ...who });
  made.pass(1000);
  assert.deepEqual(
    made.told.map(({ from, to, reason }) => [from, to, reason]),
    [
      [0, 5, ""],
      [5, 30, "by bob: soon"],
      [30, 0, "by bob: soon"],
    ],
  );
  assert.equal(made.service.withdrawn(), 1);
});

test("a promotion that comes late changes nothing, and its message names the present stage", async () => {
  const made = world(async (move) => {
    // Another server is faster, between the poll and the move.
    made.move({ ...move, percent: 30 });
    return false;
  });
  const promote = (after: number) =>
    made.service.move({ percent: null, after, author: "ada", reason: "" });
  await assert.rejects(promote(5), /came first: 30 % of the clients have revision 2 now$/);
  await assert.rejects(promote(5), /^Error: 30 % of the clients have revision 2 now, not 5 %/);
  made.move({ revision: 2, step: 2, percent: 100, author: "", reason: "", atMs: 0 });
  await assert.rejects(promote(30), /rolled out: all clients have revision 2 now$/);
});

test("a failed move is tried again after a while", async () => {
  let tries = 0;
  const made = world(async () => {
    tries += 1;
    throw new Error("no majority");
  });
  made.load(0.05);
  made.pass(61_000);
  await Promise.resolve();
  assert.equal(tries, 1);
  await new Promise(setImmediate);
  made.pass(3000);
  assert.equal(tries, 1);
  made.pass(3000);
  assert.equal(tries, 2);
  // Only one server decides.
  made.clock.decides = false;
  await new Promise(setImmediate);
  made.pass(20_000);
  assert.equal(tries, 2);
});

test("withdrawals count although the next rollout begins before the next poll", () => {
  const made = world(async () => true);
  made.pass(1000);
  const withdrawAndBegin = (revision: number, atMs: number): void => {
    made.move({ revision, step: 1, percent: 0, author: "", reason: "", atMs });
    const next = { number: revision + 1, rollout: beginRollout(plan, `r${revision}`, atMs) };
    made.state.revisions.push({ ...made.state.revisions[0]!, ...next });
  };
  withdrawAndBegin(2, 0);
  // This one began and ended before the server was started.
  withdrawAndBegin(3, 0);
  withdrawAndBegin(4, Date.now());
  made.pass(1000);
  assert.deepEqual(
    made.told.map(({ revision, from, to }) => [revision, from, to]),
    [
      [2, 0, 5],
      [2, 5, 0],
      [4, 0, 0],
      [5, 0, 5],
    ],
  );
  assert.equal(made.service.withdrawn(), 2);
});

test("commands wait for a server that lacks a share or a withdrawal, and name it", () => {
  const made = world(async () => true);
  const seen = (status: object) => {
    made.statuses.set("ns2", status as never);
    const document = made.service.document("");
    return [isStagePending(document, 2), ...document.obstacles];
  };
  made.load(0.05);
  const stage = made.service.own();
  assert.deepEqual(seen({}), [true, "ns2 does not serve it yet"]);
  assert.deepEqual(seen({ stage }), [false]);
  made.move({ revision: 2, step: 1, percent: 0, author: "", reason: "", atMs: 0 });
  assert.deepEqual(seen({}), [true, "ns1 still gives it to 5 % of its clients"]);
  made.load(0, 0);
  assert.deepEqual(seen({ stage }), [true, "ns2 still gives it to 5 % of its clients"]);
  assert.deepEqual(seen({}), [false]);
});

test("a server that refuses the revision during its last review still ends the rollout", async () => {
  const moves: number[] = [];
  const { promise, resolve } = Promise.withResolvers();
  const made = world(
    async (move) => {
      made.move(move);
      return moves.push(move.percent) > 0;
    },
    () => promise,
  );
  made.move({ revision: 2, step: 1, percent: 30, author: "", reason: "", atMs: 0 });
  made.load(0.3);
  made.pass(70_000);
  made.statuses.set("ns2", { stage: { revision: 2, isRefused: true, reasons: [] } });
  made.pass(500);
  assert.deepEqual(moves, [0], "it does not wait for the review");
  resolve({ warnings: [], refusals: [] });
  await new Promise(setImmediate);
  made.pass(500);
  assert.deepEqual(moves, [0]);
});
