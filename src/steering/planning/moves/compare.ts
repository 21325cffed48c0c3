// SPDX-License-Identifier: Apache-2.0
/** Compares what the clients of a policy get from two sets of plans, before and after a change. */

import { getOrCompute, remembered } from "../../../base/common/remembered.ts";
import type { PolicyStructure } from "../../rules/lines.ts";
import { collectRegions, type PlanVector } from "../../rules/plan-vectors.ts";
import type { RegionPlan } from "../../rules/region-plan.ts";
import { describeShares, type Outcome, type Scene, UNSTEERED } from "./scene.ts";

/** Before and after the change. */
export type Pair<T> = readonly [T, T];

/** Clients that get the same as each other, before the change and after it. */
export interface Cohort {
  readonly before: Outcome;
  readonly after: Outcome;
  /** Ascending. */
  readonly clients: readonly number[];
}

export class Comparer {
  readonly scenes: Pair<Scene>;
  /** By old and new vector: the regions whose outcomes differ. */
  readonly #differing = remembered((_: PlanVector) => new Map<PlanVector, readonly number[]>());
  #last: { readonly inputs: readonly unknown[]; readonly cohorts: readonly Cohort[] } | undefined;

  /** The scenes must have been created together. */
  constructor(scenes: Pair<Scene>) {
    this.scenes = scenes;
  }

  /**
   * Groups any clients. `regions` has the region of each, before and after, since a change may give it another map.
   * A policy of null means that the name is not steered.
   */
  follow(policies: Pair<string | null>, regions: Pair<ArrayLike<number>>): readonly Cohort[] {
    const [old, next] = policies.map((id, i) => id && this.scenes[i]!.listOutcomes(id));
    const inputs = [old, next, ...regions];
    if (this.#last?.inputs.every((input, i) => input === inputs[i])) return this.#last.cohorts;

    const cohorts = new Cohorts();
    for (let client = 0; client < regions[0].length; client += 1) {
      const before = old ? old[regions[0][client]!]! : UNSTEERED;
      cohorts.add(before, next ? next[regions[1][client]!]! : UNSTEERED, client);
    }
    this.#last = { inputs, cohorts: cohorts.list };
    return cohorts.list;
  }

  /**
   * Groups the regions whose outcome changes, of a policy that has the same regions on both sides. If it has the same
   * lines too, only the vectors that have changed are read, each once for all policies.
   */
  listChanges(policy: string): readonly Cohort[] {
    const [old, next] = [this.scenes[0].find(policy), this.scenes[1].find(policy)];
    const { lineOf, positionOf } = old.plans;
    if (lineOf !== next.plans.lineOf || positionOf !== next.plans.positionOf) {
      const all = listAllRegions(old.structure.regions);
      const cohorts = this.follow([policy, policy], [all, all]);
      return cohorts.filter(({ before, after }) => before !== after);
    }

    const regions = collectRegions(old.plans, (vector, line) =>
      this.#compareVectors([old.structure, next.structure], vector, next.plans.vectors[line]!),
    );
    if (regions.length === 0) return [];

    const [before, after] = [old, next].map(({ structure, plans }, i) =>
      plans.vectors.map((vector) => this.scenes[i]!.readVector(structure, vector)),
    );
    const cohorts = new Cohorts();
    for (const region of regions) {
      const [line, position] = [lineOf[region]!, positionOf[region]!];
      cohorts.add(before![line]!(position), after![line]!(position), region);
    }
    return cohorts.list;
  }

  #compareVectors(structures: Pair<PolicyStructure>, a: PlanVector, b: PlanVector) {
    return getOrCompute(this.#differing(a), b, (): readonly number[] => {
      const mayDiffer = this.#findCandidates(a, b);
      if (mayDiffer === null) return [];

      const before = this.scenes[0].readVector(structures[0], a);
      const after = this.scenes[1].readVector(structures[1], b);
      const regions: number[] = [];
      for (let position = 0; position < a.regions.length; position += 1) {
        if (mayDiffer(position) && before(position) !== after(position))
          regions.push(a.regions[position]!);
      }
      return regions;
    });
  }

  /** A plan that is kept may still name a group whose endpoints have other weights or data now. Null if none can differ. */
  #findCandidates(a: PlanVector, b: PlanVector): ((position: number) => boolean) | null {
    if (a.fork === undefined || a.fork.branches.length !== b.fork?.branches.length) {
      if (a === b && !a.plans.some((plan) => this.#namesChangedGroup(plan))) return null;

      // Only the groups of a kept plan exist on both sides.
      const isAffected: boolean[] = [];
      return (position) => {
        const index = a.planOf[position]!;
        if (a.plans[index] !== b.plans[b.planOf[position]!]) return true;
        return (isAffected[index] ??= this.#namesChangedGroup(a.plans[index]!));
      };
    }

    const branches = a.fork.branches.flatMap(
      (branch, i) => this.#findCandidates(branch, b.fork!.branches[i]!) ?? [],
    );
    if (a === b && branches.length === 0) return null;

    const [old, next] = [a.plans.map(describeShares), b.plans.map(describeShares)];
    return (position) =>
      old[a.planOf[position]!] !== next[b.planOf[position]!] ||
      branches.some((mayDiffer) => mayDiffer(position));
  }

  #namesChangedGroup({ entries }: RegionPlan): boolean {
    const [before, after] = this.scenes;
    return entries.some(({ group }) => !before.hasSameGroup(after, group));
  }
}

/** 0, 1, 2 and so on. */
export const listAllRegions = remembered((regions: readonly unknown[]) =>
  Uint32Array.from(regions.keys()),
);

class Cohorts {
  readonly list: (Cohort & { readonly clients: number[] })[] = [];
  readonly #byBefore = new Map<Outcome, Cohorts["list"]>();

  add(before: Outcome, after: Outcome, client: number): void {
    const candidates = this.#byBefore.get(before) ?? [];
    for (const cohort of candidates) {
      if (cohort.after !== after) continue;
      cohort.clients.push(client);
      return;
    }

    const cohort = { before, after, clients: [client] };
    this.list.push(cohort);
    candidates.push(cohort);
    this.#byBefore.set(before, candidates);
  }
}
