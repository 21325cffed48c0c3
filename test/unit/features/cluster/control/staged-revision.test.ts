// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { MessageChannel, Worker } from "node:worker_threads";
import { addressFromText } from "../../../../../src/base/common/address.ts";
import { createIsolatedKernel } from "../../../../../src/reconciler/service-host/explainer.ts";
import { createMemory } from "../../../../../src/runtime/dataplane/memory.ts";
import type { StagedRevision } from "../../../../../src/runtime/threads/cluster-messages.ts";
import type { ControlData, ControlReport } from "../../../../../src/runtime/threads/messages.ts";
import { createSelector } from "../../../../../src/serving/answer/select.ts";
import { currentRoot } from "../../../../../src/serving/table/publish.ts";
import { loadConfig } from "../../../../../src/state/config/load.ts";
import { STAGE_FILE } from "../../../../../src/state/revision/revision.ts";
import { createSite, until, zoneText } from "../../../../support/daemon.ts";
import { workerEntry } from "../../../../support/program.ts";

const steering = (address: string, more = "") => `
pops: { fra: { latitude: 50, longitude: 8 } }
pools: { web: { endpoints: { a: { pop: fra, v4: ${address} } } } }
maps: { world: { default: EU${more} } }
policies: { cdn: { map: world, pool: web } }
zones: { example.org: { file: example.org.zone, steer: { www: cdn } } }
`;
const CLIENTS = Array.from({ length: 256 }, (_, i) => addressFromText(`100.64.${i}.1`)!);

/** A control thread that serves revision 1, and what a cluster thread would tell it. */
async function serveRevision(t: TestContext) {
  const cluster = {
    servers: { ns1: "127.0.0.1:5301" },
    ...{ certificate: "a.pem", key: "a.key", ca: "ca.pem" },
  };
  const site = createSite(t, { node: { name: "ns1", cluster } });
  const { node } = loadConfig(site.configFile, { defaultCountryFile: "" }).value!;
  const shared = (name: string, text: string) => site.write(join("state/cluster", name), text);
  shared("loaded", "1\n");
  for (const [folder, text] of Object.entries({
    config: steering("192.0.2.1"),
    staged: steering("192.0.2.2"),
    broken: steering("192.0.2.3", ", country: missing.mmdb"),
    worse: "pops: [",
  })) {
    shared(`${folder}/azimuth.yaml`, text);
    shared(`${folder}/example.org.zone`, zoneText(1));
  }
  const start = async () => {
    const memory = createMemory(16);
    const { port1, port2 } = new MessageChannel();
    const data: ControlData = {
      ...{ memory: memory.shared, configFile: site.configFile, node, lastGood: null },
      ...{ startedAtMs: Date.now(), prober: port1, readers: [], transferReader: 0 },
      ...{ xdpReader: null, dataPlane: { kernel: "ts", pump: "dgram" }, listen: [] },
      ...{ isClaimed: true, missing: [], cookieSecret: new Uint8Array(16) },
    };
    const worker = new Worker(workerEntry("control/index"), {
      workerData: data,
      transferList: [port1],
    });
    const said: ControlReport[] = [];
    worker.on("message", (report: ControlReport) => said.push(report));
    const stop = async () => {
      port2.close();
      await worker.terminate();
    };
    t.after(stop);
    await until("a table is in force", () => currentRoot(memory.control) !== 0);
    await until("it is ready", () => said.some(({ kind }) => kind === "ready"));
    const order = async (staged: StagedRevision | null) => {
      said.length = 0;
      worker.postMessage({ kind: "staged", staged });
      const answer = () => said.find(({ kind }) => kind === "stage-loaded");
      await until("the staged revision is reported", () => answer() !== undefined);
      return answer();
    };
    /** How many of the clients get the later address. */
    const later = (): number => {
      const kernel = createIsolatedKernel(memory, 1232);
      kernel.root = currentRoot(memory.control);
      const select = createSelector(kernel);
      const chosen = CLIENTS.map((client) => select("www.example.org.", "A", client)!.endpoints[0]);
      return chosen.filter((id) => id?.startsWith("web~2/")).length;
    };
    return { stop, order, later };
  };
  const folderOf = (name: string) => join(node.stateFolder, "cluster", name);
  return { start, folderOf, stageFile: join(node.stateFolder, STAGE_FILE) };
}

test("a share of the clients gets the staged revision, also after a restart, until it is withdrawn", async (t) => {
  const site = await serveRevision(t);
  const first = await site.start();
  assert.equal(first.later(), 0);
  const order = { revision: 2, folder: site.folderOf("staged"), share: 0.3 };
  assert.deepEqual(await first.order(order), {
    ...{ kind: "stage-loaded", ...order, inForce: true, reasons: [], policies: ["cdn"] },
  });
  const share = first.later();
  assert.ok(share > 40 && share < 120, `${share} of 256`);
  await first.stop();

  const second = await site.start();
  await until("the same clients get it", () => second.later() === share);
  await second.order({ ...order, share: 0.9 });
  assert.ok(second.later() > 200);
  await second.order(null);
  assert.equal(second.later(), 0);
  assert.equal(existsSync(site.stageFile), false);
});

test("a staged revision that cannot be served is withdrawn, and the reason reported", async (t) => {
  const site = await serveRevision(t);
  const server = await site.start();
  await server.order({ revision: 2, folder: site.folderOf("staged"), share: 0.5 });
  for (const [name, reason] of [
    ["broken", /missing\.mmdb/],
    ["worse", /azimuth\.yaml/],
  ] as const) {
    const said = await server.order({ revision: 2, folder: site.folderOf(name), share: 0.5 });
    assert.ok(said?.kind === "stage-loaded" && !said.inForce, JSON.stringify(said));
    assert.match(said.reasons.join("\n"), reason);
    await until("all clients get the revision in force", () => server.later() === 0);
  }
});
