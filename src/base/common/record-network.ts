// SPDX-License-Identifier: Apache-2.0
/**
 * Names of the networks that dynamic records have in a shared map, and of their regions. Earlier releases refuse a map
 * with a key that they do not know, so the name is what marks such a network.
 */

const MARK = "octodns-";

/** `octodns-192.0.2.0-24`, or `octodns-2001.db8..-32`. */
export const nameRecordNetwork = (prefix: string): string =>
  MARK + prefix.replaceAll(":", ".").replace("/", "-");

export const isRecordRegion = (region: string): boolean => region.startsWith(`net/${MARK}`);

/** For a network with clients in several places: `net/octodns-192.0.0.0-8 EU/DE`. */
export const namePlacedRegion = (network: string, place: string): string => `${network} ${place}`;

/** The name by which a policy means the region of a network. The id of a network has no blank. */
export const stripPlace = (region: string): string => region.split(" ", 1)[0]!;
