// SPDX-License-Identifier: Apache-2.0
/** Refusals of a rollback. test/console/cluster.test.ts makes real ones. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { historyRoutes } from "../../../../src/features/cluster/history-routes.ts";

/** Revision 2 is in force, and 3 is being rolled out. Gives the status, and the changes that were asked for. */
async function rollBack(revision: string, body: object, { ifMatch = '"2"', broken = [] } = {}) {
  const history = [1, 2, 3].map((number) => ({ number, atMs: 0, tree: `${number}` }));
  history[2].rollout = { percent: 5 };
  const asked: string[] = [];
  const cluster = {
    compare: async (_, { before, after }) => new Map(before === after ? [] : [["a.zone", after]]),
    preview: async () => ({ kind: "answer", value: { overridden: [], broken, missing: [] } }),
    async ask({ kind, revision, filesOf }) {
      if (kind === "history") return { kind: "answer", value: history };
      asked.push(`${kind} ${revision ?? filesOf}`);
      return { kind: "answer", value: { kind: "accepted", revision: history[0] } };
    },
  };
  const request = { query: {}, params: { revision }, caller: "", ifMatch, body };
  const row = historyRoutes.find(({ id }) => id === "rollBack");
  return [(await row.handle({ follows: () => [], get: () => cluster }, request)).status, ...asked];
}

test("a rollback that is refused withdraws nothing", async () => {
  const body = { withdraws: 3 };
  assert.deepEqual(await rollBack("1", {}), [409]);
  assert.deepEqual(await rollBack("3", body), [409]);
  assert.deepEqual(await rollBack("1", body, { ifMatch: '"1"' }), [412]);
  assert.deepEqual(await rollBack("1", body, { ifMatch: "2" }), [400]);
  assert.deepEqual(await rollBack("1", body, { broken: ["www"] }), [422]);
  assert.deepEqual(await rollBack("9", body), [404]);
});

test("force overrides a refusal of breaking changes, and identical files make no revision", async () => {
  const forced = await rollBack("1", { withdraws: 3, force: true }, { broken: ["www"] });
  assert.deepEqual(forced, [200, "move 3", "change 1"]);
  assert.deepEqual(await rollBack("2", { withdraws: 3 }), [200, "move 3"]);
});
