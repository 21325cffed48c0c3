// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { MessageChannel, Worker } from "node:worker_threads";
import { createMemory } from "../../../../src/runtime/dataplane/memory.ts";
import type { ControlData, ControlReport } from "../../../../src/runtime/threads/messages.ts";
import { currentRoot } from "../../../../src/serving/table/publish.ts";
import { loadConfig } from "../../../../src/state/config/load.ts";
import { createSite, until, zoneText } from "../../../support/daemon.ts";
import { listScripts, readScript, workerEntry } from "../../../support/program.ts";

test("the compiled control thread starts from a few files", () => {
  const [entry] = listScripts("workers-control-index");
  const [, run] = /import\(\s*"\.\/(run-\w+)\.js"/.exec(readScript(entry));
  const { length } = listScripts(run);
  assert.ok(length > 1 && length <= 5, `${length} files`);
});

test("the control thread publishes, reports, and exits on request", async (t) => {
  const site = createSite(t, { zones: { "example.org": { file: "example.org.zone" } } });
  site.write("example.org.zone", zoneText(1));
  const { node } = loadConfig(site.configFile, { defaultCountryFile: "" }).value!;
  const memory = createMemory(16);
  const { port1, port2 } = new MessageChannel();
  t.after(() => port2.close());
  const data: ControlData = {
    memory: memory.shared,
    configFile: site.configFile,
    node,
    lastGood: null,
    startedAtMs: Date.now(),
    prober: port1,
    readers: [],
    transferReader: 0,
    xdpReader: null,
    dataPlane: { kernel: "ts", pump: "dgram" },
    listen: [],
    isClaimed: true,
    missing: [],
    cookieSecret: new Uint8Array(16),
  };
  const worker = new Worker(workerEntry("control/index"), {
    workerData: data,
    transferList: [port1],
  });
  t.after(() => worker.terminate());
  const ended = new Promise<number>((resolve) => worker.once("exit", resolve));
  const said: ControlReport[] = [];
  worker.on("message", (report: ControlReport) => said.push(report));
  const heard = (kind: ControlReport["kind"]) => () => said.some((one) => one.kind === kind);
  await until("it is ready", heard("ready"));
  await until("its configuration is kept", heard("configured"));
  await until("a table is in force", () => currentRoot(memory.control) !== 0);
  await until("it lives", heard("alive"));
  worker.postMessage({ kind: "stop" });
  assert.equal(await ended, 0);
  assert.ok(heard("stopped")());
});
