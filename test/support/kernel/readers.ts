// SPDX-License-Identifier: Apache-2.0
/** Data-plane threads for tests: what they are started with, and a reader without a thread. */

import { createAnswerer } from "../../../src/runtime/dataplane/answerer.ts";
import { counterBlock, type Memory } from "../../../src/runtime/dataplane/memory.ts";
import { createAdmissionTables } from "../../../src/runtime/dataplane/stream/admission.ts";
import { type ReaderData, TICKET_KEYS_SIZE } from "../../../src/runtime/dataplane/threads.ts";
import { PLAN_ROW_WORDS } from "../../../src/serving/table/plans.ts";
import type { Reader } from "../../../workers/boot.ts";

/** All in TypeScript, on no address, with limits of one; `rest` says otherwise. */
export function readerData(memory: Memory, rest: Partial<ReaderData> = {}): ReaderData {
  return {
    memory: memory.shared,
    reader: 0,
    listen: [],
    udpSizeMax: 1232,
    dataPlane: { kernel: "ts", pump: "dgram" },
    udp: {
      ...{ workers: 1, bufferOctets: 4 << 20, pin: false, spread: "hash" },
      ...{ busyPollMicros: 0, spinMicros: 0 },
    },
    tcp: {
      ...{ connectionsMax: 1, connectionsPerClientMax: 1, connectionsPerPrefixMax: 1 },
      ...{ prefixV4: 24, prefixV6: 48, idleMs: 1000, totalMs: 1000 },
      ...{ queuedOctetsMax: 1, inFlightMax: 1 },
    },
    admitted: { ...createAdmissionTables(5000, 1), thread: 0 },
    ticketKeys: crypto.getRandomValues(new Uint8Array(TICKET_KEYS_SIZE)),
    logsWarnings: false,
    streams: {
      ...{ tls: null, listenTls: [], listenHttps: [], httpsPath: "/dns-query" },
      ...{ listenProxy: [], proxyAllow: [] },
    },
    ...rest,
  };
}

/** A reader in this thread, as bootReader makes it in its own. */
export function readerHere(memory: Memory, rest: Partial<ReaderData> = {}): Reader {
  const data = readerData(memory, rest);
  const counters = counterBlock(data.memory, data.reader);
  const kernelMemory = {
    ...{ table: memory.table, plans: memory.plans, settings: memory.settings, counters },
    limits: memory.limits,
    forwarded: memory.forwarded,
    planRows: Math.floor(memory.plans.length / PLAN_ROW_WORDS),
  };
  const { udpSizeMax } = data;
  const answerer = createAnswerer(data.dataPlane.kernel, kernelMemory, { udpSizeMax });
  return { data, memory, answerer, counters };
}
