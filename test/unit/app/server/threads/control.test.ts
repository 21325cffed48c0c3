// SPDX-License-Identifier: Apache-2.0
/** With threads of a few lines in the places of the real ones. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { createControlThread } from "../../../../../src/app/server/threads/control.ts";
import { createMemory } from "../../../../../src/runtime/dataplane/memory.ts";
import { createLog } from "../../../../../src/runtime/telemetry/log.ts";
import { startSpareThread } from "../../../../../src/runtime/threads/entries.ts";
import { createSupervisedThreads } from "../../../../../src/runtime/threads/supervised-threads.ts";
import { loadConfig } from "../../../../../src/state/config/load.ts";
import type { NodeConfig } from "../../../../../src/state/config/node.ts";
import { createFolder } from "../../../../support/control.ts";
import { until } from "../../../../support/daemon.ts";
import { longTest } from "../../../../support/long.ts";

const code = (text: string): URL => new URL(`data:text/javascript,${encodeURIComponent(text)}`);

/** Answers the prober's word with the number of its own start; tells what node it was given. */
const CONTROL = code(`
  import { parentPort, workerData } from "node:worker_threads";
  const listen = (port) => port.on("message", (word) => port.postMessage(word + 1));
  listen(workerData.prober);
  parentPort.postMessage({ kind: "probes" });
  for (const kind of ["loaded", "vantage", "stage-loaded", "stage-figures"]) parentPort.postMessage({ kind });
  parentPort.postMessage({ kind: "configured", lastGood: "good" });
  parentPort.postMessage({ kind: "ready", api: ["http://127.0.0.1:4711"] });
  parentPort.postMessage({ kind: "alive", serving: workerData.node.api.port === 4711 && workerData.lastGood === "good" });
  parentPort.on("message", (word) => {
    if (word.kind === "prober") listen(word.port);
    else if (word.kind === "reload") throw new Error("told to die");
    else if (word.kind === "stop") process.exit();
  });`);
/** Says that it is there when the control thread has answered. */
const PROBER = code(`
  import { parentPort, workerData } from "node:worker_threads";
  workerData.port.on("message", (word) => parentPort.postMessage({ kind: "ready", word }));
  workerData.port.on("close", () => parentPort.close());
  workerData.port.postMessage(1);
  parentPort.on("message", () => process.exit());`);

const dataOf = (node: NodeConfig) => ({
  memory: createMemory(16).shared,
  node,
  startedAtMs: 0,
  listen: [],
  readers: [],
  transferReader: 0,
  xdpReader: null,
  isClaimed: true,
  missing: [],
  dataPlane: { kernel: "ts", pump: "dgram" } as const,
  cookieSecret: new Uint8Array(16),
});

test("control and prober reconnect after either restarts, and control gets its earlier state", async (t) => {
  const { write } = createFolder(t);
  const config = write("azimuth.yaml", 'node: { api: "127.0.0.1:0" }\nzones: {}\n');
  const { node } = loadConfig(config, { defaultCountryFile: "" }).value!;
  const log = createLog({ thread: "test", level: "silent" });
  let states: Record<string, string> = {};
  const supervised = createSupervisedThreads(log, (threads) => {
    states = Object.fromEntries(threads.map(({ name, state }) => [name, state]));
  });
  t.after(() => supervised.terminate());
  let serving = 0;
  const entries = { control: CONTROL, prober: PROBER, failover: code("") };
  const news = new Set<string>();
  const control = createControlThread(entries, supervised, log, {
    onServing: () => {
      serving += 1;
    },
    toCluster: ({ kind }) => news.add(kind),
  });
  const api = await control.start({ ...dataOf(node), configFile: config });
  assert.deepEqual(api, ["http://127.0.0.1:4711"]);
  const allRun = () => states["control"] === "running" && states["prober"] === "running";
  await until("they talk", allRun);
  assert.equal(serving, 0);
  assert.deepEqual([...news], ["loaded", "vantage", "stage-loaded", "stage-figures"]);

  const { threads } = supervised;
  const [prober, first] = [threads.get("prober")!, threads.get("control")!];
  await prober.terminate();
  await until("a new prober talks", () => threads.get("prober") !== prober && allRun());
  assert.equal(threads.get("control"), first);

  control.send({ kind: "reload" });
  await until("a new control knows its port and its configuration", () => serving > 0);
  assert.notEqual(threads.get("control"), first);
  await until("it talks to a prober", allRun);
  control.close();
});

longTest("a clock change does not stop the control thread", async (t) => {
  const { write } = createFolder(t);
  const config = write("azimuth.yaml", 'node: { api: "127.0.0.1:0" }\nzones: {}\n');
  const { node } = loadConfig(config, { defaultCountryFile: "" }).value!;
  const said: string[] = [];
  const log = createLog({ thread: "test", destination: { write: (line) => void said.push(line) } });
  const supervised = createSupervisedThreads(log, () => {});
  t.after(() => supervised.terminate());
  const entries = { control: CONTROL, prober: PROBER, failover: code("") };
  const control = createControlThread(entries, supervised, log, { onServing: () => {} });
  t.after(() => control.close());
  await control.start({
    memory: createMemory(16).shared,
    configFile: config,
    node,
    startedAtMs: 0,
    ...{
      readers: [],
      transferReader: 0,
      xdpReader: null,
      dataPlane: { kernel: "ts", pump: "dgram" },
      listen: [],
    },
    isClaimed: true,
    missing: [],
    cookieSecret: new Uint8Array(16),
  });
  const { now } = Date;
  t.mock.method(Date, "now", () => now() + 60_000);
  // More than one look of the watchdog.
  await pause(2500);
  assert.deepEqual(said, []);
});

test("a silent control thread is restarted, but not after a pause of the machine", async (t) => {
  const { write } = createFolder(t);
  const config = write("azimuth.yaml", 'node: { api: "127.0.0.1:0" }\nzones: {}\n');
  const { node } = loadConfig(config, { defaultCountryFile: "" }).value!;
  const said: string[] = [];
  const log = createLog({ thread: "test", destination: { write: (line) => void said.push(line) } });
  const supervised = createSupervisedThreads(log, () => {});
  t.after(() => supervised.terminate());
  const entries = { control: CONTROL, prober: PROBER, failover: code("") };
  const control = createControlThread(entries, supervised, log, { onServing: () => {} });
  t.after(() => control.close());
  t.mock.timers.enable({ apis: ["setInterval"] });
  await control.start({ ...dataOf(node), configFile: config });
  const afterPause = performance.now() + 60_000;
  t.mock.method(performance, "now", () => afterPause);
  t.mock.timers.tick(2000);
  assert.deepEqual(said, []);
  t.mock.timers.tick(30_000);
  assert.match(said.join(), /does not respond/);
});

test("a control thread that is starved of CPU gets more time before a restart", async (t) => {
  const { write } = createFolder(t);
  const config = write("azimuth.yaml", 'node: { api: "127.0.0.1:0" }\nzones: {}\n');
  const { node } = loadConfig(config, { defaultCountryFile: "" }).value!;
  const said: string[] = [];
  const log = createLog({ thread: "test", destination: { write: (line) => void said.push(line) } });
  const supervised = createSupervisedThreads(log, () => {});
  t.after(() => supervised.terminate());
  const entries = { control: CONTROL, prober: PROBER, failover: code("") };
  let waitedMs = 500_000;
  const control = createControlThread(entries, supervised, log, { onServing() {} }, () => waitedMs);
  t.after(() => control.close());
  t.mock.timers.enable({ apis: ["setInterval"] });
  await control.start({ ...dataOf(node), configFile: config });
  const afterPause = performance.now() + 60_000;
  t.mock.method(performance, "now", () => afterPause);
  t.mock.timers.tick(8000);
  assert.deepEqual(said, []);
  waitedMs += 30_000;
  t.mock.timers.tick(50_000);
  assert.deepEqual(said, []);
  t.mock.timers.tick(2000);
  assert.match(said.join(), /does not respond/);
});

/** Waits for its data, and says what address of the API it was told. */
const SPARE = code(`
  import { parentPort } from "node:worker_threads";
  parentPort.on("message", (data) => {
    if (data.kind === "stop") process.exit();
    parentPort.postMessage({ kind: "ready", api: [data.configFile] });
  });`);

test("a pre-started thread gets its data by message", async (t) => {
  const { write } = createFolder(t);
  const config = write("azimuth.yaml", 'node: { api: "off" }\nzones: {}\n');
  const { node } = loadConfig(config, { defaultCountryFile: "" }).value!;
  const supervised = createSupervisedThreads(
    createLog({ thread: "test", level: "silent" }),
    () => {},
  );
  t.after(() => supervised.terminate());
  const spare = startSpareThread(SPARE, "control");
  const log = createLog({ thread: "test", level: "silent" });
  const handlers = { onServing: () => {} };
  const control = createControlThread(
    { control: CONTROL, prober: PROBER, failover: code("") },
    supervised,
    log,
    handlers,
  );
  t.after(() => control.close());
  const data = { ...dataOf(node), configFile: config };
  assert.deepEqual(await control.start(data, null, spare), [config]);
  assert.equal(supervised.threads.get("control"), spare);
});
