// SPDX-License-Identifier: Apache-2.0
/**
 * Represents a layer of a map as a partition of the address space, combines several layers into
 * one, and cuts the result into CIDR networks.
 *
 * A layer is a *step function*: sorted starts, each with a value that holds until the next start.
 * Combining two layers is then one merge of two sorted lists, whatever their prefixes are. The
 * obvious alternative, a binary trie with pushed-down values, needs an object per node and still
 * has to find equal neighbours at the end. Here they are merged while they are written.
 *
 *   geography  ──a────────b──────────────
 *   over it    ──────x─────────.─────────   `.` is NONE: transparent
 *   folded     ──a───x─────────b─────────
 *
 * A start is a *key* of 64 bits, held in two halves, `high` and `low`. It is an IPv6 address
 * without its interface half, or an IPv4 address followed by zeros. So both families share all
 * code, and only the longest prefix length differs. A *run* is the range of keys from one start to
 * the next.
 *
 * Invariants
 *   P1  Starts rise strictly, the first is 0, and neighbours have different values.
 *   P2  The cover of a step function is disjoint, complete, aligned and minimal: each run of one
 *       value is cut greedily into the largest aligned networks, and that cover is unique.
 *   P3  So the combined partition depends only on the value of each address in each layer, never on
 *       the order in memory.
 */
import { assert } from "../../base/common/assert.ts";
import { createList, push, toArray, toOctets, type U32List } from "./list.ts";

/** The value of an address that a layer does not cover. */
export const NONE = 0xffffffff;

/**
 * A step function: entry i starts at the key (high, low). The caller chooses the meaning of the
 * values.
 */
export interface Steps {
  readonly high: U32List;
  readonly low: U32List;
  readonly values: U32List;
}

/** Networks of one layer: sorted by start, disjoint, aligned. `lows` is null for IPv4. */
export interface Networks {
  readonly highs: Uint32Array;
  readonly lows: Uint32Array | null;
  /** 0..32 for IPv4, 0..64 for IPv6. */
  readonly lengths: Uint8Array;
}

/** A partition as a list of networks, in parallel arrays: start, value and prefix length. */
export interface Cover {
  readonly highs: Uint32Array;
  readonly lows: Uint32Array;
  readonly values: Uint32Array;
  readonly lengths: Uint8Array;
}

const TWO_32 = 0x1_0000_0000;
/** A table up to 2^32, because the operator `**` takes longer than all other work on a network. */
export const POWERS_OF_TWO = Float64Array.from({ length: 33 }, (_, bits) => 2 ** bits);

/**
 * Builds the step function of networks. `valueAt` is called once for each; gaps get `otherwise`.
 */
export function stepsFromNetworks(
  networks: Networks,
  valueAt: (index: number) => number,
  otherwise: number = NONE,
): Steps {
  const { highs, lows, lengths } = networks;
  const steps = createSteps();
  appendStep(steps, 0, 0, otherwise);

  // The first key after the previous network.
  let endHigh = 0;
  let endLow = 0;
  for (let i = 0; i < highs.length; i += 1) {
    const high = highs[i]!;
    const low = lows === null ? 0 : lows[i]!;
    const length = lengths[i]!;
    assert(
      high > endHigh || (high === endHigh && low >= endLow),
      "networks overlap or are unsorted",
    );
    appendStep(steps, high, low, valueAt(i));

    // The end is the start plus the network's size, with a carry from the low half to the high one.
    endHigh = high;
    endLow = low;
    if (length <= 32) endHigh += POWERS_OF_TWO[32 - length]!;
    else endLow += POWERS_OF_TWO[64 - length]!;
    if (endLow === TWO_32) {
      endHigh += 1;
      endLow = 0;
    }
    // A gap begins there, unless the address space ends. An adjacent network overrides this step.
    if (endHigh < TWO_32) appendStep(steps, endHigh, endLow, otherwise);
  }
  return steps;
}

/** Combines two layers: the value of `over` wins, unless it is NONE. */
export function overlaySteps(under: Steps, over: Steps): Steps {
  const out = createSteps(under.values.size + 2 * over.values.size);
  sweepSteps(under, over, (high, low, valueUnder, valueOver) => {
    appendStep(out, high, low, valueOver === NONE ? valueUnder : valueOver);
  });
  return out;
}

/** The value of each address follows from its values in `a` and `b`. */
export function combineSteps(
  a: Steps,
  b: Steps,
  combine: (valueA: number, valueB: number) => number,
): Steps {
  const out = createSteps(a.values.size);
  sweepSteps(a, b, (high, low, valueA, valueB) =>
    appendStep(out, high, low, combine(valueA, valueB)),
  );
  return out;
}

/**
 * Walks `a` and `b` together. Calls `visit` at each key where either has a step, with the values of
 * both.
 */
export function sweepSteps(
  a: Steps,
  b: Steps,
  visit: (high: number, low: number, valueA: number, valueB: number) => void,
): void {
  const [aHigh, aLow, aValues] = [a.high.items, a.low.items, a.values.items];
  const [bHigh, bLow, bValues] = [b.high.items, b.low.items, b.values.items];
  let i = 0;
  let j = 0;
  // Both begin at key 0 (P1), so the first piece has their first values.
  let high = 0;
  let low = 0;
  for (;;) {
    visit(high, low, aValues[i]!, bValues[j]!);
    const isLastA = i + 1 >= a.values.size;
    const isLastB = j + 1 >= b.values.size;
    if (isLastA && isLastB) return;

    // Negative if `a` has the next step, positive if `b` has, 0 if both have.
    let order = isLastA ? 1 : -1;
    if (!isLastA && !isLastB) {
      order = aHigh[i + 1]! - bHigh[j + 1]! || aLow[i + 1]! - bLow[j + 1]!;
    }
    if (order <= 0) i += 1;
    if (order >= 0) j += 1;
    high = order <= 0 ? aHigh[i]! : bHigh[j]!;
    low = order <= 0 ? aLow[i]! : bLow[j]!;
  }
}

/**
 * Returns the unique minimal cover by aligned networks (P2). `bits` is 32 for IPv4 and 64 for IPv6.
 * For example, the run from 10.0.1.0 to 10.0.3.255 becomes 10.0.1.0/24 and 10.0.2.0/23.
 */
export function coverFromSteps(steps: Steps, bits: 32 | 64): Cover {
  // The arguments are only initial capacities. IPv4 has no `lows`.
  const highs = createList(steps.values.size + 64);
  const lows = createList(bits === 32 ? 0 : steps.values.size + 64);
  const values = createList(steps.values.size + 64);
  const lengths = createList(steps.values.size + 64);

  for (let i = 0; i < steps.values.size; i += 1) {
    const value = steps.values.items[i]!;
    let high = steps.high.items[i]!;
    let low = steps.low.items[i]!;
    // The last key of the run: one before the next start, or the end of the space.
    const isLast = i + 1 === steps.values.size;
    let lastHigh = isLast ? 0xffffffff : steps.high.items[i + 1]!;
    let lastLow = isLast ? 0xffffffff : steps.low.items[i + 1]! - 1;
    if (lastLow < 0) {
      lastHigh -= 1;
      lastLow = 0xffffffff;
    }

    // Cuts the largest possible network from the front of the run, until the run is used up.
    while (high < lastHigh || (high === lastHigh && low <= lastLow)) {
      const hostBits = blockBits(high, low, lastHigh, lastLow);
      push(highs, high);
      if (bits === 64) push(lows, low);
      push(values, value);
      push(lengths, 64 - hostBits);

      if (hostBits >= 32) high += POWERS_OF_TWO[hostBits - 32]!;
      else low += POWERS_OF_TWO[hostBits]!;
      if (low === TWO_32) {
        high += 1;
        low = 0;
      }
    }
  }

  return {
    highs: toArray(highs),
    lows: toArray(lows),
    values: toArray(values),
    lengths: toOctets(lengths),
  };
}

/** log2 of the largest aligned block that starts at (high, low) and does not pass the last key. */
function blockBits(high: number, low: number, lastHigh: number, lastLow: number): number {
  // A block must start at a multiple of its size, so the trailing zeros of the key limit it.
  const alignmentBits =
    low !== 0 ? trailingZeros(low) : 32 + (high !== 0 ? trailingZeros(high) : 32);

  let spanLow = lastLow - low;
  let spanHigh = lastHigh - high;
  if (spanLow < 0) {
    spanLow += TWO_32;
    spanHigh -= 1;
  }
  // The span is the number of keys minus one, so a block of 2^k keys fits if 2^k − 1 ≤ span. With a
  // span of n bits, k is n if they are all ones, and otherwise n − 1: span 7 gives 3, and span 6
  // gives 2.
  const spanBits = spanHigh !== 0 ? 64 - Math.clz32(spanHigh) : 32 - Math.clz32(spanLow);
  const isAllOnes = spanLow === lowOnes(spanBits) && spanHigh === lowOnes(spanBits - 32);
  return Math.min(alignmentBits, isAllOnes ? spanBits : spanBits - 1);
}

/** Returns the 32-bit number whose `count` lowest bits are ones. */
function lowOnes(count: number): number {
  return count <= 0 ? 0 : 0xffffffff >>> (32 - Math.min(32, count));
}

function trailingZeros(word: number): number {
  // `word & -word` keeps only the lowest set bit. The word must not be 0.
  return 31 - Math.clz32(word & -word);
}

function createSteps(capacity = 1024): Steps {
  return { high: createList(capacity), low: createList(capacity), values: createList(capacity) };
}

/**
 * Appends a step, unless the value is unchanged. Starts must come in order; a repeated start
 * overrides.
 */
function appendStep(steps: Steps, high: number, low: number, value: number): void {
  const { values } = steps;
  let last = values.size - 1;
  // The last step has the same start, so it is removed.
  if (last >= 0 && steps.high.items[last] === high && steps.low.items[last] === low) {
    steps.high.size = steps.low.size = values.size = last;
    last -= 1;
  }

  if (last >= 0 && values.items[last] === value) return;
  push(steps.high, high);
  push(steps.low, low);
  push(values, value);
}
