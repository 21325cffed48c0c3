// SPDX-License-Identifier: Apache-2.0
/** Estimates the memory for the whole build of a zone that the changes of one transaction enlarge. */

import type { Volume } from "../../../base/common/volume.ts";
import { estimateRebuild } from "../../../base/system/budget/estimates.ts";
import { measureRoom } from "../../../base/system/budget/room.ts";
import type { ZoneDiff } from "../../../dns/zone/diff.ts";
import type { RRset } from "../../../dns/zone/records.ts";
import { measureVolume } from "../../../dns/zone/volume.ts";
import type { TableViews } from "../../../serving/table/reader.ts";
import type { ZoneHeader } from "../../../serving/table/table-image.ts";
import { estimateRecordCount, measureZone } from "../../../serving/table/zone-volume.ts";

/** The octets that a record without data takes in the table. */
const RECORD_SIZE_MIN = 12;

/** The function returns the need after a difference and all earlier ones, or 0 if it adds nothing. */
export function createRebuildMeter(
  table: TableViews,
  header: ZoneHeader,
): (diff: ZoneDiff) => number {
  let zone: Volume | undefined;
  return ({ added, removed }) => {
    const growth = measureVolume(added).octets - measureVolume(removed).octets;
    if (growth <= 0) return 0;

    const { records, octets } = zone ?? measureServed(table, header);
    zone = {
      records: records + countRecords(added) - countRecords(removed),
      octets: octets + growth,
    };
    return estimateRebuild(zone);
  };
}

/** Counting takes a millisecond, so it is left out if the most records that there can be would fit. */
function measureServed(table: TableViews, header: ZoneHeader): Volume {
  const zone = measureZone(table, header);
  const needMax = estimateRebuild({ ...zone, records: zone.octets / RECORD_SIZE_MIN });
  return needMax <= measureRoom() ? zone : { ...zone, records: estimateRecordCount(table, header) };
}

const countRecords = (sets: readonly RRset[]): number =>
  sets.reduce((sum, { rdatas }) => sum + rdatas.length, 0);
