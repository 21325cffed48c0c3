// SPDX-License-Identifier: Apache-2.0
/**
 * Wraps the C++ kernel, which answers batches of queries. It is the twin of src/serving/answer, and
 * is called in the same way.
 *
 * Arguments are checked here and not in C++, because here an error can be explained. The content of
 * slots is checked in C++, because it changes with every packet: a slot whose size exceeds the slab
 * is skipped.
 *
 * Invariants
 *   N1  The same memories and the same slab give the same octets, counters and cursors as
 *       answerBatch of src/serving/answer/kernel.ts. test/parity checks this.
 *   N2  The memories live as long as the kernel, which allocates nothing after it is created.
 *
 * Other side: native/src/addon/kernel_handle.cc.
 */

import { assert } from "../../base/common/assert.ts";
import { COUNTER_BLOCK_WORDS } from "../../base/layout/gen/counters.ts";
import { SETTINGS_SIZE } from "../../base/layout/gen/settings.ts";
import { PACKET_SLOT_SIZE } from "../../base/layout/gen/slab.ts";
import { PLAN_ROWS_MAX, SEGMENT_ALIGN, UDP_PLAIN_SIZE_MAX } from "../../base/layout/limits.ts";
import { LIMIT_MEMORY_WORDS } from "../../serving/answer/limit.ts";
import { type KernelMemory, type KernelOptions, STAGES } from "../../serving/answer/scratch.ts";
import { PLAN_ROW_WORDS } from "../../serving/table/plans.ts";
import type { NativeAddon, NativeKernelHandle } from "./native-addon.ts";

/** A kernel in C++. It belongs to the thread that made it. */
export interface NativeKernel {
  /** Position of the weighted round robin (`wrr`) for each plan row, like Kernel.cursors. */
  readonly cursors: Uint32Array;
  /** The addon's object, which a native pump calls directly. */
  readonly handle: NativeKernelHandle;
  /**
   * Answers `count` slots of `slab`, the first at `first`, from the table at `root`; 0 refuses
   * everything. Offsets are octets, multiples of 4. Slots with sizeOut 0 send nothing.
   */
  answerBatch(root: number, slab: Uint8Array, first: number, stride: number, count: number): void;
  /** Answers one slot and measures its stages; see Answerer.answerTimed. */
  answerTimed(root: number, slab: Uint8Array, at: number, times: Float64Array): void;
}

/**
 * Creates a C++ kernel on the shared memories. It throws only if an assertion about its arguments
 * fails.
 */
export function createNativeKernel(
  addon: NativeAddon,
  memory: KernelMemory,
  options: KernelOptions,
): NativeKernel {
  const { plans, counters, planRows, settings } = memory;
  const limits = memory.limits ?? new Int32Array(LIMIT_MEMORY_WORDS);
  const forwarded = memory.forwarded?.u8 ?? new Uint8Array(0);
  const table = memory.table.u8;
  const { udpSizeMax, worker = 0 } = options;

  assert(table.byteOffset % SEGMENT_ALIGN === 0, "segments lie where the table says");
  assert(counters.length >= COUNTER_BLOCK_WORDS, "the counters are a whole block");
  assert(settings.byteLength === SETTINGS_SIZE, "the settings are a whole block");
  assert(limits.length === LIMIT_MEMORY_WORDS, "the limiter has all its buckets");
  assert(isUint32(planRows) && planRows <= PLAN_ROWS_MAX, "plan rows are counted");
  assert(planRows * PLAN_ROW_WORDS <= plans.length, "plan memory holds its rows");
  assert(isUint32(udpSizeMax), "the largest answer is a number of octets");
  assert(udpSizeMax >= UDP_PLAIN_SIZE_MAX && udpSizeMax <= 0xffff, "512 octets may always be sent");
  assert(isUint32(worker), "workers are numbered");

  const cursors = new Uint32Array(planRows);
  const handle = new addon.Kernel(
    ...([
      table,
      plans,
      counters,
      cursors,
      settings,
      limits,
      forwarded,
      udpSizeMax,
      worker,
    ] as const),
  );

  return {
    cursors,
    handle,
    answerBatch: (root, slab, first, stride, count) => {
      assert(isUint32(root) && root < Math.max(table.length, 1), "the root lies in the table");
      assert(isUint32(first) && isUint32(stride) && isUint32(count), "slots are counted");
      assert((slab.byteOffset | first | stride) % 4 === 0, "slots are words");
      const end = first + (count - 1) * stride + PACKET_SLOT_SIZE;
      assert(count === 0 || end <= slab.length, "the slab holds all slots");
      handle.answerBatch(root, slab, first, stride, count);
    },
    answerTimed: (root, slab, slotOffset, times) => {
      assert(isUint32(root) && root < Math.max(table.length, 1), "the root lies in the table");
      assert(isUint32(slotOffset) && (slab.byteOffset | slotOffset) % 4 === 0, "slots are words");
      assert(slotOffset + PACKET_SLOT_SIZE <= slab.length, "the slab holds the slot");
      assert(times.length === STAGES, "there is a place for each stage");
      handle.answerTimed(root, slab, slotOffset, times);
    },
  };
}

function isUint32(value: number): boolean {
  return Number.isInteger(value) && value >= 0 && value <= 0xffffffff;
}
