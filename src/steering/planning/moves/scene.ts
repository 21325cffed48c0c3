// SPDX-License-Identifier: Apache-2.0
/**
 * Finds what the clients of each region get from one set of plans. A million plans have a few thousand outcomes, and each
 * is examined only when it is asked for. Scenes that are created together give equal outcomes as the same object, even
 * if their groups have other numbers.
 */

import { getOrCompute, remembered } from "../../../base/common/remembered.ts";
import { planStates } from "../../../base/layout/plan.ts";
import type { IndexedEndpoint } from "../../rules/endpoints.ts";
import type { PolicyStructure } from "../../rules/lines.ts";
import { type PlanVector, planInVector, type RegionPlans } from "../../rules/plan-vectors.ts";
import type { RegionPlan } from "../../rules/region-plan.ts";
import { findRowsInForce } from "../destinations.ts";
import { createPlanWeights } from "../plan-weights.ts";
import { createServedFinder, type Served, serviceLevels } from "../served.ts";
import type { PlannedWith, PlanSet } from "../state.ts";
import { createChoice, mixSpreads, NOWHERE, Spread } from "./spread.ts";

export interface PolicyPlans {
  readonly structure: PolicyStructure;
  readonly plans: RegionPlans;
}

export interface Plans {
  readonly planned: PlannedWith;
  find(policy: string): PolicyPlans;
}

/** The plans that the table gets, in which load and scores have moved clients. */
export function selectBalancedPlans({ policies, planned }: PlanSet): Plans {
  const found = new Map<string, PolicyPlans>();
  const find = (policy: string): PolicyPlans => {
    const record = policies.get(policy)!;
    return { structure: record.structure, plans: findRowsInForce(policies, record) };
  };
  return { planned, find: (policy) => getOrCompute(found, policy, find) };
}

/** The plans before load and scores move any client. */
export function selectUnbalancedPlans({ policies, planned }: PlanSet): Plans {
  return { planned, find: (policy) => policies.get(policy)! };
}

/** What the clients of a region get. */
export interface Outcome {
  readonly id: number;
  readonly spread: Spread;
  findServed(): Served;
}

const UNSERVED: Served = {
  pops: [],
  pools: [],
  isSecond: false,
  level: serviceLevels.NONE,
  levels: [serviceLevels.NONE, serviceLevels.NONE],
  named: false,
};

/** The outcome for a name that has no policy. */
export const UNSTEERED: Outcome = { id: -1, spread: NOWHERE, findServed: () => UNSERVED };

/** What scenes share. The maps are keyed by a description of the contents. */
interface Known {
  readonly identifyEndpoint: (endpoint: IndexedEndpoint) => number;
  readonly groups: Map<string, number>;
  readonly outcomes: Map<string, Outcome>;
}

export function createScenes<const T extends readonly Plans[]>(sets: T): { [I in keyof T]: Scene } {
  const ids = new Map<string, number>();
  const identifyEndpoint = remembered(({ id, pop, endpoint }: IndexedEndpoint) => {
    const { v4, v6, target, records, weight } = endpoint;
    const text = `${id} ${pop.id} ${v4} ${v6} ${target} ${JSON.stringify(records)} ${weight}`;
    return getOrCompute(ids, text, () => ids.size);
  });
  const known: Known = { identifyEndpoint, groups: new Map(), outcomes: new Map() };
  return sets.map((plans) => new Scene(plans, known)) as { [I in keyof T]: Scene };
}

export class Scene {
  readonly find: Plans["find"];
  readonly #planned: PlannedWith;
  readonly #known: Known;
  readonly #weigh: ReturnType<typeof createPlanWeights>;
  readonly #findServed: ReturnType<typeof createServedFinder>;
  readonly #groupIds: number[] = [];
  readonly #readers = new Map<PlanVector, (position: number) => Outcome>();
  /** Equal policies often follow each other. The lists of all policies would be too large. */
  #last: { readonly plans: RegionPlans; readonly outcomes: readonly Outcome[] } | undefined;

  constructor({ planned, find }: Plans, known: Known) {
    this.find = find;
    this.#planned = planned;
    this.#known = known;
    this.#weigh = createPlanWeights({ planned }, ({ id }) => id);
    this.#findServed = createServedFinder(planned.endpoints, planned.strengths);
  }

  /** By region. */
  listOutcomes(policy: string): readonly Outcome[] {
    const { structure, plans } = this.find(policy);
    if (this.#last?.plans === plans) return this.#last.outcomes;

    const { lineOf, positionOf, vectors } = plans;
    const readers = vectors.map((vector) => this.readVector(structure, vector));
    const outcomes: Outcome[] = [];
    for (let region = 0; region < lineOf.length; region += 1)
      outcomes.push(readers[lineOf[region]!]!(positionOf[region]!));
    this.#last = { plans, outcomes };
    return outcomes;
  }

  /** Returns the outcome of each position. The policies that share a vector have the same options. */
  readVector(structure: PolicyStructure, vector: PlanVector): (position: number) => Outcome {
    return getOrCompute(this.#readers, vector, () => {
      const { plans, planOf, fork } = vector;
      const outcomes: Outcome[] = [];
      if (fork === undefined) {
        return (position) =>
          (outcomes[planOf[position]!] ??= this.#findOutcome(structure, plans[planOf[position]!]!));
      }

      const readers = fork.branches.map((branch) => this.readVector(structure, branch));
      const outlines = plans.map(describeShares);
      return (position) =>
        (outcomes[position] ??= this.#mix(
          structure,
          outlines[planOf[position]!]!,
          readers.map((read) => read(position)),
          () => planInVector(vector, position),
          plans[planOf[position]!]!,
        ));
    });
  }

  /** Whether the group with this number gives the same answers in the other scene. */
  hasSameGroup(other: Scene, group: number): boolean {
    const [a, b] = [this.#planned, other.#planned];
    const isShared =
      a.endpoints === b.endpoints &&
      a.groups === b.groups &&
      a.strengths[group] === b.strengths[group];
    return isShared || this.#identifyGroup(group) === other.#identifyGroup(group);
  }

  /** Groups with the same endpoints, data, weights and health have the same id in all scenes. */
  #identifyGroup(group: number): number {
    if (this.#groupIds[group] === undefined) {
      const { groups, endpoints, strengths } = this.#planned;
      const { shares, serves } = strengths[group]!;
      const members = groups[group]!.endpoints.map((index, i) => {
        const { ramp, answers, part } = shares[i]!;
        return `${this.#known.identifyEndpoint(endpoints.endpoints[index]!)} ${ramp} ${answers} ${part}`;
      });
      const ids = this.#known.groups;
      this.#groupIds[group] = getOrCompute(ids, `${serves} ${members}`, () => ids.size);
    }
    return this.#groupIds[group];
  }

  #findOutcome(structure: PolicyStructure, plan: RegionPlan): Outcome {
    if (plan.branches !== undefined) {
      const inner = plan.branches.map((branch) => this.#findOutcome(structure, branch.plan));
      return this.#mix(structure, describeShares(plan), inner, () => plan, plan);
    }

    const options = plan.by ?? structure.policy;
    const isDenied = isAllDenied(structure, plan);
    let key = `${isDenied} ${describeHealth(plan)} ${plan.left === undefined} ${options.picker} ${options.answers}`;
    for (const { group, families, part } of plan.entries)
      key += ` ${this.#identifyGroup(group)}.${families}.${part}`;

    const { outcomes } = this.#known;
    return getOrCompute(outcomes, key, () => ({
      id: outcomes.size,
      spread: isDenied ? NOWHERE : this.#spread(plan, options),
      findServed: () => this.#findServed(structure, plan),
    }));
  }

  #spread(plan: RegionPlan, options: PolicyStructure["policy"]): Spread {
    const { endpoints, at } = this.#planned.endpoints;
    return new Spread((family) => {
      const weights = new Map(
        this.#weigh(plan, family)
          .entries()
          .map(([id, weight]) => [endpoints[at.get(id)!]!, weight]),
      );
      return weights.size === 0 ? [] : [{ choice: createChoice(weights, options), part: 1 }];
    });
  }

  /** `outline` has only the choice among the branches, which is much quicker to get than the whole plan. */
  #mix(
    structure: PolicyStructure,
    shares: string,
    inner: readonly Outcome[],
    findPlan: () => RegionPlan,
    outline: RegionPlan,
  ): Outcome {
    const isDenied = isAllDenied(structure, outline);
    let key = `${isDenied} ${shares}`;
    for (const { id } of inner) key += ` ${id}`;

    const { outcomes } = this.#known;
    return getOrCompute(outcomes, key, () => {
      const spreads = inner.map(({ spread }) => spread);
      let served: Served | undefined;
      return {
        id: outcomes.size,
        spread: isDenied ? NOWHERE : mixSpreads(outline.branches!, spreads),
        findServed: () => (served ??= this.#findServed(structure, findPlan())),
      };
    });
  }
}

/** If all endpoints are down, clients reach them only with `allDown: all`. */
const isAllDenied = ({ policy }: PolicyStructure, { state }: RegionPlan): boolean =>
  state === planStates.ALL_DOWN && policy.allDown !== "all";

const describeHealth = ({ state, failed }: RegionPlan): string =>
  `${state === planStates.ALL_DOWN} ${failed}`;

/** Equal for plans that divide their clients alike among their branches. */
export const describeShares = (plan: RegionPlan): string =>
  `${describeHealth(plan)} shares ${plan.branches!.map(({ families, weight }) => `${families}.${weight}`)}`;
