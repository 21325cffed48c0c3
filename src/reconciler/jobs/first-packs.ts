// SPDX-License-Identifier: Apache-2.0
/**
 * Compiles the ordinary zones of a start without a table, and takes each pack as a whole. Such a
 * zone has no earlier version to compare with and nothing to sign, so it needs no work in the queue,
 * no draft and no event of its own. A zone with a finding, rows or signatures to make is declined,
 * and left to the queue.
 *
 * Invariant
 *   changes-win   A zone that the queue has taken up since its pack began ignores the result of that pack.
 */
import { readShortDigest } from "../../serving/table/find-zone.ts";
import { PackedZone } from "../../serving/table/packed-zone.ts";
import { viewsOf } from "../../serving/table/reader.ts";
import { generatesZonemd, hasOwnFile } from "../../steering/resource/roles.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { type BuildOptions, isPackable } from "../compile/batcher.ts";
import { PACK_ZONES_MIN } from "../compile/batches.ts";
import { ENDS_LINE } from "../compile/pack-runs.ts";
import type { PackedZones } from "../compile/pack-zones.ts";
import type { ZoneColumns } from "../compile/stamp-rows.ts";
import { makeBuildOptions } from "./builds.ts";
import type { LoopState } from "./loop-state.ts";

/** The queue compiles a declined zone again. If a pack declines a larger share, the queue gets all remaining zones. */
const DECLINED_SHARE_MAX = 1 / 16;

/** Passes each zone to one of the two callbacks, which may be called several times. */
export function packFirstZones(
  loop: LoopState,
  zones: readonly Zone[],
  onPacked: (columns: ZoneColumns, built: readonly PackedZone[]) => void,
  onOthers: (zones: readonly Zone[]) => void,
): void {
  if (loop.publisher.image.zoneCount > 0 || zones.length < PACK_ZONES_MIN)
    return void onOthers(zones);

  const options = makeBuildOptions(loop, { isUrgent: false, backlog: zones.length });
  const { ordinary = [], other = [] } = Object.groupBy(zones, (zone) =>
    isOrdinary(loop, zone, options) ? "ordinary" : "other",
  );
  if (ordinary.length < PACK_ZONES_MIN) return void onOthers(zones);
  onOthers(other);

  loop.compilers.pack(ordinary, options, (pack, packed) => {
    const { columns, built, declined } = splitPack(loop, pack, packed, options);
    loop.last.compilations += built.length;
    onPacked(columns, built);
    onOthers(declined);
    const wantsMorePacks = declined.length <= DECLINED_SHARE_MAX * pack.length;
    return wantsMorePacks;
  });
}

function isOrdinary({ signing }: LoopState, zone: Zone, options: BuildOptions): boolean {
  if (!hasOwnFile(zone) || generatesZonemd(zone) || !isPackable(zone, options)) return false;
  const order = signing.orderOf(zone);
  // With `ifNewlyUnsigned` the parent may have a DS, so the queue must decide whether an unsigned version is served.
  return order.kind === "plain" && !order.ifNewlyUnsigned;
}

function splitPack(
  loop: LoopState,
  zones: readonly Zone[],
  packed: PackedZones,
  options: BuildOptions,
) {
  // Zone i takes the octets from offsets[i] to offsets[i + 1]. `extras` has the findings and bases of those with any.
  const { at: offsets, more: extras } = packed;
  const views = viewsOf(packed.octets);
  const acceptedIndexes: number[] = [];
  const declined: Zone[] = [];
  zones.forEach((zone, i) => {
    const isInBuffer = offsets[i] !== offsets[i + 1];
    const fitsColumns =
      isInBuffer && !extras.has(i) && ENDS_LINE[packed.endsLine[i]!] !== undefined;
    // `isOrdinary` is asked again, since the zone may have got rows or keys during the job.
    const isAccepted = fitsColumns && isUntouched(loop, zone) && isOrdinary(loop, zone, options);
    if (isAccepted) acceptedIndexes.push(i);
    else declined.push(zone);
  });

  const built = acceptedIndexes.map((i) => new PackedZone(views, offsets[i]!, offsets[i + 1]!));
  const columns: ZoneColumns = {
    zones: acceptedIndexes.map((i) => zones[i]!),
    stamps: acceptedIndexes.map((i) => packed.stamps[i]!),
    endsLine: acceptedIndexes.map((i) => ENDS_LINE[packed.endsLine[i]!]!),
    digests: acceptedIndexes.map((i) => readShortDigest(views, offsets[i]!)),
    owners: built.map(({ ownerCount }) => ownerCount),
  };
  return { columns, built, declined };
}

/** Whether the zone has the same settings, and no other job has begun or ended (changes-win). */
function isUntouched({ core, queue }: LoopState, zone: Zone): boolean {
  const record = core.zones.compiling.get(zone.apex);
  const isFirstVersion = record?.zone === zone && record.phase === "loading";
  return isFirstVersion && !queue.works.has(zone.apex) && !queue.isReplaced(zone.apex);
}
