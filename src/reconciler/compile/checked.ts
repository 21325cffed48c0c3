// SPDX-License-Identifier: Apache-2.0
/**
 * Caches the results of checking zones received by transfer. A check compiles the whole zone. Its
 * result is kept until the version is saved, and is then served, so that no
 * zone is compiled twice.
 *
 * Invariants
 *   P1  A result is used only if the zone's key and the version in force are still those of the check.
 *       Otherwise the zone is compiled like any other.
 *   P2  A result that is not used within KEEP_MS is dropped: its version was not accepted.
 *   P3  The received records are taken out of their job after the check, to free their memory. The
 *       listener of a closed port may keep the job alive beyond the next garbage collection, and an
 *       idle thread runs no further one.
 */
import { sameOctets } from "../../base/common/octets.ts";
import { collectIfLarge } from "../../base/system/garbage.ts";
import { trimMemory } from "../../runtime/dataplane/spare-memory.ts";
import { readSavedStamp, stampOfVersion } from "../../state/store/saved-zones.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { isUpToDate } from "../core/zone-key.ts";
import type { CompiledZone, ZoneToCompile } from "./batches.ts";
import type { ZoneJob } from "./zone-job.ts";
import type { ZoneInForce } from "./zone-source.ts";

/** An accepted version is saved right after its check, so its result is taken long before this. */
const KEEP_MS = 10_000;

export interface CheckedZones {
  /** The result lacks the shards that the table had at the check. `job.known` has their digests. */
  keep(zone: Zone, job: ZoneJob, result: CompiledZone): void;
  /** The result for a zone whose latest version is the one that was checked; null if there is none. */
  take(zone: ZoneToCompile, inForce: () => ZoneInForce | null): CompiledZone | null;
  has(apex: string): boolean;
  close(): void;
}

interface Cached {
  readonly zone: Zone;
  readonly job: ZoneJob;
  readonly result: CompiledZone;
  readonly timer: NodeJS.Timeout;
}

export function createCheckedZones(): CheckedZones {
  const cache = new Map<string, Cached>();
  const drop = (apex: string): void => {
    clearTimeout(cache.get(apex)?.timer);
    cache.delete(apex);
  };
  return {
    keep(zone, job, result) {
      if (job.received !== undefined) collectIfLarge(job.received.wire.length, trimMemory);
      job.received = undefined;

      drop(job.apex);
      if (result.built === null) return;
      const timer = setTimeout(() => drop(job.apex), KEEP_MS);
      timer.unref();
      cache.set(job.apex, { zone, job, result, timer });
    },
    take(zone, inForce) {
      const cached = cache.get(zone.apex);
      if (cached === undefined) return null;

      // The latest version is the saved one, unless saving has failed (`unsaved`).
      const stamp = zone.unsaved ? stampOfVersion(zone.unsaved) : readSavedStamp(zone.file);
      const checked = { settings: cached.zone, files: cached.result.files };
      const isUsable =
        isUpToDate(checked, { settings: zone, files: [{ file: zone.file, stamp }] }) &&
        areDigestsEqual(cached.job.known, inForce()?.header.shardDigests ?? null);
      drop(zone.apex);
      return isUsable ? cached.result : null;
    },
    has: (apex) => cache.has(apex),
    close() {
      for (const apex of [...cache.keys()]) drop(apex);
    },
  };
}

function areDigestsEqual(a: Uint8Array | null, b: Uint8Array | null): boolean {
  return a === null || b === null ? a === b : sameOctets(a, b);
}
