// SPDX-License-Identifier: Apache-2.0
/**
 * Describes for operators where the clients of each region go now, and why. It reads this from the
 * plans in force.
 *
 * Regions with the same POPs and the same reason are one destination, so a policy of two hundred
 * countries usually needs only a few lines. Most regions share one plan object (createPlanner), and
 * each plan is examined once. A region's "plan" is what it gets while there is room everywhere. Its
 * "row" is what the table has: the same object, unless load or scores have moved its clients
 * (`isShared`).
 */

import { planStates } from "../../base/layout/plan.ts";
import { endpointFlags } from "../../base/layout/table.ts";
import type { Region } from "../geo/types.ts";
import { isBranch, wayOfBranch } from "../resource/shares.ts";
import type { Policy } from "../resource/types.ts";
import { type Absent, applyAbsences, findAbsentGroups } from "../rules/absent.ts";
import type { IndexedEndpoint } from "../rules/endpoints.ts";
import { computeBranchParts } from "../rules/forks.ts";
import type { PolicyStructure } from "../rules/lines.ts";
import type { RegionBranch, RegionPlan } from "../rules/region-plan.ts";
import type { Strength } from "../rules/strength.ts";
import { findPopsNearTarget } from "./endpoint-summary.ts";
import {
  describeDrainedEntries,
  describePassedPool,
  listDrainedEntries,
  listPassedPools,
} from "./in-service.ts";
import type { Destination } from "./report-shapes.ts";
import type { PlannedWith, PolicyRecord, SteeringCore } from "./state.ts";
import { roundRate } from "./traffic.ts";

type Reason = Pick<Destination, "why" | "detail" | "causes" | "byShares">;

/** One clause of `detail`, such as `fra is down`, and the same fact for programs. */
interface Clause {
  readonly text: string;
  readonly cause?: Cause;
}
type Cause = NonNullable<Destination["causes"]>[number];

/**
 * The most regions that all destinations list together. A map of cities may have sixty thousand.
 */
const REGIONS_MAX = 5000;

/** The destinations of a policy without their traffic. They stay the same as long as its plans do. */
export interface RegionGroups {
  readonly regions: readonly Region[];
  /** One entry for each destination. `of` has the numbers of its regions, the largest first. */
  readonly groups: readonly (Pick<Destination, "pops"> & Reason & { readonly of: number[] })[];
}

/**
 * Lists the destinations of a policy in force, that with the most regions first. Null if there is
 * no such policy.
 */
export function listPolicyDestinations(
  core: SteeringCore,
  policy: string,
): readonly Destination[] | null {
  const grouped = groupRegionsByDestination(core, policy);
  return grouped && addDestinationTraffic(grouped, null);
}

/**
 * Turns grouped regions into destinations, with the busiest regions first. `rates` are queries per
 * second by region.
 */
export function addDestinationTraffic(
  { regions, groups }: RegionGroups,
  rates: Float64Array | null,
): readonly Destination[] {
  const { length } = regions;
  const maxListed = length <= REGIONS_MAX ? length : Math.ceil(REGIONS_MAX / groups.length);
  const rateOf = (region: number): number => rates?.[region] ?? 0;

  return groups.map(({ of, ...destination }) => {
    // The regions with queries come first, then the others in their order by size.
    const active = of.filter((region) => rateOf(region) > 0).sort((a, b) => rateOf(b) - rateOf(a));
    const silent = of.filter((region) => rateOf(region) === 0);
    const named = [...active, ...silent].slice(0, maxListed).map((region) => {
      const { name, latitude, longitude } = regions[region]!;
      const queriesPerSecond = rates && roundRate(rateOf(region));
      return { region: name, latitude, longitude, queriesPerSecond };
    });

    const totalRate = rates && roundRate(active.reduce((sum, region) => sum + rateOf(region), 0));
    return { ...destination, count: of.length, regions: named, queriesPerSecond: totalRate };
  });
}

/** Groups the regions of a policy by their destination. Null if there is no such policy. */
export function groupRegionsByDestination(core: SteeringCore, policy: string): RegionGroups | null {
  const record = core.policies.get(policy);
  if (record === undefined || isBranch(policy)) return null;

  const partsOf = createPopPartsFinder(core);
  const isFull = createIsFull(core);
  const keyByRow = new Map<RegionPlan, string>();
  const destinations = new Map<string, RegionGroups["groups"][number]>();
  const { structure, plans } = record;
  const rows = listRowsInForce(core.policies, record);
  /**
   * By the facts that a destination follows from. Thousands of plans have only a few different
   * ones.
   */
  const keyBySignature = new Map<string, string>();

  // Returns the key of the region's destination, and creates the destination if it is new.
  const findDestinationKey = (region: number): string => {
    const row = rows[region]!;
    const isShared = row !== plans[region];
    const context = `${structure.lineOf[region]} ${structure.regions[region]!.latitude === null}`;
    const signature = `${context} ${isShared ? planToKey(plans[region]!) : ""} ${planToKey(row)}`;
    const cached = keyBySignature.get(signature);
    if (cached !== undefined) return cached;

    const destination = describeDestination(core, record, region, row, partsOf, isFull);
    const key = JSON.stringify(destination);
    keyBySignature.set(signature, key);
    if (!destinations.has(key)) destinations.set(key, { ...destination, of: [] });
    return key;
  };

  rows.forEach((row, region) => {
    const key = keyByRow.get(row) ?? findDestinationKey(region);
    keyByRow.set(row, key);
    destinations.get(key)!.of.push(region);
  });

  const { regions } = structure;
  const sizeOf = (region: number): number => regions[region]!.addresses ?? 0;
  for (const { of } of destinations.values()) of.sort((a, b) => sizeOf(b) - sizeOf(a));
  return { regions, groups: [...destinations.values()].sort((a, b) => b.of.length - a.of.length) };
}

/** The destination of one region, also within a branch. */
export function describeRegionDestination(
  core: SteeringCore,
  record: PolicyRecord,
  region: number,
) {
  const row = listRowsInForce(core.policies, record)[region]!;
  return describeDestination(
    core,
    record,
    region,
    row,
    createPopPartsFinder(core),
    createIsFull(core),
  );
}

type IsFull = (pop: string) => boolean;

/**
 * Returns a test of whether a POP is near its target load. The loads are read at the first call,
 * which comes only if clients have moved.
 */
function createIsFull(core: SteeringCore): IsFull {
  let near: ReadonlyMap<string, unknown> | undefined;
  return (pop) => {
    near ??= findPopsNearTarget(core);
    return near.has(pop);
  };
}

function describeDestination(
  core: SteeringCore,
  record: PolicyRecord,
  region: number,
  row: RegionPlan,
  partsOf: ReturnType<typeof createPopPartsFinder>,
  isFull: IsFull,
): Pick<Destination, "pops"> & Reason {
  const { policy } = record.structure;
  const plan = record.plans[region]!;
  const pops = partsOf(policy, row);
  const unloadedPops = row === plan ? pops : partsOf(policy, plan);

  const describeFull = (): readonly Clause[] => describeFullPops(pops, unloadedPops, isFull);
  const reason =
    row.branches === undefined || row.state === planStates.ALL_DOWN
      ? findReason(core, record, region, pops, describeFull)
      : findReasonForShares(row.branches, describeFull);
  return { pops, ...reason };
}

/**
 * A cache key that is equal for plans which give clients the same answers and operators the same
 * reasons.
 */
export function planToKey({ state, entries, considered, gates, branches }: RegionPlan): string {
  if (branches !== undefined) {
    return branches
      .map(
        (branch) =>
          `${branch.state}.${branch.families}.${branch.weight}(${planToKey(branch.plan)})`,
      )
      .join();
  }
  const parts = entries.map(({ group, families, part }) => `${group}.${families}.${part}`);
  return `${state} ${parts.join()} ${considered.join()} ${gates.join()}`;
}

const FAMILIES = [
  { name: "IPv4", flag: endpointFlags.V4 },
  { name: "IPv6", flag: endpointFlags.V6 },
] as const;

/**
 * Returns a function that gives the weight of each POP in a plan, for answers of one family. The
 * sums of each group are cached.
 */
export function createPopWeights(core: Pick<SteeringCore, "planned">) {
  return createPlanWeights(core, ({ pop }) => pop.id);
}

/**
 * Like `createPopWeights`, for any partition of the endpoints. `setOf` names the set of an
 * endpoint.
 */
export function createPlanWeights(
  { planned }: Pick<SteeringCore, "planned">,
  setOf: (endpoint: IndexedEndpoint) => string,
) {
  const { endpoints, groups, strengths } = planned;
  const sums = new Map<string, ReadonlyMap<string, number>>();

  const weighGroup = (group: number, flags: number): ReadonlyMap<string, number> => {
    const key = `${group} ${flags}`;
    const cached = sums.get(key);
    if (cached !== undefined) return cached;

    const weights = new Map<string, number>();
    groups[group]!.endpoints.forEach((endpoint, i) => {
      // `answers` is the families that the endpoint answers. `part` is the effective weight of an
      // address of a host name.
      const { ramp, answers, part } = strengths[group]!.shares[i]!;
      if ((answers & flags) === 0) return;
      const indexed = endpoints.endpoints[endpoint]!;
      const weight = part ?? Math.max(1, indexed.endpoint.weight) * ramp;
      weights.set(setOf(indexed), (weights.get(setOf(indexed)) ?? 0) + weight);
    });
    sums.set(key, weights);
    return weights;
  };

  // With shares, the weights of each branch are scaled to its part of the clients. Otherwise each
  // group counts with the `part` of its entry. `pop` stands for any set that `setOf` names.
  const weighPlan = (
    { entries, branches }: RegionPlan,
    flag: number,
  ): ReadonlyMap<string, number> => {
    const parts = new Map<string, number>();
    if (branches !== undefined) {
      computeBranchParts(branches, flag).forEach((part, i) => {
        const branchWeights = part === 0 ? [] : [...weighPlan(branches[i]!.plan, flag)];
        const sum = branchWeights.reduce((total, [, weight]) => total + weight, 0);
        for (const [pop, weight] of branchWeights)
          parts.set(pop, (parts.get(pop) ?? 0) + (part * weight) / sum);
      });
      return parts;
    }

    for (const { group, families, part } of entries) {
      for (const [pop, weight] of weighGroup(group, families & flag)) {
        parts.set(pop, (parts.get(pop) ?? 0) + weight * part);
      }
    }
    return parts;
  };

  return weighPlan;
}

/**
 * The rows of a policy, in which each branch has its own rows as its plan, and so includes what
 * load sharing has changed.
 */
export function listRowsInForce(
  policies: ReadonlyMap<string, PolicyRecord>,
  { structure, rows }: PolicyRecord,
): readonly RegionPlan[] {
  if (structure.branches === undefined) return rows;

  const ids = [...structure.branches.keys()];
  const inner = new Map(ids.map((id) => [id, listRowsInForce(policies, policies.get(id)!)]));
  // Load sharing has changed no branch.
  if (ids.every((id) => inner.get(id) === policies.get(id)!.plans)) return rows;

  return rows.map((row, region) => {
    const branches = row.branches?.map((branch) => ({
      ...branch,
      plan: inner.get(branch.id)![region]!,
    }));
    return branches === undefined ? row : { ...row, branches };
  });
}

/**
 * Returns a function that gives the part of each POP in a plan, by family if IPv4 and IPv6 differ.
 */
function createPopPartsFinder(core: SteeringCore) {
  const weightsOf = createPopWeights(core);
  return ({ allDown }: Policy, plan: RegionPlan): Destination["pops"] => {
    if (plan.state === planStates.ALL_DOWN && allDown !== "all") return [];

    const partsOf = (flag: number): Destination["pops"] => weightsToParts(weightsOf(plan, flag));
    const [v4, v6] = FAMILIES.map(({ flag }) => partsOf(flag));
    // The endpoints have only CNAME targets or other records.
    if (v4!.length + v6!.length === 0) return partsOf(endpointFlags.OTHER);

    // If only one family is served, or both are served alike, one list without a family is enough.
    const isAlike = v4!.length === 0 || v6!.length === 0 || sameParts(v4!, v6!);
    if (isAlike) return [...v4!, ...(v4!.length === 0 ? v6! : [])];
    return [v4!, v6!].flatMap((parts, i) =>
      parts.map((popPart) => ({ ...popPart, family: FAMILIES[i]!.name })),
    );
  };
}

/** Normalizes weights to parts of 1 with two digits, the largest first. */
function weightsToParts(parts: ReadonlyMap<string, number>): Destination["pops"] {
  const total = [...parts.values()].reduce((sum, weight) => sum + weight, 0);
  return [...parts]
    .map(([pop, weight]) => ({ pop, part: Math.round((100 * weight) / total) / 100, family: null }))
    .sort((a, b) => b.part - a.part || (a.pop < b.pop ? -1 : 1));
}

function sameParts(a: Destination["pops"], b: Destination["pops"]): boolean {
  return (
    a.length === b.length && a.every(({ pop, part }, i) => pop === b[i]!.pop && part === b[i]!.part)
  );
}

/**
 * Finds the main reason for the destination of a region without shares. The checks are in their
 * order of precedence.
 */
function findReason(
  { planned }: SteeringCore,
  { structure, plans, rows }: PolicyRecord,
  region: number,
  pops: Destination["pops"],
  describeFull: () => readonly Clause[],
): Reason {
  const { regions } = structure;
  const row = rows[region]!;
  if (row.state === planStates.ALL_DOWN) return describeAllDown(structure.policy, row);

  const policy = row.by ?? structure.policy;
  const isShared = row.entries !== plans[region]!.entries;
  // The reason "wish": a scorer, an allocator or a strategy of the operator has chosen the POPs.
  if (isShared && describeSharingMethod(policy) !== "load")
    return { why: "wish", detail: describeSharingMethod(policy) };

  // The groups that are down for this region only count as down in what follows.
  const absent = findAbsentGroups(regions[region]!, planned.strengths, row.despite);
  const seen = { ...planned, strengths: applyAbsences(planned.strengths, absent) };
  const passed = [
    ...describePassedOver(structure, region, seen, plans[region]!, absent),
    ...describeDrained(plans[region]!, planned),
  ];
  const full = isShared ? describeFull() : [];
  if (full.length > 0) return joinClauses("load", [...passed, ...full]);
  if (passed.length > 0) return joinClauses("failover", passed);

  const ramping = pops.length > 1 ? findRampReason(structure, planned, row) : null;
  return ramping ?? describeOrder(structure, region, row);
}

function describeAllDown({ isPending, allDown }: Policy, row: RegionPlan): Reason {
  const isEmpty = row.entries.length === 0;
  // Endpoints that are forced down are never answered.
  const rule = allDown === "all" && isEmpty ? "none" : allDown;
  return { why: "all-down", detail: isPending && isEmpty ? PENDING : ALL_DOWN[rule] };
}

/** The reason if a drain or a slow start divides the clients among POPs; otherwise null. */
function findRampReason(
  structure: PolicyStructure,
  planned: PlannedWith,
  row: RegionPlan,
): Reason | null {
  // The state of the plan does not show a drain or its end, since these are no trouble. The weights
  // do.
  const partial = row.entries.filter(({ group }) => {
    const { weight, fullWeight } = planned.strengths[group]!;
    return weight < fullWeight;
  });
  const leaving = partial.find(({ group }) => planned.strengths[group]!.leaving);
  if (leaving !== undefined) {
    const { pop, pool } = structure.groups[leaving.group]!;
    const text = `${pop?.id ?? `pool ${pool}`} is being drained`;
    return joinClauses("failover", [{ text, cause: createCause(pop, pool, "draining") }]);
  }
  // The state of the plan cannot show this: it is RECOVERING for as long as the short TTL is held.
  return partial.length > 0 ? { why: "recovering", detail: "" } : null;
}

/** The reason if nothing is wrong: the order of the policy decides. */
function describeOrder(structure: PolicyStructure, region: number, row: RegionPlan): Reason {
  const policy = row.by ?? structure.policy;
  const byWeight = policy.order === "weight" || structure.regions[region]!.latitude === null;
  // With rules by region, a nearer POP may be in a pool that these clients do not get.
  const first = policy.match.length > 1 ? row.entries[0] : undefined;
  const pool = first === undefined ? "" : `pool ${structure.groups[first.group]!.pool}`;
  const detail = policy === structure.policy ? pool : `policy ${policy.id}`;
  return { why: byWeight ? "weight" : "nearest", detail };
}

function describeDrained(plan: RegionPlan, planned: PlannedWith): readonly Clause[] {
  const drained = listDrainedEntries(plan, planned);
  return drained.length === 0 ? [] : [{ text: describeDrainedEntries(plan, drained) }];
}

function joinClauses(why: Reason["why"], clauses: readonly Clause[]): Reason {
  const detail = clauses.map(({ text }) => text).join("; ");
  return { why, detail, causes: clauses.flatMap(({ cause }) => cause ?? []) };
}

/** Without a POP, the cause is the pool as a whole. */
function createCause(
  pop: { readonly id: string } | null,
  pool: string,
  state: Cause["state"],
): Cause {
  return pop === null ? { kind: "pool", id: pool, state } : { kind: "pop", id: pop.id, state };
}

/**
 * Names the POPs that have passed clients on. `unloadedPops` is where the region would go if there
 * were room everywhere.
 */
function describeFullPops(
  pops: Destination["pops"],
  unloadedPops: Destination["pops"],
  isFull: IsFull,
): readonly Clause[] {
  // POPs that are equally near share by capacity, full or not. Only full ones send clients farther.
  if (pops.every(({ pop }) => unloadedPops.some((unloaded) => unloaded.pop === pop))) return [];

  const parts = new Map(pops.map(({ pop, part }) => [pop, part]));
  const full = unloadedPops.filter(({ pop, part }) => (parts.get(pop) ?? 0) < part);
  // After a surge the clients return in steps, although the POP already has room again.
  return full.map(({ pop: id }) =>
    isFull(id)
      ? { text: `${id} is full`, cause: { kind: "pop", id, state: "full" } }
      : { text: `${id} is filling slowly`, cause: { kind: "pop", id, state: "filling" } },
  );
}

/** The words that describe each state of a branch to an operator. */
export const BRANCH_WORDS: Readonly<Record<RegionBranch["state"], string>> = {
  up: "is up",
  partial: "has lost an address family",
  ramping: "gets a reduced share during its slow start or drain",
  thin: "is below its minUpRatio",
  out: "is down or drained",
  empty: "has no endpoints in service",
};

/**
 * The reason for a region whose clients are divided among branches: trouble in a branch, else full
 * POPs, else the configured shares. Branches with a share of 0 are standbys, and are ignored.
 */
function findReasonForShares(
  branches: readonly RegionBranch[],
  describeFull: () => readonly Clause[],
): Reason {
  const shared = branches.filter(({ share }) => share > 0);
  const troubled = shared.filter(({ state }) => state !== "up");
  if (troubled.length > 0) {
    const words = troubled.map(({ id, state }) => `${wayOfBranch(id)} ${BRANCH_WORDS[state]}`);
    const isReturning = troubled.every(({ state }) => state === "ramping");
    return { why: isReturning ? "recovering" : "failover", detail: words.join("; ") };
  }

  const isByLoad = shared.every(
    ({ plan }) => plan.by === undefined || describeSharingMethod(plan.by) === "load",
  );
  const full = isByLoad ? describeFull() : [];
  if (full.length > 0) return joinClauses("load", full);

  const parts = shared.map(
    ({ id, share }) => `${wayOfBranch(id)} ${Number((100 * share).toFixed(2))} %`,
  );
  return { why: "weight", detail: `shares: ${parts.join(", ")}`, byShares: true };
}

export const PENDING = "no endpoint is known yet: SERVFAIL";

export const ALL_DOWN: Readonly<Record<Policy["allDown"], string>> = {
  all: "no endpoint is healthy, so the answer has all of them",
  none: "no endpoint is healthy, so there is no address in the answer",
  servfail: "no endpoint is healthy, so the answer is SERVFAIL",
};

/**
 * Names what decides how a policy shares clients among POPs, beyond their order: load, a scorer or
 * a strategy.
 */
export function describeSharingMethod({ strategy, scorer, allocator }: Policy): string {
  const [score, share] = [scorer ?? "distance", allocator ?? "water-fill"];
  if (strategy !== undefined) return `strategy ${strategy}`;

  const word = score === "rtt" ? "latency" : score;
  if (share !== "water-fill") return `${word}, ${share}`;
  return score === "distance" ? "load" : word;
}

/** The most places that a reason names. */
const NAMED_MAX = 3;

/**
 * Describes the POPs and pools that would be preferred to the serving ones, and why they do not
 * serve. It follows `plan.considered`, the groups in the order in which they were tried.
 */
function describePassedOver(
  structure: PolicyStructure,
  region: number,
  planned: PlannedWith,
  plan: RegionPlan,
  absent: Absent | undefined,
): readonly Clause[] {
  const { groups } = planned;
  // The families for which no serving group has been met yet. A group that has such a family and
  // does not serve it was passed over.
  let unserved = structure.lines[structure.lineOf[region]!]!.families;
  /** By text, because two pools may have the same POP. */
  const passed = new Map<string, Cause>();

  const thin = listPassedPools(plan, planned);
  for (const group of thin) {
    const cause = createCause(null, groups[group]!.pool, "passed-over");
    passed.set(describePassedPool(planned, group), cause);
  }

  for (const group of plan.considered) {
    if (unserved === 0) break;
    if (thin.includes(group)) continue;

    const { pop, pool, families } = groups[group]!;
    const served = findFamiliesServedBy(planned, plan, group);
    const missing = unserved & families & ~served;
    // Only the group of a POP settles a family. A whole-pool group leaves it open, so that its
    // failed POPs are still named.
    if (pop !== null || served === 0) unserved &= ~served;
    if (missing === 0) continue;

    const text = describePassedGroup(planned, group, missing, absent);
    passed.set(text, createCause(pop, pool, "passed-over"));
  }

  const clauses = Array.from(passed, ([text, cause]) => ({ text, cause }));
  if (clauses.length <= NAMED_MAX) return clauses;
  return [...clauses.slice(0, NAMED_MAX), { text: "and others" }];
}

/** The families that a group serves in the plan. */
function findFamiliesServedBy(
  { groups }: PlannedWith,
  { entries }: RegionPlan,
  group: number,
): number {
  const { pop, pool } = groups[group]!;
  // A whole-pool group is considered beside its POPs, and counts as serving if one of these does.
  const serving = entries.filter((entry) =>
    pop === null ? groups[entry.group]!.pool === pool : entry.group === group,
  );
  return serving.reduce((flags, entry) => flags | entry.families, 0);
}

/** Describes why a group does not serve the `missing` families, such as `IPv6 of fra is down`. */
function describePassedGroup(
  { groups, strengths }: PlannedWith,
  group: number,
  missing: number,
  absent: Absent | undefined,
): string {
  const { pop, pool, families } = groups[group]!;
  const family = missing === families ? "" : `${familyOf(missing)} of `;
  const here = absent?.has(group) === true ? " for these clients" : "";
  const state = describeGroupState(strengths[group]!, missing) + here;
  return `${family}${pop?.id ?? `pool ${pool}`} is ${state}`;
}

function familyOf(flags: number): string {
  return (flags & endpointFlags.V4) !== 0 ? "IPv4" : "IPv6";
}

/**
 * By way (strength.ts). A group that is up and does not serve is too weak, or skipped on purpose.
 */
const WAY_WORDS = ["left out", "not confirmed", "draining", "down"];

function describeGroupState({ serves }: Strength, flags: number): string {
  return WAY_WORDS[serves.findIndex((families) => (families & flags) !== 0)] ?? "down";
}
