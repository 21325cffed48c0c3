// SPDX-License-Identifier: Apache-2.0
/**
 * Passes received texts on to be checked. A job for each small zone would cost far
 * more than its check, so those that come while the compilers work are gathered.
 */

import { sizeOf } from "../../base/system/file.ts";
import type { ReceivedValue } from "../../dns/zone/received.ts";
import type { ReceivedText } from "../../runtime/dataplane/transfer-link.ts";
import type { Zone } from "../../steering/resource/types.ts";
import type { CompiledZone, Wanted } from "./batches.ts";

export interface CheckQueue {
  readonly add: (zone: Zone, text: ReceivedText, value?: ReceivedValue) => Promise<CompiledZone>;
  close(): void;
}

/** Octets. */
const SMALL_SIZE_MAX = 16 * 1024;
const GATHER_MS = 50;

export function createCheckQueue(
  start: (zones: readonly Wanted[]) => void,
  isBusy: () => boolean,
): CheckQueue {
  const gathered: Wanted[] = [];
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
      // As in checked.ts, P3.
      check.value = undefined;
      return result;
    },
    close: () => clearTimeout(timer),
  };
}
