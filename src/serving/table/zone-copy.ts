// SPDX-License-Identifier: Apache-2.0
/**
 * Copies a zone's segments into separate memory, for a transfer that may take as long as its client
 * needs. Refs inside a segment are relative (layout/table.ts T1), so a copy can be read like the
 * table.
 *
 * Why a copy: a transfer that held its epoch would block the reuse of all memory that is replaced
 * meanwhile. A client that reads one octet per second could fill the table.
 */
import { assert } from "../../base/common/assert.ts";
import { segmentLength, type TableViews, tableViews } from "./reader.ts";
import { readZoneHeader, segmentRefs, type ZoneHeader } from "./table-image.ts";
import type { ZonePlace } from "./zone-records.ts";

export interface ZoneCopy {
  readonly views: TableViews;
  readonly zone: ZonePlace & Pick<ZoneHeader, "signing" | "policies" | "hinted">;
  readonly serial: number;
  readonly octets: number;
}

/** Copies the zone whose header is at `ref`. */
export function copyZone(views: TableViews, ref: number): ZoneCopy {
  const header = readZoneHeader(views, ref);
  let size = 0;
  const sizes = new Map<number, number>();
  for (const segment of segmentRefs(header)) {
    const length = segmentLength(views, segment);
    assert(length % 4 === 0, "a segment is a multiple of 4");
    sizes.set(segment, length);
    size += length;
  }

  const copy = tableViews(new ArrayBuffer(size));
  let nextOffset = 0;
  const copySegments = (refs: Uint32Array): Uint32Array =>
    refs.map((from) => {
      const offset = nextOffset;
      copy.u8.set(views.u8.subarray(from, from + sizes.get(from)!), offset);
      nextOffset += sizes.get(from)!;
      return offset;
    });

  const shardRefs = copySegments(header.shardRefs);
  const zone = { ...header, shardRefs, denialRefs: copySegments(header.denialRefs) };
  return { views: copy, zone, serial: header.serial, octets: size };
}
