// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { createCore, step } from "../../../../src/control/core.ts";
import type { ForcedWish } from "../../../../src/control/documents.ts";
import { applyCommand, createFleetState } from "../../../../src/fleet/changes.ts";
import type { FleetQuestion, FleetReply } from "../../../../src/fleet/documents.ts";
import { readForced } from "../../../../src/io/forced-file.ts";
import { createLog } from "../../../../src/telemetry/log.ts";
import { createTransitionRing } from "../../../../src/telemetry/transitions.ts";
import { createForcedService } from "../../../../workers/control/forced-states.ts";
import { createSharedForced } from "../../../../workers/control/shared-forced.ts";
import { CONFIG, createFolder, desiredState, drive } from "../../../support/control.ts";

const wish = (action: ForcedWish["action"], subject: string, fields = {}): ForcedWish => ({
  ...{ action, subject, forMs: null, reason: "", author: "ops", force: true, dryRun: false },
  ...fields,
});

/** Servers whose cluster agrees at once, unless it has no majority. */
function createServers(t: TestContext, ...names: readonly string[]) {
  const isEdge = (name: string): boolean => name.startsWith("edge");
  const fleet = createFleetState();
  const cluster = { trouble: "" };
  let unixMs = Date.UTC(2026, 11, 20, 12);
  const ask = async (question: FleetQuestion): Promise<FleetReply> => {
    if (question.kind === "fleet") return { kind: "answer", value: cluster };
    if (cluster.trouble !== "") return { kind: "refused", detail: cluster.trouble };
    assert.ok(question.kind === "forced");
    applyCommand(fleet, fleet.index + 1, { ...question, request: "", atMs: unixMs });
    tellAll();
    return { kind: "answer", value: { kind: "done" } };
  };
  const servers = names.map((name) => {
    const core = createCore();
    const { folder } = createFolder(t);
    const loop = { core, feed: (event: Parameters<typeof step>[1]) => void step(core, event) };
    const clocks = { now: () => unixMs, unixNow: () => unixMs };
    const log = createLog({ thread: "test", level: "silent" });
    const transitions = createTransitionRing();
    const options = { loop, stateFolder: folder, log, transitions, hasAnycast: true };
    const forced = createForcedService({ ...options, ...clocks });
    const state = desiredState(folder, CONFIG);
    drive(core, { kind: "configured", now: unixMs, state, tableInForce: false });
    const follows = isEdge(name) ? names.filter((one) => !isEdge(one)) : [];
    const shared = createSharedForced({ core, forced, ask, name, follows, unixNow: () => unixMs });
    const list = (): string =>
      core.forced.map((one) => `${one.id} ${one.state}${one.shared ? "" : " here"}`).join();
    return { ...shared, list, folder };
  });
  const tellAll = (): void => {
    for (const one of servers) one.agreed(structuredClone(fleet.forced));
  };
  const go = (): void => {
    unixMs += 1000;
  };
  return { cluster, servers, tellAll, go };
}

test("an order counts on all servers, and so does its end", async (t) => {
  const { servers } = createServers(t, "ns1", "ns2");
  const [ns1, ns2] = [servers[0]!, servers[1]!];
  const reply = await ns1.order(wish("drain", "fra"));
  assert.ok("result" in reply && reply.result.shared === true);
  assert.deepEqual([ns1.list(), ns2.list()], ["fra draining", "fra draining"]);
  assert.equal(readForced(ns2.folder).states[0]?.shared, true);
  await ns2.order(wish("undrain", "fra"));
  assert.deepEqual([ns1.list(), ns2.list()], ["", ""]);
});

test("a drain of the server itself withdraws one anycast address, and not that of all", async (t) => {
  const { servers } = createServers(t, "ns1", "ns2");
  const [ns1, ns2] = [servers[0]!, servers[1]!];
  await ns1.order(wish("drain", "server"));
  assert.deepEqual([ns1.list(), ns2.list()], ["server draining here", ""]);
  await ns1.order(wish("undrain", "server"));
  assert.equal(ns1.list(), "");
});

test("F1, F2: without a majority a server takes out of service, and brings nothing back", async (t) => {
  const { cluster, servers, tellAll, go } = createServers(t, "ns1", "ns2");
  const [ns1, ns2] = [servers[0]!, servers[1]!];
  await ns1.order(wish("drain", "fra"));
  go();
  cluster.trouble = "no majority";
  const reply = await ns2.order(wish("down", "web/fra1"));
  assert.ok("result" in reply && reply.result.shared === false);
  assert.match(reply.result.warnings.join(), /counts on ns2 alone, because no majority/);
  const refused = await ns2.order(wish("undrain", "fra"));
  assert.ok("refusal" in refused);
  assert.match(refused.refusal, /all servers of the cluster have this state.*`azimuth force up`/);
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

test("F4: a server that follows the cluster names those that decide for all", async (t) => {
  const { servers, go } = createServers(t, "ns1", "ns2", "edge1");
  const [ns1, edge1] = [servers[0]!, servers[2]!];
  const reply = await edge1.order(wish("drain", "fra"));
  assert.ok("result" in reply && reply.result.shared === false);
  const [warning] = reply.result.warnings.slice(-1);
  assert.equal(
    warning,
    "this counts on edge1 alone, because it only follows the cluster. For all servers run the command on ns1 or ns2",
  );
  assert.deepEqual([edge1.list(), ns1.list()], ["fra draining here", ""]);
  await edge1.order(wish("undrain", "fra"));
  assert.equal(edge1.list(), "");

  go();
  await ns1.order(wish("drain", "fra"));
  const refused = await edge1.order(wish("undrain", "fra"));
  assert.ok("refusal" in refused);
  assert.match(refused.refusal, /^all servers .* have this state: end it on ns1 or ns2\. For this/);
  assert.equal(edge1.list(), "fra draining");
  await edge1.order(wish("up", "fra"));
  assert.deepEqual([edge1.list(), ns1.list()], ["fra up here", "fra draining"]);
});
