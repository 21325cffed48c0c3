// SPDX-License-Identifier: Apache-2.0
/**
 * Expands each endpoint that is given by host name into one *member* endpoint per address of that
 * name, such as `cloud@192.0.2.7`. The id contains the address, so an address that survives a DNS
 * change keeps its health.
 *
 * The configured endpoint stays in its pool as the parent. It keeps what applies to all members:
 * records, target, drain, schedule, capacity and load. So commands and reports find it by its id,
 * even while it has no address.
 *
 * The parent is up while any of its addresses is. A CNAME `target` is probed in the same way, but
 * has no members.
 */
import { hashText, mixHash } from "../../base/common/hash.ts";
import { resolveProbeChoice } from "../../base/common/probe.ts";
import { RAMP_STEPS } from "../../base/layout/limits.ts";
import type { Endpoint, Pool } from "../resource/types.ts";
import type { FindLookup, Found } from "./types.ts";

/**
 * Members per address family. The smallest weight can be divided into this many parts
 * (src/steering/rules/members.ts).
 */
export const MEMBERS_MAX = RAMP_STEPS;

/**
 * Whether this server sends the probe with this id, and so needs addresses. A verdict from outside
 * needs none.
 */
type IsSent = (probe: string) => boolean;

/** Returns the same pool object if none of its endpoints is given by name. */
export function expandHosts(pool: Pool, find: FindLookup, isSent: IsSent = () => true): Pool {
  if (pool.endpoints.every((endpoint) => findNameToResolve(endpoint, pool, isSent) === null))
    return pool;

  const endpoints = pool.endpoints.flatMap((configured) => {
    const name = findNameToResolve(configured, pool, isSent);
    if (name === null) return [configured];

    const found = find({ kind: "host", name, isEndpoint: true });
    const addresses = chooseAddresses(found);
    if (addresses.length === 0) return [{ ...configured, unresolved: explainNoAddress(found) }];

    const parent =
      configured.probeAddress === null ? { ...configured, probeAddresses: addresses } : configured;
    if (configured.host === undefined) return [parent];

    const seats = assignSeats(addresses);
    const { ttlSecs } = found!;
    const template = ttlSecs === undefined ? configured : { ...configured, ttlSecs };
    return [
      parent,
      ...addresses.map((address) => createAddressMember(template, address, seats.get(address)!)),
    ];
  });
  return { ...pool, endpoints: endpoints.sort((a, b) => (a.id < b.id ? -1 : 1)) };
}

/**
 * Returns the host name, or else the CNAME target if probes are sent to it. Null if no lookup is
 * needed.
 */
function findNameToResolve(endpoint: Endpoint, pool: Pool, isSent: IsSent): string | null {
  const { v4, v6, host, target, probeAddress } = endpoint;
  if (v4 !== null || v6 !== null) return null;
  return (
    host ??
    (resolveProbeChoice(pool, endpoint).probes.some(isSent) && probeAddress === null
      ? target
      : null)
  );
}

/**
 * Keeps at most MEMBERS_MAX of each family. A hash chooses them, so that all servers agree, and the
 * choice is not limited to one network.
 */
function chooseAddresses(found: Found | null): readonly string[] {
  const targets = [...(found?.targets.values() ?? [])];
  const rank = (address: string): number => mixHash(hashText(0, address));
  return (["v4", "v6"] as const).flatMap((family) => {
    const addresses = targets.flatMap((target) => target[family] ?? []);
    if (addresses.length <= MEMBERS_MAX) return addresses.sort();
    return addresses.sort((a, b) => rank(a) - rank(b) || (a < b ? -1 : 1)).slice(0, MEMBERS_MAX);
  });
}

function explainNoAddress(found: Found | null): NonNullable<Endpoint["unresolved"]> {
  if (found === null) return "pending";
  if (found.missing === true) return "missing";
  if ((found.refused ?? 0) > 0) return "refused";
  // Only a complete answer, which has a TTL, shows that there is no address.
  return found.ttlSecs === undefined || found.failingFamily !== undefined ? "pending" : "empty";
}

/**
 * Gives each address a *seat*: a number from 0 within its family. Clients are hashed to seats and
 * not to addresses, so none leaves the endpoint when addresses are replaced. An address always
 * ranks the seats in the same order, so most surviving addresses keep their clients too.
 */
function assignSeats(addresses: readonly string[]): ReadonlyMap<string, number> {
  const seats = new Map<string, number>();
  for (const family of Map.groupBy(addresses, (address) => address.includes(":")).values()) {
    const candidates = family.flatMap((address) =>
      family.map((_, seat) => ({ address, seat, rank: mixHash(hashText(seat, address)) })),
    );

    const taken = new Set<number>();
    for (const { address, seat } of candidates.sort((a, b) => a.rank - b.rank)) {
      if (seats.has(address) || taken.has(seat)) continue;
      seats.set(address, seat);
      taken.add(seat);
    }
  }
  return seats;
}

function createAddressMember(parent: Endpoint, address: string, seat: number): Endpoint {
  const { records: _records, active: _active, drain: _drain, ...settings } = parent;
  const from = { endpoint: parent.id, seat };
  const member = { ...settings, id: `${parent.id}@${address}`, from, target: null, capacity: 0 };
  return address.includes(":") ? { ...member, v6: address } : { ...member, v4: address };
}
