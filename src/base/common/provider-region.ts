// SPDX-License-Identifier: Apache-2.0
/** Names of the regions of large providers (src/steering/geo/providers.ts): `EU/DE AS3320` was taken from `EU/DE`. */

export const nameProviderRegion = (parent: string, asn: number): string => `${parent} AS${asn}`;

/** The name of the parent. Names of other regions stay as they are. */
export const stripProvider = (region: string): string => region.replace(/ AS\d+$/, "");
