// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { createSharedForced } from "../../../../../src/features/cluster/control/shared-forced.ts";
import { createForcedService } from "../../../../../src/features/drain/service.ts";
import { createCore, step } from "../../../../../src/reconciler/core/core.ts";
import { createLog } from "../../../../../src/runtime/telemetry/log.ts";
import { createTransitionRing } from "../../../../../src/runtime/telemetry/transitions.ts";
import type { ForcedReply } from "../../../../../src/state/documents/documents.ts";
import { readForced } from "../../../../../src/state/files/forced-file.ts";
import { applyCommand, createClusterState } from "../../../../../src/state/revision/changes.ts";
import type { ClusterQuestion, ClusterReply } from "../../../../../src/state/revision/documents.ts";
import { listLocalForced } from "../../../../../src/steering/planning/forced.ts";
import type { ForcedRequest } from "../../../../../src/steering/planning/forced-order.ts";
import { CONFIG, createFolder, desiredState, drive } from "../../../../support/control.ts";

const wish = (action: ForcedRequest["action"], subject: string, fields = {}): ForcedRequest => ({
  ...{ action, subject, forMs: null, reason: "", author: "ops", force: true, dryRun: false },
  ...fields,
});

/** Servers whose cluster agrees at once, unless it has no majority. Those in `lagging` get no lists. */
function createServers(t: TestContext, ...names: readonly string[]) {
  const isEdge = (name: string): boolean => name.startsWith("edge");
  const fleet = createClusterState();
  const [members, subscribers] = [names.filter((name) => !isEdge(name)), names.filter(isEdge)];
  const cluster = { trouble: "", lagging: new Set<string>(), members, subscribers };
  let unixMs = Date.UTC(2026, 11, 20, 12);
  const agreed = () => ({ index: fleet.index, list: structuredClone(fleet.forced) });
  const answer = (name: string, question: ClusterQuestion): unknown => {
    if (question.kind === "forced-list") {
      const others = servers.filter((one) => one.name !== name && !isEdge(one.name));
      return { ...agreed(), others: others.map(({ name, own }) => ({ name, states: own() })) };
    }
    assert.ok(question.kind === "forced");
    if (question.base !== fleet.index) return { kind: "conflict" };
    applyCommand(fleet, fleet.index + 1, { ...question, request: "", atMs: unixMs });
    tellAll();
    return { kind: "done", ...agreed() };
  };
  const survey = async (question) => ({
    coverage: { missing: servers.filter((one) => !one.hasList(question)) },
  });
  const servers = names.map((name) => {
    const ask = async (question: ClusterQuestion): Promise<ClusterReply> => {
      if (question.kind === "fleet") return { kind: "answer", value: cluster };
      if (cluster.trouble !== "") return { kind: "refused", detail: cluster.trouble };
      return { kind: "answer", value: answer(name, question) };
    };
    const core = createCore();
    const { folder } = createFolder(t);
    const loop = { core, feed: (event: Parameters<typeof step>[1]) => void step(core, event) };
    const unixNow = (): number => unixMs - (name === "slow" ? SLOW_MS : 0);
    const log = createLog({ thread: "test", level: "silent" });
    const transitions = createTransitionRing();
    const options = { loop, stateFolder: folder, log, transitions, hasAnycast: true };
    const forced = createForcedService({ ...options, now: () => unixMs, unixNow });
    const state = desiredState(folder, CONFIG);
    drive(core, { kind: "configured", now: unixMs, state, tableInForce: false });
    const follows = isEdge(name) ? names.filter((one) => !isEdge(one)) : [];
    const shared = createSharedForced({ core, forced, ask, survey, name, follows, unixNow });
    const list = (): string => {
      forced.tick();
      return core.forced.map((one) => `${one.id} ${one.state}${one.shared ? "" : " here"}`).join();
    };
    return { ...shared, name, list, folder, own: () => listLocalForced(core.forced) };
  });
  const tellAll = (): void => {
    for (const one of servers) if (!cluster.lagging.has(one.name)) one.agreed(agreed());
  };
  const go = (ms = 1000): void => {
    unixMs += ms;
  };
  return { cluster, servers, tellAll, go };
}

const SLOW_MS = 12 * 60_000;
const guarded = (action: ForcedRequest["action"], subject: string): ForcedRequest =>
  wish(action, subject, { force: false });
const refusalOf = (reply: ForcedReply): string => ("refusal" in reply ? reply.refusal : "");

test("a forced state applies on all servers, and so does its end", async (t) => {
  const { servers } = createServers(t, "ns1", "ns2");
  const [ns1, ns2] = [servers[0]!, servers[1]!];
  const reply = await ns1.order(wish("drain", "fra"));
  assert.ok("result" in reply && reply.result.shared === true);
  assert.deepEqual([ns1.list(), ns2.list()], ["fra draining", "fra draining"]);
  assert.equal(readForced(ns2.folder).states[0]?.shared, true);
  await ns2.order(wish("undrain", "fra"));
  assert.deepEqual([ns1.list(), ns2.list()], ["", ""]);
});

test("F8: the reply names the servers that have not got the change", async (t) => {
  const { cluster, servers } = createServers(t, "ns1", "ns2", "edge1");
  const warningsOf = async (action) =>
    (await servers[0]!.order(wish(action, "fra"))).result.warnings;
  const isLate = (warning: string) => warning.startsWith("edge1 is late");
  assert.ok(!(await warningsOf("drain")).some(isLate));
  cluster.lagging.add("edge1");
  assert.ok((await warningsOf("undrain")).some(isLate));
});

test("a drain of the server itself applies to that server only", async (t) => {
  const { servers } = createServers(t, "ns1", "ns2");
  const [ns1, ns2] = [servers[0]!, servers[1]!];
  await ns1.order(wish("drain", "server"));
  assert.deepEqual([ns1.list(), ns2.list()], ["server draining here", ""]);
  await ns1.order(wish("undrain", "server"));
  assert.equal(ns1.list(), "");
});

test("F1, F2: without a majority a server can take endpoints out of service, but not restore them", async (t) => {
  const { cluster, servers, tellAll, go } = createServers(t, "ns1", "ns2");
  const [ns1, ns2] = [servers[0]!, servers[1]!];
  await ns1.order(wish("drain", "fra"));
  go();
  const preview = async () =>
    JSON.stringify(await ns2.order(wish("down", "iad", { dryRun: true })));
  assert.doesNotMatch(await preview(), /alone/);
  cluster.trouble = "no majority";
  assert.match(await preview(), /would apply only to ns2, because no majority/);
  const reply = await ns2.order(wish("down", "web/fra1"));
  assert.ok("result" in reply && reply.result.shared === false);
  assert.match(reply.result.warnings.join(), /applies to ns2 alone, because no majority/);
  const refused = await ns2.order(wish("undrain", "fra"));
  assert.ok("refusal" in refused);
  assert.match(
    refused.refusal,
    /this state applies to all servers of the cluster.*`azimuth force up`/,
  );
  assert.equal(ns2.list(), "fra draining,web/fra1 down here");
  await ns2.order(wish("up", "fra"));
  assert.equal(ns2.list(), "web/fra1 down here,fra up here");

  // F3.
  cluster.trouble = "";
  tellAll();
  assert.equal(ns2.list(), "web/fra1 down here,fra up here");
  go();
  await ns1.order(wish("drain", "fra"));
  assert.equal(ns2.list(), "web/fra1 down here,fra draining");
  await ns2.order(wish("auto", "web/fra1"));
  assert.equal(ns2.list(), "fra draining");
});

test("F5: concurrent commands on two servers cannot take out both of the last two POPs", async (t) => {
  const { cluster, servers } = createServers(t, "ns1", "ns2");
  const [ns1, ns2] = [servers[0]!, servers[1]!];
  cluster.lagging.add("ns2");
  const replies = await Promise.all([
    ns1.order(guarded("down", "fra")),
    ns2.order(guarded("down", "iad")),
  ]);
  assert.equal(refusalOf(replies[0]), "");
  assert.match(refusalOf(replies[1]), /^pop:iad was not changed: some clients would have no/);
  // A list from before that arrives late.
  ns2.agreed({ index: 0, list: [] });
  assert.deepEqual([ns1.list(), ns2.list()], ["fra down", "fra down"]);
});

test("F2: a lagging server either ends a cluster-wide drain or fails", async (t) => {
  const { cluster, servers } = createServers(t, "ns1", "ns2");
  const [ns1, ns2] = [servers[0]!, servers[1]!];
  cluster.lagging.add("ns2");
  await ns1.order(wish("drain", "fra"));
  cluster.trouble = "no majority";
  for (const one of [wish("undrain", "fra"), wish("auto", "", { subject: null })]) {
    assert.match(
      refusalOf(await ns2.order(one)),
      /cannot check whether the cluster has one: no majority/,
    );
  }
  cluster.trouble = "";
  assert.equal(refusalOf(await ns2.order(wish("undrain", "fra"))), "");
  assert.deepEqual([ns1.list(), ns2.list()], ["", ""]);
});

test("F6: states forced on a single server count for the guards and in reports", async (t) => {
  const { cluster, servers, go } = createServers(t, "ns1", "ns2");
  const [ns1, ns2] = [servers[0]!, servers[1]!];
  const alone = async (order: ForcedRequest): Promise<void> => {
    go();
    cluster.trouble = "no majority";
    await ns2.order(order);
    cluster.trouble = "";
  };
  await alone(wish("down", "fra"));
  assert.match(refusalOf(await ns1.order(guarded("down", "iad"))), /no endpoint in service on ns2/);
  const ended = await ns1.order(wish("auto", "", { subject: null }));
  assert.ok("result" in ended && ended.result.shared === false);
  assert.match(
    ended.result.warnings.join(),
    /ns2 still has forced states of its own: pop:fra down/,
  );

  await ns2.order(wish("down", "fra"));
  await alone(wish("up", "fra"));
  assert.match(refusalOf(await ns2.order(guarded("down", "iad"))), /on the other servers/);
  // The common state was only hidden.
  await alone(wish("auto", "fra"));
  assert.deepEqual([ns1.list(), ns2.list()], ["fra down", "fra down"]);
});

test("F7: a forced state lasts equally long on all servers, even if one clock is behind", async (t) => {
  const { servers, go } = createServers(t, "ns1", "slow");
  const [ns1, slow] = [servers[0]!, servers[1]!];
  slow.setClock(SLOW_MS);
  for (const one of servers) {
    await one.order(wish("drain", "fra", { forMs: 600_000 }));
    go(599_000);
    assert.deepEqual([ns1.list(), slow.list()], ["fra draining", "fra draining"]);
    go();
    assert.deepEqual([ns1.list(), slow.list()], ["", ""]);
  }
});

test("F4: a follower warns that a command applies locally, and names the servers that decide for all", async (t) => {
  const { servers, go } = createServers(t, "ns1", "ns2", "edge1");
  const [ns1, edge1] = [servers[0]!, servers[2]!];
  const tried = await edge1.order({ ...wish("drain", "fra"), dryRun: true });
  assert.match(tried.result.warnings.at(-1), /^this would apply to edge1 alone/);
  const reply = await edge1.order(wish("drain", "fra"));
  assert.ok("result" in reply && reply.result.shared === false);
  const [warning] = reply.result.warnings.slice(-1);
  assert.equal(
    warning,
    "this applies to edge1 alone, because it only follows the cluster. For all servers run the command on ns1 or ns2",
  );
  assert.deepEqual([edge1.list(), ns1.list()], ["fra draining here", ""]);
  await edge1.order(wish("undrain", "fra"));
  assert.equal(edge1.list(), "");

  go();
  await ns1.order(wish("drain", "fra"));
  const refused = await edge1.order(wish("undrain", "fra"));
  assert.ok("refusal" in refused);
  assert.match(
    refused.refusal,
    /^this state applies to all .* not ended: end it on ns1 or ns2\. To override/,
  );
  assert.equal(edge1.list(), "fra draining");
  await edge1.order(wish("up", "fra"));
  assert.deepEqual([edge1.list(), ns1.list()], ["fra up here", "fra draining"]);
});

test("resume warns that other servers keep waiting, if there are any", async (t) => {
  const resume = async (names: readonly string[], dryRun = false): Promise<string> => {
    const { servers } = createServers(t, ...names);
    const reply = await servers[0]!.order(wish("resume", "fra", { dryRun }));
    // `shared: false` would make the command exit with 1.
    assert.ok("result" in reply && reply.result.shared === undefined);
    return reply.result.warnings.join();
  };
  assert.match(await resume(["ns1", "ns2"]), /applies to ns1 alone.*on the other servers too$/);
  assert.match(await resume(["ns1", "edge1"]), /applies to ns1 alone/);
  assert.match(await resume(["ns1", "edge1"], true), /would apply to ns1 alone/);
  assert.match(await resume(["edge1", "ns1"]), /applies to edge1 alone, because each server/);
  assert.match(await resume(["edge1", "ns1"], true), /would apply to edge1 alone, because each/);
  assert.doesNotMatch(await resume(["ns1"]), /alone/);
});
