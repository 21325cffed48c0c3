// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the endpoints that a change adds or alters, and warns if a forced state, such as an earlier
 * drain, affects them unexpectedly.
 */

import { isHidden } from "../../base/common/alias-id.ts";
import { firstLines } from "../../base/common/list-text.ts";
import { indexById } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import type { ForcedState } from "../../steering/health/verdict.ts";
import { subjectText } from "../../steering/planning/forced.ts";
import { listAddresses } from "../../steering/planning/machines.ts";
import type { DesiredState, Endpoint, Pool } from "../../steering/resource/types.ts";

export type States = readonly [before: DesiredState, after: DesiredState];

const WARNINGS_MAX = 10;

/**
 * Returns the changed pools, each with only its new endpoints and those for which `isChanged` is
 * true. A new pool keeps all of them, as does one for which `isWhollyChanged` is true. The hidden
 * pools of ALIAS records are left out.
 */
export function listChangedPools(
  [before, after]: States,
  isChanged: (old: Endpoint, next: Endpoint) => boolean,
  isWhollyChanged: (old: Pool, next: Pool) => boolean = () => false,
): Pool[] {
  const oldPools = indexById(before.pools);
  return after.pools.flatMap((pool) => {
    if (isHidden(pool.id)) return [];

    const oldPool = oldPools.get(pool.id);
    if (oldPool === undefined || isWhollyChanged(oldPool, pool)) return pool;
    if (oldPool.endpoints === pool.endpoints) return [];

    const oldEndpoints = new Map(oldPool.endpoints.map((endpoint) => [endpoint.id, endpoint]));
    const endpoints = pool.endpoints.filter((endpoint) => {
      const old = oldEndpoints.get(endpoint.id);
      return old === undefined || isChanged(old, endpoint);
    });
    return endpoints.length === 0 ? [] : { ...pool, endpoints };
  });
}

/**
 * A forced state belongs to an id, and outlives its endpoint. This warns of both consequences: a
 * new machine under an old id gets no clients, and a drained machine gets clients under a new id.
 */
export function warnOfForcedStates(states: States, forced: readonly ForcedState[]): string[] {
  if (forced.length === 0) return [];

  // The subject of a forced state is `pool/endpoint`, `pool:ID` or `pop:ID`.
  const forcedBySubject = new Map(forced.map((state) => [subjectText(state), state]));
  const outOfService = findAddressesOutOfService(states[0], forcedBySubject);
  const lines = listChangedPools(states, isOtherMachine).flatMap((pool) =>
    pool.endpoints.flatMap((endpoint) => {
      const id = `${pool.id}/${endpoint.id}`;
      const subject = [id, `pool:${pool.id}`, `pop:${endpoint.pop}`].find((name) =>
        forcedBySubject.has(name),
      );
      if (subject !== undefined) {
        const { state } = forcedBySubject.get(subject)!;
        const verb = state === "draining" ? "undrain" : "force auto";
        const stateText = state === "draining" ? "drained" : `forced ${state}`;
        return `the endpoint ${id} is ${stateText} by an earlier command; \`azimuth ${verb} ${subject}\` ends that`;
      }

      const address = listAddresses(endpoint).find((candidate) => outOfService.has(candidate));
      if (address === undefined) return [];
      return `${address} is out of service as ${outOfService.get(address)}, but gets clients as ${id}; to take it out of service in all pools, drain the machine ${address}`;
    }),
  );
  return firstLines(lines, WARNINGS_MAX);
}

function isOtherMachine(old: Endpoint, next: Endpoint): boolean {
  const identify = ({ v4, v6, host, target }: Endpoint) => [v4, v6, host, target];
  return !sameValue(identify(old), identify(next));
}

/** For each address, one of its endpoints that a command has drained or forced down. */
function findAddressesOutOfService(
  { pools }: DesiredState,
  forcedBySubject: ReadonlyMap<string, ForcedState>,
): ReadonlyMap<string, string> {
  const endpointByAddress = new Map<string, string>();
  for (const pool of pools) {
    for (const endpoint of pool.endpoints) {
      const id = `${pool.id}/${endpoint.id}`;
      if ((forcedBySubject.get(id)?.state ?? "up") === "up") continue;
      for (const address of listAddresses(endpoint)) endpointByAddress.set(address, id);
    }
  }
  return endpointByAddress;
}
