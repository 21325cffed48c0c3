// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps newly discovered endpoints from blocking steering in DNSSEC-signed zones. A new address can
 * be served only once its signature exists, and steering is published as a whole, so all changes
 * would wait for it. While signatures are late or do not come, this file keeps the affected pools
 * at their earlier, signed endpoints. Those endpoints are "kept", and the newer desired state is
 * "held back". A zone is "uncovered" while it lacks signatures for a state.
 *
 * Invariants
 *   S1  Only the results of lookups are kept. A change of the configuration waits or is refused as
 *       usual.
 *   S2  The core still knows the states that are held back, so that zones are signed for them and
 *       such zones are accepted.
 */

import { isHidden } from "../../base/common/alias-id.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { listUncoveredPolicies, listUncoveredZones } from "../../reconciler/core/signed-zones.ts";
import type { CoreView } from "../../reconciler/core/state.ts";
import { markPendingPolicies } from "../../steering/discovery/pools.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import { collectPolicyReach } from "../../steering/resource/chain.ts";
import { findResource } from "../../steering/resource/changes.ts";
import { compareByCodeUnits } from "../../steering/resource/decode/decode-rows.ts";
import { listSteeredPolicyIds } from "../../steering/resource/steered-names.ts";
import type { DesiredState, Endpoint, Pool } from "../../steering/resource/types.ts";

export interface SignedKeeper {
  /**
   * The last step of building a desired state. Returns it with the earlier endpoints where
   * signatures are missing.
   */
  keep(state: DesiredState): DesiredState;
  /** Returns true if `keep` should run again, because its result may have changed. */
  tick(): boolean;
  /** The zones whose endpoints are kept. */
  zones(): readonly string[];
  /** Other zones with steered names that get the kept endpoints too. */
  sharing(): readonly string[];
  /** Whether endpoints are kept, and the missing signatures are still expected. */
  isLate(): boolean;
}

export interface SignedKeeperOptions {
  readonly core: CoreView;
  readonly hasNewSteering: () => boolean;
  /** Passes the states that are held back to the core (S2). */
  readonly holdBack: (states: readonly DesiredState[]) => void;
  /** Another server signs the zone. */
  readonly isReceived: (apex: string) => boolean;
  /** The zone has a running job that may take many seconds. */
  readonly isBusy: (apex: string) => boolean;
  /** The zone's signatures are known not to arrive. */
  readonly isCutOff: (apex: string) => boolean;
  readonly now: () => number;
}

/**
 * How long to wait before endpoints are kept. Signatures usually arrive sooner, and new endpoints
 * are probed meanwhile. Milliseconds.
 */
export const SIGNATURES_WAIT_MS = 10_000;
/**
 * The wait for a busy zone. A job that signs only the new endpoints has ended by then.
 * Milliseconds.
 */
const BUSY_WAIT_MS = 400;
/** How many states are held back, since the signing server may be a few changes behind this one. */
const HELD_BACK_MAX = 4;

export function createSignedKeeper(options: SignedKeeperOptions): SignedKeeper {
  const { core, isReceived, isBusy, hasNewSteering, holdBack, now } = options;
  const isHopeless = (apex: string) => core.signingFaults.has(apex) || options.isCutOff(apex);
  // Since when new steering has waited for signatures; null if it does not wait.
  let waitsSince: number | null = null;
  // `tick` sets it when the wait is over. `keep` clears it when no signature is missing any more.
  let isKeeping = false;
  let zones: readonly string[] = [];
  let sharing: readonly string[] = [];
  // The zones that lacked signatures for each held-back state at the last `keep`, as JSON.
  let lastCoverage = "";

  // Another server signs the zone, a long job is running on it, or it has a problem with its keys.
  const cannotSignSoon = (apex: string): boolean =>
    isReceived(apex) ||
    isBusy(apex) ||
    core.signingFaults.get(apex)?.key.startsWith("DNSSEC_KEY_") === true;
  const listUnsignedZones = (state: DesiredState): string[] => [
    ...new Set(listUncoveredZones(core, state).filter(cannotSignSoon)),
  ];
  const describeCoverage = (): string => JSON.stringify(core.heldBack.map(listUnsignedZones));

  return {
    keep(state) {
      const waiting = isKeeping ? listUnsignedZones(state) : [];
      const earlier = core.heldBack.filter((heldState) => heldState !== state);
      isKeeping = waiting.length > 0;
      holdBack(isKeeping ? [state, ...earlier].slice(0, HELD_BACK_MAX) : []);
      [zones, sharing, lastCoverage] = [[], [], describeCoverage()];

      const policyIds = waiting.flatMap((apex) => listUncoveredPolicies(core, apex, state));
      // Use the endpoints of the most recent state for which all signatures exist. The candidates
      // are the held-back states, newest first, then the desired state, and last the one in
      // service.
      for (const old of isKeeping
        ? new Set([...earlier, core.desired, servingConfiguration(core).desired])
        : []) {
        const kept = restoreDiscoveredEndpoints(old, state, policyIds);
        if (listUnsignedZones(kept).length > 0) continue;
        zones = waiting;
        sharing = listZonesWithChangedPools(state, kept).filter((apex) => !waiting.includes(apex));
        return kept;
      }
      return state;
    },
    tick() {
      if (isKeeping) return describeCoverage() !== lastCoverage;

      const apex = hasNewSteering() ? listUncoveredZones(core).find(cannotSignSoon) : undefined;
      waitsSince = apex === undefined ? null : (waitsSince ?? now());
      if (apex === undefined) return false;

      const waitMs = isBusy(apex) ? BUSY_WAIT_MS : SIGNATURES_WAIT_MS;
      isKeeping = isHopeless(apex) || now() >= waitsSince! + waitMs;
      if (isKeeping) waitsSince = null;
      return isKeeping;
    },
    zones: () => zones,
    sharing: () => sharing,
    isLate: () => zones.length > 0 && !zones.some(isHopeless),
  };
}

/** Lists the zones whose steered names use a pool that differs between the two states. */
export function listZonesWithChangedPools(state: DesiredState, kept: DesiredState): string[] {
  const changedPools = kept.pools.filter(
    (pool) => !sameValue(pool, findResource(state.pools, pool.id)),
  );
  const byId = new Map(state.policies.map((policy) => [policy.id, policy]));
  const affectedPolicies = state.policies.filter((policy) => {
    const { pools } = collectPolicyReach(policy, byId);
    return changedPools.some(({ id }) => pools.has(id));
  });

  const ids = new Set(affectedPolicies.map(({ id }) => id));
  return Iterator.from(state.zones)
    .filter(({ steered }) => listSteeredPolicyIds(steered).some((policy) => ids.has(policy)))
    .map(({ apex }) => apex)
    .toArray();
}

/**
 * Returns `state`, but with the discovered endpoints that the policies `ids` have in `old`. Pools
 * whose configuration has changed are left alone (S1).
 */
function restoreDiscoveredEndpoints(
  old: DesiredState,
  state: DesiredState,
  ids: readonly string[],
): DesiredState {
  // If any of these settings has changed, nothing is restored.
  const rules = ["pops", "probes", "sources", "allowAddresses"] as const;
  if (rules.some((key) => !sameValue(old[key], state[key]))) return state;

  const oldPolicies = new Map(old.policies.map((policy) => [policy.id, policy]));
  // A policy may have a staged version, whose pools are restored too.
  const stagedIds = ids.flatMap((id) => oldPolicies.get(id)?.staged?.policy ?? []);
  const reaches = [...new Set([...ids, ...stagedIds])].flatMap((id) =>
    oldPolicies.has(id) ? collectPolicyReach(oldPolicies.get(id)!, oldPolicies) : [],
  );

  const pools = new Map(state.pools.map((pool) => [pool.id, pool]));
  for (const id of new Set(reaches.flatMap((reach) => [...reach.pools]))) {
    const [oldPool, newPool] = [findResource(old.pools, id), pools.get(id)];
    if (oldPool === undefined) continue;
    // A hidden pool exists only for ALIAS records, and is restored whole. Any other pool is
    // restored only if its configuration is unchanged.
    if (isHidden(id)) pools.set(id, oldPool);
    else if (newPool && sameValue(stripLookupResults(oldPool), stripLookupResults(newPool)))
      pools.set(id, applyCurrentDrains(newPool, oldPool));
  }

  // The hidden policy of an ALIAS record is also derived from lookups.
  const aliases = new Set(ids.filter(isHidden));
  const policies = state.policies.map(
    (policy) => (aliases.has(policy.id) && oldPolicies.get(policy.id)) || policy,
  );
  const sorted = [...pools.values()].sort((a, b) => compareByCodeUnits(a.id, b.id));
  return { ...state, pools: sorted, policies: markPendingPolicies({ ...state, policies }, sorted) };
}

/** Returns a pool as it is configured, without anything that lookups have added. */
function stripLookupResults({ isPending: _pending, endpoints, ...pool }: Pool): Pool {
  const written = endpoints.filter(({ from }) => from === undefined);
  const plain = ({ probeAddresses: _found, unresolved: _why, ...rest }: Endpoint) => rest;
  return { ...pool, endpoints: written.map(plain) };
}

/**
 * Applies the current drains to a kept pool, since a drain needs no signature. An endpoint that its
 * source has dropped is drained, if others of its address families remain.
 */
function applyCurrentDrains(present: Pool, kept: Pool): Pool {
  // The endpoints that are in service in the present pool.
  const idsInService = new Set(present.endpoints.flatMap(({ id, drain }) => (drain ? [] : id)));
  const phases = new Map(present.endpoints.map(({ id, phase }) => [id, phase]));
  const isFromSource = ({ from }: Endpoint): boolean => from !== undefined && "source" in from;
  const staying = kept.endpoints.filter(({ id }) => idsInService.has(id));
  // Whether, for each address family of this endpoint, some kept endpoint stays in service.
  const isReplaced = (endpoint: Endpoint): boolean =>
    staying.length > 0 &&
    (["v4", "v6"] as const).every(
      (family) => !endpoint[family] || staying.some((other) => other[family]),
    );

  const endpoints = kept.endpoints.map((endpoint): Endpoint => {
    const isGone = !idsInService.has(endpoint.id) && isReplaced(endpoint);
    // The phase is the reason why a source drains an endpoint. Without one the endpoint is in
    // service.
    const phase = isGone ? (phases.get(endpoint.id) ?? "leaving") : undefined;
    if (!isFromSource(endpoint) || phase === endpoint.phase) return endpoint;
    const { drain: _drain, phase: _phase, ...rest } = endpoint;
    return phase ? { ...rest, drain: true, phase } : rest;
  });
  return { ...kept, endpoints };
}
