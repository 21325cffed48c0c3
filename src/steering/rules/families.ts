// SPDX-License-Identifier: Apache-2.0
/**
 * Warns of policies in which an address family defeats the configured order or shares, because only
 * some pools have it.
 *
 * Each family fails over separately. So a backup with IPv6 behind a pool without it gets all AAAA
 * queries, and with them most dual-stack clients, since these prefer IPv6.
 */

import { type Fault, fault } from "../../base/common/faults.ts";
import { collectPolicyReach, policyIdFromEntry } from "../resource/chain.ts";
import type { PlaceOf } from "../resource/place.ts";
import { sampleEndpoints } from "../resource/sample-endpoints.ts";
import { listRuleSteps } from "../resource/shares.ts";
import { listSteeringRows } from "../resource/steered-names.ts";
import type { DesiredState, GeoMatch, Policy, Pool } from "../resource/types.ts";

const FAMILIES = [
  { key: "v6", name: "IPv6", type: "AAAA" },
  { key: "v4", name: "IPv4", type: "A" },
] as const;
type Family = (typeof FAMILIES)[number];

/** Warnings STEER_FAMILY, at most one for each policy. Pure. */
export function findFamilyFaults(
  state: Pick<DesiredState, "pools" | "policies" | "zones">,
  placeOf: PlaceOf,
): readonly Fault[] {
  const policies = new Map(state.policies.map((policy) => [policy.id, policy]));
  const pools = new Map(state.pools.map((pool) => [pool.id, pool]));
  const poolsOf = (entry: string): readonly Pool[] => {
    const named = policies.get(policyIdFromEntry(entry) ?? "");
    const ids = named === undefined ? [entry] : [...collectPolicyReach(named, policies).pools];
    return ids.flatMap((id) => pools.get(id) ?? []);
  };

  let dualStackPolicies: ReadonlySet<string> | undefined;
  return state.policies.flatMap((policy) => {
    // The option `families` of the policy that names the pool applies.
    const isApart = (entry: string): boolean =>
      (policies.get(policyIdFromEntry(entry) ?? "") ?? policy).families === "apart";
    for (const row of policy.match) {
      for (const family of FAMILIES) {
        const diversion = findDiversion(row, family, poolsOf);
        if (diversion === null || !isApart(diversion.lacking)) continue;
        dualStackPolicies ??= listDualStackPolicies(state, policies);
        if (!dualStackPolicies.has(policy.id)) return [];
        const place = placeOf(["policies", policy.id, "match", row.location], "key");
        return [fault("STEER_FAMILY", place, describeDiversion(policy, row, family, diversion))];
      }
    }
    return [];
  });
}

interface Diversion {
  /**
   * `lacking` is the entry that should get the clients but lacks the family. `taking` gets them
   * instead.
   */
  readonly lacking: string;
  readonly taking: string;
  /** `taking` has the family only if its `host` resolves to such addresses. */
  readonly isHost: boolean;
}

/** Finds an entry of the rule's first step that lacks a family which another entry has. */
function findDiversion(
  row: GeoMatch,
  { key }: Family,
  poolsOf: (entry: string) => readonly Pool[],
): Diversion | null {
  if (row.pools.length < 2) return null;

  const [step = []] = listRuleSteps(row);
  const first =
    typeof step === "string"
      ? [step]
      : step.flatMap((share) => (share.weight > 0 ? share.entry : []));

  const endpointsOf = (entry: string) => poolsOf(entry).flatMap(sampleEndpoints);
  const hasFamily = (entry: string): boolean =>
    endpointsOf(entry).some((endpoint) => endpoint[key] !== null);
  const mayHave = (entry: string): boolean =>
    hasFamily(entry) || endpointsOf(entry).some(({ host }) => host !== undefined);
  // Nothing is known here of the addresses that a source will give.
  const isWritten = (entry: string): boolean => poolsOf(entry).every((pool) => !pool.discover);

  const lacking = first.find((entry) => isWritten(entry) && !mayHave(entry));
  const taking = [...first, ...row.pools].find(mayHave);
  if (lacking === undefined || taking === undefined) return null;
  return { lacking, taking, isHost: !hasFamily(taking) };
}

/** Ids of the policies that answer A and AAAA of a name, and of those that they name. */
function listDualStackPolicies(
  { zones }: Pick<DesiredState, "zones">,
  policies: ReadonlyMap<string, Policy>,
): ReadonlySet<string> {
  const ids = new Set<string>();
  for (const { steered } of zones) {
    for (const { policy: policyId, types } of listSteeringRows(steered)) {
      const steeringPolicy = policies.get(policyId);
      if (!steeringPolicy || ids.has(policyId) || !types.includes("A") || !types.includes("AAAA"))
        continue;
      for (const { id } of collectPolicyReach(steeringPolicy, policies).policies) ids.add(id);
    }
  }
  return ids;
}

function describeDiversion(
  policy: Policy,
  row: GeoMatch,
  family: Family,
  diversion: Diversion,
): string {
  const { lacking, taking, isHost } = diversion;
  const condition = isHost ? `, if its host has ${family.name}` : "";
  return (
    `policy ${policy.id}, rule ${row.location}: ${lacking} has no ${family.name} address, so its clients get ` +
    `${family.type} from ${taking}${condition}. Write \`families: together\` in policy ` +
    `${policyIdFromEntry(lacking) ?? policy.id}, or give ${lacking} ${family.name} addresses`
  );
}
