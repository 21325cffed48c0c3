// SPDX-License-Identifier: Apache-2.0
/** Measures a zone in the table for the estimates of the memory budget. */
import type { Volume } from "../../base/common/volume.ts";
import { segmentLength, type TableViews } from "./reader.ts";
import { segmentRefs } from "./table-image.ts";
import type { ZonePlace } from "./zone-records.ts";

export function measureZone(table: TableViews, zone: ZonePlace & { ownerCount: number }): Volume {
  const octets = segmentRefs(zone).reduce((sum, ref) => sum + segmentLength(table, ref), 0);
  return { records: zone.ownerCount, octets };
}
