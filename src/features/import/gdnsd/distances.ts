// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the places whose clients get another order of datacenters in Azimuth than with gdnsd's
 * `auto_dc_coords`. gdnsd measures distances from the coordinates of each database record. Azimuth
 * measures from one point for each city, region or country.
 */
import { distanceKm } from "../../../steering/geo/distance.ts";
import { listPathAncestors } from "../../../steering/geo/location.ts";
import {
  computeMeanCoordinates,
  type Point,
  pathOfRecord,
  pointOfPath,
} from "../../../steering/geo/regions.ts";
import type { WalkedDatabase } from "../../../steering/geo/types.ts";

/** Locations at granularity `city` in which some record gets another order of datacenters. */
export function findMovedPlaces(
  database: WalkedDatabase,
  datacenters: readonly Point[],
  /** Whether the row of this name chooses by distance; undefined if there is no such row. */
  isByDistance: (row: string) => boolean | undefined,
): readonly string[] {
  const means = computeMeanCoordinates(database);
  const orderDatacenters = (from: Point | null): string => {
    const measure = ({ latitude, longitude }: Point): number =>
      from === null ? 0 : distanceKm(from.latitude, from.longitude, latitude, longitude);
    const distances = datacenters.map(measure);
    return String([...distances.keys()].sort((a, b) => distances[a]! - distances[b]!));
  };

  const moved = new Set<string>();
  for (const record of database.records) {
    const { latitude, longitude } = record;
    const path = pathOfRecord(record, "city");
    const rows = [...listPathAncestors(path), "default"].map(isByDistance);
    if (path === "" || !rows.find((row) => row !== undefined)) continue;

    // Without coordinates gdnsd takes the datacenters in their written order.
    const recordPoint = latitude === null || longitude === null ? null : { latitude, longitude };
    if (orderDatacenters(recordPoint) !== orderDatacenters(pointOfPath(path, means)))
      moved.add(path);
  }
  return [...moved];
}
