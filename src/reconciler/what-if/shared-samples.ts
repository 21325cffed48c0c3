// SPDX-License-Identifier: Apache-2.0
/**
 * Speeds up `what-if` with thousands of policies, by reusing the results of sample clients between
 * policies.
 *
 * Policies with the same options and the same plan for a region differ only in their hash seeds. A
 * single client may get another endpoint, but each endpoint gets the same fraction of all clients.
 * So the clients of a region are evaluated only once for each distinct plan. Where none of them can
 * move, only a few are asked.
 */

import { getOrCompute } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { findRowsInForce, planToKey } from "../../steering/planning/destinations.ts";
import { listReferencedPolicyIds } from "../../steering/resource/chain.ts";
import type { SteeredName } from "../../steering/resource/types.ts";
import {
  listPlans,
  outlineAt,
  planAt,
  type RegionPlans,
} from "../../steering/rules/plan-vectors.ts";
import type { RegionPlan } from "../../steering/rules/region-plan.ts";
import type { Admitted } from "./admitted.ts";
import type { SampleClient } from "./samples.ts";
import type { Trial } from "./trial.ts";

type Clients = readonly SampleClient[];

export interface Question {
  /** The steering of the name in each trial; null where it is not steered. */
  readonly names: readonly (SteeredName | null)[];
  readonly types: readonly string[];
  readonly clients: Clients;
  /** Undefined if the name is public in all trials. */
  readonly admitted?: Admitted | undefined;
}

/**
 * Divides the clients into groups, and returns the result of `ask` for each, from the cache if
 * possible. Questions with the same plans get the same array.
 */
export type SampleAsker<T> = (question: Question, ask: (clients: Clients) => T) => readonly T[];

/** The clients that share their region in every trial. `regions` has one entry for each trial. */
interface Cell<T> {
  readonly regions: readonly number[];
  readonly clients: Clients;
  /** Some of `clients`, which stand for all. */
  readonly few: Clients;
  /** The cached results, by the numbers of the plans of these regions. */
  readonly byPlans: Map<string, T>;
}

/** The plans of the trials must not change while the returned function is in use. */
export function createSampleAsker<T>(trials: readonly Trial[]): SampleAsker<T> {
  // Each set of clients has a cache with three levels. `byOptions` is keyed by everything but the
  // plans. Its `byPlans` has the whole result for the plans of all regions. Each cell has its own
  // result for the plans of its regions.
  type ByOptions = Map<string, { cells: Cell<T>[]; byPlans: Map<string, readonly T[]> }>;
  const byClients = new Map<Clients, ByOptions>();
  const numberPlans = createPlanNumberer();
  const isSameGroup = createGroupComparer(trials);
  const hasSameGroups = ({ entries }: RegionPlan) =>
    entries.every(({ group }) => isSameGroup(group));

  return (question, ask) => {
    const options = describeQuestion(trials, question);
    if (options === null) return [ask(question.clients)];

    const byOptions = getOrCompute(byClients, question.clients, (): ByOptions => new Map());
    const { cells, byPlans } = getOrCompute(byOptions, options, () => {
      return { cells: divideClients<T>(trials, question), byPlans: new Map() };
    });
    const plansByTrial = trials.map(({ compiled: { core } }, i) =>
      findRowsInForce(core.policies, core.policies.get(question.names[i]!.policy)!),
    );
    const numbersByTrial = plansByTrial.map(numberPlans);

    return getOrCompute(byPlans, numbersByTrial.map(({ all }) => all).join(), () => {
      const results: T[] = [];
      // A plan with `branches` splits its clients by shares. Such plans are seldom equal, so the
      // results of their cells are not cached.
      const withShares: Clients[] = [];
      const isSamePolicy = isAskedAlike(trials, question);
      for (const { regions, clients, few, byPlans: cellResults } of cells) {
        const numbers = regions.map((region, i) => numbersByTrial[i]!.byRegion[region]);
        const stays =
          isSamePolicy &&
          regions[0]! >= 0 &&
          numbers[0] === numbers[1] &&
          hasSameGroups(planAt(plansByTrial[0]!, regions[0]!));
        const asked = stays ? few : clients;
        const hasShares = (region: number, i: number) =>
          region >= 0 && outlineAt(plansByTrial[i]!, region).branches;
        if (regions.some(hasShares)) withShares.push(asked);
        else results.push(getOrCompute(cellResults, `${numbers} ${stays}`, () => ask(asked)));
      }
      return [...results, ask(withShares.flat())];
    });
  };
}

/**
 * Returns a key for everything besides the plans that decides the answers. Returns null if the
 * results cannot be shared.
 */
function describeQuestion(trials: readonly Trial[], { names, types }: Question): string | null {
  const sides = names.map((name, i) => {
    const trial = trials[i]!;
    const policy = name && trial.compiled.core.policies.get(name.policy)?.structure.policy;
    // Nothing is shared for a name without steering, or for a policy that is part of a rollout,
    // refers to other policies, or answers differently for each name.
    if (
      !policy ||
      policy.staged ||
      listReferencedPolicyIds(policy).length > 0 ||
      trial.isByName(policy.id)
    )
      return null;
    // A zone with errors answers nothing.
    if (trial.select(name, null, types[0]) === null) return null;

    // The id, the rules (which the plans reflect) and the TTLs are left out of the key.
    const { id, match, ttlSecs, ttlDegradedSecs, negativeTtlSecs, ...options } = policy;
    // The key notes whether the id is the same in both trials, because another id gives another
    // hash seed, which moves clients.
    return [options, id === names[0]?.policy, trial.isSigned(name.owner)];
  });
  return sides.includes(null) ? null : JSON.stringify([types, sides]);
}

/** Whether there are two trials, in which only other plans or groups can move a client. */
function isAskedAlike(trials: readonly Trial[], { names, admitted }: Question): boolean {
  const [before, after] = trials.map(({ compiled: { core }, isSigned }, i) => [
    core.policies.get(names[i]!.policy)!.structure.policy,
    isSigned(names[i]!.owner),
  ]);
  return admitted === undefined && sameValue(before, after);
}

function divideClients<T>(
  trials: readonly Trial[],
  { names, types, clients }: Question,
): Cell<T>[] {
  const locate = ({ address }: SampleClient): number[] =>
    trials.map((trial, i) => trial.select(names[i]!, address, types[0])?.region ?? -1);
  const cells = Map.groupBy(clients, (client) => locate(client).join());
  return Array.from(cells.values(), (cellClients) => ({
    regions: locate(cellClients[0]!),
    clients: cellClients,
    few: thinOut(cellClients),
    byPlans: new Map(),
  }));
}

/** One of so many clients is kept. That gives the share of a POP to about a percent. */
const THINNING = 8;

function thinOut(clients: Clients): Clients {
  return Array.from({ length: Math.ceil(clients.length / THINNING) }, (_, i) => {
    const run = clients.slice(i * THINNING, (i + 1) * THINNING);
    return { address: run[0]!.address, part: run.reduce((sum, { part }) => sum + part, 0) };
  });
}

/** Returns a test for whether a group has the same members, weights and health in two trials. */
function createGroupComparer(trials: readonly Trial[]): (group: number) => boolean {
  const known = new Map<number, boolean>();
  return (group) =>
    getOrCompute(known, group, () => {
      const [before, after] = trials.map(({ compiled: { core } }) => {
        const { groups, endpoints, strengths } = core.planned;
        const members = groups[group]!.endpoints.map((index) => endpoints.endpoints[index]!);
        return [members.map(({ id, endpoint }) => [id, endpoint]), strengths[group]!.shares];
      });
      return sameValue(before, after);
    });
}

/**
 * Returns a function that numbers plans (`byRegion`) and whole lists of plans (`all`). Those with
 * the same answers get the same number.
 */
function createPlanNumberer() {
  const byText = new Map<string, number>();
  const byPlan = new WeakMap<RegionPlan, number>();
  const byPlanList = new WeakMap<object, { all: number; byRegion: readonly number[] }>();
  const lists = new Map<string, { all: number; byRegion: readonly number[] }>();
  const numberPlan = (plan: RegionPlan): number =>
    getOrCompute(byText, `${plan.failed} ${planToKey(plan)}`, () => byText.size);

  return (plans: RegionPlans) =>
    getOrCompute(byPlanList, plans, () => {
      const byRegion = listPlans(plans).map((plan) => getOrCompute(byPlan, plan, numberPlan));
      return getOrCompute(lists, byRegion.join(), () => ({ all: lists.size, byRegion }));
    });
}
