// SPDX-License-Identifier: Apache-2.0
/**
 * Builds and parses the region names of large internet providers (src/steering/geo/providers.ts). A
 * map can split such a provider off its country: the region `EU/DE AS3320` is the part of `EU/DE`
 * in that AS.
 */

export const nameProviderRegion = (parent: string, asn: number): string => `${parent} AS${asn}`;

/**
 * Returns the name of the region that a provider was split from. Other names are returned
 * unchanged.
 */
export const stripProvider = (region: string): string => region.replace(/ AS\d+$/, "");
