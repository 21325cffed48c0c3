// SPDX-License-Identifier: Apache-2.0
/** The networks of resolvers, each a /24 or /48, between their numbers and their text. */
import { type Network, V6_NETWORKS } from "../../runtime/dataplane/overload.ts";
import { type Prefix, parseNetwork, printPrefix } from "../../steering/geo/prefix.ts";

/** Octets of an address that are its network. */
const OCTETS = { 4: 3, 6: 6 } as const;

/** Those that a prefix or address has a part of; none if it is invalid, or has more than `most`. */
export function networksOf(text: string, most: number): readonly Network[] {
  const prefix = parseNetwork(text);
  if (typeof prefix === "string") return [];
  const size = OCTETS[prefix.family];
  const length = 2 ** Math.max(0, size * 8 - prefix.length);
  if (length > most) return [];
  const bits = prefix.octets.subarray(0, size).reduce((sum, octet) => sum * 256 + octet, 0);
  const first = prefix.family === 4 ? bits : V6_NETWORKS + bits;
  return Array.from({ length }, (_, i) => first + i);
}

/** The first network of the /16 or /32 around one. */
export function widened(network: Network): Network {
  return network - (network % (network < V6_NETWORKS ? 2 ** 8 : 2 ** 16));
}

/** With `isWide` that of the /16 or /32 which begins with it. */
export function networkText(network: Network, isWide = false): string {
  const family = network < V6_NETWORKS ? 4 : 6;
  const octets = new Uint8Array(family === 4 ? 4 : 16);
  const size = OCTETS[family];
  for (let i = 0; i < size; i += 1) octets[i] = Math.floor(network / 256 ** (size - 1 - i)) % 256;
  const prefix: Prefix = { family, octets, length: isWide ? (family === 4 ? 16 : 32) : size * 8 };
  return printPrefix(prefix);
}
