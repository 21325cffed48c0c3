// SPDX-License-Identifier: Apache-2.0
/**
 * Compiles thousands of small zones at once, as at a start. They go to the pool in packs: one job
 * compiles up to PACK_ZONES_MAX zones into one buffer (pack-zones.ts). The few zones of a small
 * change form a pack in the calling thread, as far as the addon takes them.
 *
 * Invariant
 *   errors-go-alone   Each zone gets a result, or is handed back to be compiled by itself. So batch-runs.ts
 *                     alone deals with errors and with zones that take long.
 */

import { PACK_NEED } from "../../base/system/budget/estimates.ts";
import { PackedZone } from "../../serving/table/packed-zone.ts";
import { viewsOf } from "../../serving/table/reader.ts";
import { hasOwnFile, isPrimary } from "../../steering/resource/roles.ts";
import type { Zone } from "../../steering/resource/types.ts";
import type { Build } from "./batches.ts";
import { type PackedZones, type PackJob, packZones } from "./pack-zones.ts";
import { growPool, type Pools } from "./pool.ts";
import type { FileStamp } from "./stamps.ts";
import type { ZoneResult } from "./zone.ts";

/** Packs are not worth their cost for fewer zones than this. */
export const BULK_ZONES_MIN = 256;
/** The control thread needs some milliseconds for the results of a pack of this size. */
export const PACK_ZONES_MAX = 1024;
/** A backlog of this many zones justifies starting more threads (pool.ts). */
const GROW_ZONES_MIN = 250_000;

export interface PackOptions {
  /**
   * A very large set of zones is passed in several calls. Then this is the number of zones that are
   * left, those of this call included. Otherwise it is 0.
   */
  readonly backlog: number;
  /** What the jobs of all zones have in common. */
  readonly common: Pick<PackJob, "store" | "tableOctets">;
  /** Whether the job of this zone needs no settings beyond `common`. */
  isCommon(zone: Zone): boolean;
}

interface PackState {
  readonly pools: Pools;
  readonly jobMs: number;
}

/**
 * Builds the simple zones in packs. All other builds, and those that fail in a pack, are passed to
 * `onOthers`.
 */
export function buildPacks(
  state: PackState,
  builds: readonly Build[],
  options: PackOptions & { readonly isUrgent: boolean; readonly ownSizeMax: number },
  onOthers: (builds: readonly Build[]) => void,
): void {
  const isFew = options.backlog === 0 && builds.length < BULK_ZONES_MIN;
  const mayBuildHere = options.isUrgent && options.ownSizeMax > 0;
  if (isFew && !mayBuildHere) return void onOthers(builds);

  // A zone that takes updates would have to be read again for the first of them, to get its basis.
  const isStatic = (zone: Zone) => hasOwnFile(zone) && zone.transfer.allowUpdate.length === 0;
  const { plain = [], other = [] } = Object.groupBy(builds, ({ zone }) =>
    (!isFew || isStatic(zone)) && isPackable(zone, options) ? "plain" : "other",
  );
  if (isFew) {
    // The addon needs less time for a small zone than this thread needs to wake another.
    const job = { ...makePackJob(plain.map(zoneOf), options), isAddonOnly: true };
    const declined = plain.length === 0 ? [] : reportPackedZones(plain, packZones(job));
    return void onOthers([...declined, ...other]);
  }

  while (plain.length > 0) {
    const pack = plain.splice(0, PACK_ZONES_MAX);
    void runPack(state, pack.map(zoneOf), options).then((result) =>
      onOthers(result ? reportPackedZones(pack, result) : pack),
    );
  }
  onOthers(other);
}

const zoneOf = ({ zone }: Build): Zone => zone;

/** A pack takes only primaries without steered names, ALIAS records or settings of their own. */
export function isPackable(zone: Build["zone"], { isCommon }: PackOptions): boolean {
  const isSimple = isPrimary(zone) && zone.steered.length === 0 && !zone.aliases && !zone.check;
  return isSimple && isCommon(zone);
}

function makePackJob(zones: readonly Zone[], { common }: PackOptions): PackJob {
  return { ...common, apexes: zones.map(({ apex }) => apex), files: zones.map(({ file }) => file) };
}

/** Compiles one pack in the pool. Resolves to null if its thread is lost, or memory is short. */
export function runPack(
  { pools, jobMs }: PackState,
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

/**
 * Reports the result of each zone that the pack has built, and returns the builds that must be done
 * one by one.
 */
function reportPackedZones(builds: readonly Build[], packed: PackedZones): readonly Build[] {
  // The compiled zone `i` lies from `at[i]` to `at[i + 1]` of the octets. `more` has what is not in
  // the octets, such as warnings or a zone that was built apart.
  const { at, more } = packed;
  const views = viewsOf(packed.octets);
  return builds.filter(({ zone, done }, i) => {
    const extras = more.get(i);
    const mayBeRefused = zone.strict === true && (extras?.faults.length ?? 0) > 0;
    const hasNoResult = at[i] === at[i + 1] && extras?.built === undefined;
    if (mayBeRefused || hasNoResult) return true;

    const built = extras?.built ?? new PackedZone(views, at[i]!, at[i + 1]!);
    const result = {
      apex: zone.apex,
      built,
      faults: NO_FAULTS,
      files: listFileStamps(zone, packed, i),
    };
    done(extras === undefined ? result : { ...result, ...extras });
    return false;
  });
}

const NO_FAULTS: ZoneResult["faults"] = [];
/**
 * Decodes `PackedZones.endsLine`, which tells whether a file ends with a line break: no, yes, or
 * unknown.
 */
export const ENDS_LINE = [false, true, undefined];

function listFileStamps({ file }: Zone, { stamps, endsLine }: PackedZones, i: number): FileStamp[] {
  return file === "" ? [] : [{ file, stamp: stamps[i]!, endsLine: ENDS_LINE[endsLine[i]!] }];
}
