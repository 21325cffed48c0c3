// SPDX-License-Identifier: Apache-2.0
/** Runs the job of a pack (pack-zones.ts) in the calling thread or in the pool, for batcher.ts. */

import { PACK_NEED } from "../../base/system/budget/estimates.ts";
import { PackedZone } from "../../serving/table/packed-zone.ts";
import { viewsOf } from "../../serving/table/reader.ts";
import type { Zone } from "../../steering/resource/types.ts";
import type { BatchState } from "./batch-runs.ts";
import type { Build } from "./batches.ts";
import { type PackedZones, type PackJob, packZones } from "./pack-zones.ts";
import { growPool } from "./pool.ts";
import type { FileStamp } from "./stamps.ts";
import type { ZoneResult } from "./zone.ts";

export interface PackOptions {
  /**
   * A very large set of zones is passed in several calls. Then this is the number of zones that are
   * left, those of this call included. Otherwise it is 0.
   */
  readonly backlog: number;
  /** What the jobs of all zones have in common. It is read when a pack begins. */
  common(): Pick<PackJob, "store" | "tableOctets">;
}

/** A backlog of this many zones justifies starting more threads (pool.ts). */
const GROW_ZONES_MIN = 250_000;

/** Returns the builds that the addon has declined. The compiler in TypeScript would block this thread for too long. */
export function runPackHere(builds: readonly Build[], options: PackOptions): readonly Build[] {
  const zones = builds.map(({ zone }) => zone);
  const packed = packZones({ ...makePackJob(zones, options), isAddonOnly: true });
  return reportPackedZones(builds, packed);
}

/** Resolves to null if the thread is lost, or memory is short. */
export function runPackInPool(
  { pools, jobMs }: BatchState,
  zones: readonly Zone[],
  options: PackOptions,
): Promise<PackedZones | null> {
  const job = makePackJob(zones, options);
  const packed = pools.run({ need: PACK_NEED }, (pool, running): Promise<PackedZones> => {
    if (options.backlog >= GROW_ZONES_MIN) growPool(pool);
    const signal = AbortSignal.any([running.signal, AbortSignal.timeout(jobMs)]);
    return pool.run(job, { name: "packed", signal });
  });
  return packed.catch(() => null);
}

function makePackJob(zones: readonly Zone[], { common }: PackOptions): PackJob {
  const apexes = zones.map(({ apex }) => apex);
  const files = zones.map(({ file }) => file);
  return { ...common(), apexes, files };
}

/** Reports the result of each zone that the pack has built. Returns the builds that it has declined. */
export function reportPackedZones(builds: readonly Build[], packed: PackedZones): readonly Build[] {
  // The compiled zone `i` lies from `at[i]` to `at[i + 1]` of the octets. `more` has what is not in
  // the octets, such as warnings or a zone that was built apart.
  const { at, more } = packed;
  const views = viewsOf(packed.octets);
  const declined: Build[] = [];
  for (let i = 0; i < builds.length; i += 1) {
    const { zone, done } = builds[i]!;
    const extras = more.get(i);
    // A pack ignores `strict`, so a strict zone with warnings is judged by a job of its own.
    const mayBeRefused = zone.strict === true && (extras?.faults.length ?? 0) > 0;
    const hasNoResult = at[i] === at[i + 1] && extras?.built === undefined;
    if (mayBeRefused || hasNoResult) {
      declined.push(builds[i]!);
      continue;
    }

    const built = extras?.built ?? new PackedZone(views, at[i]!, at[i + 1]!);
    const files = listFileStamps(zone, packed, i);
    const result = { apex: zone.apex, built, faults: NO_FAULTS, files };
    done(extras === undefined ? result : { ...result, ...extras });
  }
  return declined;
}

const NO_FAULTS: ZoneResult["faults"] = [];
/** Decodes `PackedZones.endsLine`: whether a file ends with a line break, or undefined if that is unknown. */
export const ENDS_LINE = [false, true, undefined];

function listFileStamps({ file }: Zone, { stamps, endsLine }: PackedZones, i: number): FileStamp[] {
  return file === "" ? [] : [{ file, stamp: stamps[i]!, endsLine: ENDS_LINE[endsLine[i]!] }];
}
