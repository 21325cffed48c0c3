// SPDX-License-Identifier: Apache-2.0
/**
 * Names the networks that octoDNS dynamic records add to a shared map, and the regions of these
 * networks. Such a network is marked by a prefix of its name, which exported files and
 * revisions have too.
 */

const MARK = "octodns-";

/** Turns a prefix into a name such as `octodns-192.0.2.0-24` or `octodns-2001.db8..-32`. */
export const nameRecordNetwork = (prefix: string): string =>
  MARK + prefix.replaceAll(":", ".").replace("/", "-");

export const isRecordRegion = (region: string): boolean => region.startsWith(`net/${MARK}`);

/**
 * A network with clients in several places has a region for each, such as `net/octodns-192.0.0.0-8
 * EU/DE`.
 */
export const namePlacedRegion = (network: string, place: string): string => `${network} ${place}`;

/**
 * Removes the place, which leaves the name that a policy uses. The id of a network contains no
 * space.
 */
export const stripPlace = (region: string): string => region.split(" ", 1)[0]!;
