// SPDX-License-Identifier: Apache-2.0
/**
 * The layers of a map: the kinds of data that can assign a network to a region. Each network of a
 * built map has a 32-bit *leaf* word, which records its region and the layer that decided it.
 *
 * The numbers are defined in src/base/layout, which this folder may not import. So they are
 * repeated here, and test/unit/steering/geo/layers.test.ts compares them.
 */

/**
 * In order of precedence, the weakest first, with two exceptions: only NETWORK overrides PRIVATE,
 * and RESOLVERS ranks between CITY and ASN.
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

/** A leaf without its prefix length. Adjacent networks can be merged if this value is equal. */
export function leafValue(region: number, layer: GeoLayer): number {
  return (region | (layer << 24)) >>> 0;
}

export function regionFromLeaf(leaf: number): number {
  return leaf & 0xffff;
}
