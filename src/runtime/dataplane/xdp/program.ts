// SPDX-License-Identifier: Apache-2.0
/**
 * The TypeScript interface to the XDP program. Arguments for the addon are checked here, because
 * here an error can be explained.
 *
 * Other side: native/src/addon/xdp_handle.cc. The program itself: native/xdp/answer.cc.
 */
import { getSystemErrorName } from "node:util";
import { assert } from "../../../base/common/assert.ts";
import { POLICY_TALLIES_AT } from "../../../base/layout/gen/counters.ts";
import { UDP_PLAIN_SIZE_MAX } from "../../../base/layout/limits.ts";
import { XDP_TABLE_MIB } from "../../../state/config/node/section.ts";
import type { MemoryMaps } from "../memory.ts";
import type { NativeAddon } from "../native.ts";
import type { AskNetlink } from "./netlink.ts";

/** Outcomes are counted by interface: for each so many words, in the order of its counters. */
export const XDP_OUTCOMES = 16;
/** Of all interfaces that there can be. */
export const XDP_OUTCOME_WORDS = 16 * XDP_OUTCOMES;
/** Bytes of key and value, as native/src/xdp_maps.hh has them. */
const ENTRY_SIZES = { doors: [32, 8], routes: [24, 48] } as const;

/** What the program made of a frame. */
export interface RunResult {
  /** An answer, nothing, or the frame as it was, for the system. */
  readonly action: "answer" | "drop" | "pass";
  /** Octets of the frame afterwards. */
  readonly size: number;
  readonly nanoseconds: number;
}

export interface RunOptions {
  readonly repeat?: number;
  /** What the chance of this packet is made of. */
  readonly chance?: number;
  /** Lets the clock stand there; 0 lets it go. */
  readonly clockMs?: number;
}

const ACTIONS = { 1: "drop", 2: "pass", 3: "answer" } as const;

export interface XdpProgram {
  /** Instructions that the verifier walked. */
  readonly walked: number;
  /** Deletes the entry if there is no value. */
  changeEntry(map: "doors" | "routes", key: Uint8Array, value: Uint8Array | null): void;
  readonly askNetlink: AskNetlink;
  /** Whether an interface, a neighbour, a route or a rule has changed since the last call. */
  hasNetworkChanged(): boolean;
  /** The descriptor of a new link, which the caller owns, or the name of the error. */
  attach(interfaceIndex: number, mode: "native" | "generic"): number | string;
  /** Takes the place of the program of a link. Null, or the name of the error. */
  enterLink(link: number): string | null;
  /** Frees the interface of a link, whoever else has the link open. */
  detachLink(link: number): void;
  /** It passes every query on after this time, or when this thread ends. */
  renewLease(ms: number): void;
  /** The lease outlasts this thread. Nobody may reuse memory of the table afterwards. */
  leave(): void;
  /** Adds what was counted since the last call to the block of a reader, and by interface. */
  addCounters(counters: Float64Array, outcomes: Float64Array): void;
  /** Queries that the busiest processor has answered or passed since the last call. */
  takeBusiest(): number;
  /** Sets the time, for cookies; must be called regularly. */
  setTime(unixSecs: number): void;
  /** Returns when every run that has begun is over. */
  waitForRuns(): void;
  /** For tests and measurements: runs it on a frame, without any interface. */
  run(frame: Uint8Array, out: Uint8Array, options?: RunOptions): RunResult;
  /** Steps of picker `wrr` for a plan row. */
  cursor(row: number): number;
}

/**
 * Whether one run may begin while another is halfway on the same processor: they share its memory. `version`
 * is the text of `uname -v`. `flag` is /sys/kernel/realtime, which only patched kernels have.
 */
export function isRealTime(version: string, flag: string): boolean {
  return /\bPREEMPT[_ ]RT\b/.test(version) || flag.trim() === "1";
}

/**
 * Loads the program over these memories; takes a second or more. Gives why not, if it cannot. `worker` is
 * the number that an identity tells.
 */
export function loadXdp(
  addon: NativeAddon,
  maps: MemoryMaps,
  tableOctets: number,
  answerSizeMax: number,
  worker = 0,
): XdpProgram | string {
  // As the map is (native/src/addon/xdp_program.cc): an offset is bounded by one `and`.
  const reach = 2 ** Math.ceil(Math.log2(tableOctets));
  assert(reach <= XDP_TABLE_MIB.max * 1024 * 1024, "the system lets a program reach so far");
  assert(answerSizeMax >= UDP_PLAIN_SIZE_MAX, "512 octets may always be sent");
  const handle = new addon.Xdp();
  const { table, plans, control, settings, limits, overload } = maps;
  const refusal = handle.load(
    ...([table, plans, control, settings, limits, overload, reach, answerSizeMax, worker] as const),
  );
  if (refusal !== "") {
    const last = handle.log().trim().split("\n").slice(-2).join("; ");
    return last === "" ? refusal : `${refusal}: ${last}`;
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
    attach(interfaceIndex, mode) {
      const given = handle.attach(interfaceIndex, mode === "native");
      return given >= 0 ? given : getSystemErrorName(given);
    },
    enterLink(link) {
      const error = handle.enterLink(link);
      return error === 0 ? null : getSystemErrorName(-error);
    },
    detachLink: (link) => void addon.detachLink(link),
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
