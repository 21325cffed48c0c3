// SPDX-License-Identifier: Apache-2.0
/** With a thread of a few lines in place of the one that loads the program. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  createXdpThread,
  listMissingCapabilities,
  prepareXdp,
} from "../../../../../src/app/server/threads/xdp.ts";
import { createXdpLinks } from "../../../../../src/app/server/threads/xdp-links.ts";
import { createMemory } from "../../../../../src/runtime/dataplane/memory.ts";
import type { NativeAddon } from "../../../../../src/runtime/dataplane/native-addon.ts";
import type { XdpStatus } from "../../../../../src/runtime/dataplane/threads.ts";
import { createLog } from "../../../../../src/runtime/telemetry/log.ts";
import { createSupervisedThreads } from "../../../../../src/runtime/threads/supervised-threads.ts";
import { OFFLINE, observedBy } from "../../../../../src/serving/table/publish.ts";
import type { NodeConfig } from "../../../../../src/state/config/node.ts";
import { until } from "../../../../support/daemon.ts";

const log = createLog({ thread: "test", level: "silent" });
const links = createXdpLinks([], null, assert.fail);
const node = (...interfaces: readonly string[]) =>
  ({
    xdp: { interfaces, mode: "native" },
    limits: { tableMiB: 16 },
    udpPayloadSizeMax: 1232,
  }) as unknown as NodeConfig;
const THREAD = new URL(
  `data:text/javascript,${encodeURIComponent(`
  import { parentPort, workerData } from "node:worker_threads";
  const { mode, reader } = workerData;
  const interfaces = [{ name: String(reader), refusal: null }];
  parentPort.postMessage({ kind: "ready", status: { mode, refusal: null, interfaces }, links: [] });
  parentPort.on("message", () => process.exit());`)}`,
);

test("XDP is prepared only if it is configured, and a failure gives its reason", () => {
  const without = { addon: null, reason: "none" } as const;
  assert.deepEqual(prepareXdp(node(), without).refusal, null);
  assert.equal(prepareXdp(node("eth0"), without).refusal, "none");
  const addon = { layMemory: () => -1 } as unknown as NativeAddon;
  const { seen, refusal } = prepareXdp(node("eth0"), { addon, file: "" });
  assert.deepEqual(seen, {});
  assert.match(refusal!, /(EPERM; allow|lacks CAP_BPF).*docs\/xdp.md/);
});

test("XDP reports are passed to the control thread, and again after it restarts", async (t) => {
  const supervised = createSupervisedThreads(log, () => {});
  t.after(() => supervised.terminate());
  const memory = createMemory(16);
  const heard: XdpStatus[] = [];
  const waits: string[] = [];
  const ground = { seen: {}, refusal: null, waitForRuns: () => void waits.push("wait") };
  const xdp = createXdpThread(
    THREAD,
    node("eth0"),
    memory,
    supervised,
    log,
    ground,
    links,
    (status) => heard.push(status),
  );
  xdp.controlIsUp();
  assert.equal(heard.length, 0, "there is nothing to say yet");
  await xdp.start(9, []);
  assert.equal(heard[0]!.interfaces[0]!.name, "9");
  xdp.controlIsUp();
  assert.equal(heard.length, 2);
  memory.control.fill(1, memory.control.length / 4);
  await supervised.threads.get("xdp")!.terminate();
  assert.deepEqual([waits, observedBy(memory.control, 9)], [["wait"], OFFLINE]);
  await until("another thread speaks", () => heard.length === 3);
});

test("if XDP cannot be prepared, no thread starts and one reason is reported", () => {
  const supervised = createSupervisedThreads(log, () => {});
  const heard: XdpStatus[] = [];
  const ground = { seen: {}, refusal: "no rights", waitForRuns: () => {} };
  const xdp = createXdpThread(
    THREAD,
    node("eth0"),
    createMemory(16),
    supervised,
    log,
    ground,
    links,
    (status) => heard.push(status),
  );
  void xdp.start(9, []);
  assert.deepEqual(heard, [{ mode: "native", refusal: "no rights", interfaces: [] }]);
  assert.equal(supervised.threads.size, 0);
});

test("missing capabilities are named", () => {
  const missing = (mask: string) => listMissingCapabilities(`CapPrm:\t0\nCapEff:\t${mask}\n`);
  assert.deepEqual(missing("0000000000000400"), ["CAP_BPF", "CAP_PERFMON", "CAP_NET_ADMIN"]);
  assert.deepEqual(missing("0000008000001400"), ["CAP_PERFMON"]);
  assert.deepEqual(missing("000000c000001400"), []);
});
