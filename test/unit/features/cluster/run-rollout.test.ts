// SPDX-License-Identifier: Apache-2.0
/** Revisions that are rolled out in stages; `run-fleet.test.ts` has the other commands. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { RolloutDocument } from "../../../../src/state/revision/documents.ts";
import { run } from "../../app/cli/fake.ts";
import { clusterOf, NO_REVIEW, revisionOf } from "../../app/cli/fake-cluster.ts";

test("a change goes to some clients first, and is promoted or withdrawn", async () => {
  const cluster = clusterOf(["a"], "b");
  const { actions } = cluster;
  const misuse = await run("apply --yes --stages 5,100 --force --socket s", actions);
  assert.deepEqual([misuse.code, /need --staged/.test(misuse.err)], [2, true]);
  for (const words of ["--stages 30,5", "--stages 100", "--stages x", "--stage-time 1y"]) {
    assert.equal(
      (await run(`apply --yes --staged ${words} --force --socket s`, actions)).code,
      2,
      words,
    );
  }
  const words = "apply --yes --staged --stages 10,50% --stage-time 2m --force --socket s";
  const staged = await run(words, actions);
  assert.match(staged.out, /Revision 9 is agreed on\.\n10 % of the clients get it now/);
  const change = cluster.asked.findLast(({ kind }) => kind === "change");
  assert.deepEqual(change?.kind === "change" && change.staged, {
    stages: [10, 50],
    stageSecs: 120,
    force: true,
  });

  const other = await run("apply --yes --force --socket s", actions);
  assert.equal(other.code, 1);
  assert.match(other.err, /revision 9 is being rolled out.*promote --to 100.*rollout abort/);
  const shown = await run("rollout --socket s", actions);
  assert.match(
    shown.out,
    /^Revision 9 is in force for 10 % .*\n50 % of the clients get it in 2m at the earliest/,
  );
  const promoted = await run("rollout promote --socket s", actions);
  assert.match(
    promoted.out,
    /^Revision 9 is in force for 50 % .* by ops\.\nIt stays at this stage until/,
  );
  const aborted = await run("rollout abort --reason slow --socket s", actions);
  assert.equal(aborted.out, "Revision 9 was withdrawn, by ops: slow.\n");
  // A script learns from the exit code how the last one has ended.
  assert.equal((await run("rollout --socket s", actions)).code, 1);
});

test("a staged change is followed until the servers serve it, or refuse it", async () => {
  const followed = async (words: string, ...looks: readonly Partial<RolloutDocument>[]) => {
    const { actions, answer } = clusterOf(["a"], "b");
    const left = [...looks];
    return run(words, {
      ...actions,
      askCluster: async (socket, question) => {
        if (question.kind !== "rollout") return actions.askCluster!(socket, question);
        const value = { ...(answer(question) as RolloutDocument), ...left.shift() };
        return { kind: "answer", value };
      },
    });
  };
  const at = (percent: number) => ({ servers: [{ name: "ns1", percent, guards: [] }] });
  const words = "apply --yes --staged --force --socket s";
  const good = await followed(words, at(0), at(5));
  assert.deepEqual([good.code, /5 % of the clients get it now/.test(good.out)], [0, true]);
  assert.doesNotMatch(good.out, /no steering/);
  const records = await followed(words, { ...at(5), policies: [] });
  assert.match(records.out, /5 % of the clients get it now.*\nIt changes no steering/);
  const refused = { percent: 0, why: "ns1 refuses it: no database" };
  const bad = await followed(words, at(0), refused);
  assert.deepEqual(
    [bad.code, bad.err],
    [1, `${NO_REVIEW}azimuth: Revision 9 was withdrawn: ns1 refuses it: no database.\n`],
  );
  assert.doesNotMatch(bad.out, /get it now/);
});

test("rollback ends a rollout first", async () => {
  const cluster = clusterOf(["a", "b"], "c");
  const { actions } = cluster;
  await run("apply --yes --staged --force --socket s", actions);
  const refused = await run("rollback 9 --yes --force --socket s", {
    ...actions,
    askCluster: async (socket, question) =>
      question.kind === "files" && question.revision === 9
        ? { kind: "answer", value: { revision: revisionOf(9), files: [] } }
        : actions.askCluster!(socket, question),
  });
  assert.deepEqual([refused.code, /promote --to 100/.test(refused.err)], [1, true]);
  const dry = await run("rollback 2 --dry-run --force --socket s", actions);
  assert.equal(dry.out, "Revision 9, which 5 % of the clients have, is withdrawn.\n");
  assert.equal(cluster.asked.filter(({ kind }) => kind === "move").length, 0);
  const same = await run("rollback 2 --yes --force --socket s", actions);
  assert.match(
    same.out,
    /is withdrawn\.\nRevision 2 is in force for all clients\.\nIt is in force on/,
  );
  const move = cluster.asked.findLast(({ kind }) => kind === "move");
  assert.ok(move?.kind === "move" && move.percent === 0);
  assert.equal(move.reason, "return to revision 2");
});

test("diff compares with the revision that was in force before", async () => {
  const { actions } = clusterOf(["a\n", "wrong\n", "b\n"]);
  const withdrawn = { percent: 0, why: "" };
  const shown = await run("diff 3 --socket s", {
    ...actions,
    askCluster: async (socket, question) =>
      question.kind === "history"
        ? {
            kind: "answer",
            value: [revisionOf(1), { ...revisionOf(2), rollout: withdrawn }, revisionOf(3)],
          }
        : actions.askCluster!(socket, question),
  });
  assert.equal(shown.out, "azimuth.yaml\n-a\n+b\n");
});
