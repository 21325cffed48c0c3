// SPDX-License-Identifier: Apache-2.0
/**
 * Manages the XDP program, which answers queries in the Linux kernel: the memory that it can
 * access, the thread that loads it, and its log messages. If it cannot run, one log line has the
 * reason, and the sockets serve all queries. This runs in the main thread.
 */
import { readFileSync } from "node:fs";
import { Worker } from "node:worker_threads";
import type { BoundAddress } from "../../../base/system/address.ts";
import { parseCapabilities, XDP_CAPABILITY_NUMBERS } from "../../../base/system/capabilities.ts";
import { sizeHeap } from "../../../base/system/heap.ts";
import { createBpfMemory } from "../../../runtime/dataplane/mapped.ts";
import type { Memory, SharedMemory } from "../../../runtime/dataplane/memory.ts";
import type { LoadedNative } from "../../../runtime/dataplane/native.ts";
import type {
  XdpData,
  XdpOrder,
  XdpReport,
  XdpStatus,
} from "../../../runtime/dataplane/threads.ts";
import { XDP_OUTCOME_WORDS } from "../../../runtime/dataplane/xdp/program.ts";
import type { Log } from "../../../runtime/telemetry/log.ts";
import type {
  SupervisedThread,
  SupervisedThreads,
} from "../../../runtime/threads/supervised-threads.ts";
import { goOffline } from "../../../serving/table/publish.ts";
import type { NodeConfig } from "../../../state/config/node.ts";
import type { XdpLinks } from "./xdp-links.ts";

export interface XdpPrerequisites {
  /** The shared memories that the program can access; empty without XDP. */
  readonly seen: Partial<SharedMemory>;
  /** Why XDP cannot be used; null if it can, or is not configured. */
  readonly refusal: string | null;
  /** Returns when every running invocation of the program has finished. */
  readonly waitForRuns: () => void;
}

export function prepareXdp(
  { xdp, limits }: Pick<NodeConfig, "xdp" | "limits">,
  native: LoadedNative,
): XdpPrerequisites {
  const nothing = { seen: {}, refusal: null, waitForRuns: () => {} };
  if (xdp.interfaces.length === 0) return nothing;

  const { addon } = native;
  if (addon === null) return { ...nothing, refusal: native.reason };

  const missing = listMissingCapabilities(readFileSync("/proc/self/status", "latin1"));
  if (missing.length > 0) {
    const refusal = `the server lacks ${missing.join(", ")}; grant the permissions of docs/xdp.md`;
    return { ...nothing, refusal };
  }

  const seen = createBpfMemory(addon, limits.tableMiB, limits.xdpPlanMiB);
  if (typeof seen === "string") return { ...nothing, refusal: seen };
  return { seen, refusal: null, waitForRuns: () => addon.waitForRuns() };
}

const CAP_SYS_ADMIN = 21;

/**
 * Lists the capabilities that XDP needs and the process lacks, from the text of /proc/self/status.
 * CAP_SYS_ADMIN includes them all. This is checked first, because Linux would only report EPERM, or
 * without CAP_PERFMON an obscure error of its verifier.
 */
export function listMissingCapabilities(processStatus: string): string[] {
  const effective = parseCapabilities(processStatus, "CapEff");
  if (effective.includes(CAP_SYS_ADMIN)) return [];
  return Object.entries(XDP_CAPABILITY_NUMBERS).flatMap(([name, bit]) =>
    effective.includes(bit) ? [] : [name],
  );
}

export interface XdpThread {
  /**
   * Begins to load the program. `reader` is its number among the readers. Resolves when it is loaded, or
   * cannot be. Never rejects.
   */
  start(reader: number, listen: readonly BoundAddress[]): Promise<void>;
  /** Call it when the addresses of the sockets have changed. */
  setAddresses(listen: readonly BoundAddress[]): void;
  /** Puts the program of this server on each interface that lacks it, if it can. */
  retry(): void;
  /** Adds to the counters what the previous process has counted. */
  count(words: Float64Array): void;
  /** Call it when the control thread is ready for messages. */
  controlIsUp(): void;
}

/**
 * `links` are the attachments of a program to the interfaces. They outlive the thread, and may come
 * from a previous server. `sendStatus` sends to the control thread.
 */
export function createXdpThread(
  entry: URL,
  { xdp, udpPayloadSizeMax }: Pick<NodeConfig, "xdp" | "udpPayloadSizeMax">,
  memory: Memory,
  supervised: SupervisedThreads,
  log: Log,
  { refusal, waitForRuns }: XdpPrerequisites,
  links: XdpLinks,
  sendStatus: (status: XdpStatus) => void,
): XdpThread {
  const isPossible = xdp.interfaces.length > 0 && refusal === null;
  links.keepOnly(links.list().filter(({ mode }) => isPossible && mode === xdp.mode));

  let addresses: readonly BoundAddress[] = [];
  let status: XdpStatus | null = null;
  // The counters, of 8 octets each, are kept here, so that they survive a restart of the thread.
  const outcomes = new Float64Array(new SharedArrayBuffer(XDP_OUTCOME_WORDS * 8));
  const setStatus = (next: XdpStatus): void => {
    status = next;
    sendStatus(next);
    logStatus(log, next);
  };
  const send = (order: XdpOrder): void => supervised.threads.get("xdp")?.postMessage(order);

  const startWorker = (reader: number, onReady: () => void): Worker => {
    const workerData: XdpData = {
      ...xdp,
      memory: memory.shared,
      reader,
      udpSizeMax: udpPayloadSizeMax,
      outcomes,
      listen: addresses,
      links: links.list(),
    };
    const options = { workerData, name: "xdp", resourceLimits: sizeHeap("light") };
    return new Worker(entry, options).on("message", (report: XdpReport) => {
      if (report.kind !== "ready") return;
      links.keepOnly(report.links);
      onReady();
      setStatus(report.status);
    });
  };

  return {
    async start(reader, listen) {
      if (xdp.interfaces.length === 0) return;
      if (refusal !== null) return setStatus({ mode: xdp.mode, refusal, interfaces: [] });

      addresses = listen;
      const thread: SupervisedThread = supervised.add(
        "xdp",
        () => startWorker(reader, () => supervised.running(thread)),
        // The program's last run may still read the table, so the reader goes offline only after it
        // (R2 of reader.ts).
        () => {
          waitForRuns();
          goOffline(memory.control, reader);
        },
      );
      const worker = supervised.run(thread);
      await new Promise((resolve) => worker.once("message", resolve).once("exit", resolve));
    },
    setAddresses(listen) {
      addresses = listen;
      send({ kind: "addresses", listen });
    },
    retry: () => send({ kind: "retry" }),
    count: (words) => send({ kind: "count", words }),
    controlIsUp() {
      if (status !== null) sendStatus(status);
    },
  };
}

function logStatus(log: Log, { refusal, interfaces, mode }: XdpStatus): void {
  if (refusal !== null) log.error(`XDP is not used: ${refusal}`);
  for (const { name, refusal: why } of interfaces) {
    if (why === null) log.info({ interface: name, mode }, "answering at XDP");
    else log.error(`XDP is not used on ${name}: ${why}`);
  }
}
