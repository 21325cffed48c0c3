// SPDX-License-Identifier: Apache-2.0
/**
 * Reports on one case (cases.ts): the share of each POP before and after a change, and the moves between them. The figures
 * come from the plans, so they are averages over many clients. Side 0 is before the change, and side 1 after it.
 */

import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import type { WhatIfCase, WhatIfMove } from "../../state/documents/databases.ts";
import { type Cohort, Comparer, type Pair } from "../../steering/planning/moves/compare.ts";
import {
  createScenes,
  type Outcome,
  type Scene,
  selectBalancedPlans,
  UNSTEERED,
} from "../../steering/planning/moves/scene.ts";
import { addToKeyedSum, type Choice } from "../../steering/planning/moves/spread.ts";
import type { PlanSet } from "../../steering/planning/state.ts";
import {
  type AnswerPart,
  listAnswerMoves,
  listEndpointParts,
  listRecordParts,
  type PartialMove,
  toFamily,
} from "./answer-change.ts";
import { type Case, policyOf } from "./cases.ts";
import type { Clients } from "./clients.ts";
import { compareHashing, findStaying, type Hashing } from "./staying.ts";

/** The most moves that are listed. The rest are only counted. */
const MOVES_MAX = 20;

/** Shown instead of a policy if a name is not steered. */
const NO_POLICY = "(none)";

export type ComparedCase = Omit<WhatIfCase, "scopeBits">;

type Figures = Pick<WhatIfCase, "moved" | "pops" | "moves" | "moreMoves">;

/** Clients with the same outcome before the change, and the same after it. `clients` are indices into `group`. */
interface WeightedCohort extends Cohort {
  readonly group: Clients;
  /** The fraction of all clients. */
  readonly part: number;
}

/** `fullness` is load divided by capacity for each POP, after the change. */
export function createCaseComparer(
  sets: Pair<PlanSet>,
  fullness: ReadonlyMap<string, number> = new Map(),
): (compared: Case, clients: readonly Clients[]) => ComparedCase {
  const comparer = new Comparer(
    createScenes([selectBalancedPlans(sets[0]), selectBalancedPlans(sets[1])]),
  );
  // Cases whose clients fare alike get the same figures, which the text then shows once.
  const findKnownFigures = remembered((_: readonly Clients[]) => new Map<string, Figures>());
  const knownMoves = new Map<string, Map<string, readonly PartialMove[]>>();

  return (compared, groups) => {
    const { names, sources, types, owners } = compared;
    const policies = [policyOf(sources[0]), policyOf(sources[1])] as const;
    const cohorts = groups.flatMap((group) =>
      comparer.follow(policies, group.regions).map((cohort) => weighCohort(cohort, group)),
    );
    const hashing = findHashing(comparer.scenes, policies);

    // The keys of the caches: all that a result depends on.
    const records = sources.map((source) => ("data" in source ? source.data : null));
    const caseKey = JSON.stringify([types, records, hashing, names.includes(null)]);
    const cohortKeys = cohorts.map(
      ({ before, after, clients }) => `${before.id} ${after.id} ${clients}`,
    );
    const figuresKey = `${caseKey} ${cohortKeys.join(";")}`;

    const movesByOutcomes = getOrCompute(knownMoves, caseKey, () => new Map());
    const findMoves = (cohort: WeightedCohort): readonly PartialMove[] => {
      if (keepsAnswers(cohort, hashing)) return [];
      const key = `${cohort.before.id} ${cohort.after.id} ${cohort.group.refusingSide}`;
      return getOrCompute(movesByOutcomes, key, () => listCohortMoves(compared, cohort, hashing));
    };

    const figures = getOrCompute(findKnownFigures(groups), figuresKey, () => ({
      ...sumMoves(cohorts, findMoves, (cohort) =>
        listRegionNames(comparer.scenes, policies, cohort),
      ),
      pops: listPopShares(cohorts, types, fullness),
    }));
    return {
      names: owners,
      policies: [names[0]?.policy ?? NO_POLICY, names[1]?.policy ?? NO_POLICY],
      ...figures,
    };
  };
}

function weighCohort({ before, after, clients }: Cohort, group: Clients): WeightedCohort {
  let part = 0;
  for (const client of clients) part += group.parts[client]!;
  return { before, after, clients, group, part };
}

/** Equal outcomes can still give other answers: with other records (UNSTEERED), a new hash, or a refusal on one side. */
const keepsAnswers = ({ before, after, group }: WeightedCohort, hashing: Hashing): boolean =>
  before === after && before !== UNSTEERED && hashing !== "new" && group.refusingSide === null;

/** The regions are named as they are after the change, unless the name is no longer steered. */
function listRegionNames(
  scenes: Pair<Scene>,
  policies: Pair<string | null>,
  { clients, group }: WeightedCohort,
): string[] {
  const side = policies[1] === null ? 0 : 1;
  const { regions } = scenes[side].find(policies[side]!).structure;
  return clients.map((client) => regions[group.regions[side][client]!]!.name);
}

function findHashing([old, next]: Pair<Scene>, [from, to]: Pair<string | null>): Hashing {
  if (from === null || to === null) return "none";
  return compareHashing([old.find(from).structure.policy, next.find(to).structure.policy]);
}

/**
 * A client counts once, with the type whose answer changes most. The main type is the first of a name that is steered on
 * both sides. Other moves name their type, as in `fra (AAAA)`.
 */
function listCohortMoves(
  { names, sources, types }: Case,
  { before, after, group }: WeightedCohort,
  hashing: Hashing,
): readonly PartialMove[] {
  const listParts = (side: 0 | 1, { spread }: Outcome, type: string): readonly AnswerPart[] => {
    const source = sources[side];
    if (group.refusingSide === side) return listRecordParts(["refused"]);
    return "data" in source ? listRecordParts(source.data) : listEndpointParts(spread, type);
  };

  const byType = types.map((type) => {
    const old = listParts(0, before, type);
    const isMainType = type === types[0] && !names.includes(null);
    // Getting an answer of a further type, such as AAAA, is not a move.
    if (old.length === 0 && !isMainType) return [];

    const family = toFamily(type);
    const staying = findStaying(
      [before.spread.choicesIn(family), after.spread.choicesIn(family)],
      hashing,
    );
    const moves = listAnswerMoves(old, listParts(1, after, type), staying);
    return isMainType ? moves : moves.map((move) => ({ ...move, from: `${move.from} (${type})` }));
  });
  return byType.reduce((most, moves) => (sumParts(moves) > sumParts(most) + 1e-9 ? moves : most));
}

const sumParts = (moves: readonly { readonly part: number }[]): number =>
  moves.reduce((sum, { part }) => sum + part, 0);

function sumMoves(
  cohorts: readonly WeightedCohort[],
  findMoves: (cohort: WeightedCohort) => readonly PartialMove[],
  listRegions: (cohort: WeightedCohort) => readonly string[],
): Omit<Figures, "pops"> {
  const sums = new Map<string, WhatIfMove & { part: number; readonly movers: WeightedCohort[] }>();
  for (const cohort of cohorts) {
    for (const { from, to, part } of findMoves(cohort)) {
      const sum = getOrCompute(sums, `${from} ${to}`, () => ({ from, to, part: 0, movers: [] }));
      sum.part += part * cohort.part;
      sum.movers.push(cohort);
    }
  }

  const sorted = [...sums.values()].sort((a, b) => b.part - a.part || (a.from < b.from ? -1 : 1));
  const moves = sorted.slice(0, MOVES_MAX).map(({ movers, ...move }) => {
    const regions = movers.flatMap(listRegions);
    return { ...move, regions: [...new Set(regions)].sort() };
  });
  // Rounding may make the sum slightly more than 1.
  return { moved: Math.min(1, sumParts(sorted)), moves, moreMoves: sorted.length - moves.length };
}

/** The shares are those of the first type that any client gets an endpoint for. */
function listPopShares(
  cohorts: readonly WeightedCohort[],
  types: readonly string[],
  fullness: ReadonlyMap<string, number>,
): WhatIfCase["pops"] {
  for (const type of types) {
    const [old, next] = [sumByPop(cohorts, 0, type), sumByPop(cohorts, 1, type)];
    const pops = [...new Set([...old.keys(), ...next.keys()])].sort().map((pop) => {
      const [before, after] = [old.get(pop) ?? 0, next.get(pop) ?? 0];
      return { pop, before, after, filled: fullness.get(pop) ?? null };
    });
    if (pops.length > 0) return pops;
  }
  return [];
}

function sumByPop(
  cohorts: readonly WeightedCohort[],
  side: 0 | 1,
  type: string,
): Map<string, number> {
  const shares = new Map<string, number>();
  for (const { before, after, group, part } of cohorts) {
    if (group.refusingSide === side) continue;

    for (const share of (side === 0 ? before : after).spread.choicesIn(toFamily(type))) {
      for (const [pop, popPart] of sumChoiceByPop(share.choice))
        addToKeyedSum(shares, pop, part * share.part * popPart);
    }
  }
  return shares;
}

const sumChoiceByPop = remembered(({ presence, size }: Choice) => {
  const parts = new Map<string, number>();
  for (const [{ pop }, part] of presence) addToKeyedSum(parts, pop.id, part / size);
  return [...parts];
});

/** Returns the load of each endpoint. `load` is the total, which is divided equally among the cases. */
export function divideLoad(
  set: PlanSet,
  side: 0 | 1,
  cases: ReadonlyMap<Case, readonly Clients[]>,
  load: number,
): ReadonlyMap<string, number> {
  const [scene] = createScenes([selectBalancedPlans(set)]);
  const byChoice = new Map<Choice, number>();
  for (const [{ names, types }, clients] of cases) {
    const outcomes = scene.listOutcomes(names[side]!.policy);
    for (const { regions, parts } of clients) {
      for (let client = 0; client < parts.length; client += 1) {
        const { spread } = outcomes[regions[side][client]!]!;
        for (const { choice, part } of spread.choicesIn(toFamily(types[0]!)))
          addToKeyedSum(byChoice, choice, (load * parts[client]! * part) / cases.size);
      }
    }
  }

  const loads = new Map<string, number>();
  for (const [{ presence, size }, sum] of byChoice) {
    for (const [{ id }, part] of presence) addToKeyedSum(loads, id, (sum * part) / size);
  }
  return loads;
}
