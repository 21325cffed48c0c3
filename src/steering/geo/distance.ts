// SPDX-License-Identifier: Apache-2.0
/**
 * Great-circle distance.
 *
 * It uses the haversine formula, because the law of cosines is inexact for places close together.
 * An ellipsoid would improve the result by half a percent, far less than the error of a client's
 * location in a database.
 */

/** Mean radius of the Earth, km (IUGG: (2a + b) / 3 of GRS 80). */
export const EARTH_RADIUS_KM = 6371.0088;

const RADIANS = Math.PI / 180;

/** Kilometres between two points given in degrees; 0 to half the circumference (20,015 km). */
export function distanceKm(
  latitudeA: number,
  longitudeA: number,
  latitudeB: number,
  longitudeB: number,
): number {
  const sinLatitude = Math.sin(((latitudeB - latitudeA) * RADIANS) / 2);
  const sinLongitude = Math.sin(((longitudeB - longitudeA) * RADIANS) / 2);
  const haversine =
    sinLatitude * sinLatitude +
    Math.cos(latitudeA * RADIANS) * Math.cos(latitudeB * RADIANS) * sinLongitude * sinLongitude;
  // For antipodes, rounding may give a value just above 1, whose arc sine would be NaN.
  return 2 * EARTH_RADIUS_KM * Math.asin(Math.min(1, Math.sqrt(haversine)));
}
