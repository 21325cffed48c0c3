// SPDX-License-Identifier: Apache-2.0
/**
 * Predicts what a command such as a drain would do, without changing anything: which regions would
 * go to other POPs, or to another pool at the same POPs, and which clients would get worse
 * endpoints. It plans two "sides", before and after the command, and compares them.
 *
 * It compares the answers that clients get: a draining endpoint serves while there is no better
 * one, and so does a dead one if the policy's all-down rule allows it.
 *
 * The plans are those after all slow starts, so a returning POP is shown with its final share of
 * clients. Policies with scores are balanced too, because their clients need not be at the nearest POP.
 */

import { isHidden } from "../../base/common/alias-id.ts";
import { getOrCompute, indexById } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { SHARED_DENIAL } from "../../base/common/scope-text.ts";
import type { EndpointVerdict, ForcedState } from "../health/verdict.ts";
import { collectPolicyReach, findInnerPolicies } from "../resource/chain.ts";
import { describeRules } from "../resource/equal-policies.ts";
import { isBranch } from "../resource/shares.ts";
import type { EndpointIndex } from "../rules/endpoints.ts";
import { exportLearnedBalance } from "../rules/learned.ts";
import { createPlanners } from "../rules/planner.ts";
import { isScored } from "../rules/preferences.ts";
import type { RegionPlan } from "../rules/region-plan.ts";
import { computeGroupStrength, type Strength } from "../rules/strength.ts";
import { applyPoolDelays, type Delays } from "./delays.ts";
import { listRowsInForce } from "./destinations.ts";
import { buildForcedTable, type ForcedTable, overlayForced } from "./forced.ts";
import { warnOfDeadDestinations, warnOfThinPools } from "./move-warnings.ts";
import { markNewcomers } from "./newcomers.ts";
import { planAll } from "./plan.ts";
import { classifyChange } from "./plan-records.ts";
import {
  createServedFinder,
  type Loss,
  listServiceLosses,
  type Served,
  serviceLevels,
} from "./served.ts";
import {
  type PlannedWith,
  type PolicyRecord,
  type SteeringCore,
  servingConfiguration,
} from "./state.ts";

export interface Preview {
  /** By policy, the largest move first. */
  readonly moves: readonly {
    readonly policy: string;
    readonly regions: readonly string[];
    /** POPs whose addresses these regions get, sorted; empty if they get none. */
    readonly from: readonly string[];
    readonly to: readonly string[];
    /** The pools of these endpoints, sorted. Only they differ if clients stay at their POPs. */
    readonly fromPools: readonly string[];
    readonly toPools: readonly string[];
  }[];
  /**
   * The policies whose clients would get worse endpoints than now: only draining ones, only dead
   * ones or none, even if only in one address family.
   */
  readonly lastLiving: readonly {
    readonly policy: string;
    readonly why: string;
    /** No client gets worse endpoints, but `popsOutMax` forbids the change. */
    readonly isRule?: true;
  }[];
  /** Absent if there are none. */
  readonly warnings?: readonly string[];
}

/**
 * Predicts what would change if commands had forced the states `forced`, and the endpoints had the
 * failover and failback states `delays`.
 */
export function previewForced(
  core: SteeringCore,
  forced: readonly ForcedState[],
  now: number,
  delays: Delays = servingConfiguration(core).delays,
): Preview {
  // `byProbes` has the verdicts before delays and forced states are applied.
  const { desired, endpoints, byProbes, drains, delays: delaysNow } = servingConfiguration(core);
  const verdictsWith = (table: ForcedTable, delayStates: Delays) => {
    const { judged } = applyPoolDelays(endpoints, byProbes, delayStates, table, now);
    // `null`: a gradual drain counts as complete.
    const verdicts = overlayForced(endpoints, judged, table, null);
    return markNewcomers(endpoints, new Set(core.newcomers), verdicts);
  };

  // Judge the endpoints and their groups before and after the change.
  const versions = [
    verdictsWith(buildForcedTable(desired, core.forced, drains), delaysNow),
    verdictsWith(buildForcedTable(desired, forced, drains), delays),
  ].map((verdicts) => verdicts.map(settleVerdict));
  const [before, after] = versions.map((verdicts) =>
    computeSettledStrengths(core.planned, endpoints, verdicts, now),
  );

  // For `popsOutMax`, drains by agents do not count.
  const createIsOut = (states: readonly ForcedState[]): IsOut => {
    const verdicts = verdictsWith(buildForcedTable(desired, states), delaysNow);
    return (endpoint) => ["down", "draining"].includes(verdicts[endpoint]!.status);
  };
  const [outBefore, outAfter] = [createIsOut(core.forced), createIsOut(forced)];

  // Each of these lists has two elements: the side before the change, and the side after it.
  const changes = comparePolicies(core, versions, [before!, after!], now);
  const moves = changes.flatMap(({ policy, moves }) => moves.map((move) => ({ policy, ...move })));
  const warnings = [
    ...warnOfThinPools(core.planned, before!, after!, moves),
    ...warnOfDeadDestinations(endpoints, versions[1]!, moves),
  ];
  return {
    moves,
    ...(warnings.length > 0 && { warnings }),
    lastLiving: [
      ...changes.flatMap(({ losses, policy }) => losses.map((why) => ({ policy, why }))),
      ...checkPopsOutMax(servingConfiguration(core), outBefore, outAfter),
    ],
  };
}

/** Finds the moves and losses of each policy that names refer to. Equal policies are compared once. */
function comparePolicies(
  core: SteeringCore,
  verdictsBySide: readonly (readonly EndpointVerdict[])[],
  strengthsBySide: readonly (readonly Strength[])[],
  now: number,
) {
  // A policy that others refer to is covered by those.
  const inner = findInnerPolicies(servingConfiguration(core).desired);
  const sides = strengthsBySide.map((strengths) =>
    createSide(core.planned.endpoints, strengths, now),
  );
  const mayDiffer = createPlanFilter(core.planned.strengths, strengthsBySide);
  const scoredMoves = compareScored(core, verdictsBySide, now);

  const byRules = new Map<string, ReturnType<typeof compareSides>>();
  return [...core.policies].flatMap(([policy, record]) => {
    if (inner.has(policy) || isBranch(policy) || isHidden(policy)) return [];

    const rules = describeRules(record.structure.policy);
    const { losses, moves } = getOrCompute(byRules, rules, () =>
      compareSides(record, sides, mayDiffer),
    );
    return { policy, losses, moves: scoredMoves.get(rules) ?? moves };
  });
}

/** Whether the endpoint with this index is out of service. */
type IsOut = (endpoint: number) => boolean;

/** Finds the policies for which the change raises the number of POPs out of service above `popsOutMax`. */
function checkPopsOutMax(
  { desired, endpoints }: Pick<SteeringCore, "desired" | "endpoints">,
  outBefore: IsOut,
  outAfter: IsOut,
): Preview["lastLiving"] {
  const policies = indexById(desired.policies);
  const outByPools = new Map<string, (readonly string[])[]>();

  return desired.policies.flatMap((policy) => {
    const { popsOutMax } = policy;
    if (popsOutMax === undefined || isHidden(policy.id)) return [];

    const { pools } = collectPolicyReach(policy, policies);
    const [popsBefore, popsAfter] = getOrCompute(outByPools, [...pools].join(), () =>
      [outBefore, outAfter].map((isOut) => listPopsOut(endpoints, pools, isOut)),
    );
    if (popsAfter!.length <= popsOutMax || popsAfter!.length <= popsBefore!.length) return [];

    const why = `${popsAfter!.join(", ")} would be out of service together; popsOutMax is ${popsOutMax}`;
    return [{ policy: policy.id, why, isRule: true } as const];
  });
}

type PlanFilter = (plan: RegionPlan) => boolean;

/**
 * Returns a predicate for the plans in force that depend on a group which differs on either side.
 * Only those regions are planned.
 */
function createPlanFilter(
  inForce: readonly Strength[],
  sides: readonly (readonly Strength[])[],
): PlanFilter {
  const markGroups = (differs: (old: Strength, next: Strength) => boolean) =>
    inForce.map((old, group) => sides.some((side) => differs(old, side[group]!)));
  const isChanged = markGroups((old, next) => !sameValue(old, next));
  // `classifyChange(old, old)` is the result for a group that serves the same families as before.
  const servesOtherwise = markGroups(
    (old, next) => classifyChange(old, next) !== classifyChange(old, old),
  );

  return ({ considered, gates }) => {
    for (const group of considered) if (isChanged[group]) return true;
    for (const group of gates) if (servesOtherwise[group]) return true;
    return false;
  };
}

/** POPs at which nothing of these pools is in service. */
function listPopsOut(
  { endpoints }: EndpointIndex,
  pools: ReadonlySet<string>,
  isOut: (endpoint: number) => boolean,
): readonly string[] {
  // A host endpoint is represented by its members, since each of them can be drained separately.
  const hosts = new Set(endpoints.map(({ parent }) => parent));
  const poolEndpoints = [...endpoints.keys()].filter(
    (endpoint) => pools.has(endpoints[endpoint]!.pool) && !hosts.has(endpoint),
  );
  const byPop = Map.groupBy(poolEndpoints, (endpoint) => endpoints[endpoint]!.pop.id);
  return [...byPop].flatMap(([pop, members]) => (members.every(isOut) ? [pop] : [])).sort();
}

/** The strengths of the groups in force under these verdicts, once all slow starts are over. */
function computeSettledStrengths(
  planned: PlannedWith,
  endpoints: EndpointIndex,
  verdicts: readonly EndpointVerdict[],
  now: number,
): readonly Strength[] {
  // The groups in force may be numbered by another index of endpoints than `verdicts`, so they are
  // matched by id. A removed endpoint keeps its last verdict.
  const facts = planned.endpoints.endpoints.map(
    ({ id }, i) => verdicts[endpoints.at.get(id) ?? -1] ?? settleVerdict(planned.verdicts[i]!),
  );
  return planned.groups.map((group) => computeGroupStrength(group, planned.endpoints, facts, now));
}

/** The verdict as it will be when its slow start is over. */
export function settleVerdict(verdict: EndpointVerdict): EndpointVerdict {
  return { ...verdict, recoveredAt: null, returnedAt: null, suspect: false };
}

/**
 * By `describeRules`: the moves of the policies with scores. One example of each set of equal
 * policies is planned on both sides, with load sharing.
 */
function compareScored(
  core: SteeringCore,
  versions: readonly (readonly EndpointVerdict[])[],
  now: number,
): ReadonlyMap<string, ReturnType<typeof compareSides>["moves"]> {
  // While a new configuration awaits its publication, the maps of the core may already be the new
  // ones.
  if (core.serving !== null) return new Map();

  const byId = indexById(core.desired.policies);
  const examples = new Map<string, PolicyRecord>();
  for (const [id, record] of core.policies) {
    const { policy, named = [] } = record.structure;
    const hasScores = [policy, ...named].some(isScored);
    if (hasScores && byId.has(id) && !isHidden(id))
      getOrCompute(examples, describeRules(policy), () => record);
  }
  if (examples.size === 0) return new Map();

  const reached = examples
    .values()
    .flatMap(({ structure }) => collectPolicyReach(structure.policy, byId).policies);
  const ids = new Set(reached.map(({ id }) => id));
  const desired = {
    ...core.desired,
    policies: core.desired.policies.filter(({ id }) => ids.has(id)),
  };
  const sides = versions.map((verdicts): Side => {
    const { policies, planned } = planAll(forkBalance(core), now, { ...core, desired, verdicts });
    const findServed = createServedFinder(planned.endpoints, planned.strengths);
    return ({ policy }) => {
      const record = policies.get(policy.id)!;
      const rows = listRowsInForce(policies, record);
      return (region) => findServed(record.structure, rows[region]!);
    };
  });
  return new Map(
    Array.from(examples, ([rules, record]) => [
      rules,
      compareSides(record, sides, () => true).moves,
    ]),
  );
}

/**
 * Copies the core for a preview, because a balance is updated in place. The copy has no shares, so
 * that `moveMaxRatio` delays no move.
 */
function forkBalance(core: SteeringCore): SteeringCore {
  const { sites = [], rows = [] } = core.planned.balance
    ? exportLearnedBalance(core.planned.balance)
    : {};
  const demand = rows.map(({ policy, region, asked }) => ({ policy, region, asked, shares: [] }));
  return {
    ...core,
    planned: { ...core.planned, balance: null },
    earlierBalance: { balance: { sites, rows: demand }, until: Number.POSITIVE_INFINITY },
    sharedEstimate: null,
  };
}

/**
 * By `serviceLevels`: what is left for clients who lose. The words fit both a prediction and a
 * completed change.
 */
const LEFT_WORDS = ["no endpoint", "only endpoints that are down", "only draining endpoints"];

const DRAIN_ADVICE =
  "To avoid that, use a drain: drained endpoints stay in the answers if no others are left";

/** One side of the comparison: what the clients of each region of a policy get. */
type Side = (structure: PolicyRecord["structure"]) => (region: number) => Served;

/** What clients get with these strengths. */
function createSide(index: EndpointIndex, strengths: readonly Strength[], now: number): Side {
  const createPlanner = createPlanners(strengths, now);
  const findServed = createServedFinder(index, strengths);
  const byPlan = new WeakMap<RegionPlan, Served>();

  return (structure) => {
    let planOf: ReturnType<typeof createPlanner> | undefined;
    const describe = (plan: RegionPlan): Served => findServed(structure, plan);
    return (region) => {
      planOf ??= createPlanner(structure);
      return getOrCompute(byPlan, planOf(region), describe);
    };
  };
}

/**
 * Compares the sides for one policy. Returns the moves of its regions, and what is left for the
 * clients who lose.
 */
function compareSides(
  { structure, plans }: PolicyRecord,
  sides: readonly Side[],
  mayDiffer: PlanFilter,
) {
  const moves = new Map<string, Omit<Preview["moves"][number], "policy"> & { regions: string[] }>();
  /** The regions that lose, by the words for what is left to them. */
  const losersByWords = new Map<string, number[]>();
  // The keys of `losersByWords` that mean an empty answer.
  const denials = new Set<string>();

  const [servedBefore, servedAfter] = sides.map((side) => side(structure));
  // Caches `regionsOf`, by the old and the new result.
  const regionsByChange = new Map<Served, Map<Served, string[] | null>>();
  /**
   * The list of regions of the move between these two results. Null if POPs and pools stay the
   * same.
   */
  const regionsOf = (old: Served, next: Served): string[] | null => {
    const [from, to, fromPools, toPools] = [old.pops, next.pops, old.pools, next.pools];
    if (from.join() === to.join() && fromPools.join() === toPools.join()) return null;
    const key = [from, to, fromPools, toPools].join(">");
    const move = moves.get(key) ?? { from, to, fromPools, toPools, regions: [] };
    moves.set(key, move);
    return move.regions;
  };

  structure.regions.forEach(({ name }, region) => {
    if (!mayDiffer(plans[region]!)) return;

    const [old, next] = [servedBefore!(region), servedAfter!(region)];
    if (sameValue(old, next)) return;

    for (const loss of listServiceLosses(old, next)) {
      const words = describeRemainder(loss);
      if (loss.level === serviceLevels.NONE) denials.add(words);
      const losing = losersByWords.get(words) ?? [];
      losersByWords.set(words, losing);
      losing.push(region);
    }

    const byNext = regionsByChange.get(old) ?? new Map<Served, string[] | null>();
    regionsByChange.set(old, byNext);
    if (!byNext.has(next)) byNext.set(next, regionsOf(old, next));
    byNext.get(next)?.push(name);
  });

  const sorted = [...moves.values()].sort((a, b) => b.regions.length - a.regions.length);
  const losses = [...losersByWords].map(([words, losing]) => {
    const loss = `with this change, ${describeClients(losing, structure)} get ${words}`;
    // Some clients get an empty answer while others get addresses. A resolver may share the empty
    // one.
    const isPartialDenial = denials.has(words) && losing.length < structure.regions.length;
    return isPartialDenial ? `${loss}. ${SHARED_DENIAL}. ${DRAIN_ADVICE}` : loss;
  });
  return { losses, moves: sorted };
}

function describeRemainder({ level, family }: Loss): string {
  if (family === null) return LEFT_WORDS[level]!;
  return level === serviceLevels.NONE
    ? `no ${family} address`
    : `${LEFT_WORDS[level]} for ${family}`;
}

/**
 * Names the losing clients by their rows of `match`. `default` covers those that no other row has.
 */
function describeClients(
  losing: readonly number[],
  { policy, regions, lines, lineOf }: PolicyRecord["structure"],
): string {
  const rowOf = (region: number): string => lines[lineOf[region]!]!.location;
  const rows = [...new Set(losing.map(rowOf))];

  // An endpoint may be down for some regions alone.
  const isPartOfRows =
    [...regions.keys()].filter((region) => rows.includes(rowOf(region))).length > losing.length;
  if (isPartOfRows)
    return `the clients of ${losing.length} region${losing.length === 1 ? "" : "s"}`;
  if (rows.length === policy.match.length) return "all clients";

  const places = rows.filter((row) => row !== "default").join(", ");
  const others = rows.includes("default") ? ["all other clients (`match` rule `default`)"] : [];
  return [...(places === "" ? [] : [`the clients of ${places}`]), ...others].join(" and ");
}
