// SPDX-License-Identifier: Apache-2.0
/**
 * The kernel of a data-plane thread behind one interface: the TypeScript kernel or the native one.
 * The main thread has decided which (src/app/server/data-plane.ts).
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
import { loadNative, type NativeKernelHandle } from "./native.ts";
import { createNativeKernel } from "./native-kernel.ts";

export interface Answerer {
  /** Where answers come from: the observed root, 0 while there is none. */
  root: number;
  /** The slot at octet `at` of the slab; gives the octets of its answer, 0 for none. */
  readonly answer: (slab: TableViews, at: number) => number;
  /** `count` slots, the first at octet `first`, each `stride` octets after the one before. */
  readonly answerBatch: (slab: TableViews, first: number, stride: number, count: number) => void;
  /** Answers the slot at octet `at`, whose verdict is SLOW, when the slow path does not take it. */
  readonly refuseSlow: (slab: TableViews, at: number) => number;
  /**
   * For samples: to be called soon after answers have left, `agoMs` before. A pump that
   * gives the event loop a turn after each batch need not.
   */
  readonly sent?: (agoMs: number) => void;
  /** What a native pump calls without a way through JavaScript; null if it must come this way. */
  readonly native: NativeKernelHandle | null;
}

/** Can also tell where the time went. */
export interface TimedAnswerer extends Answerer {
  /**
   * As `answer`. `times` gets milliseconds from the beginning to the end of each stage (src/serving/answer/scratch.ts);
   * what was 0 stays so where there was no such stage.
   */
  readonly answerTimed: (slab: TableViews, at: number, times: Float64Array) => number;
}

/** Makes the kernel of one thread. Throws if the native one is asked for and cannot be loaded. */
export function createAnswerer(
  kind: "ts" | "native",
  memory: KernelMemory,
  options: KernelOptions,
): TimedAnswerer {
  if (kind === "native") return createNative(memory, options);
  inlineMore();
  const kernel = createKernel(memory, options);
  const answerer: TimedAnswerer = {
    root: 0,
    answerTimed(slab, at, times) {
      const begin = performance.now();
      kernel.mark = (stage) => {
        if (times[stage] === 0) times[stage] = performance.now() - begin;
      };
      const size = answerer.answer(slab, at);
      kernel.mark = null;
      return size;
    },
    answer: (slab, at) => {
      kernel.root = answerer.root;
      observeSettings(kernel.settings);
      return answer(kernel, slab, at);
    },
    answerBatch: (slab, first, stride, count) => {
      kernel.root = answerer.root;
      answerBatch(kernel, slab, first, stride, count);
    },
    refuseSlow: (slab, at) => refuseSlow(kernel, slab, at),
    native: null,
  };
  return answerer;
}

/**
 * Has V8 make larger functions in this process. An answer of the TypeScript kernel is one call of many
 * small functions, and by default no more than 920 bytes of byte code are put into one function, which
 * is less than an answer takes. Only for this kernel: everything else takes longer to be compiled so.
 */
export function inlineMore(): void {
  setFlagsFromString("--max-inlined-bytecode-size-cumulative=4000");
}

function createNative(memory: KernelMemory, options: KernelOptions): TimedAnswerer {
  const loaded = loadNative();
  if (loaded.addon === null)
    throw new Error(`the native addon cannot be used to answer queries: ${loaded.reason}`);
  const kernel = createNativeKernel(loaded.addon, memory, options);
  const refuser = createKernel(memory, options);
  const answerer: TimedAnswerer = {
    root: 0,
    answerTimed(slab, at, times) {
      kernel.answerTimed(answerer.root, slab.u8, at, times);
      return slab.u32[(at + PACKET_SLOT_SIZE_OUT) >> 2]!;
    },
    answer: (slab, at) => {
      kernel.answerBatch(answerer.root, slab.u8, at, 0, 1);
      return slab.u32[(at + PACKET_SLOT_SIZE_OUT) >> 2]!;
    },
    answerBatch: (slab, first, stride, count) => {
      kernel.answerBatch(answerer.root, slab.u8, first, stride, count);
    },
    refuseSlow: (slab, at) => {
      observeSettings(refuser.settings);
      return refuseSlow(refuser, slab, at);
    },
    native: kernel.handle,
  };
  return answerer;
}
