// SPDX-License-Identifier: Apache-2.0
/**
 * The XDP thread: loads the XDP program (src/runtime/dataplane/xdp), which answers queries inside
 * the Linux kernel, and acts for it as a reader of the table.
 *
 * It needs a thread of its own, because the system takes a second or more to verify the program.
 * If this thread dies, the program passes all queries to the sockets. After a stop it goes on answering
 * until its lease ends, for the time between two servers.
 */
import { existsSync, readFileSync } from "node:fs";
import { version } from "node:os";
import { setTimeout as pause } from "node:timers/promises";
import { parentPort, workerData } from "node:worker_threads";
import { CONTROL_BLOCK_STALE_SINCE_SECS } from "../../src/base/layout/gen/control.ts";
import { counterBlock, mapMemory } from "../../src/runtime/dataplane/memory.ts";
import { loadNative } from "../../src/runtime/dataplane/native.ts";
import type {
  XdpData,
  XdpLink,
  XdpOrder,
  XdpReport,
  XdpStatus,
} from "../../src/runtime/dataplane/threads.ts";
import { isRealTime, loadXdp, type XdpProgram } from "../../src/runtime/dataplane/xdp/program.ts";
import { startXdpReader, type XdpReader } from "../../src/runtime/dataplane/xdp/reader.ts";
import { guardThread } from "../../src/runtime/telemetry/guard.ts";
import { currentRoot } from "../../src/serving/table/publish.ts";

const REAL_TIME_FILE = "/sys/kernel/realtime";
/** How long the program of the previous server may go on answering from its table. Milliseconds. */
const OVERLAP_MS_MAX = 3000;
const OVERLAP_POLL_MS = 2;

guardThread("xdp");
const port = parentPort!;
const data = workerData as XdpData;
const memory = mapMemory(data.memory);
const counters = counterBlock(data.memory, data.reader);

const reader = await start();
port.on("message", async (order: XdpOrder | { readonly kind: "stop" }) => {
  if (order.kind === "addresses") return reader?.setAddresses(order.listen);
  if (order.kind === "retry") return reader?.retry();
  if (order.kind === "count") {
    for (const [i, value] of order.words.entries()) counters[i]! += value;
    return;
  }
  await reader?.close();
  port.close();
});

async function start(): Promise<XdpReader | null> {
  const program = loadProgram();
  if (typeof program === "string") {
    report({ mode: data.mode, refusal: program, interfaces: [] }, []);
    return null;
  }

  // With links of an earlier thread or server, its program may still answer.
  if (data.links.length > 0) {
    port.postMessage({ kind: "loaded" } satisfies XdpReport);
    await waitForLiveTable();
  }
  const settings = { ...data, overload: memory.overload };
  const started = startXdpReader(program, memory.control, counters, data.reader, settings, report);
  report(started.status, started.links);
  return started;
}

function loadProgram(): XdpProgram | string {
  const realTimeFlag = existsSync(REAL_TIME_FILE) ? readFileSync(REAL_TIME_FILE, "utf8") : "";
  if (isRealTime(version(), realTimeFlag))
    return "real-time kernels (PREEMPT_RT) are not supported";

  const { maps = null } = data.memory;
  const native = loadNative();
  if (native.addon === null) return native.reason;
  if (maps === null) return "the table was not allocated for XDP";
  return loadXdp(native.addon, maps, data.memory, data.udpSizeMax, data.reader);
}

/**
 * Waits for a table that is not merely the saved one. With that, the new program would pass all
 * EDNS queries to the sockets, while the previous program still answers them.
 */
async function waitForLiveTable(): Promise<void> {
  const { control } = memory;
  const isLive = (): boolean =>
    currentRoot(control) !== 0 && Atomics.load(control, CONTROL_BLOCK_STALE_SINCE_SECS >> 2) === 0;
  const deadline = performance.now() + OVERLAP_MS_MAX;
  while (!isLive() && performance.now() < deadline) await pause(OVERLAP_POLL_MS);
}

function report(status: XdpStatus, links: readonly XdpLink[]): void {
  port.postMessage({ kind: "ready", status, links } satisfies XdpReport);
}
