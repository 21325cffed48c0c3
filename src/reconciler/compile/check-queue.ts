// SPDX-License-Identifier: Apache-2.0
/**
 * Queues zones received by transfer for their check by the compilers. A job for each small
 * zone would cost far more than its check, so small ones that arrive while the compilers are busy
 * are gathered into one batch.
 */

import type { ZoneVersion } from "../../state/store/saved-zones.ts";
import type { Zone } from "../../steering/resource/types.ts";
import type { CompiledZone, VersionCheck, ZoneToCompile } from "./batches.ts";

export interface CheckQueue {
  readonly add: (zone: Zone, version: ZoneVersion) => Promise<CompiledZone>;
  close(): void;
}

/** Only zones of up to this many octets are gathered. */
const SMALL_SIZE_MAX = 16 * 1024;
const GATHER_MS = 50;

export function createCheckQueue(
  start: (zones: readonly ZoneToCompile[]) => void,
  isBusy: () => boolean,
): CheckQueue {
  const gathered: ZoneToCompile[] = [];
  let timer: NodeJS.Timeout | undefined;
  const mayWait = ({ wire }: ZoneVersion): boolean =>
    (gathered.length > 0 || isBusy()) && wire.length <= SMALL_SIZE_MAX;

  return {
    async add(zone, version) {
      const { promise, resolve: done } = Promise.withResolvers<CompiledZone>();
      const check: VersionCheck = { version, done };
      if (!mayWait(version)) start([{ ...zone, check }]);
      else if (gathered.push({ ...zone, check }) === 1) {
        timer = setTimeout(() => start(gathered.splice(0)), GATHER_MS);
      }

      const result = await promise;
      // Releases the records of the transfer, which the job might keep alive (P3 of checked.ts).
      check.version = undefined;
      return result;
    },
    close: () => clearTimeout(timer),
  };
}
