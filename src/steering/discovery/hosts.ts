// SPDX-License-Identifier: Apache-2.0
/**
 * Adds a member for each address of an endpoint that is given by name: `cloud@192.0.2.7`. The id
 * contains the address, so an address that remains keeps its health.
 *
 * The written endpoint stays in its pool. It keeps what belongs to the whole: records, target, drain,
 * schedule, capacity and load. So commands and reports find it by its id, also while it has no address.
 *
 * It is up while any of its addresses is. A CNAME `target` is judged in the same way, and has no members.
 */
import { hashText, mixHash } from "../../base/common/hash.ts";
import { probeChoiceOf } from "../../base/common/probe.ts";
import { RAMP_STEPS } from "../../base/layout/limits.ts";
import type { Endpoint, Pool } from "../resource/types.ts";
import type { FindLookup, Found } from "./types.ts";

/** Of one family. The smallest weight can be divided into so many parts (src/steering/rules/members.ts). */
export const MEMBERS_MAX = RAMP_STEPS;

/** Whether the probe with this id needs addresses. A verdict from outside does not. */
type IsSent = (probe: string) => boolean;

/** The same pool if none of its endpoints is given by name. */
export function expandHosts(pool: Pool, find: FindLookup, isSent: IsSent = () => true): Pool {
  if (pool.endpoints.every((one) => nameOf(one, pool, isSent) === null)) return pool;
  const endpoints = pool.endpoints.flatMap((written) => {
    const name = nameOf(written, pool, isSent);
    if (name === null) return [written];
    const found = find({ kind: "host", name, isEndpoint: true });
    const addresses = addressesOf(found);
    if (addresses.length === 0) return [{ ...written, unresolved: whyNone(found) }];
    const whole =
      written.probeAddress === null ? { ...written, probeAddresses: addresses } : written;
    if (written.host === undefined) return [whole];
    const seats = seatsOf(addresses);
    const { ttlSecs } = found!;
    const common = ttlSecs === undefined ? written : { ...written, ttlSecs };
    return [whole, ...addresses.map((address) => memberOf(common, address, seats.get(address)!))];
  });
  return { ...pool, endpoints: endpoints.sort((a, b) => (a.id < b.id ? -1 : 1)) };
}

/** The name to look up; null if the endpoint needs none. */
function nameOf(endpoint: Endpoint, pool: Pool, isSent: IsSent): string | null {
  const { v4, v6, host, target, probeAddress } = endpoint;
  if (v4 !== null || v6 !== null) return null;
  return (
    host ??
    (probeChoiceOf(pool, endpoint).probes.some(isSent) && probeAddress === null ? target : null)
  );
}

/** Of too many, a hash chooses: the same on all servers, and not only those of one network. */
function addressesOf(found: Found | null): readonly string[] {
  const targets = [...(found?.targets.values() ?? [])];
  const rank = (address: string): number => mixHash(hashText(0, address));
  return (["v4", "v6"] as const).flatMap((family) => {
    const all = targets.flatMap((one) => one[family] ?? []);
    if (all.length <= MEMBERS_MAX) return all.sort();
    return all.sort((a, b) => rank(a) - rank(b) || (a < b ? -1 : 1)).slice(0, MEMBERS_MAX);
  });
}

function whyNone(found: Found | null): NonNullable<Endpoint["unresolved"]> {
  if (found === null) return "pending";
  if (found.missing === true) return "missing";
  if ((found.refused ?? 0) > 0) return "refused";
  // Only a complete answer, which has a TTL, shows that there is no address.
  return found.ttlSecs === undefined || found.failingFamily !== undefined ? "pending" : "empty";
}

/**
 * Numbers the addresses of each family from 0. Clients are hashed to these numbers and not to the
 * addresses, so none leaves the endpoint when addresses are replaced. Each address prefers the same
 * numbers at all times, so most of those that remain keep their clients too.
 */
function seatsOf(addresses: readonly string[]): ReadonlyMap<string, number> {
  const seats = new Map<string, number>();
  for (const family of Map.groupBy(addresses, (one) => one.includes(":")).values()) {
    const wishes = family.flatMap((address) =>
      family.map((_, seat) => ({ address, seat, rank: mixHash(hashText(seat, address)) })),
    );
    const taken = new Set<number>();
    for (const { address, seat } of wishes.sort((a, b) => a.rank - b.rank)) {
      if (seats.has(address) || taken.has(seat)) continue;
      seats.set(address, seat);
      taken.add(seat);
    }
  }
  return seats;
}

function memberOf(written: Endpoint, address: string, seat: number): Endpoint {
  const { records: _records, active: _active, drain: _drain, ...settings } = written;
  const from = { endpoint: written.id, seat };
  const member = { ...settings, id: `${written.id}@${address}`, from, target: null, capacity: 0 };
  return address.includes(":") ? { ...member, v6: address } : { ...member, v4: address };
}
