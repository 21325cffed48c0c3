// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the regions of a geographic map back from its segment in the table, in the form that
 * planning needs. So a starting server can plan before it has read any database (M3 of
 * build-map.ts).
 */
import { stripProvider } from "../../base/common/provider-region.ts";
import { isRecordRegion } from "../../base/common/record-network.ts";
import * as layout from "../../base/layout/gen/table.ts";
import { addRegionSizes } from "../../steering/geo/sizes.ts";
import type { Region } from "../../steering/geo/types.ts";
import { DEGREES_UNKNOWN, SUBDIVISION_DEPTH } from "./build/build-map.ts";
import { readMapNetworks } from "./map-networks.ts";
import { readText, segmentLength, type TableViews } from "./reader.ts";

/**
 * `map` is the ref of the segment. Returns null if it lacks the texts with the locations of
 * regions, as a saved table may.
 */
export function readMapRegions(table: TableViews, map: number): readonly Region[] | null {
  const { u32 } = table;
  const field = (offset: number): number => u32[(map + layout.SEGMENT_SIZE + offset) >> 2]!;
  const end = map + segmentLength(table, map);
  const placesAt = skipText(table, map + field(layout.MAP_NAME), end);
  const namesAt = placesAt === null ? null : skipText(table, placesAt, end);
  if (placesAt === null || namesAt === null || skipText(table, namesAt, end) === null) return null;
  const places = readPairs(table, placesAt);
  const names = readPairs(table, namesAt);

  const { regions, leaves } = readMapNetworks(table, map);
  const rows = map + field(layout.MAP_REGIONS);
  const list = regions.map((name, i): Region => {
    const row = rows + i * layout.REGION_ROW_SIZE;
    const location = places.get(name) ?? name;
    const latitude = degreesOf(u32[(row + layout.REGION_ROW_LATITUDE) >> 2]!);
    const longitude = degreesOf(u32[(row + layout.REGION_ROW_LONGITUDE) >> 2]!);
    const isProvider = name !== location && stripProvider(name) === location;
    const region = { name, location, latitude, longitude, ...(isProvider && { parent: location }) };
    const parts = (isProvider || isRecordRegion(name) ? location : name).split("/");
    const subdivision = names.get(parts.slice(0, SUBDIVISION_DEPTH).join("/"));
    if (subdivision === undefined) return region;
    return { ...region, alias: parts.with(SUBDIVISION_DEPTH - 1, subdivision).join("/") };
  });
  return addRegionSizes({ regions: list, v4Leaves: leaves });
}

/** The name of one region. */
export function regionName(table: TableViews, map: number, region: number): string {
  const { u32 } = table;
  const rows = map + u32[(map + layout.SEGMENT_SIZE + layout.MAP_REGIONS) >> 2]!;
  const row = rows + region * layout.REGION_ROW_SIZE;
  return readText(table, map + u32[(row + layout.REGION_ROW_NAME) >> 2]!);
}

/** The offset behind the text at `at`; null if that text does not fit in the segment. */
function skipText({ u32 }: TableViews, at: number, end: number): number | null {
  if (at + layout.TEXT_SIZE > end) return null;
  const next = at + layout.TEXT_SIZE + Math.ceil(u32[at >> 2]! / 4) * 4;
  return next > end ? null : next;
}

function readPairs(table: TableViews, at: number): ReadonlyMap<string, string> {
  const lines = readText(table, at).split("\n").slice(0, -1);
  return new Map(lines.map((line) => line.split("\t") as [string, string]));
}

function degreesOf(word: number): number | null {
  return word === DEGREES_UNKNOWN ? null : (word | 0) / 1e6;
}
