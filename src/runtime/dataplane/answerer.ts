// SPDX-License-Identifier: Apache-2.0
/**
 * Gives a data-plane thread one interface to its kernel, the code that turns a query into an
 * answer. There are two kernels, one in TypeScript and one in C++, and the main thread chooses
 * between them (src/app/server/data-plane.ts). A kernel works in a slab, a buffer with one slot for
 * each packet, and writes the answer over the query.
 */
import { setFlagsFromString } from "node:v8";
import { PACKET_SLOT_SIZE_OUT } from "../../base/layout/gen/slab.ts";
import { answer } from "../../serving/answer/answer.ts";
import { answerBatch } from "../../serving/answer/kernel.ts";
import {
  createKernel,
  type KernelMemory,
  type KernelOptions,
} from "../../serving/answer/scratch.ts";
import { observeSettings } from "../../serving/answer/settings.ts";
import { refuseSlow } from "../../serving/answer/slow.ts";
import type { TableViews } from "../../serving/table/reader.ts";
import { loadNative } from "./native.ts";
import type { NativeKernelHandle } from "./native-addon.ts";
import { createNativeKernel } from "./native-kernel.ts";

export interface Answerer {
  /**
   * Offset of the root of the table that answers come from. The caller keeps it current; 0 while
   * there is no table.
   */
  root: number;
  /**
   * Answers the slot at offset `at` of the slab. Returns the size of the answer in octets, or 0 for
   * none.
   */
  readonly answer: (slab: TableViews, at: number) => number;
  /**
   * Answers `count` slots, the first at offset `first`, each `stride` octets after the one before.
   */
  readonly answerBatch: (slab: TableViews, first: number, stride: number, count: number) => void;
  /**
   * Refuses the request in the slot at offset `at`. The kernel gave it the verdict SLOW, which
   * means that only the transfer thread can answer it, but it could not be passed to that thread.
   */
  readonly refuseSlow: (slab: TableViews, at: number) => number;
  /**
   * Lets query sampling record that the last answers were sent `agoMs` ago. A pump (the loop that
   * receives and sends packets) calls it soon after sending, unless it yields to the event loop
   * after each batch.
   */
  readonly sent?: (agoMs: number) => void;
  /**
   * The C++ kernel, which a native pump calls directly; null if calls must go through JavaScript.
   */
  readonly native: NativeKernelHandle | null;
}

/** An answerer that can also measure the stages of an answer, for traces. */
export interface TimedAnswerer extends Answerer {
  /**
   * Like `answer`, and writes to `times` the milliseconds from the start to the end of each stage
   * (src/serving/answer/scratch.ts). The entry of a stage that did not run stays 0.
   */
  readonly answerTimed: (slab: TableViews, at: number, times: Float64Array) => number;
}

/** Makes the kernel of one thread. Throws if the native one is asked for and cannot be loaded. */
export function createAnswerer(
  kind: "ts" | "native",
  memory: KernelMemory,
  options: KernelOptions,
): TimedAnswerer {
  if (kind === "native") return createNativeAnswerer(memory, options);

  const kernel = createKernel(memory, options);

  const answerer: TimedAnswerer = {
    root: 0,
    answerTimed(slab, slotOffset, times) {
      const begin = performance.now();
      // The kernel calls `mark` at the end of each stage. Only the first call for a stage counts.
      kernel.mark = (stage) => {
        if (times[stage] === 0) times[stage] = performance.now() - begin;
      };
      const size = answerer.answer(slab, slotOffset);
      kernel.mark = null;
      return size;
    },
    answer: (slab, slotOffset) => {
      kernel.root = answerer.root;
      // Renews the kernel's own copy of the shared settings, if they have changed.
      observeSettings(kernel.settings);
      return answer(kernel, slab, slotOffset);
    },
    answerBatch: (slab, first, stride, count) => {
      kernel.root = answerer.root;
      answerBatch(kernel, slab, first, stride, count);
    },
    refuseSlow: (slab, slotOffset) => refuseSlow(kernel, slab, slotOffset),
    native: null,
  };

  return answerer;
}

/**
 * Lets V8 inline more code, in the whole process. An answer of the TypeScript kernel calls many
 * small functions, and needs more than the default limit of 920 bytes of inlined bytecode per
 * function. Call it only if that kernel answers all queries: the flag slows the compilation of all
 * other code, and makes V8 reject the cached code of Node.js in each new thread.
 */
export function raiseInliningLimit(): void {
  setFlagsFromString("--max-inlined-bytecode-size-cumulative=4000");
}

function createNativeAnswerer(memory: KernelMemory, options: KernelOptions): TimedAnswerer {
  const loaded = loadNative();
  if (loaded.addon === null)
    throw new Error(`the native addon cannot be used to answer queries: ${loaded.reason}`);

  const kernel = createNativeKernel(loaded.addon, memory, options);
  // Slow requests are refused by a TypeScript kernel on the same memories.
  const refusingKernel = createKernel(memory, options);

  const answerer: TimedAnswerer = {
    root: 0,
    answerTimed(slab, slotOffset, times) {
      kernel.answerTimed(answerer.root, slab.u8, slotOffset, times);
      return slab.u32[(slotOffset + PACKET_SLOT_SIZE_OUT) >> 2]!;
    },
    answer: (slab, slotOffset) => {
      // A batch of one slot, for which the stride (0) does not matter.
      kernel.answerBatch(answerer.root, slab.u8, slotOffset, 0, 1);
      return slab.u32[(slotOffset + PACKET_SLOT_SIZE_OUT) >> 2]!;
    },
    answerBatch: (slab, first, stride, count) => {
      kernel.answerBatch(answerer.root, slab.u8, first, stride, count);
    },
    refuseSlow: (slab, slotOffset) => {
      observeSettings(refusingKernel.settings);
      return refuseSlow(refusingKernel, slab, slotOffset);
    },
    native: kernel.handle,
  };

  return answerer;
}
