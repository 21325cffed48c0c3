// SPDX-License-Identifier: Apache-2.0
/**
 * Describes the zones that are to be compiled, and cuts them into batches for batcher.ts.
 *
 * This file imports little, because a starting server looks at its zones before it has loaded the
 * rest of the program.
 */

import { sizeOf } from "../../base/system/file.ts";
import type { PackedZone } from "../../serving/table/packed-zone.ts";
import { peekSavedZone, type ZoneVersion } from "../../state/store/saved-zones.ts";
import { isSecondary } from "../../steering/resource/roles.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { HELPER_SIZE_MIN } from "./pool.ts";
import type { ZoneResult } from "./zone.ts";
import type { ZoneJob } from "./zone-job.ts";

/** A batch of small zones ends at this many files or octets: enough to hide the cost of a job. */
const BATCH_FILES_MAX = 64;
const BATCH_OCTETS_MAX = 512 * 1024;

/**
 * With fewer zones than this, compiling them is quicker than finding out whether they have changed.
 */
export const MANY_ZONES = BATCH_FILES_MAX;

/**
 * A change of up to this many zones is urgent: its jobs do not wait behind long ones. The limit is
 * low, because each zone may take ten milliseconds to sign.
 */
export const URGENT_ZONES_MAX = 16;

/** A pack is not worth its cost for fewer zones. */
export const PACK_ZONES_MIN = 256;
/** The control thread needs some milliseconds for the results of a pack of this size. */
export const PACK_ZONES_MAX = 1024;

/** A zone to be compiled: from its file, or from a received version that is to be checked. */
export type ZoneToCompile = Zone & {
  readonly check?: VersionCheck;
  /** The version of a secondary that could not be saved. */
  readonly unsaved?: ZoneVersion;
};

/** A zone received by transfer, which is compiled to see whether it is valid. */
export interface VersionCheck {
  /** Undefined after the check, to free its memory. */
  version: ZoneVersion | undefined;
  readonly done: (result: CompiledZone) => void;
}

/** The result of a zone, compiled by itself or in a pack. */
export interface CompiledZone extends Omit<ZoneResult, "built" | "recordCount" | "source"> {
  readonly built: ZoneResult["built"] | PackedZone;
}

export interface Build {
  readonly zone: ZoneToCompile;
  /**
   * `result` is null if the build was interrupted. `job` is absent if the zone was built in a pack.
   */
  readonly done: (result: CompiledZone | null, job?: ZoneJob) => void;
}

/** Zones that are compiled one after the other by one thread. */
export interface Batch<T = Build> {
  readonly builds: readonly T[];
  /** The total size of their files, in octets. */
  readonly size: number;
  /** One of the zones is large enough for two threads to share its compilation. */
  readonly isLarge: boolean;
}

export function* groupIntoBatches<T extends Pick<Build, "zone">>(
  builds: Iterable<T>,
): Generator<Batch<T>> {
  let batch = { builds: [] as T[], size: 0, isLarge: false };
  for (const build of builds) {
    const size = measureInput(build.zone);
    batch.builds.push(build);
    batch.size += size;
    batch.isLarge ||= size >= HELPER_SIZE_MIN;
    if (batch.builds.length < BATCH_FILES_MAX && batch.size < BATCH_OCTETS_MAX) continue;

    yield batch;
    batch = { builds: [], size: 0, isLarge: false };
  }
  if (batch.builds.length > 0) yield batch;
}

export function isOneBatch(zones: readonly Zone[], sizeMax: number): boolean {
  // The generator is lazy, so only two batches are made.
  const [first, second] = groupIntoBatches(zones.values().map((zone) => ({ zone })));
  return second === undefined && (first?.size ?? 0) <= sizeMax;
}

/** Returns the version of a secondary that is to be compiled in the place of the saved one. */
export function findReceived({ check, unsaved }: ZoneToCompile): ZoneVersion | undefined {
  return check?.version ?? unsaved;
}

/** Returns the octets that a job has to read for the zone, without includes and rows. */
export function measureInput(zone: ZoneToCompile): number {
  if (!isSecondary(zone)) return zone.isFromStore ? 0 : sizeOf(zone.file);
  return findReceived(zone)?.wire.length ?? peekSavedZone(zone.file)?.size ?? 0;
}
