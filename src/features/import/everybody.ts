// SPDX-License-Identifier: Apache-2.0
/**
 * Recognises a list of networks that covers all addresses, and so restricts nothing, however it is
 * written: as `::0/0`, say, or as two halves.
 */
import { type Prefix, parseNetwork, parsePrefix } from "../../steering/geo/prefix.ts";
import { subtractPrefixes } from "../../steering/geo/subtract.ts";

/** IPv4, then IPv6. */
export const EVERYBODY = ["0.0.0.0/0", "::/0"].map((text) => parsePrefix(text) as Prefix);

export function coversEverybody(texts: readonly string[]): boolean {
  const networks = texts.map(parseNetwork).filter((parsed) => typeof parsed !== "string");
  return EVERYBODY.every((addressSpace) => {
    const sameFamily = networks.filter(({ family }) => family === addressSpace.family);
    // Check the total size first, because subtracting the networks of a country would take seconds.
    const isLargeEnough = sameFamily.reduce((part, { length }) => part + 2 ** -length, 0) >= 1;
    return isLargeEnough && subtractPrefixes(addressSpace, sameFamily).length === 0;
  });
}
