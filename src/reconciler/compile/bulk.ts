// SPDX-License-Identifier: Apache-2.0
/**
 * Has thousands of small zones compiled at once, as at a start. They travel in packs (pack-zones.ts).
 *
 * Invariant
 *   errors-go-alone   Each zone gets a result, or is handed back to be compiled by itself. So all errors, and all
 *                     that takes long, have one way (compilers.ts).
 */

import { PACK_NEED } from "../../base/system/budget/estimates.ts";
import { PackedZone } from "../../serving/table/packed-zone.ts";
import { viewsOf } from "../../serving/table/reader.ts";
import { isPrimary } from "../../steering/resource/roles.ts";
import type { Zone } from "../../steering/resource/types.ts";
import type { Build } from "./batches.ts";
import type { PackedZones, PackJob } from "./pack-zones.ts";
import { growPool, type Pools } from "./pool.ts";
import type { FileStamp, ZoneResult } from "./zone.ts";

/** Fewer zones are not worth it. */
export const BULK_ZONES_MIN = 256;
/** Their results take the control thread some milliseconds. */
export const PACK_ZONES_MAX = 1024;
/** So many are worth the start of more threads (pool.ts). */
const GROW_ZONES_MIN = 250_000;

export interface PackOptions {
  /** If the builds are a part of very many: how many are left, with them. Otherwise 0. */
  readonly backlog: number;
  /** What the jobs of all zones have in common. */
  readonly common: Pick<PackJob, "store" | "tableOctets">;
  /** Whether a zone needs nothing beyond that. */
  isCommon(zone: Zone): boolean;
}

export function buildPacks(
  { pools, jobMs }: { readonly pools: Pools; readonly jobMs: number },
  builds: readonly Build[],
  { backlog, common, isCommon }: PackOptions,
  onOthers: (builds: readonly Build[]) => void,
): void {
  if (backlog === 0 && builds.length < BULK_ZONES_MIN) return void onOthers(builds);
  const { plain = [], other = [] } = Object.groupBy(builds, ({ zone }) => {
    const isSimple = isPrimary(zone) && zone.steered.length === 0 && !zone.aliases && !zone.check;
    return isSimple && isCommon(zone) ? "plain" : "other";
  });
  while (plain.length > 0) {
    const pack = plain.splice(0, PACK_ZONES_MAX);
    const apexes = pack.map(({ zone }) => zone.apex);
    const job: PackJob = { ...common, apexes, files: pack.map(({ zone }) => zone.file) };
    const packed = pools.run({ need: PACK_NEED }, (pool, running): Promise<PackedZones> => {
      if (backlog >= GROW_ZONES_MIN) growPool(pool);
      const signal = AbortSignal.any([running.signal, AbortSignal.timeout(jobMs)]);
      return pool.run(job, { name: "packed", signal });
    });
    void packed.catch(() => null).then((done) => onOthers(done ? unpack(pack, done) : pack));
  }
  onOthers(other);
}

/** Reports the zones that were packed, and gives the others. */
function unpack(builds: readonly Build[], packed: PackedZones): readonly Build[] {
  const { at, more } = packed;
  const views = viewsOf(packed.octets);
  return builds.filter(({ zone, done }, i) => {
    const rest = more.get(i);
    const mayBeRefused = zone.strict === true && (rest?.faults.length ?? 0) > 0;
    if (mayBeRefused || (at[i] === at[i + 1] && rest?.built === undefined)) return true;
    const built = rest?.built ?? new PackedZone(views, at[i]!, at[i + 1]!);
    const result = { apex: zone.apex, built, faults: NO_FAULTS, files: filesOf(zone, packed, i) };
    done(rest === undefined ? result : { ...result, ...rest });
    return false;
  });
}

const NO_FAULTS: ZoneResult["faults"] = [];
const ENDS_LINE = [false, true, undefined];

function filesOf({ file }: Zone, { stamps, endsLine }: PackedZones, i: number): FileStamp[] {
  return file === "" ? [] : [{ file, stamp: stamps[i]!, endsLine: ENDS_LINE[endsLine[i]!] }];
}
