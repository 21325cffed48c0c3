// SPDX-License-Identifier: Apache-2.0
/** With threads of a few lines at the ends of the channels. */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { type MessagePort, Worker } from "node:worker_threads";
import { createTransferThread } from "../../../../../src/app/server/threads/transfer.ts";
import { createMemory } from "../../../../../src/runtime/dataplane/memory.ts";
import { createLog } from "../../../../../src/runtime/telemetry/log.ts";
import { createSupervisedThreads } from "../../../../../src/runtime/threads/supervised-threads.ts";
import { createAnswerCache } from "../../../../../src/serving/forward/cache.ts";
import { OFFLINE, observedBy } from "../../../../../src/serving/table/publish.ts";
import type { NodeConfig } from "../../../../../src/state/config/node.ts";
import { until } from "../../../../support/daemon.ts";

const code = (text: string): URL => new URL(`data:text/javascript,${encodeURIComponent(text)}`);

/** Greets on every port that it is given, with the number of ports so far. */
const TRANSFER = code(`
  import { parentPort } from "node:worker_threads";
  let ports = 0;
  parentPort.on("message", ({ kind, name, port }) => {
    if (kind === "stop") process.exit();
    port.postMessage([kind, name, (ports += 1)]);
  });
  parentPort.postMessage({ kind: "ready" });`);
/** Tells what it hears on its port. */
const READER = code(`
  import { parentPort } from "node:worker_threads";
  parentPort.on("message", ({ port }) => port.on("message", (word) => parentPort.postMessage(word)));`);

test("both ends get a new channel whenever either of them starts again", async (t) => {
  const supervised = createSupervisedThreads(
    createLog({ thread: "test", level: "silent" }),
    () => {},
  );
  t.after(() => supervised.terminate());
  const memory = createMemory(16);
  const node = { stateFolder: "/nowhere", logLevel: "silent", udpPayloadSizeMax: 1232 };
  const transfer = createTransferThread(TRANSFER, node as NodeConfig, memory, supervised);
  const heard: unknown[] = [];
  const reader = supervised.add("udp-0", () => {
    const worker = new Worker(READER);
    worker.on("message", (word) => heard.push(word));
    return worker;
  });
  supervised.run(reader);
  const control: MessagePort[] = [];
  transfer.readerIsUp("udp-0");
  transfer.controlIsUp((port) => {
    control.push(port);
    port.on("message", (word) => heard.push(word));
  });
  transfer.need();
  transfer.begin(6);
  await until("both hear", () => heard.length === 2);
  assert.deepEqual(heard.sort(), [
    ["control", undefined, 2],
    ["slow", "udp-0", 1],
  ]);

  heard.length = 0;
  transfer.readerIsUp("udp-0");
  await until("the reader hears again", () => heard.length === 1);
  assert.deepEqual(heard, [["slow", "udp-0", 3]]);

  heard.length = 0;
  memory.control.fill(1, memory.control.length / 2);
  const cache = createAnswerCache(memory.forwarded, 1);
  cache.allow(Uint8Array.of(0), [], 0);
  await supervised.threads.get("transfer")!.terminate();
  assert.equal(observedBy(memory.control, 6), OFFLINE);
  assert.equal(cache.hasRules(Uint8Array.of(0)), false);
  await until("both hear of the new thread", () => heard.length === 2);
  assert.equal(control.length, 2);
  for (const port of control) port.close();
});

test("a thread that cannot start aborts the server's start", async (t) => {
  const supervised = createSupervisedThreads(
    createLog({ thread: "test", level: "silent" }),
    () => {},
  );
  t.after(() => supervised.terminate());
  const node = { stateFolder: "/nowhere", logLevel: "silent", udpPayloadSizeMax: 1232 };
  const broken = code("throw new Error('broken')");
  const transfer = createTransferThread(broken, node as NodeConfig, createMemory(16), supervised);
  transfer.begin(6);
  await transfer.started();
  transfer.need();
  await assert.rejects(transfer.started(), /broken/);
});

test("there is no thread until one is needed, or journals are left over", async (t) => {
  const stateFolder = mkdtempSync(join(tmpdir(), "azimuth-transfer-"));
  t.after(() => rmSync(stateFolder, { recursive: true }));
  const node = { stateFolder, logLevel: "silent", udpPayloadSizeMax: 1232 } as NodeConfig;
  const create = () => {
    const supervised = createSupervisedThreads(
      createLog({ thread: "test", level: "silent" }),
      () => {},
    );
    t.after(() => supervised.terminate());
    const transfer = createTransferThread(TRANSFER, node, createMemory(16), supervised);
    return { ...transfer, threads: supervised.threads };
  };
  const one = create();
  one.begin(6);
  assert.equal(one.threads.size, 0);
  one.need();
  const worker = one.threads.get("transfer");
  assert.ok(worker);
  one.need();
  assert.equal(one.threads.get("transfer"), worker);

  mkdirSync(join(stateFolder, "journal"));
  const other = create();
  other.begin(6);
  assert.equal(other.threads.size, 0);
  writeFileSync(join(stateFolder, "journal", "example.org.jnl"), "");
  const last = create();
  last.begin(6);
  assert.equal(last.threads.size, 1);
});

test("a first change that comes while the server stops starts no thread", async (t) => {
  const log = createLog({ thread: "test", level: "silent" });
  const supervised = createSupervisedThreads(log, () => {});
  t.after(() => supervised.terminate());
  const node = { stateFolder: "/nowhere", logLevel: "silent" } as NodeConfig;
  const transfer = createTransferThread(TRANSFER, node, createMemory(16), supervised);
  transfer.begin(6);
  await supervised.stopFirst("transfer");
  transfer.need();
  assert.equal(supervised.threads.size, 0);
});
