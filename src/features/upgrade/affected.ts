// SPDX-License-Identifier: Apache-2.0
/**
 * Selects the changes of behaviour (the rows of release-changes.ts) that an upgrade brings, and
 * finds the endpoints and policies of this server that each one concerns.
 */
import { isHidden } from "../../base/common/alias-id.ts";
import { resolveProbeChoice } from "../../base/common/probe.ts";
import { indexById } from "../../base/common/remembered.ts";
import { collectPolicyReach } from "../../steering/resource/chain.ts";
import type { SavedUpgrade } from "./file.ts";
import { isEarlierRelease } from "./previous-release.ts";
import { RELEASE_CHANGES, type ReleaseChange, type Setting } from "./release-changes.ts";

export function listReleaseChanges({
  from,
  earlierFrom = from,
}: Pick<SavedUpgrade, "from" | "earlierFrom">): readonly ReleaseChange[] {
  return RELEASE_CHANGES.filter(({ since, namedSince = since, reverts }) => {
    if (reverts !== undefined && isEarlierRelease(from, reverts)) return false;
    if (isEarlierRelease(from, since)) return true;

    // The previous upgrade made this change, but its notice did not list it yet.
    return isEarlierRelease(earlierFrom, since) && isEarlierRelease(from, namedSince);
  });
}

export interface Affected {
  /** `pool/endpoint`. */
  readonly endpoints: readonly string[];
  /**
   * Includes policies that answer with an affected endpoint, or through another affected policy.
   */
  readonly policies: ReadonlySet<string>;
  readonly names: readonly string[];
  readonly isServerAffected: boolean;
}

export function findAffected(row: ReleaseChange, setting: Setting): Affected {
  const { state } = setting;
  const [probeById, poolById, policyById] = [
    indexById(state.probes),
    indexById(state.pools),
    indexById(state.policies),
  ];

  const endpoints: string[] = [];
  const affectedPools = new Set<string>();
  for (const pool of state.pools.filter(({ id }) => !isHidden(id))) {
    for (const endpoint of pool.endpoints) {
      const isAddressOfHost = endpoint.from !== undefined && "endpoint" in endpoint.from;
      const probes = resolveProbeChoice(pool, endpoint).probes.flatMap(
        (id) => probeById.get(id) ?? [],
      );
      if (isAddressOfHost || !row.concernsEndpoint?.(endpoint, probes, setting)) continue;
      endpoints.push(`${pool.id}/${endpoint.id}`);
      affectedPools.add(pool.id);
    }
  }

  const policies = state.policies.filter((policy) => {
    const reach = collectPolicyReach(policy, policyById);
    if (reach.pools.values().some((id) => affectedPools.has(id))) return true;
    const pools = [...reach.pools].flatMap((id) => poolById.get(id) ?? []);
    return reach.policies.values().some((inner) => row.concernsPolicy?.(inner, pools, setting));
  });

  return {
    endpoints,
    policies: new Set(policies.map(({ id }) => id)),
    names: row.listNames?.(setting) ?? [],
    isServerAffected: row.concernsServer?.(setting) ?? false,
  };
}
