// SPDX-License-Identifier: Apache-2.0
/**
 * Lets thousands of policies share the answers of their sample clients.
 *
 * Policies with the same options and the same plan for a region differ only in their hash seeds. Single
 * clients get other endpoints, but the parts are the same. So the clients of a region ask once for each plan.
 */
import { getOrCompute } from "../../base/common/remembered.ts";
import { rowsInForce, textOf } from "../../steering/planning/destinations.ts";
import { namedBy } from "../../steering/resource/chain.ts";
import type { SteeredName } from "../../steering/resource/types.ts";
import type { RegionPlan } from "../../steering/rules/region-plan.ts";
import type { SampleClient } from "./samples.ts";
import type { Trial } from "./trial.ts";

type Clients = readonly SampleClient[];

export interface Question {
  /** For each trial; null where the name is not steered. */
  readonly names: readonly (SteeredName | null)[];
  readonly types: readonly string[];
  readonly clients: Clients;
}

/** Gives the results of `ask` for parts of the clients. Questions with the same plans get the same list. */
export type SampleAsker<T> = (question: Question, ask: (clients: Clients) => T) => readonly T[];

/** The clients that are in these regions, one for each trial. */
interface Cell<T> {
  readonly regions: readonly number[];
  readonly clients: Clients;
  readonly byPlans: Map<string, T>;
}

/** The trials must keep their plans while the result is in use. */
export function createSampleAsker<T>(trials: readonly Trial[]): SampleAsker<T> {
  const byOptions = new Map<string, { cells: Cell<T>[]; byPlans: Map<string, readonly T[]> }>();
  const numberRows = createRowNumbers();

  return (question, ask) => {
    const options = describeQuestion(trials, question);
    if (options === null) return [ask(question.clients)];

    const { cells, byPlans } = getOrCompute(byOptions, options, () => {
      return { cells: divideClients<T>(trials, question), byPlans: new Map() };
    });
    const rows = trials.map(({ compiled: { core } }, i) =>
      rowsInForce(core.policies, core.policies.get(question.names[i]!.policy)!),
    );
    const numbers = rows.map(numberRows);

    return getOrCompute(byPlans, numbers.map(({ all }) => all).join(), () => {
      const results: T[] = [];
      // Shares are seldom equal, so their results would only fill the memory.
      const withShares: Clients[] = [];
      for (const { regions, clients, byPlans: known } of cells) {
        const key = regions.map((region, i) => numbers[i]!.byRegion[region]).join();
        if (regions.some((region, i) => rows[i]![region]?.branches)) withShares.push(clients);
        else results.push(getOrCompute(known, key, () => ask(clients)));
      }
      return [...results, ask(withShares.flat())];
    });
  };
}

/** All that decides its answers beside the plans. Null if it has to be asked by itself. */
function describeQuestion(trials: readonly Trial[], { names, types }: Question): string | null {
  const sides = names.map((name, i) => {
    const trial = trials[i]!;
    const policy = name && trial.compiled.core.policies.get(name.policy)?.structure.policy;
    if (!policy || policy.staged || namedBy(policy).length > 0 || trial.isByName(policy.id))
      return null;
    // A zone with errors answers nothing.
    if (trial.select(name, null, types[0]) === null) return null;

    const { id, match, ttlSecs, ttlDegradedSecs, negativeTtlSecs, ...options } = policy;
    // Another id is another seed, which moves clients.
    return [options, id === names[0]?.policy, trial.isSigned(name.owner)];
  });
  return sides.includes(null) ? null : JSON.stringify([types, sides]);
}

function divideClients<T>(
  trials: readonly Trial[],
  { names, types, clients }: Question,
): Cell<T>[] {
  const locate = ({ address }: SampleClient): number[] =>
    trials.map((trial, i) => trial.select(names[i]!, address, types[0])?.region ?? -1);
  const cells = Map.groupBy(clients, (client) => locate(client).join());
  return Array.from(cells.values(), (own) => ({
    regions: locate(own[0]!),
    clients: own,
    byPlans: new Map(),
  }));
}

/** Gives equal numbers to plans with the same answers, and to lists of such plans. */
function createRowNumbers() {
  const byText = new Map<string, number>();
  const byPlan = new WeakMap<RegionPlan, number>();
  const byRows = new WeakMap<object, { all: number; byRegion: readonly number[] }>();
  const lists = new Map<string, { all: number; byRegion: readonly number[] }>();
  const numberPlan = (plan: RegionPlan): number =>
    getOrCompute(byText, `${plan.failed} ${textOf(plan)}`, () => byText.size);

  return (rows: readonly RegionPlan[]) =>
    getOrCompute(byRows, rows, () => {
      const byRegion = rows.map((plan) => getOrCompute(byPlan, plan, numberPlan));
      return getOrCompute(lists, byRegion.join(), () => ({ all: lists.size, byRegion }));
    });
}
