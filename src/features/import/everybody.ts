// SPDX-License-Identifier: Apache-2.0
/** Recognises lists that have all addresses, however they are written: `::0/0`, or two halves. */
import { type Prefix, parseNetwork, parsePrefix } from "../../steering/geo/prefix.ts";
import { subtractPrefixes } from "../../steering/geo/subtract.ts";

/** IPv4, then IPv6. */
export const EVERYBODY = ["0.0.0.0/0", "::/0"].map((text) => parsePrefix(text) as Prefix);

export function coversEverybody(texts: readonly string[]): boolean {
  const networks = texts.map(parseNetwork).filter((read) => typeof read !== "string");
  return EVERYBODY.every((whole) => {
    const own = networks.filter(({ family }) => family === whole.family);
    // Subtracting the networks of a country would take seconds.
    const isEnough = own.reduce((part, { length }) => part + 2 ** -length, 0) >= 1;
    return isEnough && subtractPrefixes(whole, own).length === 0;
  });
}
