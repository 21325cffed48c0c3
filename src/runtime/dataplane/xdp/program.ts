// SPDX-License-Identifier: Apache-2.0
/**
 * Loads the XDP program, which answers queries inside the Linux kernel, and wraps the addon's
 * functions that control it. Their arguments are checked here, because here an error can be
 * explained.
 *
 * Other side: native/src/addon/xdp_handle.cc. The program itself: native/xdp/answer.cc.
 */
import { getSystemErrorName } from "node:util";
import { assert } from "../../../base/common/assert.ts";
import { POLICY_TALLIES_AT } from "../../../base/layout/gen/counters.ts";
import { UDP_PLAIN_SIZE_MAX } from "../../../base/layout/limits.ts";
import { XDP_PLAN_MIB, XDP_TABLE_MIB } from "../../../state/config/node/section.ts";
import type { MemoryMaps, SharedMemory } from "../memory.ts";
import type { NativeAddon } from "../native-addon.ts";
import type { XdpLink } from "../threads.ts";
import { linkFromNative, linkToNative } from "./dispatcher.ts";
import type { AskNetlink } from "./netlink.ts";

/** Words of outcome counters for each interface. */
export const XDP_OUTCOMES = 16;
/** The same for the largest number of interfaces, 16. */
export const XDP_OUTCOME_WORDS = 16 * XDP_OUTCOMES;
/** Bytes of key and value, as native/src/xdp_maps.hh has them. */
const ENTRY_SIZES = { doors: [32, 8], routes: [24, 48] } as const;

/** The result of a test run on one frame. */
export interface RunResult {
  /** The program has answered, dropped the frame, or passed it unchanged to the network stack. */
  readonly action: "answer" | "drop" | "pass";
  /** Octets of the frame afterwards. */
  readonly size: number;
  readonly nanoseconds: number;
}

export interface RunOptions {
  /** How often to run the program on the frame. */
  readonly repeat?: number;
  /** Seed for the random choices of this packet. */
  readonly chance?: number;
  /** Freezes the clock at this time; 0 uses the real clock. */
  readonly clockMs?: number;
}

/** Linux's numbers for XDP_DROP, XDP_PASS and XDP_TX. */
const ACTIONS = { 1: "drop", 2: "pass", 3: "answer" } as const;

export interface XdpProgram {
  /** Number of instructions that the BPF verifier processed. */
  readonly walked: number;
  /** Sets an entry of a BPF map (doors.ts), or deletes it if `value` is null. */
  changeEntry(map: "doors" | "routes", key: Uint8Array, value: Uint8Array | null): void;
  readonly askNetlink: AskNetlink;
  /** Whether an interface, a neighbour, a route or a rule has changed since the last call. */
  hasNetworkChanged(): boolean;
  /**
   * Creates a link, the object that attaches a program to an interface. Returns the link, whose
   * descriptors the caller owns, or the name of the error.
   */
  attach(interfaceIndex: number, mode: XdpLink["mode"]): XdpLink | string;
  /**
   * Makes an existing link call this program. Returns the link, which may have a new dispatcher, or
   * the name of the error.
   */
  enterLink(link: XdpLink): XdpLink | string;
  /** Detaches a link from its interface, even if other processes have it open. */
  detachLink(link: XdpLink): void;
  /**
   * Lets the program answer for `ms` more. After that, or when this thread ends, it passes every
   * query to the sockets.
   */
  renewLease(ms: number): void;
  /** Lets the lease outlast this thread. Table memory must not be reused afterwards. */
  leave(): void;
  /**
   * Adds the counts since the last call to a reader's counter block, and to the outcomes by
   * interface.
   */
  addCounters(counters: Float64Array, outcomes: Float64Array): void;
  /** Queries that the busiest processor has answered or passed since the last call. */
  takeBusiest(): number;
  /** Sets the time, for cookies; must be called regularly. */
  setTime(unixSecs: number): void;
  /** Blocks until all running invocations of the program have ended. */
  waitForRuns(): void;
  /** For tests and measurements: runs it on a frame, without any interface. */
  run(frame: Uint8Array, out: Uint8Array, options?: RunOptions): RunResult;
  /** Position of the weighted round robin (`wrr`) for a plan row. */
  cursor(row: number): number;
}

/**
 * Detects a real-time kernel. There one run of the program can preempt another on the same
 * processor, although they share memory. `version` is the output of `uname -v`. `flag` is the
 * content of /sys/kernel/realtime, which only patched kernels have.
 */
export function isRealTime(version: string, flag: string): boolean {
  return /\bPREEMPT[_ ]RT\b/.test(version) || flag.trim() === "1";
}

/**
 * Loads the program on these maps, which takes a second or more. Returns a message on failure.
 * `worker` is the number that appears in the server's identity.
 */
export function loadXdp(
  addon: NativeAddon,
  maps: MemoryMaps,
  sizes: Pick<SharedMemory, "table" | "plans">,
  answerSizeMax: number,
  worker = 0,
): XdpProgram | string {
  const [tableSize, plansSize] = [sizes.table.byteLength, sizes.plans.byteLength];
  assert(tableSize <= XDP_TABLE_MIB.max * 2 ** 20, "the system lets a program reach so far");
  assert(plansSize <= XDP_PLAN_MIB.max * 2 ** 20, "the program reaches all plans");
  assert(answerSizeMax >= UDP_PLAIN_SIZE_MAX, "512 octets may always be sent");

  const handle = new addon.Xdp();
  const { table, plans, control, settings, limits, overload } = maps;
  const refusal = handle.load(
    ...([
      table,
      plans,
      control,
      settings,
      limits,
      overload,
      tableSize,
      plansSize,
      answerSizeMax,
      worker,
    ] as const),
  );
  if (refusal !== "") {
    const logTail = handle.log().trim().split("\n").slice(-2).join("; ");
    return logTail === "" ? refusal : `${refusal}: ${logTail}`;
  }

  return {
    walked: Number(/processed (\d+) insns/.exec(handle.log())?.[1] ?? 0),
    changeEntry(map, key, value) {
      const [keySize, valueSize] = ENTRY_SIZES[map];
      assert(key.length === keySize, "the key is whole");
      assert(value === null || value.length === valueSize, "the value is whole");
      const error = handle.changeEntry(map === "routes", key, value);
      if (error !== 0) throw new Error(`cannot change a BPF map: ${getSystemErrorName(-error)}`);
    },
    askNetlink: (...request) => handle.askNetlink(...request),
    hasNetworkChanged: () => handle.hasNetworkChanged(),
    attach: (interfaceIndex, mode) =>
      linkFromNative({ interfaceIndex, mode }, handle.attach(interfaceIndex, mode === "native")),
    enterLink: (link) => linkFromNative(link, handle.enterLink(...linkToNative(link))),
    detachLink: (link) => void addon.detachLink(...linkToNative(link)),
    renewLease: (ms) => handle.renewLease(ms),
    leave: () => handle.leave(),
    addCounters(counters, outcomes) {
      assert(counters.length >= POLICY_TALLIES_AT, "the counters are a whole block");
      assert(outcomes.length >= XDP_OUTCOME_WORDS, "there is a place for every interface");
      handle.addCounters(counters, outcomes);
    },
    takeBusiest: () => handle.takeBusiest(),
    setTime: (unixSecs) => handle.setTime(unixSecs >>> 0),
    waitForRuns() {
      const error = addon.waitForRuns();
      assert(error === 0, "what the system could do at the start, it can do now");
    },
    run(frame, out, { repeat = 1, chance = 0, clockMs = 0 } = {}) {
      const result = handle.run(frame, out, repeat, chance, clockMs);
      if (typeof result === "number") throw new Error(getSystemErrorName(-result));
      const [action, size, nanoseconds] = result;
      assert(action === 1 || action === 2 || action === 3, "the program never aborts");
      return { action: ACTIONS[action], size, nanoseconds };
    },
    cursor: (row) => handle.cursor(row),
  };
}
