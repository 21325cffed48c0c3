// SPDX-License-Identifier: Apache-2.0
/** Measures a zone in the table for the estimates of the memory budget. */
import type { Volume } from "../../base/common/volume.ts";
import { segmentLength, type TableViews } from "./reader.ts";
import { segmentRefs } from "./table-image.ts";
import { readZoneRRsets, type ZonePlace } from "./zone-records.ts";

export function measureZone(table: TableViews, zone: ZonePlace & { ownerCount: number }): Volume {
  const octets = segmentRefs(zone).reduce((sum, ref) => sum + segmentLength(table, ref), 0);
  return { records: zone.ownerCount, octets };
}

const SAMPLES = 8;

/**
 * Estimates how many records a zone has, which the table does not store. The shards are ordered by
 * size and cut into parts of equal octets, and the shard in the middle of each part stands for it.
 * So large RRsets count by their share, even if most shards have none.
 */
export function estimateRecordCount(table: TableViews, zone: ZonePlace): number {
  const sizeOf = (ref: number): number => segmentLength(table, ref);
  const shardRefs = zone.shardRefs.toSorted((a, b) => sizeOf(a) - sizeOf(b));
  const partSize = shardRefs.reduce((sum, ref) => sum + sizeOf(ref), 0) / SAMPLES;

  let [count, start] = [0, 0];
  for (const ref of shardRefs) {
    const parts = Math.round((start + sizeOf(ref)) / partSize) - Math.round(start / partSize);
    start += sizeOf(ref);
    if (parts === 0) continue;

    const weight = (parts * partSize) / sizeOf(ref);
    const shard = { ...zone, shardRefs: Uint32Array.of(ref), denialRefs: new Uint32Array() };
    for (const { rdatas } of readZoneRRsets(table, shard)) count += weight * rdatas.length;
  }
  return Math.round(count);
}
