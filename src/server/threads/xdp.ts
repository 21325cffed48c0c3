// SPDX-License-Identifier: Apache-2.0
/**
 * Manages the XDP program for the main thread: the memory that it can access, the thread that loads
 * it, and its log messages. If it cannot run, one log line has the reason, and the sockets serve
 * all queries.
 */
import { readFileSync } from "node:fs";
import { Worker } from "node:worker_threads";
import type { NodeConfig } from "../../config/node.ts";
import { createSeenMemory } from "../../dataplane/mapped.ts";
import type { Memory, SharedMemory } from "../../dataplane/memory.ts";
import type { LoadedNative } from "../../dataplane/native.ts";
import type { XdpAddresses, XdpData, XdpReport, XdpStatus } from "../../dataplane/threads.ts";
import { XDP_OUTCOME_WORDS } from "../../dataplane/xdp/program.ts";
import type { BoundAddress } from "../../system/address.ts";
import { parseCapabilities } from "../../system/capabilities.ts";
import { sizeHeap } from "../../system/heap.ts";
import { goOffline } from "../../table/publish.ts";
import type { Log } from "../../telemetry/log.ts";
import type { SupervisedThreads } from "../../threads/supervised-threads.ts";

/** What the program stands on. */
export interface XdpGround {
  /** Memories that it can see; none without it. */
  readonly seen: Partial<SharedMemory>;
  /** Why there can be none. */
  readonly refusal: string | null;
  /** Returns when every run that has begun is over. */
  readonly waitForRuns: () => void;
}

/** Prepares the ground, if the node wants the program. */
export function prepareXdp(
  { xdp, limits }: Pick<NodeConfig, "xdp" | "limits">,
  native: LoadedNative,
): XdpGround {
  const nothing = { seen: {}, refusal: null, waitForRuns: () => {} };
  if (xdp.interfaces.length === 0) return nothing;
  const { addon } = native;
  if (addon === null) return { ...nothing, refusal: native.reason };
  const missing = listMissingCapabilities(readFileSync("/proc/self/status", "latin1"));
  if (missing.length > 0) {
    const refusal = `the server lacks ${missing.join(", ")}; grant the permissions of docs/xdp.md`;
    return { ...nothing, refusal };
  }
  const seen = createSeenMemory(addon, limits.tableMiB);
  if (typeof seen === "string") return { ...nothing, refusal: seen };
  return { seen, refusal: null, waitForRuns: () => addon.waitForRuns() };
}

const CAPABILITIES = { CAP_BPF: 39, CAP_PERFMON: 38, CAP_NET_ADMIN: 12 };
const CAP_SYS_ADMIN = 21;

/** Linux would only say EPERM, or without CAP_PERFMON reject the program in the words of its verifier. */
export function listMissingCapabilities(processStatus: string): string[] {
  const effective = parseCapabilities(processStatus, "CapEff");
  if (effective.includes(CAP_SYS_ADMIN)) return [];
  return Object.entries(CAPABILITIES).flatMap(([name, bit]) =>
    effective.includes(bit) ? [] : [name],
  );
}

export interface XdpThread {
  /** Begins to load the program; the start does not wait for it. `reader` is its number among the readers. */
  start(reader: number, listen: readonly BoundAddress[]): void;
  /** The sockets have other addresses now. */
  setAddresses(listen: readonly BoundAddress[]): void;
  /** The control thread takes messages now. */
  controlIsUp(): void;
}

/** `sendStatus` sends to the control thread. */
export function createXdpThread(
  entry: URL,
  { xdp, udpPayloadSizeMax }: Pick<NodeConfig, "xdp" | "udpPayloadSizeMax">,
  memory: Memory,
  supervised: SupervisedThreads,
  log: Log,
  { refusal, waitForRuns }: XdpGround,
  sendStatus: (status: XdpStatus) => void,
): XdpThread {
  let addresses: readonly BoundAddress[] = [];
  let status: XdpStatus | null = null;
  // Kept here: a counter must not begin anew with the thread.
  const outcomes = new Float64Array(new SharedArrayBuffer(XDP_OUTCOME_WORDS * 8));
  const setStatus = (next: XdpStatus): void => {
    status = next;
    sendStatus(next);
    if (next.refusal !== null) log.error(`XDP is not used: ${next.refusal}`);
    for (const { name, refusal: why } of next.interfaces) {
      if (why === null) log.info({ interface: name, mode: next.mode }, "answering at XDP");
      else log.error(`XDP is not used on ${name}: ${why}`);
    }
  };
  return {
    start(reader, listen) {
      if (xdp.interfaces.length === 0) return;
      if (refusal !== null) return setStatus({ mode: xdp.mode, refusal, interfaces: [] });
      addresses = listen;
      const data: Omit<XdpData, "listen"> = {
        memory: memory.shared,
        reader,
        ...xdp,
        udpSizeMax: udpPayloadSizeMax,
        outcomes,
      };
      const thread = supervised.add(
        "xdp",
        () => {
          const worker = new Worker(entry, {
            workerData: { ...data, listen: addresses },
            name: "xdp",
            resourceLimits: sizeHeap("light"),
          });
          worker.on("message", (report: XdpReport) => {
            supervised.running(thread);
            setStatus(report.status);
          });
          return worker;
        },
        // Its links ended with it, its last run maybe not yet.
        () => {
          waitForRuns();
          goOffline(memory.control, reader);
        },
      );
      supervised.run(thread);
    },
    setAddresses(listen) {
      addresses = listen;
      supervised.threads
        .get("xdp")
        ?.postMessage({ kind: "addresses", listen } satisfies XdpAddresses);
    },
    controlIsUp() {
      if (status !== null) sendStatus(status);
    },
  };
}
