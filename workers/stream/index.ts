// SPDX-License-Identifier: Apache-2.0
/**
 * Thread stream-M: DNS over TCP (RFC 7766), TLS (RFC 7858) and HTTPS (RFC 8484), also behind load
 * balancers that send the address of the client.
 *
 * Every message goes through the same kernel (the code that answers a query) as a datagram; only
 * the size limit differs. The "slow path" is the transfer thread, for requests such as transfers
 * and UPDATE.
 *
 *   accept ─► connections: within limits? ─► (PROXY header) ─► (TLS) ─► frames or HTTP ─► kernel
 *                                                                            └─► slow path
 *
 * With the addon, connections begin in the native pump, its C++ loop, and most of them never leave
 * it (native.ts).
 */
import { parentPort } from "node:worker_threads";
import { addressText } from "../../src/base/common/address.ts";
import { HISTOGRAM_ANSWER_TIME } from "../../src/base/layout/gen/counters.ts";
import { READER_STATE_STOPPED } from "../../src/base/layout/gen/enums.ts";
import { collectAfterStart } from "../../src/base/system/garbage.ts";
import { nameSize, nameToText } from "../../src/dns/protocol/names.ts";
import { addDurations } from "../../src/runtime/dataplane/durations.ts";
import { loadNative } from "../../src/runtime/dataplane/native.ts";
import {
  createSettingsMirror,
  type SettingsMirror,
} from "../../src/runtime/dataplane/settings-mirror.ts";
import { createSlowLink, SLOW_WAITING_MAX } from "../../src/runtime/dataplane/slow-link.ts";
import { clearAdmitted, createAdmission } from "../../src/runtime/dataplane/stream/admission.ts";
import { createSendQueues } from "../../src/runtime/dataplane/stream/send-queue.ts";
import { createStreamTime } from "../../src/runtime/dataplane/stream/time.ts";
import type { ReaderOrder } from "../../src/runtime/dataplane/threads.ts";
import { guardThread } from "../../src/runtime/telemetry/guard.ts";
import { logLine, writeStderr } from "../../src/runtime/telemetry/stderr.ts";
import { addCounts, askForTransfer, bootReader, setReaderState } from "../boot.ts";
import { createAcceptors } from "./accept.ts";
import { createStreamAnswerer } from "./answer.ts";
import { createConnections } from "./connections.ts";
import type { DnsContext } from "./dns.ts";
import { createListeners } from "./listeners.ts";
import { openPump } from "./native.ts";
import type { Connection } from "./tracked-connection.ts";

/**
 * The time that clients have to read their last answers at a stop. The main thread waits for 5
 * seconds.
 */
const STOP_MS_MAX = 3000;

guardThread("stream");
/** This thread's own copy of the settings, into which it writes its current idle timeout. */
let mirror: SettingsMirror | null = null;
const reader = await bootReader(({ settings }) => {
  mirror = createSettingsMirror(settings);
  return mirror.words;
});
const context: DnsContext = createContext();
const acceptors = createAcceptors(context, reader.data.streams, reader.data.ticketKeys);
const listeners = createListeners(reader, context, acceptors);

parentPort?.on("message", (order: ReaderOrder) => {
  if (order.kind === "slow") context.slow.connect(order.port);
  if (order.kind === "listen") listeners.follow(order.listen, order.streams);
  if (order.kind === "tls") reloadTls(order.ticketKeys);
  if (order.kind === "count") addCounts(reader, order.words);
  if (order.kind === "drain") void drain(order.ms, order.finishMs);
  if (order.kind === "stop") void stop(STOP_MS_MAX);
});
await listeners.open();
collectAfterStart();

/** Creates the parts that all connections of the thread share. */
function createContext(): DnsContext {
  const { counters, data, memory } = reader;
  const limits = data.tcp;
  // Forget the connections that an earlier thread in this place had counted.
  clearAdmitted(data.admitted);
  const count = (counter: number): void => {
    counters[counter] = counters[counter]! + 1;
  };
  const answered = (answers: number, since: number): void =>
    addDurations(counters, HISTOGRAM_ANSWER_TIME, performance.now() - since, answers);

  const slow = createSlowLink(SLOW_WAITING_MAX, askForTransfer);
  // Clients that may transfer zones have a connection limit of their own.
  const secondaries = {
    networks: () => slow.secondaries,
    connectionsMax: limits.connectionsMax / 2,
  };

  // The EDNS keepalive timeout is in units of 100 ms (RFC 7828 §3.1). It follows the idle timeout,
  // which shrinks under load.
  const updateKeepalive = (): void =>
    mirror?.follow(Math.min(0xffff, Math.floor(connections.idleMs() / 100)));
  const answerer = createStreamAnswerer(reader, updateKeepalive);
  const pump = openPump(reader, {
    answerer,
    follow: updateKeepalive,
    secondaries,
    context: () => context,
    acceptors: () => acceptors,
  });

  const connections = createConnections({
    limits,
    count,
    pump,
    now: () => performance.now(),
    /** The pump, if there is one, counts the connections of each client for the whole thread. */
    admission: pump ?? createAdmission(limits, data.admitted, secondaries),
    sendQueues: createSendQueues(loadNative().addon?.StreamPump.unacknowledged),
    onTransferReset,
  });
  const time = createStreamTime(memory.settings, memory.limits, counters);
  return { answerer, connections, pump, slow, time, limits, count, answered };
}

/**
 * Logs an aborted transfer. `transfer` is the start of its question, which begins with the zone's
 * name.
 */
function onTransferReset({ client, family, transfer }: Connection, reason: string): void {
  if (!reader.data.logsWarnings) return;
  const zone = nameToText(transfer!.subarray(0, nameSize(transfer!, 0, transfer!.length)));
  const fields = { zone, client: addressText(client.subarray(0, family === 4 ? 4 : 16)), reason };
  writeStderr(logLine("warn", fields, "transfer aborted"));
}

function reloadTls(ticketKeys: Uint8Array): void {
  const report = acceptors.reloadTls(ticketKeys);
  if (report !== null) parentPort?.postMessage(report);
}

/**
 * Takes no more connections. Those that are in use may go on for `ms`, and then get `finishMs` to
 * read their last answers.
 */
async function drain(ms: number, finishMs: number): Promise<void> {
  listeners.close();
  await context.connections.drain(ms);
  await stop(finishMs);
}

async function stop(finishMs: number): Promise<void> {
  listeners.close();
  await context.connections.close(finishMs);
  context.slow.close();
  setReaderState(reader, READER_STATE_STOPPED);
  parentPort?.close();
}
