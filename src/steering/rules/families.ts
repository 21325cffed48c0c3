// SPDX-License-Identifier: Apache-2.0
/**
 * Finds shares and orders that one address family would overturn.
 *
 * Each family goes down a list by itself. So a backup with IPv6 behind a pool without it gets all AAAA
 * queries, and with them most clients that have both families, since these prefer IPv6.
 */

import { type Fault, fault } from "../../base/common/faults.ts";
import { namedPolicy, reachOf } from "../resource/chain.ts";
import type { PlaceOf } from "../resource/place.ts";
import { sampleEndpoints } from "../resource/sample-endpoints.ts";
import { stepsOf } from "../resource/shares.ts";
import { steeringIn } from "../resource/steered-names.ts";
import type { DesiredState, GeoMatch, Policy, Pool } from "../resource/types.ts";

const FAMILIES = [
  { key: "v6", name: "IPv6", type: "AAAA" },
  { key: "v4", name: "IPv4", type: "A" },
] as const;
type Family = (typeof FAMILIES)[number];

/** Warnings STEER_FAMILY, at most one for each policy. Pure. */
export function familyFaults(
  state: Pick<DesiredState, "pools" | "policies" | "zones">,
  placeOf: PlaceOf,
): readonly Fault[] {
  const policies = new Map(state.policies.map((one) => [one.id, one]));
  const pools = new Map(state.pools.map((one) => [one.id, one]));
  const poolsOf = (entry: string): readonly Pool[] => {
    const named = policies.get(namedPolicy(entry) ?? "");
    const ids = named === undefined ? [entry] : [...reachOf(named, policies).pools];
    return ids.flatMap((id) => pools.get(id) ?? []);
  };
  let asked: ReadonlySet<string> | undefined;
  return state.policies.flatMap((policy) => {
    // The option counts in the policy that names the pool.
    const isApart = (entry: string): boolean =>
      (policies.get(namedPolicy(entry) ?? "") ?? policy).families === "apart";
    for (const row of policy.match) {
      for (const family of FAMILIES) {
        const found = overturned(row, family, poolsOf);
        if (found === null || !isApart(found.lacking)) continue;
        asked ??= askedForBoth(state, policies);
        if (!asked.has(policy.id)) return [];
        const place = placeOf(["policies", policy.id, "match", row.location], "key");
        return [fault("STEER_FAMILY", place, detailOf(policy, row, family, found))];
      }
    }
    return [];
  });
}

interface Overturned {
  /** An entry that should get clients, and one that gets them instead. */
  readonly lacking: string;
  readonly taking: string;
  /** Only the addresses of a `host` can have the family. */
  readonly isHost: boolean;
}

function overturned(
  row: GeoMatch,
  { key }: Family,
  poolsOf: (entry: string) => readonly Pool[],
): Overturned | null {
  if (row.pools.length < 2) return null;
  const [step = []] = stepsOf(row);
  const first =
    typeof step === "string" ? [step] : step.flatMap((one) => (one.weight > 0 ? one.entry : []));
  const endpointsOf = (entry: string) => poolsOf(entry).flatMap(sampleEndpoints);
  const has = (entry: string): boolean => endpointsOf(entry).some((one) => one[key] !== null);
  const mayHave = (entry: string): boolean =>
    has(entry) || endpointsOf(entry).some(({ host }) => host !== undefined);
  // Nothing is known here of the addresses that a source will give.
  const isWritten = (entry: string): boolean => poolsOf(entry).every((one) => !one.discover);
  const lacking = first.find((one) => isWritten(one) && !mayHave(one));
  const taking = [...first, ...row.pools].find(mayHave);
  if (lacking === undefined || taking === undefined) return null;
  return { lacking, taking, isHost: !has(taking) };
}

/** Ids of the policies that answer A and AAAA of a name, and of those that they name. */
function askedForBoth(
  { zones }: Pick<DesiredState, "zones">,
  policies: ReadonlyMap<string, Policy>,
): ReadonlySet<string> {
  const ids = new Set<string>();
  for (const { steered } of zones) {
    for (const { policy, types } of steeringIn(steered)) {
      const found = policies.get(policy);
      if (!found || ids.has(policy) || !types.includes("A") || !types.includes("AAAA")) continue;
      for (const { id } of reachOf(found, policies).policies) ids.add(id);
    }
  }
  return ids;
}

function detailOf(policy: Policy, row: GeoMatch, family: Family, found: Overturned): string {
  const { lacking, taking, isHost } = found;
  const condition = isHost ? `, if its host has ${family.name}` : "";
  return (
    `policy ${policy.id}, rule ${row.location}: ${lacking} has no ${family.name} address, so its clients get ` +
    `${family.type} from ${taking}${condition}. Write \`families: together\` in policy ` +
    `${namedPolicy(lacking) ?? policy.id}, or give ${lacking} ${family.name} addresses`
  );
}
