// SPDX-License-Identifier: Apache-2.0
/**
 * The delays of pools (src/steering/health/delay.ts), for all endpoints of a configuration.
 *
 * The saved state of endpoints is an immutable map. It stays the same object until an endpoint
 * changes, so the code that saves it sees at once that there is nothing to write
 * (src/features/probes/saved-delays.ts).
 */
import { plainId } from "../../base/common/staged-id.ts";
import { delayVerdict, type EndpointDelays, resumeDelays } from "../health/delay.ts";
import type { EndpointVerdict } from "../health/verdict.ts";
import { type EndpointIndex, type IndexedEndpoint, writtenId } from "../rules/endpoints.ts";
import { type ForcedSubject, type ForcedTable, forcedFor } from "./forced.ts";
import type { Judged } from "./state.ts";

export type Delays = Judged["delays"];

/** The verdicts that forced states are laid over, by endpoint index. */
export function delayVerdicts(
  { endpoints, pools }: EndpointIndex,
  byProbes: readonly EndpointVerdict[],
  before: Delays,
  forced: ForcedTable,
  now: number,
): { readonly judged: readonly EndpointVerdict[]; readonly delays: Delays } {
  if (endpoints.length === 0) return { judged: byProbes, delays: before };
  // This is asked four times a second, and most configurations have no delays.
  if ([...pools.values()].every(({ delay }) => delay === null)) {
    return { judged: byProbes, delays: before.size === 0 ? before : new Map() };
  }
  const delays = new Map<string, EndpointDelays>();
  let isSame = true;
  const judged = endpoints.map((one, i) => {
    const rule = pools.get(one.pool)!.delay;
    if (rule === null) return byProbes[i]!;
    const old = before.get(one.id);
    const state = forcedFor(forced, one)?.state ?? null;
    const next = delayVerdict(byProbes[i]!, old ?? delaysOfHost(one, before), rule, state, now);
    isSame &&= next.delays === old;
    delays.set(one.id, next.delays);
    return next.verdict;
  });
  // Who has left the configuration is forgotten.
  return { judged, delays: isSame && delays.size === before.size ? before : delays };
}

/** A new address of a host endpoint that is out must not bring its clients back early. */
function delaysOfHost(one: IndexedEndpoint, before: Delays): EndpointDelays | undefined {
  const delay = one.parent === undefined ? undefined : before.get(writtenId(one))?.all;
  if (delay?.phase !== "out" && delay?.phase !== "waiting") return undefined;
  return { [one.endpoint.v4 === null ? "v6" : "v4"]: delay };
}

/** Endpoints of the subject that are healthy and wait for their clients. */
export function waitingOf(
  { endpoints, delays }: Pick<Judged, "endpoints" | "delays">,
  { scope, id }: ForcedSubject,
): readonly string[] {
  // A command for an endpoint or a pool also holds for what a staged revision makes of it.
  const own = endpoints.endpoints.filter((one) => {
    const found = { endpoint: one.id, pool: one.pool, pop: one.pop.id, server: "" }[scope];
    const names = scope === "endpoint" ? [found, writtenId(one)] : [found];
    return names.some((name) => id === name || id === plainId(name));
  });
  const waits = ({ id: endpoint }: (typeof own)[number]): boolean =>
    Object.values(delays.get(endpoint) ?? {}).some(({ phase }) => phase === "waiting");
  return own.filter(waits).map((one) => one.id);
}

/**
 * What is known of endpoints, by id, for those of another configuration: an endpoint of a staged revision
 * goes on as the one in force, and that as the staged one when the revision comes into force.
 */
export function inheritStates<T>(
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

/** The same, but for `endpoints`, which wait no longer. */
export function resumeEndpoints(delays: Delays, endpoints: readonly string[], now: number): Delays {
  const resumed = new Map(delays);
  for (const id of endpoints) resumed.set(id, resumeDelays(delays.get(id) ?? {}, now));
  return resumed;
}
