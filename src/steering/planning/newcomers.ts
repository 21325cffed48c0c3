// SPDX-License-Identifier: Apache-2.0
/**
 * Tracks "newcomers": machines that an operator has added to a pool, and that have never been up.
 * Such a machine has carried no clients, so `minUpRatio` must not count it as failed. With two
 * working machines and a ratio of 0.7, a third one that is still being installed would otherwise
 * send all clients to the next pool. starts.ts does the same for discovered endpoints.
 *
 * Invariants
 *   new-until-up  A newcomer stays one until it is in service for the first time, also over a restart.
 *   new-needs-company  A change that keeps less than half of a pool's machines has no newcomers. Otherwise
 *       the first one of ten new machines would get the clients of all ten.
 *   new-for-all  Servers exchange what they know of the machines of pools with `minUpRatio`, since one that
 *       joins later has not seen the change. A machine that any of them has seen in service is new for none.
 */
import { remembered } from "../../base/common/remembered.ts";
import { listTargets } from "../health/agree.ts";
import type { MachineMarks } from "../health/types.ts";
import type { EndpointVerdict } from "../health/verdict.ts";
import { findResource } from "../resource/changes.ts";
import type { DesiredState, Endpoint, Pool } from "../resource/types.ts";
import type { EndpointIndex, IndexedEndpoint } from "../rules/endpoints.ts";
import type { SteeringCore } from "./state.ts";

type Pools = Pick<DesiredState, "pools">;

/** An endpoint with another address is another machine. */
export function describeMachine(pool: string, { id, host, target, v4, v6 }: Endpoint): string {
  return `${pool}/${id} ${host ?? target ?? `${v4} ${v6}`}`;
}

/** The machines that `after` adds to pools of `before`, as `describeMachine` gives them. */
export function listNewcomers(before: Pools, after: Pools): string[] {
  return after.pools.flatMap((pool) => {
    const old = findResource(before.pools, pool.id);
    if (old === undefined || old.endpoints === pool.endpoints) return [];

    const [known, wanted] = [listWrittenMachines(old), listWrittenMachines(pool)];
    const added = [...wanted].filter((machine) => !known.has(machine));
    const keptCount = wanted.size - added.length;
    const hasCompany = keptCount > 0 && keptCount >= known.size / 2;
    return hasCompany ? added : [];
  });
}

function listWrittenMachines({ id, endpoints }: Pool): Set<string> {
  const written = endpoints.filter(({ from }) => from === undefined);
  return new Set(written.map((endpoint) => describeMachine(id, endpoint)));
}

/** Adds the newcomers of the wanted configuration, and forgets those that it does not have. */
export function noteNewcomers(core: SteeringCore, before: Pools): void {
  const { newcomers, desired } = core;
  const counted = findCountedMachines(core.endpoints).indices;
  for (const machine of core.proven) if (!counted.has(machine)) core.proven.delete(machine);
  if (newcomers.size > 0) {
    const wanted = new Set(desired.pools.flatMap((pool) => [...listWrittenMachines(pool)]));
    for (const machine of newcomers) if (!wanted.has(machine)) newcomers.delete(machine);
  }
  for (const machine of listNewcomers(before, desired)) newcomers.add(machine);
}

/** Marks the verdicts of newcomers. Removes those from the set that are in service. */
export function markNewcomers(
  { endpoints }: EndpointIndex,
  newcomers: Set<string>,
  verdicts: readonly EndpointVerdict[],
): readonly EndpointVerdict[] {
  if (newcomers.size === 0) return verdicts;

  return verdicts.map((verdict, i) => {
    const machine = findMachine(endpoints[i]!);
    if (isInService(verdict)) newcomers.delete(machine);
    return newcomers.has(machine) ? { ...verdict, isNew: true } : verdict;
  });
}

const findMachine = remembered(({ pool, endpoint }: IndexedEndpoint) =>
  describeMachine(pool, endpoint),
);

const isInService = ({ status }: EndpointVerdict): boolean =>
  status === "up" || status === "degraded";

/** The written machines of pools with `minUpRatio`: their sorted list, and the endpoint index of each. */
const findCountedMachines = remembered(({ endpoints, pools }: EndpointIndex) => {
  const indices = new Map<string, number>();
  for (const [i, { pool, endpoint }] of endpoints.entries()) {
    if (pools.get(pool)!.minUpRatio > 0 && endpoint.from === undefined)
      indices.set(describeMachine(pool, endpoint), i);
  }
  return { ...listTargets(indices.keys()), indices };
});

/** Takes over the marks of the other servers (new-for-all). `verdicts` are those of the wanted configuration. */
export function mergeMachineMarks(core: SteeringCore, verdicts: readonly EndpointVerdict[]): void {
  const { newcomers, proven, vantages, following } = core;
  const { keys, digest, indices } = findCountedMachines(core.endpoints);
  const reports = [...(vantages?.reports ?? []), following?.latest?.beliefs];
  const allMarks = reports.flatMap((report) =>
    report?.machines?.digest === digest ? report.machines.marks : [],
  );

  keys.forEach((machine, i) => {
    const isMarked = (mark: string): boolean => allMarks.some((marks) => marks[i] === mark);
    if (isInService(verdicts[indices.get(machine)!]!) || isMarked("p")) proven.add(machine);
    if (proven.has(machine)) newcomers.delete(machine);
    else if (isMarked("n")) newcomers.add(machine);
  });
}

/** What this server tells the others. Undefined if no pool has `minUpRatio`. */
export function encodeMachineMarks({
  endpoints,
  newcomers,
  proven,
}: SteeringCore): MachineMarks | undefined {
  const { keys, digest } = findCountedMachines(endpoints);
  if (keys.length === 0) return undefined;
  const marks = keys.map((key) => (proven.has(key) ? "p" : newcomers.has(key) ? "n" : "-"));
  return { digest, marks: marks.join("") };
}
