// SPDX-License-Identifier: Apache-2.0
/**
 * Loads the program at XDP and represents it among the readers of the table. The program itself
 * (src/dataplane/xdp) runs in the Linux kernel.
 *
 * It needs a thread of its own, because the system takes a second or more to verify the program.
 * When this thread ends, the program is removed, and the sockets get all queries.
 */
import { readFileSync } from "node:fs";
import { parentPort, workerData } from "node:worker_threads";
import { counterBlock, mapMemory } from "../../src/dataplane/memory.ts";
import { loadNative } from "../../src/dataplane/native.ts";
import type { XdpAddresses, XdpData, XdpReport, XdpStatus } from "../../src/dataplane/threads.ts";
import { loadXdp, type XdpProgram } from "../../src/dataplane/xdp/program.ts";
import { startXdpReader, type XdpReader } from "../../src/dataplane/xdp/reader.ts";
import { guardThread } from "../../src/telemetry/guard.ts";

guardThread("xdp");
const port = parentPort!;
const data = workerData as XdpData;
const memory = mapMemory(data.memory);

const { reader, status } = start();
report(status);
port.on("message", async (order: XdpAddresses | { readonly kind: "stop" }) => {
  if (order.kind === "addresses") return reader?.setAddresses(order.listen);
  await reader?.close();
  port.close();
});

function start(): { reader: XdpReader | null; status: XdpStatus } {
  const program = load();
  if (typeof program === "string") {
    return { reader: null, status: { mode: data.mode, refusal: program, interfaces: [] } };
  }
  const counters = counterBlock(data.memory, data.reader);
  const settings = { ...data, overload: memory.overload };
  const reader = startXdpReader(program, memory.control, counters, data.reader, settings, report);
  return { reader, status: reader.status };
}

function load(): XdpProgram | string {
  if (isRealTime()) return "real-time kernels (PREEMPT_RT) are not supported";
  const { maps = null, table } = data.memory;
  const native = loadNative();
  if (native.addon === null) return native.reason;
  if (maps === null) return "the table was not allocated for XDP";
  return loadXdp(native.addon, maps, table.byteLength, data.udpSizeMax, data.reader);
}

function report(status: XdpStatus): void {
  port.postMessage({ kind: "ready", status } satisfies XdpReport);
}

/** Whether one run may begin while another is halfway on the same processor: they share its memory. */
function isRealTime(): boolean {
  try {
    return readFileSync("/sys/kernel/realtime", "utf8").trim() === "1";
  } catch {
    return false;
  }
}
