// SPDX-License-Identifier: Apache-2.0
/**
 * The program at XDP over the memories of a world, and the native kernel beside it: what the one
 * answers, the other must say, too. No interface is touched: the system runs the program on octets.
 */
import { closeSync } from "node:fs";
import { mixHash } from "../../../src/base/common/hash.ts";
import { counters as counterRows } from "../../../src/base/layout/counters.ts";
import { COUNTER_BLOCK_WORDS, POLICY_TALLIES_AT } from "../../../src/base/layout/gen/counters.ts";
import * as slot from "../../../src/base/layout/gen/slab.ts";
import { UDP_SIZE_MAX } from "../../../src/base/layout/limits.ts";
import { createBpfMemory } from "../../../src/runtime/dataplane/mapped.ts";
import {
  countPlanMemoryRows,
  createMemory,
  type Memory,
  type MemoryMaps,
} from "../../../src/runtime/dataplane/memory.ts";
import type { NativeAddon } from "../../../src/runtime/dataplane/native-addon.ts";
import {
  createNativeKernel,
  type NativeKernel,
} from "../../../src/runtime/dataplane/native-kernel.ts";
import { type DoorSettings, planDoors } from "../../../src/runtime/dataplane/xdp/doors.ts";
import { DoorMaps } from "../../../src/runtime/dataplane/xdp/entries.ts";
import type { Network } from "../../../src/runtime/dataplane/xdp/network.ts";
import {
  loadXdp,
  XDP_OUTCOME_WORDS,
  XDP_OUTCOMES,
  type XdpProgram,
} from "../../../src/runtime/dataplane/xdp/program.ts";
import { currentRoot } from "../../../src/serving/table/publish.ts";
import { type TableViews, tableViews } from "../../../src/serving/table/reader.ts";
import { queryFrame, readFrame } from "./frames.ts";
import { Difference } from "./parity.ts";
import { DOOR_SETTINGS, NETWORK, TAGS } from "./xdp-network.ts";

/** The memories stay for as long as somebody holds them. */
export function closeMaps(maps: MemoryMaps): void {
  for (const map of Object.values(maps)) closeSync(map);
}

const TABLE_MIB = 16;
/** UNIX time of all questions. */
export const NOW = 0x6a00_0000;
const TEST_PLACE = DOOR_SETTINGS.interfaces.indexOf("eth0");
const ANSWER_SIZE_MAX = 1232;
/** Counters of a reader, and answers by zone, policy and POP of a test. */
const WORDS = POLICY_TALLIES_AT + 32_768;

export interface XdpWorld {
  readonly memory: Memory;
  readonly program: XdpProgram;
  readonly kernel: NativeKernel;
  /** Of the program, as far as they were fetched, and of the native kernel. */
  readonly counters: Float64Array;
  readonly kernelCounters: Float64Array;
  /** Of the program, by interface. */
  readonly outcomes: Float64Array;
  /** Buckets of the native kernel, which has its own. */
  readonly limits: Int32Array;
  readonly slab: TableViews;
  asked: number;
  answered: number;
  /** The message of the program's last answer. */
  lastAnswer: Uint8Array;
  /** Gives the machine other parts than those of NETWORK. */
  setNetwork(network?: Partial<Network>, settings?: Partial<DoorSettings>): void;
  close(): void;
}

/** Memories that a program sees, or why there are none here: rights, or the system. */
export function seenMemory(
  addon: NativeAddon,
  planMiB?: number,
): { memory: Memory; maps: MemoryMaps } | string {
  const seen = createBpfMemory(addon, TABLE_MIB, planMiB);
  if (typeof seen === "string") return seen;
  return { memory: createMemory(TABLE_MIB, seen), maps: seen.maps! };
}

/** Why the program cannot be tried here; false if it can. */
export function xdpReason(addon: NativeAddon | null, reason: string | false): string | false {
  if (addon === null) return reason || "there is no addon";
  const seen = seenMemory(addon);
  if (typeof seen === "string") return seen;
  const program = loadXdp(addon, seen.maps, seen.memory.shared, ANSWER_SIZE_MAX);
  closeMaps(seen.maps);
  // What the verifier refuses is a failure of the tests that follow.
  return typeof program === "string" && /not permitted/.test(program) ? program : false;
}

/** Loads the program over the memories that `build` fills. */
export function openXdpWorld(
  addon: NativeAddon,
  build: (memory: Memory) => unknown,
  planMiB?: number,
): XdpWorld {
  const seen = seenMemory(addon, planMiB);
  if (typeof seen === "string") throw new Error(seen);
  const { memory, maps } = seen;
  build(memory);
  const program = loadXdp(addon, maps, memory.shared, ANSWER_SIZE_MAX);
  if (typeof program === "string") throw new Error(program);
  const doors = new DoorMaps(program);
  const setNetwork: XdpWorld["setNetwork"] = (network, settings) =>
    doors.write(planDoors({ ...NETWORK, ...network }, { ...DOOR_SETTINGS, ...settings }));
  setNetwork();
  program.setTime(NOW);
  const kernelCounters = new Float64Array(WORDS);
  const { table, plans, settings } = memory;
  const limits = new Int32Array(memory.limits.length);
  const planRows = countPlanMemoryRows(plans.buffer);
  const kernel = createNativeKernel(
    addon,
    { table, plans, settings, limits, counters: kernelCounters, planRows },
    { udpSizeMax: ANSWER_SIZE_MAX },
  );
  return {
    ...{ memory, program, kernel, limits, kernelCounters, counters: new Float64Array(WORDS) },
    setNetwork,
    outcomes: new Float64Array(XDP_OUTCOME_WORDS),
    ...{ slab: tableViews(new ArrayBuffer(slot.PACKET_SLOT_SIZE + UDP_SIZE_MAX)) },
    ...{ asked: 0, answered: 0, lastAnswer: new Uint8Array(0), close: () => closeMaps(maps) },
  };
}

const hex = (octets: Uint8Array): string => Buffer.from(octets).toString("hex");
const same = (a: Uint8Array, b: Uint8Array): boolean => Buffer.compare(a, b) === 0;

/**
 * Has the program answer a query, and the native kernel if it did. Gives whether it did; throws a
 * Difference if they disagree, or if a frame that was passed has changed. The frames take the VLANs in turn.
 */
export function askXdp(
  world: XdpWorld,
  client: Uint8Array,
  message: Uint8Array,
  chance: number,
  clockMs = 1000,
): boolean {
  const frame = queryFrame(client, message, { tag: TAGS[world.asked % TAGS.length]! });
  const out = new Uint8Array(2048);
  const { action, size } = world.program.run(frame, out, { chance, clockMs });
  world.asked += 1;
  if (action === "drop") {
    const answer = askKernel(world, client, message, chance, clockMs);
    if (answer.length === 0) return true;
    throw new Difference(`dropped at XDP, and answered: ${hex(message)}`);
  }
  if (action === "pass") {
    if (same(out.subarray(0, size), frame)) return false;
    throw new Difference(`a frame that was passed has changed: ${hex(frame)}`);
  }
  world.answered += 1;
  const said = readFrame(out.subarray(0, size));
  world.lastAnswer = said.message;
  const back = { ...said, message: new Uint8Array(0) };
  const asked = readFrame(frame);
  if (
    !same(back.from, asked.to) ||
    !same(back.to, asked.from) ||
    back.tag !== asked.tag ||
    back.fromPort !== asked.toPort ||
    back.toPort !== asked.fromPort ||
    back.fromStation.join() !== asked.toStation.join() ||
    back.toStation.join() !== asked.fromStation.join()
  ) {
    throw new Difference(`the answer does not go back: ${hex(out.subarray(0, size))}`);
  }
  const expected = askKernel(world, client, message, chance, clockMs);
  if (same(said.message, expected)) return true;
  const lines = [`asked  ${hex(message)}`, `client ${hex(client)}, chance ${chance}`];
  throw new Difference(
    [...lines, `XDP    ${hex(said.message)}`, `native ${hex(expected)}`].join("\n"),
  );
}

function askKernel(
  { kernel, slab, memory }: XdpWorld,
  client: Uint8Array,
  message: Uint8Array,
  chance: number,
  clockMs: number,
): Uint8Array {
  slab.u8.fill(0, 0, slot.PACKET_SLOT_SIZE);
  slab.u8.set(client, slot.PACKET_SLOT_CLIENT);
  slab.u8[slot.PACKET_SLOT_FAMILY] = client.length === 4 ? 4 : 6;
  slab.u32[slot.PACKET_SLOT_RANDOM >> 2] = mixHash(chance) >>> 0;
  slab.u32[slot.PACKET_SLOT_NOW_MS >> 2] = clockMs;
  slab.u32[slot.PACKET_SLOT_UNIX_SECS >> 2] = NOW;
  slab.u32[slot.PACKET_SLOT_SIZE_IN >> 2] = message.length;
  slab.u32[slot.PACKET_SLOT_ROOM >> 2] = UDP_SIZE_MAX;
  slab.u8.set(message, slot.PACKET_SLOT_SIZE);
  kernel.answerBatch(currentRoot(memory.control), slab.u8, 0, slab.u8.length, 1);
  const size = slab.u32[slot.PACKET_SLOT_SIZE_OUT >> 2]!;
  return slab.u8.slice(slot.PACKET_SLOT_SIZE, slot.PACKET_SLOT_SIZE + size);
}

const names = Object.keys(counterRows);

/** Compares counters and cursors: each query is counted once, by whoever answered it. */
export function compareXdpCounters(world: XdpWorld, rows: readonly number[]): void {
  const { program, counters, kernel, kernelCounters, answered, limits, memory, outcomes } = world;
  program.addCounters(counters, outcomes);
  for (let i = 0; i < counters.length; i += 1) {
    const name = names[i] ?? `tally ${i - COUNTER_BLOCK_WORDS}`;
    if (name.startsWith("xdp")) continue;
    if (counters[i] === kernelCounters[i]) continue;
    throw new Difference(`${name}: XDP ${counters[i]}, native ${kernelCounters[i]}`);
  }
  if (counters[names.indexOf("xdpAnswers")] !== answered) {
    throw new Difference(`${answered} answers were not all counted`);
  }
  if (outcomes[TEST_PLACE * XDP_OUTCOMES] !== answered) {
    throw new Difference("answers were not counted for their interface");
  }
  if (!limits.every((word, i) => word === memory.limits[i])) {
    throw new Difference("the buckets of the rate limiter differ");
  }
  for (const row of rows) {
    if (program.cursor(row) !== kernel.cursors[row]) {
      throw new Difference(`row ${row}: XDP is at step ${program.cursor(row)}`);
    }
  }
}
