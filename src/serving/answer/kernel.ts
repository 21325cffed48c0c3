// SPDX-License-Identifier: Apache-2.0
/**
 * The entry point of the kernel for the pumps, the loops that receive and send packets. One call
 * answers a batch of slots, each of which holds one request.
 *
 * There is one call per batch and not per packet, because a call into the addon costs as much as an
 * answer. The native kernel has the same function.
 */

import { PACKET_SLOT_SIZE } from "../../base/layout/gen/slab.ts";
import { UDP_SIZE_MAX } from "../../base/layout/limits.ts";
import type { TableViews } from "../table/reader.ts";
import { answer } from "./answer.ts";
import type { Kernel } from "./scratch.ts";
import { observeSettings } from "./settings.ts";

/** Octets from one UDP slot to the next: header and packet, rounded up to a multiple of 64. */
export const UDP_SLOT_STRIDE = Math.ceil((PACKET_SLOT_SIZE + UDP_SIZE_MAX) / 64) * 64;

/** Answers `count` slots of `slab`, the first at `first`. Slots with sizeOut 0 send nothing. */
export function answerBatch(
  k: Kernel,
  slab: TableViews,
  first: number,
  stride: number,
  count: number,
): void {
  observeSettings(k.settings);
  for (let i = 0; i < count; i += 1) answer(k, slab, first + i * stride);
}
