// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { test } from "node:test";
import { DEFAULT_RULES } from "../../../../src/app/api/access.ts";
import type { Access } from "../../../../src/app/api/app-options.ts";
import { startApi } from "../../../../src/app/api/server.ts";
import type { ClusterAccess } from "../../../../src/features/cluster/service.ts";
import { makeSelfSigned } from "../../../../src/runtime/net/self-signed.ts";
import type { ClusterQuestion, ClusterReply } from "../../../../src/state/revision/documents.ts";
import { NO_REPORT } from "../../../../src/state/revision/served.ts";
import { logOf, view } from "../../app/api/sample.ts";
import { type AllActions, run, runnerFor } from "../../app/cli/fake.ts";
import { clusterOf, NO_REVIEW } from "../../app/cli/fake-cluster.ts";

test("apply shows the change, asks, and prints where it is in force", async () => {
  const cluster = clusterOf(["a\nb\n"], "a\nc\n");
  const questions: string[] = [];
  const ask = (reply: string) => async (question: string) => {
    questions.push(question);
    return reply;
  };
  const words = "apply new.yaml --force --socket s --reason weights";
  const no = await run(words, cluster.actions, { ask: ask("") });
  assert.deepEqual([no.code, cluster.texts.length, questions.length], [1, 1, 1]);
  assert.equal(no.out, "azimuth.yaml\n a\n-b\n+c\n");
  const yes = await run(words, cluster.actions, { ask: ask("y") });
  assert.equal(yes.code, 0);
  assert.match(yes.out, /Revision 2 is agreed on\.\nIt is in force on ns1, ns2\.\n$/);
  const change = cluster.asked.find(({ kind }) => kind === "change");
  assert.ok(change?.kind === "change" && change.reason === "weights" && change.author === "ops");
  assert.match((await run(`${words} --yes`, cluster.actions)).out, /^Nothing changes: revision 2/);
});

test("apply counts the changes of a geofeed, and diff shows them", async () => {
  const feed = (from: number) =>
    Array.from({ length: 100 }, (_, i) => `44.0.${from + i}.0/24,DE\n`).join("");
  const { actions } = clusterOf([feed(0)], feed(30));
  const { out } = await run("apply --force --socket s --yes", actions);
  assert.match(out, /^azimuth.yaml\n@geofeed: 30 lines added, 30 removed\nRevision 2/);
  assert.match((await run("diff 1 2 --socket s", actions)).out, /^\+44\.0\.129\.0/m);
});

test("a non-interactive apply needs --yes, and --dry-run changes nothing", async () => {
  const cluster = clusterOf(["a"], "b");
  const { code, err } = await run("apply --force --socket s", cluster.actions);
  assert.deepEqual(
    [code, err],
    [1, `${NO_REVIEW}azimuth: there is no terminal to ask for confirmation; use --yes\n`],
  );
  assert.equal((await run("apply --force --socket s --dry-run", cluster.actions)).code, 0);
  assert.equal(cluster.texts.length, 1);
});

test("apply needs --force if the server gives no review", async () => {
  const cluster = clusterOf(["a"], "b");
  const { code, err } = await run("apply --socket s --yes", cluster.actions);
  assert.deepEqual([code, cluster.texts.length], [1, 1]);
  assert.match(err, /without a review, use --force/);
});

test("apply is refused after a concurrent change, and explains how to view that change", async () => {
  const cluster = clusterOf(["a"], "b");
  const ask = async () => {
    cluster.texts.push("c");
    return "yes";
  };
  const { code, err } = await run("apply --force --socket s", cluster.actions, { ask });
  assert.equal(code, 1);
  assert.match(err, /revision 2 was made meanwhile\. `azimuth diff 1 2` shows it/);
});

test("--base refuses an old checkout, but not a command that is repeated", async () => {
  const cluster = clusterOf(["a", "b"], "c");
  const apply = (base: string) =>
    run(`apply --force --socket s --yes --base ${base}`, cluster.actions);
  const old = await apply("1");
  assert.deepEqual([old.code, old.out, cluster.texts.length], [1, "", 2]);
  assert.match(old.err, /revision 2 is in force, not 1\..*`azimuth diff 1 2`/);
  assert.equal((await apply("0")).code, 1);
  assert.equal((await apply("x")).code, 2);
  assert.equal(
    (await run("rollback 1 --base 1 --yes --force --socket s", cluster.actions)).code,
    1,
  );
  assert.deepEqual([(await apply("2")).code, cluster.texts.length], [0, 3]);
  assert.deepEqual([(await apply("2")).code, cluster.texts.length], [0, 3]);
});

test("revision prints the number in force, or the latest one that a checkout has", async () => {
  const { actions } = clusterOf(["a", "b", "a", "c"], "a");
  assert.equal((await run("revision --socket s", actions)).out, "4\n");
  assert.equal((await run("revision new.yaml --socket s", actions)).out, "3\n");
  assert.equal((await run("revision --socket s", clusterOf([]).actions)).out, "0\n");
  const edited = await run("revision new.yaml --socket s", clusterOf(["a"], "z").actions);
  assert.deepEqual([edited.code, edited.out], [1, ""]);
});

test("apply shows what it overrides, and needs --force for what it breaks", async (t) => {
  const { actions, kept, texts } = clusterOf(["a"], "b");
  const effects = { overridden: ["www.example.org. A"], broken: ["www needs the policy near"] };
  const preview: ClusterAccess["preview"] = async (changes) => {
    const missing = kept.length > 0 ? [] : [...changes.values()];
    return { kind: "answer", value: { ...effects, losses: [], missing } };
  };
  const there = await runnerFor(t, view({ preview }));
  const refused = await there("apply --yes", actions);
  assert.deepEqual([refused.code, texts.length, kept], [1, 1, ["b"]]);
  assert.match(refused.out, /changes made at run time:\n {2}www\.example\.org\. A\n/);
  assert.match(refused.err, /warning: www needs the policy near\n.*--force/);
  assert.deepEqual([(await there("apply --yes --force", actions)).code, texts.length], [0, 2]);
});

test("apply asks again if the review has changed while the question was open", async (t) => {
  const { actions, texts } = clusterOf(["a"], "b");
  const value = { overridden: [] as string[], broken: [], losses: [], missing: [] };
  const there = await runnerFor(t, view({ preview: async () => ({ kind: "answer", value }) }));
  const apply = async (...replies: string[]) => {
    value.overridden = [];
    const ask = async () => {
      value.overridden = ["www.example.org. A"];
      return replies.shift()!;
    };
    const { code, out } = await there("apply", actions, { ask });
    assert.match(out, /override.*\n {2}www/);
    return [code, texts.length, replies.length];
  };
  assert.deepEqual(await apply("y", "n"), [1, 1, 0]);
  assert.deepEqual(await apply("y", "y"), [0, 2, 0]);
});

test("rollback, diff, history and fleet print their results", async () => {
  const cluster = clusterOf(["a", "b"], "a");
  const back = await run("rollback 1 --yes --force --socket s", cluster.actions);
  assert.match(back.out, /-b\n\+a\nRevision 3 is agreed on/);
  assert.equal((await run("diff 1 --socket s", cluster.actions)).out, "azimuth.yaml\n+a\n");
  assert.equal((await run("diff 2 1 --socket s", cluster.actions)).out, "azimuth.yaml\n-b\n+a\n");
  const history = await run("history --socket s", cluster.actions);
  assert.match(history.out, /REVISION .*\n +3 .*ada +more\n +2 /);
  const fleet = await run("fleet --socket s", cluster.actions);
  assert.equal(fleet.code, 0);
  assert.match(fleet.out, /ns2 +192\.0\.2\.1:5301 +voter +2026-12-20 10:00:00Z +3\n/);
  const none = await run("fleet --socket s");
  assert.deepEqual([none.code, none.err], [3, "azimuth: no cluster\n"]);
});

test("fleet add and fleet remove report when they are done", async () => {
  const cluster = clusterOf(["a"]);
  const { actions } = cluster;
  const added = await run("fleet add ns4 192.0.2.4:5301 --socket s", actions);
  assert.deepEqual([added.code, added.out], [0, "ns4 has joined and is up to date.\n"]);
  const request = cluster.asked.find(({ kind }) => kind === "server");
  assert.deepEqual(request, {
    kind: "server",
    name: "ns4",
    address: "192.0.2.4:5301",
    removed: false,
    author: "ops",
  });
  const gone = await run("fleet remove ns4 --socket s --json", actions);
  assert.deepEqual(JSON.parse(gone.out), { server: "ns4", role: null });
  assert.equal((await run("fleet add a/b --socket s", actions)).code, 2);
});

test("the same commands work with a remote server over its API", async (t) => {
  const cluster = clusterOf(["a"], "b\n");
  const ask = async (question: ClusterQuestion): Promise<ClusterReply> => {
    cluster.asked.push(question);
    return { kind: "answer", value: cluster.answer(question) };
  };
  const { certificate: cert, key } = makeSelfSigned(["127.0.0.1"]);
  const access: Access = {
    ofToken: (token) => (token === "t" ? { name: "token ci", role: "admin" } : null),
    ofCertificate: () => null,
    tls: () => ({ cert, key }),
    requestsPerSecond: () => 100,
    rules: () => DEFAULT_RULES,
  };
  let broken = ["www needs the policy near"];
  const value = () => ({ overridden: [], broken, losses: [], missing: [] });
  const preview = async () => ({ kind: "answer", value: value() }) as const;
  const api = await startApi({
    view: view({ fleet: ask, preview, previewFiles: preview }),
    socketPath: null,
    log: logOf(),
    access,
    listen: { host: "127.0.0.1", port: 0 },
  });
  t.after(() => api.close());
  const url = api.addresses[0]!;
  const actionsWith = (token: string | null): Partial<AllActions> => ({
    sharedFiles: cluster.actions.sharedFiles!,
    openRemote: async () => ({ url, token, ca: null, pinned: [] }),
  });
  const there = (words: string, token: string | null = "t") =>
    run(`${words} --server ${url}`, actionsWith(token));
  const applied = await there("apply --yes --force --reason more");
  broken = [];
  assert.match(applied.out, /^azimuth.yaml\n-a\n\+b\nRevision 2 is agreed on\.\nIt is in force on/);
  assert.deepEqual([applied.code, cluster.kept], [0, ["b\n"]]);
  const change = cluster.asked.findLast(({ kind }) => kind === "change");
  assert.equal(change?.kind === "change" && change.author, "ops (token ci)");
  assert.match((await there("history")).out, / 2 .*ada +more\n/);
  assert.match((await there("fleet")).out, /ns2 +192\.0\.2\.1:5301 +voter/);
  cluster.texts.push("d");
  await there("apply --yes --staged --stages 7,100");
  assert.match((await there("rollout")).out, /^Revision 9 is in force for 7 %/);
  assert.equal((await there("rollout promote --after 100")).code, 2);
  assert.match(
    (await there("rollout promote --after 7 --to 50")).out,
    /50 % .*by ops \(token ci\)/,
  );
  const promoted = cluster.asked.findLast(({ kind }) => kind === "move");
  assert.ok(promoted?.kind === "move" && promoted.after === 7);
  const busy = await there("apply --yes");
  assert.match(busy.err, /revision 9 is being rolled out.*promote --to 100/);
  assert.match((await there("rollout abort --reason slow")).out, /withdrawn.*ci\): slow/);
  assert.match((await there("fleet remove ns2")).out, /^ns2 does not belong/);
  assert.match((await there("fleet remove ns1", null)).err, /needs a token/);

  // Somebody else is quicker.
  const late = await fetch(`${url}/api/v1/revisions`, {
    method: "POST",
    headers: {
      "content-type": "application/json",
      "if-match": '"1"',
      authorization: "Bearer t",
    },
    body: JSON.stringify({ files: [{ path: "azimuth.yaml", digest: hash("sha256", "b\n") }] }),
  });
  assert.equal(late.status, 412);
});

test("apply waits for followers, and fails if one refuses a part, also when it is repeated", async () => {
  const cluster = clusterOf(["a"], "b");
  const edge = {
    name: "edge1",
    follows: "relay",
    since: "2026-12-20T10:00:00.000Z",
    generation: "",
    revision: 1,
    report: NO_REPORT,
  };
  let looks = 0;
  const askCluster: AllActions["askCluster"] = async (_, question) => {
    const value = cluster.answer(question);
    if (question.kind !== "fleet") return { kind: "answer", value };
    looks += 1;
    const state =
      looks === 1 ? { refused: 0, reasons: [] } : { refused: 2, reasons: ["no secret"] };
    const absentSubscribers = [{ ...edge, name: "edge2", seenAt: edge.since }];
    return {
      kind: "answer",
      value: { ...(value as object), subscribers: [{ ...edge, ...state }], absentSubscribers },
    };
  };
  const actions = { ...cluster.actions, askCluster };
  for (const _ of ["first", "again"]) {
    const { code, out, err } = await run("apply --yes --force --socket s", actions);
    assert.equal(code, 1);
    assert.match(out, /It is in force on 0 of 1 connected servers that follow/);
    assert.match(err, /^azimuth: edge1: no secret\nazimuth: edge2: cannot be reached/m);
  }
  assert.equal((await run("fleet --socket s", actions)).code, 1);
});

test("apply waits for a follower that switches to another server meanwhile", async () => {
  const cluster = clusterOf(["a"], "b");
  const since = "2026-12-20T10:00:00.000Z";
  const edge = {
    name: "edge1",
    follows: "ns1",
    since,
    generation: "",
    revision: 1,
    reasons: [],
    report: NO_REPORT,
  };
  const looks = [
    { subscribers: [edge] },
    { subscribers: [], absentSubscribers: [{ ...edge, seenAt: since }] },
    { subscribers: [{ ...edge, revision: 2 }] },
  ];
  const askCluster: AllActions["askCluster"] = async (_, question) => {
    const look = question.kind === "fleet" ? looks.shift() : undefined;
    const value = cluster.answer(question);
    return { kind: "answer", value: look ? { ...(value as object), ...look } : value };
  };
  const { out } = await run("apply --yes --force --socket s", { ...cluster.actions, askCluster });
  assert.match(out, /It is in force on 1 of 1 connected servers that follow/);
});
