// SPDX-License-Identifier: Apache-2.0
/** A database of places for PowerDNS and its imports. */
import { double, uint16, writeMmdb } from "../steering/mmdb-writer.ts";

const PLACES = [
  ["11.0.0.0/8", "EU", "DE", "BE", 52.5, 13.4],
  ["12.0.0.0/8", "EU", "FR", "IDF", 48.9, 2.4],
  ["13.0.0.0/8", "NA", "US", "CA", 34.1, -118.2],
  ["14.0.0.0/8", "NA", "US", "TX", 32.8, -96.8],
  ["15.0.0.0/8", "NA", "US", "NY", 40.7, -74],
  ["16.0.0.0/8", "NA", "MX", "CMX", 19.4, -99.1],
  // Azimuth has Cyprus in Europe.
  ["17.0.0.0/8", "AS", "CY", "01", 35.2, 33.4],
  ["2a00::/16", "EU", "NO", "03", 59.9, 10.8],
] as const;

export function citiesMmdb(): Uint8Array {
  const networks = PLACES.map(([prefix, continent, country, region, latitude, longitude]) => ({
    prefix,
    data: {
      continent: { code: continent },
      country: { iso_code: country },
      subdivisions: [{ iso_code: region }],
      location: {
        latitude: double(latitude),
        longitude: double(longitude),
        accuracy_radius: uint16(50),
      },
    },
  }));
  return writeMmdb({ databaseType: "GeoLite2-City", networks });
}
