// SPDX-License-Identifier: Apache-2.0
/** The outlines of the countries, which scripts/gen/world.ts puts into the bundle. */

declare const LAND: Readonly<Record<string, string>>;

/**
 * SVG paths by country code. The path is "" if a country is too small to draw. Land of no country
 * has the code "".
 */
export const outlines = LAND;
