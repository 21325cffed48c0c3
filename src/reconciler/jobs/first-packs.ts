// SPDX-License-Identifier: Apache-2.0
/**
 * Compiles the ordinary zones of a start without a table, and takes each pack as a whole. Such a
 * zone has no earlier version to compare with and nothing to sign, so it needs no work in the queue,
 * no draft and no event of its own. Only a zone with a finding, rows or signatures to make gets those.
 *
 * Invariant
 *   changes-win   A zone that the queue has taken up since its pack began ignores the result of that pack.
 */
import { PackedZone } from "../../serving/table/packed-zone.ts";
import { viewsOf } from "../../serving/table/reader.ts";
import { generatesZonemd, hasOwnFile } from "../../steering/resource/roles.ts";
import type { Zone } from "../../steering/resource/types.ts";
import {
  BULK_ZONES_MIN,
  isPackable,
  listFileStamps,
  PACK_ZONES_MAX,
  type PackOptions,
} from "../compile/bulk.ts";
import type { PackedZones } from "../compile/pack-zones.ts";
import { THREADS } from "../compile/pool.ts";
import { makeBuildOptions } from "./builds.ts";
import type { LoopState, UnchangedZone } from "./loop-state.ts";

/** The queue compiles a declined zone again. If a pack has a larger share of them, it gets all the rest. */
const DECLINED_SHARE_MAX = 1 / 16;
const NO_FAULTS: UnchangedZone["faults"] = [];

/** Passes each zone to one of the two callbacks, which may be called several times. */
export function packFirstZones(
  loop: LoopState,
  zones: readonly Zone[],
  onPacked: (zones: readonly UnchangedZone[]) => void,
  onOthers: (zones: readonly Zone[]) => void,
): void {
  if (loop.publisher.image.zoneCount > 0 || zones.length < BULK_ZONES_MIN)
    return void onOthers(zones);

  const makeOptions = (backlog: number): PackOptions => makeBuildOptions(loop, false, backlog);
  const firstOptions = makeOptions(0);
  const { plain = [], other = [] } = Object.groupBy(zones, (zone) =>
    isOrdinary(loop, zone, firstOptions) ? "plain" : "other",
  );
  if (plain.length < BULK_ZONES_MIN) return void onOthers(zones);
  onOthers(other);

  let next = 0;
  const take = (count: number): Zone[] => plain.slice(next, (next += count));
  const packAll = async (): Promise<void> => {
    while (next < plain.length && !loop.isClosed) {
      const options = makeOptions(plain.length - next);
      const pack = take(PACK_ZONES_MAX);
      const packed = await loop.compilers.pack(pack, options);
      if (loop.isClosed) return;

      const { built, declined } = splitPack(loop, pack, packed, options);
      loop.last.compilations += built.length;
      onPacked(built);
      const isWasteful = declined.length > DECLINED_SHARE_MAX * pack.length;
      onOthers(isWasteful ? [...declined, ...take(plain.length)] : declined);
    }
  };
  // One more pack than threads, so that none waits while this thread takes a result.
  for (let i = 0; i <= THREADS; i += 1) void packAll();
}

function isOrdinary({ signing }: LoopState, zone: Zone, options: PackOptions): boolean {
  if (!hasOwnFile(zone) || generatesZonemd(zone) || !isPackable(zone, options)) return false;
  const order = signing.orderOf(zone);
  return order.kind === "plain" && !order.ifNewlyUnsigned;
}

function splitPack(
  loop: LoopState,
  zones: readonly Zone[],
  packed: PackedZones | null,
  options: PackOptions,
) {
  const built: UnchangedZone[] = [];
  if (packed === null) return { built, declined: zones };

  const { at, more } = packed;
  const views = viewsOf(packed.octets);
  const declined = zones.filter((zone, i) => {
    const hasPlainResult = at[i] !== at[i + 1] && !more.has(i);
    if (!hasPlainResult || !isUntouched(loop, zone) || !isOrdinary(loop, zone, options))
      return true;

    const files = listFileStamps(zone, packed, i);
    const version = new PackedZone(views, at[i]!, at[i + 1]!);
    built.push({ zone, files, basis: undefined, owners: 0, faults: NO_FAULTS, built: version });
    return false;
  });
  return { built, declined };
}

/** Whether the zone has the same settings, and no other job has begun or ended (changes-win). */
function isUntouched({ core, queue }: LoopState, zone: Zone): boolean {
  const record = core.zones.compiling.get(zone.apex);
  const isFirstVersion = record?.zone === zone && record.phase === "loading";
  return isFirstVersion && !queue.works.has(zone.apex) && !queue.isReplaced(zone.apex);
}
