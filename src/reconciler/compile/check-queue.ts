// SPDX-License-Identifier: Apache-2.0
/**
 * Queues zone texts received by transfer for their check by the compilers. A job for each small
 * zone would cost far more than its check, so small texts that arrive while the compilers are busy
 * are gathered into one batch.
 */

import { sizeOf } from "../../base/system/file.ts";
import type { ReceivedValue } from "../../dns/zone/received.ts";
import type { ReceivedText } from "../../runtime/dataplane/transfer-link.ts";
import type { Zone } from "../../steering/resource/types.ts";
import type { CompiledZone, ZoneToCompile } from "./batches.ts";

export interface CheckQueue {
  readonly add: (zone: Zone, text: ReceivedText, value?: ReceivedValue) => Promise<CompiledZone>;
  close(): void;
}

/** Only texts of up to this many octets are gathered. */
const SMALL_SIZE_MAX = 16 * 1024;
const GATHER_MS = 50;

export function createCheckQueue(
  start: (zones: readonly ZoneToCompile[]) => void,
  isBusy: () => boolean,
): CheckQueue {
  const gathered: ZoneToCompile[] = [];
  let timer: NodeJS.Timeout | undefined;
  const mayWait = (text: ReceivedText): boolean =>
    (gathered.length > 0 || isBusy()) &&
    (typeof text === "string" ? sizeOf(text) : text.length) <= SMALL_SIZE_MAX;

  return {
    async add(zone, text, value) {
      const { promise, resolve: done } = Promise.withResolvers<CompiledZone>();
      const check = { text, value, done };
      if (!mayWait(text)) start([{ ...zone, check }]);
      else if (gathered.push({ ...zone, check }) === 1) {
        timer = setTimeout(() => start(gathered.splice(0)), GATHER_MS);
      }

      const result = await promise;
      // Releases the records of the transfer, which the job might keep alive (P3 of checked.ts).
      check.value = undefined;
      return result;
    },
    close: () => clearTimeout(timer),
  };
}
