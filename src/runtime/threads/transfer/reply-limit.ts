// SPDX-License-Identifier: Apache-2.0
/**
 * Applies the limit of large answers (src/serving/answer/throttle.ts) to the replies of the transfer
 * thread, such as forwarded answers and IXFR over UDP. The buckets are those of all other threads.
 */

import { TRANSPORT_UDP } from "../../../base/layout/gen/enums.ts";
import * as slot from "../../../base/layout/gen/slab.ts";
import { TCP_SIZE_MAX } from "../../../base/layout/limits.ts";
import { monotonicMs } from "../../../base/system/clock.ts";
import { createKernel } from "../../../serving/answer/scratch.ts";
import { observeSettings } from "../../../serving/answer/settings.ts";
import { writeRefusal } from "../../../serving/answer/slow.ts";
import { isLarge, isOverLargeLimit } from "../../../serving/answer/throttle.ts";
import { tableViews } from "../../../serving/table/reader.ts";
import type { Memory } from "../../dataplane/memory.ts";
import type { SlowRequest } from "../../dataplane/slow.ts";
import { putQuestion } from "../../dataplane/slow-link.ts";

/** Charges the client for a reply of `size` octets. Returns true if it must be truncated instead. */
export type ReplyLimit = (request: SlowRequest, size: number) => boolean;

export function createReplyLimit(
  { table, plans, settings, limits }: Memory,
  counters: Float64Array,
  udpSizeMax: number,
): ReplyLimit {
  const memory = { table, plans, settings, limits, counters, planRows: 0 };
  const kernel = createKernel(memory, { udpSizeMax });
  const slab = tableViews(new ArrayBuffer(slot.PACKET_SLOT_SIZE + TCP_SIZE_MAX + 1));

  return (request, size) => {
    if (request.transport !== TRANSPORT_UDP || !isLarge(size, request.octets.length)) return false;

    observeSettings(kernel.settings);
    putQuestion(slab, request, TCP_SIZE_MAX, 0);
    slab.u32[slot.PACKET_SLOT_UNIX_SECS >> 2] = Math.floor(Date.now() / 1000);
    slab.u32[slot.PACKET_SLOT_NOW_MS >> 2] = monotonicMs();
    // The refusal is not sent. Writing it checks the cookie, and notes the result in the slot.
    writeRefusal(kernel, slab, 0);
    return isOverLargeLimit(kernel, slab, 0);
  };
}
