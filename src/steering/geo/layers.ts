// SPDX-License-Identifier: Apache-2.0
/**
 * The precedence of a map's sources, and the number that records in a leaf which source was used.
 *
 * The numbers belong to src/base/layout, which is in the same layer, and folders of one layer do not
 * import each other. So they are repeated here, and test/unit/steering/geo/layers.test.ts compares them.
 */

/**
 * Weakest first, with two exceptions: PRIVATE is written over by NETWORK alone, and RESOLVERS stands
 * between CITY and ASN.
 */
export const geoLayers = {
  DEFAULT: 0,
  CONTINENT: 1,
  COUNTRY: 2,
  SUBDIVISION: 3,
  CITY: 4,
  ASN: 5,
  NETWORK: 6,
  PRIVATE: 7,
  RESOLVERS: 8,
} as const;

export type GeoLayer = (typeof geoLayers)[keyof typeof geoLayers];

/** REGIONS_MAX of src/base/layout/limits.ts. */
export const REGION_COUNT_MAX = 65535;

/** A leaf without its prefix length: what neighbours must share to be one network. */
export function leafValue(region: number, layer: GeoLayer): number {
  return (region | (layer << 24)) >>> 0;
}

export function regionOf(leaf: number): number {
  return leaf & 0xffff;
}
