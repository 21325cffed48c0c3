// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the IPv4 networks that the old server distinguishes, from the ECS scopes of its answers.
 *
 * A scope of 10 for 11.0.0.0/24 shows that the answer may change in 11.64.0.0/10 and in
 * 11.128.0.0/9. If no query has come from such a network, one is sent, and its scope is followed in
 * turn. That finds even a rule for a single office. A geographic database has too many networks for
 * this, and then the search ends at once.
 *
 * RFC 7871 §7.2.1.
 */
import { keyHigh, type Prefix, parsePrefix } from "../../steering/geo/prefix.ts";
import type { RegionMap } from "./regions.ts";
import type { Sampler } from "./sampler.ts";
import type { Draw } from "./statistics.ts";
import type { Clients } from "./types.ts";
import { isPublic, printSubnet } from "./world.ts";

/** The most additional draws (queries to both servers) for one question. */
const DRAWS_MAX = 256;
/** Every /8 has had a client, and resolvers send no more than 24 bits. */
const BITS = { min: 8, max: 24 } as const;
/**
 * A network is encoded as a number: a 1 bit, followed by the bits of its prefix. So its parent is
 * `n >> 1`, and its sibling `n ^ 1`.
 */
const LEADING_BIT = 1 << BITS.max;

/** Returns the given draws, and further ones from the networks that their scopes lead to. */
export async function followScopes(
  sampler: Sampler,
  first: readonly Draw[],
  map: RegionMap,
): Promise<readonly Draw[]> {
  let draws = first;
  for (;;) {
    const clients = findUnasked(draws, first.length + DRAWS_MAX - draws.length, map);
    if (clients.length === 0) return draws;
    draws = draws.concat(await sampler.sweep(clients));
  }
}

/**
 * Lists a client for each network that a scope points to and no draw has come from. Returns none if
 * there are more than `countMax`.
 */
function findUnasked(draws: readonly Draw[], countMax: number, map: RegionMap): Clients[] {
  const v4 = draws.filter(({ subnet }) => !subnet.includes(":"));
  const subnets = v4.map(
    ({ subnet }) => LEADING_BIT | (keyHigh((parsePrefix(subnet) as Prefix).octets) >>> 8),
  );

  const covered = new Set<number>();
  for (const subnet of subnets) {
    for (let network = subnet; network >> BITS.min > 1 && !covered.has(network); network >>= 1)
      covered.add(network);
  }

  const unasked: Clients[] = [];
  for (const [i, subnet] of subnets.entries()) {
    const scope = Math.min(v4[i]!.old.scope ?? 0, BITS.max);
    for (let length = BITS.min + 1; length <= scope; length += 1) {
      const hostBits = BITS.max - length;
      const neighbour = (subnet >> hostBits) ^ 1;
      if (covered.has(neighbour)) continue;
      covered.add(neighbour);

      const start = (neighbour << hostBits) ^ LEADING_BIT;
      const number = [start, start + (1 << hostBits) - 1].find(isPublic);
      if (number === undefined) continue;
      if (unasked.length === countMax) return [];

      const text = printSubnet(number);
      unasked.push({ part: 2 ** -length, region: map.findRegion(text), subnet: () => text });
    }
  }
  return unasked;
}
