// SPDX-License-Identifier: Apache-2.0
/**
 * How zones that are to be compiled are dealt out: small ones in batches, because a job, and a
 * message, cost more than a hundred records.
 *
 * Little is imported here: a start looks at its zones before it has read the rest of its program.
 */

import { sizeOf } from "../../base/system/file.ts";
import type { ReceivedValue } from "../../dns/zone/received.ts";
import type { ReceivedText } from "../../runtime/dataplane/transfer-link.ts";
import type { PackedZone } from "../../serving/table/packed-zone.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { HELPER_SIZE_MIN } from "./pool.ts";
import type { ZoneJob, ZoneResult } from "./zone.ts";

/** A batch of small zones ends at this many files or octets: enough to hide the cost of a job. */
const BATCH_FILES_MAX = 64;
const BATCH_OCTETS_MAX = 512 * 1024;

/** Fewer zones are compiled sooner than it is found out whether they need to be. */
export const MANY_ZONES = BATCH_FILES_MAX;

/**
 * So many octets, in zones of such a size on average, are worth another thread (pool.ts). A
 * zone of the second size takes compilers twice as long as an empty one.
 */
const GROW_OCTETS_MIN = 8 * 1024 * 1024;
const GROW_ZONE_OCTETS = 4 * 1024;

/** A zone to be compiled: from its file, or from a received text that is to be checked. */
export type Wanted = Zone & {
  readonly check?: TextCheck;
  /** The text of a secondary that could not be written to its file. */
  readonly unsaved?: Uint8Array;
};

export interface TextCheck {
  readonly text: ReceivedText;
  readonly value?: ReceivedValue | undefined;
  readonly done: (result: CompiledZone) => void;
}

/** The result of a zone, compiled by itself or in a pack. */
export interface CompiledZone extends Omit<ZoneResult, "built" | "recordCount" | "source"> {
  readonly built: ZoneResult["built"] | PackedZone;
}

export interface Build {
  readonly zone: Wanted;
  /** `result` is null if it was interrupted. `job` is given if the zone had one of its own. */
  readonly done: (result: CompiledZone | null, job?: ZoneJob) => void;
}

/** Zones that are compiled one after the other by one thread. */
export interface Batch<T = Build> {
  readonly builds: readonly T[];
  /** Octets of their files. */
  readonly size: number;
  /** One of them is worth a second thread. */
  readonly isLarge: boolean;
}

export function* batches<T extends Pick<Build, "zone">>(all: Iterable<T>): Generator<Batch<T>> {
  let batch = { builds: [] as T[], size: 0, isLarge: false };
  for (const build of all) {
    const text = textOf(build.zone);
    const size = typeof text === "string" && !build.zone.isFromStore ? sizeOf(text) : text.length;
    batch.builds.push(build);
    batch.size += size;
    batch.isLarge ||= size >= HELPER_SIZE_MIN;
    if (batch.builds.length < BATCH_FILES_MAX && batch.size < BATCH_OCTETS_MAX) continue;
    yield batch;
    batch = { builds: [], size: 0, isLarge: false };
  }
  if (batch.builds.length > 0) yield batch;
}

/** Whether zones are one batch of so many octets at most. */
export function isOneBatch(zones: readonly Zone[], sizeMax: number): boolean {
  // No more than two are looked at.
  const [first, second] = batches(zones.values().map((zone) => ({ zone })));
  return second === undefined && (first?.size ?? 0) <= sizeMax;
}

/** Whether `count` zones are worth several threads. */
export function isMuch(all: readonly Batch[], count: number): boolean {
  const size = all.reduce((sum, batch) => sum + batch.size, 0);
  return size >= Math.max(GROW_OCTETS_MIN, GROW_ZONE_OCTETS * count);
}

/** The zone's text, or the file that has it. */
export function textOf({ file, check, unsaved }: Wanted): ReceivedText {
  return check?.text ?? unsaved ?? file;
}
