// SPDX-License-Identifier: Apache-2.0
/**
 * What a change of forced states would do: which regions would go to other POPs, or to another pool at
 * the same POPs, and which clients would be served worse than by an endpoint in service. Nothing is
 * changed.
 *
 * The comparison is by the answers of clients: a draining endpoint serves while there is no better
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
import { innerPolicies, reachOf } from "../resource/chain.ts";
import { describeRules } from "../resource/equal-policies.ts";
import { isBranch } from "../resource/shares.ts";
import type { EndpointIndex } from "../rules/endpoints.ts";
import { learnedOf } from "../rules/learned.ts";
import { createPlanners } from "../rules/planner.ts";
import { isScored } from "../rules/preferences.ts";
import type { RegionPlan } from "../rules/region-plan.ts";
import { type Strength, strengthOf } from "../rules/strength.ts";
import { type Delays, delayVerdicts } from "./delays.ts";
import { rowsInForce } from "./destinations.ts";
import { type ForcedTable, forcedTable, overlayForced } from "./forced.ts";
import { warnOfDeadDestinations, warnOfThinPools } from "./move-warnings.ts";
import { markNewcomers } from "./newcomers.ts";
import { planAll } from "./plan.ts";
import { classifyChange } from "./plan-records.ts";
import { createServedFinder, type Loss, lossesOf, type Served, service } from "./served.ts";
import { type PlannedWith, type PolicyRecord, type SteeringCore, served } from "./state.ts";

export interface Preview {
  /** By policy, the largest move first. */
  readonly moves: readonly {
    readonly policy: string;
    readonly regions: readonly string[];
    /** POPs whose addresses these regions get, sorted; empty if they get none. */
    readonly from: readonly string[];
    readonly to: readonly string[];
    /** Pools of these endpoints, sorted. They alone differ if clients stay at their POPs. */
    readonly fromPools: readonly string[];
    readonly toPools: readonly string[];
  }[];
  /**
   * Policies of which clients would get worse endpoints than now: only draining ones, only dead ones
   * or none, be it in one address family.
   */
  readonly lastLiving: readonly {
    readonly policy: string;
    readonly why: string;
    /** Nobody loses anything, but `popsOutMax` forbids it. */
    readonly isRule?: true;
  }[];
  /** Not given: none. */
  readonly warnings?: readonly string[];
}

/**
 * What would change if `forced` were the list of forced states by verb, and `delays` what is remembered
 * of endpoints.
 */
export function previewForced(
  core: SteeringCore,
  forced: readonly ForcedState[],
  now: number,
  delays: Delays = served(core).delays,
): Preview {
  const { desired, endpoints, byProbes, drains, delays: delaysNow } = served(core);
  const verdictsWith = (table: ForcedTable, remembered: Delays) => {
    const { judged } = delayVerdicts(endpoints, byProbes, remembered, table, now);
    const verdicts = overlayForced(endpoints, judged, table, null);
    return markNewcomers(endpoints, new Set(core.newcomers), verdicts);
  };
  const versions = [
    verdictsWith(forcedTable(desired, core.forced, drains), delaysNow),
    verdictsWith(forcedTable(desired, forced, drains), delays),
  ].map((verdicts) => verdicts.map(settleVerdict));
  const [before, after] = versions.map((verdicts) =>
    calmStrengths(core.planned, endpoints, verdicts, now),
  );
  const isOut = (states: readonly ForcedState[]) => {
    const verdicts = verdictsWith(forcedTable(desired, states), delaysNow);
    return (one: number): boolean => ["down", "draining"].includes(verdicts[one]!.status);
  };
  const [outBefore, outAfter] = [isOut(core.forced), isOut(forced)];
  const policies = indexById(desired.policies);
  const inner = innerPolicies(desired);
  const sides = [before!, after!].map((strengths) =>
    createSide(core.planned.endpoints, strengths, now),
  );
  const mayDiffer = createPlanFilter(core.planned.strengths, [before!, after!]);
  const scoredMoves = compareScored(core, versions, now);
  const byRules = new Map<string, ReturnType<typeof compare>>();
  const changes = [...core.policies].flatMap(([policy, record]) => {
    if (inner.has(policy) || isBranch(policy) || isHidden(policy)) return [];
    const rules = describeRules(record.structure.policy);
    const { losses, moves } = getOrCompute(byRules, rules, () => compare(record, sides, mayDiffer));
    return { policy, losses, moves: scoredMoves.get(rules) ?? moves };
  });
  const outByPools = new Map<string, (readonly string[])[]>();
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
      ...desired.policies.flatMap((policy) => {
        const { popsOutMax: most } = policy;
        if (most === undefined || isHidden(policy.id)) return [];
        const { pools } = reachOf(policy, policies);
        const [few, many] = getOrCompute(outByPools, [...pools].join(), () =>
          [outBefore, outAfter].map((out) => popsOut(endpoints, pools, out)),
        );
        if (many!.length <= most || many!.length <= few!.length) return [];
        const why = `${many!.join(", ")} would be out of service together; popsOutMax is ${most}`;
        return [{ policy: policy.id, why, isRule: true } as const];
      }),
    ],
  };
}

type PlanFilter = (plan: RegionPlan) => boolean;

/** Gives whether a plan in force depends on a group that differs on either side. Only those regions are planned. */
function createPlanFilter(
  inForce: readonly Strength[],
  sides: readonly (readonly Strength[])[],
): PlanFilter {
  const markGroups = (differs: (old: Strength, next: Strength) => boolean) =>
    inForce.map((old, group) => sides.some((side) => differs(old, side[group]!)));
  const isChanged = markGroups((old, next) => !sameValue(old, next));
  const livesOtherwise = markGroups(
    (old, next) => classifyChange(old, next) !== classifyChange(old, old),
  );

  return ({ considered, gates }) => {
    for (const group of considered) if (isChanged[group]) return true;
    for (const group of gates) if (livesOtherwise[group]) return true;
    return false;
  };
}

/** POPs at which nothing of these pools is in service. */
function popsOut(
  { endpoints }: EndpointIndex,
  pools: ReadonlySet<string>,
  isOut: (endpoint: number) => boolean,
): readonly string[] {
  // The members of a host endpoint stand for it, since each of them can be drained by itself.
  const hosts = new Set(endpoints.map(({ parent }) => parent));
  const own = [...endpoints.keys()].filter(
    (one) => pools.has(endpoints[one]!.pool) && !hosts.has(one),
  );
  const byPop = Map.groupBy(own, (one) => endpoints[one]!.pop.id);
  return [...byPop].flatMap(([pop, all]) => (all.every(isOut) ? [pop] : [])).sort();
}

/** What the groups in force can carry by these verdicts, when nobody recovers any more. */
function calmStrengths(
  planned: PlannedWith,
  endpoints: EndpointIndex,
  verdicts: readonly EndpointVerdict[],
  now: number,
): readonly Strength[] {
  const facts = planned.endpoints.endpoints.map(
    ({ id }, i) => verdicts[endpoints.at.get(id) ?? -1] ?? settleVerdict(planned.verdicts[i]!),
  );
  return planned.groups.map((group) => strengthOf(group, planned.endpoints, facts, now));
}

/** As it is when its slow start is over. */
export function settleVerdict(verdict: EndpointVerdict): EndpointVerdict {
  return { ...verdict, recoveredAt: null, returnedAt: null, suspect: false };
}

/** By `describeRules`: the moves of policies with scores. One of each kind is planned in both versions. */
function compareScored(
  core: SteeringCore,
  versions: readonly (readonly EndpointVerdict[])[],
  now: number,
): ReadonlyMap<string, ReturnType<typeof compare>["moves"]> {
  // While other steering waits for its publication, the maps of the core may be those of that one.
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
    .flatMap(({ structure }) => reachOf(structure.policy, byId).policies);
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
      const rows = rowsInForce(policies, record);
      return (region) => findServed(record.structure, rows[region]!);
    };
  });
  return new Map(
    Array.from(examples, ([rules, record]) => [rules, compare(record, sides, () => true).moves]),
  );
}

/** A balance learns in place, so a preview needs its own. It has no shares, so that `moveMaxRatio` holds nobody back. */
function forkBalance(core: SteeringCore): SteeringCore {
  const { sites = [], rows = [] } = core.planned.balance ? learnedOf(core.planned.balance) : {};
  const demand = rows.map(({ policy, region, asked }) => ({ policy, region, asked, shares: [] }));
  return {
    ...core,
    planned: { ...core.planned, balance: null },
    earlierBalance: { balance: { sites, rows: demand }, until: Number.POSITIVE_INFINITY },
    sharedEstimate: null,
  };
}

/** What is left for clients who had better; it is true before the change and after it. */
const LEFT_WORDS = ["no endpoint", "only endpoints that are down", "only draining endpoints"];

const DRAIN_ADVICE =
  "To avoid that, use a drain: drained endpoints stay in the answers if no others are left";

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

/** Moves of one policy's regions, and what is left for the clients who lose. */
function compare(
  { structure, plans }: PolicyRecord,
  sides: readonly Side[],
  mayDiffer: PlanFilter,
) {
  const moves = new Map<string, Omit<Preview["moves"][number], "policy"> & { regions: string[] }>();
  /** By what is left: regions that lose. */
  const left = new Map<string, number[]>();
  const denials = new Set<string>();
  const [servedBefore, servedAfter] = sides.map((side) => side(structure));
  const known = new Map<Served, Map<Served, string[] | null>>();
  /** The regions of the move between these two; null if that is none. */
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
    for (const loss of lossesOf(old, next)) {
      const words = leftWords(loss);
      if (loss.level === service.NONE) denials.add(words);
      const losing = left.get(words) ?? [];
      left.set(words, losing);
      losing.push(region);
    }
    const own = known.get(old) ?? new Map<Served, string[] | null>();
    known.set(old, own);
    if (!own.has(next)) own.set(next, regionsOf(old, next));
    own.get(next)?.push(name);
  });
  const sorted = [...moves.values()].sort((a, b) => b.regions.length - a.regions.length);
  const losses = [...left].map(([words, losing]) => {
    const loss = `with this change, ${clientsText(losing, structure)} get ${words}`;
    const isPartialDenial = denials.has(words) && losing.length < structure.regions.length;
    return isPartialDenial ? `${loss}. ${SHARED_DENIAL}. ${DRAIN_ADVICE}` : loss;
  });
  return { losses, moves: sorted };
}

function leftWords({ level, family }: Loss): string {
  if (family === null) return LEFT_WORDS[level]!;
  return level === service.NONE ? `no ${family} address` : `${LEFT_WORDS[level]} for ${family}`;
}

/** Whose clients, by rows of `match`: `default` stands for those that no other row has. */
function clientsText(
  losing: readonly number[],
  { policy, regions, lines, lineOf }: PolicyRecord["structure"],
): string {
  const rowOf = (region: number): string => lines[lineOf[region]!]!.location;
  const rows = [...new Set(losing.map(rowOf))];
  // An endpoint may be down for some regions alone.
  const isPart =
    [...regions.keys()].filter((one) => rows.includes(rowOf(one))).length > losing.length;
  if (isPart) return `the clients of ${losing.length} region${losing.length === 1 ? "" : "s"}`;
  if (rows.length === policy.match.length) return "all clients";
  const places = rows.filter((row) => row !== "default").join(", ");
  const others = rows.includes("default") ? ["all other clients (`match` rule `default`)"] : [];
  return [...(places === "" ? [] : [`the clients of ${places}`]), ...others].join(" and ");
}
