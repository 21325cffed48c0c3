// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the networks of resolvers, each a /24 or /48, between prefix text and the single number
 * (`Network`) that identifies one in shared memory.
 */
import { type Network, V6_NETWORKS } from "../../runtime/dataplane/overload.ts";
import { type Prefix, parseNetwork, printPrefix } from "../../steering/geo/prefix.ts";

/** The leading octets of an address that identify its network, by IP version. */
const OCTETS = { 4: 3, 6: 6 } as const;

/**
 * Returns the /24 or /48 networks that a prefix or address overlaps. Returns none if the text is
 * invalid, or covers more than `limit` networks.
 */
export function listCoveredNetworks(text: string, limit: number): readonly Network[] {
  const prefix = parseNetwork(text);
  if (typeof prefix === "string") return [];

  const size = OCTETS[prefix.family];
  const count = 2 ** Math.max(0, size * 8 - prefix.length);
  if (count > limit) return [];

  const bits = prefix.octets.subarray(0, size).reduce((sum, octet) => sum * 256 + octet, 0);
  const first = prefix.family === 4 ? bits : V6_NETWORKS + bits;
  return Array.from({ length: count }, (_, i) => first + i);
}

/** Returns the first network of the /16 or /32 that contains `network`. */
export function widenNetwork(network: Network): Network {
  return network - (network % (network < V6_NETWORKS ? 2 ** 8 : 2 ** 16));
}

/**
 * Prints a network as a prefix. With `isWide` it prints the /16 or /32 that begins with this
 * network.
 */
export function resolverNetworkToText(network: Network, isWide = false): string {
  const family = network < V6_NETWORKS ? 4 : 6;
  const octets = new Uint8Array(family === 4 ? 4 : 16);
  const size = OCTETS[family];
  for (let i = 0; i < size; i += 1) octets[i] = Math.floor(network / 256 ** (size - 1 - i)) % 256;

  const prefix: Prefix = { family, octets, length: isWide ? (family === 4 ? 16 : 32) : size * 8 };
  return printPrefix(prefix);
}
