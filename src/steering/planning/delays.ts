// SPDX-License-Identifier: Apache-2.0
/**
 * Applies the failover and failback delays of pools (src/steering/health/delay.ts) to all endpoints
 * of a configuration.
 *
 * The saved state of endpoints is an immutable map. It stays the same object until an endpoint
 * changes, so the code that saves it sees at once that there is nothing to write
 * (src/features/probes/saved-delays.ts).
 */
import { plainId } from "../../base/common/staged-id.ts";
import { delayVerdict, type EndpointDelays, resumeDelays } from "../health/delay.ts";
import type { EndpointVerdict } from "../health/verdict.ts";
import { type EndpointIndex, type IndexedEndpoint, writtenId } from "../rules/endpoints.ts";
import { type ForcedSubject, type ForcedTable, findForcedState } from "./forced.ts";
import type { Judged } from "./state.ts";

export type Delays = Judged["delays"];

/**
 * Applies the delays to the verdicts of the probes, by endpoint index. Forced states are applied to
 * the result later.
 */
export function applyPoolDelays(
  { endpoints, pools }: EndpointIndex,
  byProbes: readonly EndpointVerdict[],
  before: Delays,
  forced: ForcedTable,
  now: number,
): { readonly judged: readonly EndpointVerdict[]; readonly delays: Delays } {
  if (endpoints.length === 0) return { judged: byProbes, delays: before };
  // This runs four times a second, and most configurations have no delays.
  if ([...pools.values()].every(({ delay }) => delay === null)) {
    return { judged: byProbes, delays: before.size === 0 ? before : new Map() };
  }

  const delays = new Map<string, EndpointDelays>();
  let isSame = true;
  const judged = endpoints.map((endpoint, i) => {
    const rule = pools.get(endpoint.pool)!.delay;
    if (rule === null) return byProbes[i]!;

    const old = before.get(endpoint.id);
    const state = findForcedState(forced, endpoint)?.state ?? null;
    const next = delayVerdict(
      byProbes[i]!,
      old ?? inheritHostDelay(endpoint, before),
      rule,
      state,
      now,
    );
    isSame &&= next.delays === old;
    delays.set(endpoint.id, next.delays);
    return next.verdict;
  });

  // Endpoints that have left the configuration are forgotten.
  return { judged, delays: isSame && delays.size === before.size ? before : delays };
}

/**
 * A new address of a host endpoint inherits the host's outage, so that it does not bring the
 * clients back early.
 */
function inheritHostDelay(member: IndexedEndpoint, before: Delays): EndpointDelays | undefined {
  const delay = member.parent === undefined ? undefined : before.get(writtenId(member))?.all;
  if (delay?.phase !== "out" && delay?.phase !== "waiting") return undefined;
  return { [member.endpoint.v4 === null ? "v6" : "v4"]: delay };
}

/**
 * Lists the endpoints of a command's subject that are healthy again but still wait for their
 * failback.
 */
export function listWaitingEndpoints(
  { endpoints, delays }: Pick<Judged, "endpoints" | "delays">,
  { scope, id }: ForcedSubject,
): readonly string[] {
  // A command for an endpoint or a pool also applies to its copy in a staged revision.
  const matching = endpoints.endpoints.filter((endpoint) => {
    const subjectId = {
      endpoint: endpoint.id,
      pool: endpoint.pool,
      pop: endpoint.pop.id,
      server: "",
    }[scope];
    const names = scope === "endpoint" ? [subjectId, writtenId(endpoint)] : [subjectId];
    return names.some((name) => id === name || id === plainId(name));
  });

  const isWaiting = ({ id: endpoint }: (typeof matching)[number]): boolean =>
    Object.values(delays.get(endpoint) ?? {}).some(({ phase }) => phase === "waiting");
  return matching.filter(isWaiting).map((endpoint) => endpoint.id);
}

/**
 * Carries a state by endpoint id over to another configuration. An endpoint of a staged revision
 * inherits the state of its twin in force, and the other way round when the revision comes into
 * force.
 */
export function inheritEndpointStates<T>(
  before: ReadonlyMap<string, T>,
  { endpoints }: Pick<EndpointIndex, "endpoints">,
): ReadonlyMap<string, T> {
  const twins = new Map([...before].map(([id, state]) => [plainId(id), state]));
  const added = endpoints.flatMap(({ id }): readonly (readonly [string, T])[] => {
    const state = before.has(id) ? undefined : twins.get(plainId(id));
    return state === undefined ? [] : [[id, state]];
  });
  return added.length === 0 ? before : new Map([...before, ...added]);
}

/** Returns the delays with the wait of these endpoints ended. */
export function resumeEndpoints(delays: Delays, endpoints: readonly string[], now: number): Delays {
  const resumed = new Map(delays);
  for (const id of endpoints) resumed.set(id, resumeDelays(delays.get(id) ?? {}, now));
  return resumed;
}
