// SPDX-License-Identifier: Apache-2.0
/**
 * Prepares the inputs ("questions") for strategies, the operator's own code that scores sites, and
 * keeps the scores that they return.
 */
import { policyOfBranch } from "../resource/shares.ts";
import type { Policy } from "../resource/types.ts";
import { listSiteCandidates, nearSitesByPool } from "../rules/preferences.ts";
import { computeRowSiteLoads, resolveRow } from "../rules/rows.ts";
import { collectBalanceInput, scoreKey } from "./balance.ts";
import type { SteeringCore } from "./state.ts";

/** One region of one policy, with the sites of one pool. Fits a StrategyInput of src/steering/plugins. */
export interface StrategyQuestion {
  readonly strategy: string;
  readonly region: { readonly name: string; readonly policy: string };
  readonly sites: readonly {
    readonly pool: string;
    readonly pop: string;
    readonly country: string;
    readonly distanceKm: number;
    readonly rttMs: number | null;
    readonly health: number;
    readonly utilisation: number | null;
  }[];
  /** The pool takes clients only when those before it are full. */
  readonly isOverflow: boolean;
}

export function listStrategyQuestions(core: SteeringCore): readonly StrategyQuestion[] {
  const { balance } = core.planned;
  if (balance === null) return [];

  const { rows } = balance;
  const input = collectBalanceInput(core, core.planned, [...core.policies.values()]);
  const loads = computeRowSiteLoads(input, rows);

  return input.policies.flatMap(({ structure, plans }, policy) => {
    const { strategy, allocator = "water-fill" } = structure.policy;
    const id = policyOfBranch(structure.policy.id);
    if (strategy === undefined) return [];

    return plans.flatMap((plan, region) => {
      if (plan.entries.length === 0 || plan.branches !== undefined) return [];
      const row = resolveRow(input, rows, rows.first[policy]! + region);
      const [first, ...later] = nearSitesByPool(input, rows, row);
      if (first === undefined) return [];

      const { name } = structure.regions[region]!;
      return [first, ...(allocator === "water-fill" ? later : [])].map((near) => {
        const candidates = listSiteCandidates(input, rows, loads, row, near);
        const sites = candidates.map(({ site, km, rttMs, health, utilisation }) => {
          const { pool, pop } = rows.sites.sites[site]!;
          const facts = { distanceKm: Math.round(km), rttMs, health, utilisation };
          return { pool, pop: pop.id, country: pop.country, ...facts };
        });
        return { strategy, region: { name, policy: id }, sites, isOverflow: near !== first };
      });
    });
  });
}

type Scores = SteeringCore["scores"];

/**
 * Builds the scores by `scoreKey`, with null for a site that is filtered out. A question without a
 * result keeps its scores of `before`.
 */
export function buildScoreTable(
  questions: readonly StrategyQuestion[],
  scores: readonly (readonly (number | null)[] | null)[],
  before: Scores = new Map(),
): Scores {
  const table = new Map<string, number | null>();
  questions.forEach(({ region, sites }, i) => {
    sites.forEach(({ pool, pop }, j) => {
      const key = scoreKey(region.policy, region.name, pool, pop);
      const score = scores[i] === null ? before.get(key) : scores[i]![j];
      if (score !== undefined) table.set(key, score);
    });
  });
  return table;
}

/** All scores, with new ones for the policies of these questions. */
export function mergeScores(
  core: SteeringCore,
  questions: readonly StrategyQuestion[],
  scores: readonly (readonly (number | null)[] | null)[],
): Scores {
  const asked = new Set(questions.map(({ region }) => region.policy));
  const others = [...core.scores].filter(([key]) => !asked.has(policyOf(key)));
  return new Map([...others, ...buildScoreTable(questions, scores, core.scores)]);
}

/** The scores of the policies that have one of these strategies. */
export function keepScores(core: SteeringCore, isKept: (strategy: string) => boolean): Scores {
  if (core.scores.size === 0) return core.scores;
  const kept = new Set(
    listStrategyPolicies(core).flatMap(({ id, strategy }) => (isKept(strategy!) ? id : [])),
  );
  return new Map([...core.scores].filter(([key]) => kept.has(policyOf(key))));
}

export function listWantedStrategies(core: SteeringCore): ReadonlySet<string> {
  return new Set(listStrategyPolicies(core).map(({ strategy }) => strategy!));
}

/** The policies with a strategy: those that are wanted, and those that serve meanwhile. */
function listStrategyPolicies({ desired, serving }: SteeringCore): readonly Policy[] {
  return [desired, ...(serving ? [serving.desired] : [])].flatMap(({ policies }) => {
    const filtered = withStrategy.get(policies) ?? policies.filter(({ strategy }) => strategy);
    withStrategy.set(policies, filtered);
    return filtered;
  });
}

/** Cached for each list of policies, because it is needed every few seconds. */
const withStrategy = new WeakMap<readonly Policy[], readonly Policy[]>();

function policyOf(scoreKey: string): string {
  return scoreKey.slice(0, scoreKey.indexOf("\n"));
}
