// SPDX-License-Identifier: Apache-2.0
/**
 * Where the clients of each region go now, and why: the plans in force, read back for people.
 *
 * Regions with the same POPs and the same reason are one destination, so a policy of two hundred
 * countries usually needs only a few lines. Most regions share one plan object (createPlanner), and
 * each plan is examined once.
 */

import { planStates } from "../../base/layout/plan.ts";
import { endpointFlags } from "../../base/layout/table.ts";
import type { Region } from "../geo/types.ts";
import { isBranch, wayOfBranch } from "../resource/shares.ts";
import type { Policy } from "../resource/types.ts";
import { type Absent, absentAt, seenStrengths } from "../rules/absent.ts";
import type { IndexedEndpoint } from "../rules/endpoints.ts";
import { partsOfBranches } from "../rules/forks.ts";
import type { PolicyStructure } from "../rules/lines.ts";
import type { RegionBranch, RegionPlan } from "../rules/region-plan.ts";
import type { Strength } from "../rules/strength.ts";
import { popsNearTarget } from "./endpoint-summary.ts";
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

/** Regions that all destinations name together: a map of cities may have sixty thousand. */
const REGIONS_MAX = 5000;

/** The destinations of a policy without their traffic. They stay the same as long as its plans do. */
export interface RegionGroups {
  readonly regions: readonly Region[];
  /** `of`: the numbers of its regions, the largest first. */
  readonly groups: readonly (Pick<Destination, "pops"> & Reason & { readonly of: number[] })[];
}

/** Destinations of a policy in force, that of most regions first; null if there is no such policy. */
export function destinationsOf(core: SteeringCore, policy: string): readonly Destination[] | null {
  const found = groupRegions(core, policy);
  return found && withTraffic(found, null);
}

/** `rates`: queries per second by region. */
export function withTraffic(
  { regions, groups }: RegionGroups,
  rates: Float64Array | null,
): readonly Destination[] {
  const { length } = regions;
  const most = length <= REGIONS_MAX ? length : Math.ceil(REGIONS_MAX / groups.length);
  const rateOf = (region: number): number => rates?.[region] ?? 0;
  return groups.map(({ of, ...to }) => {
    const asking = of.filter((one) => rateOf(one) > 0).sort((a, b) => rateOf(b) - rateOf(a));
    const silent = of.filter((one) => rateOf(one) === 0);
    const named = [...asking, ...silent].slice(0, most).map((one) => {
      const { name, latitude, longitude } = regions[one]!;
      const queriesPerSecond = rates && roundRate(rateOf(one));
      return { region: name, latitude, longitude, queriesPerSecond };
    });
    const all = rates && roundRate(asking.reduce((sum, one) => sum + rateOf(one), 0));
    return { ...to, count: of.length, regions: named, queriesPerSecond: all };
  });
}

export function groupRegions(core: SteeringCore, policy: string): RegionGroups | null {
  const record = core.policies.get(policy);
  if (record === undefined || isBranch(policy)) return null;
  const partsOf = createParts(core);
  const isFull = createIsFull(core);
  const known = new Map<RegionPlan, string>();
  const found = new Map<string, RegionGroups["groups"][number]>();
  const { structure, plans } = record;
  const rows = rowsInForce(core.policies, record);
  /** By what a destination follows from: thousands of plans are few different ones. */
  const alike = new Map<string, string>();
  const keyOf = (region: number): string => {
    const row = rows[region]!;
    const isShared = row !== plans[region];
    const of = `${structure.lineOf[region]} ${structure.regions[region]!.latitude === null}`;
    const like = `${of} ${isShared ? textOf(plans[region]!) : ""} ${textOf(row)}`;
    const before = alike.get(like);
    if (before !== undefined) return before;
    const to = describe(core, record, region, row, partsOf, isFull);
    const key = JSON.stringify(to);
    alike.set(like, key);
    if (!found.has(key)) found.set(key, { ...to, of: [] });
    return key;
  };
  rows.forEach((row, region) => {
    const key = known.get(row) ?? keyOf(region);
    known.set(row, key);
    found.get(key)!.of.push(region);
  });
  const { regions } = structure;
  const sizeOf = (region: number): number => regions[region]!.addresses ?? 0;
  for (const { of } of found.values()) of.sort((a, b) => sizeOf(b) - sizeOf(a));
  return { regions, groups: [...found.values()].sort((a, b) => b.of.length - a.of.length) };
}

/** The destination of one region, also within a branch. */
export function destinationAt(core: SteeringCore, record: PolicyRecord, region: number) {
  const row = rowsInForce(core.policies, record)[region]!;
  return describe(core, record, region, row, createParts(core), createIsFull(core));
}

type IsFull = (pop: string) => boolean;

/** Reads the loads only if clients have moved. */
function createIsFull(core: SteeringCore): IsFull {
  let near: ReadonlyMap<string, unknown> | undefined;
  return (pop) => {
    near ??= popsNearTarget(core);
    return near.has(pop);
  };
}

function describe(
  core: SteeringCore,
  record: PolicyRecord,
  region: number,
  row: RegionPlan,
  partsOf: ReturnType<typeof createParts>,
  isFull: IsFull,
): Pick<Destination, "pops"> & Reason {
  const { policy } = record.structure;
  const plan = record.plans[region]!;
  const pops = partsOf(policy, row);
  const calm = row === plan ? pops : partsOf(policy, plan);
  const full = (): readonly Clause[] => describeFullPops(pops, calm, isFull);
  const reason =
    row.branches === undefined || row.state === planStates.ALL_DOWN
      ? reasonOf(core, record, region, pops, full)
      : reasonOfShares(row.branches, full);
  return { pops, ...reason };
}

/** Equal for plans that are equal for clients, and for the reasons that are shown. */
export function textOf({ state, entries, considered, gates, branches }: RegionPlan): string {
  if (branches !== undefined) {
    return branches
      .map((one) => `${one.state}.${one.families}.${one.weight}(${textOf(one.plan)})`)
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
 * Gives the weights of POPs in a plan, for answers of the endpointFlags `flag`. What a group gives to each
 * POP is summed up once.
 */
export function createPopWeights(core: Pick<SteeringCore, "planned">) {
  return createWeights(core, ({ pop }) => pop.id);
}

/** The same for other sets of endpoints than POPs. */
export function createWeights(
  { planned }: Pick<SteeringCore, "planned">,
  setOf: (endpoint: IndexedEndpoint) => string,
) {
  const { endpoints, groups, strengths } = planned;
  const sums = new Map<string, ReadonlyMap<string, number>>();
  const weightsOf = (group: number, flags: number): ReadonlyMap<string, number> => {
    const key = `${group} ${flags}`;
    const before = sums.get(key);
    if (before !== undefined) return before;
    const weights = new Map<string, number>();
    groups[group]!.endpoints.forEach((one, i) => {
      const { ramp, answers, part } = strengths[group]!.shares[i]!;
      if ((answers & flags) === 0) return;
      const own = endpoints.endpoints[one]!;
      const weight = part ?? Math.max(1, own.endpoint.weight) * ramp;
      weights.set(setOf(own), (weights.get(setOf(own)) ?? 0) + weight);
    });
    sums.set(key, weights);
    return weights;
  };
  const weightsIn = (
    { entries, branches }: RegionPlan,
    flag: number,
  ): ReadonlyMap<string, number> => {
    const parts = new Map<string, number>();
    if (branches !== undefined) {
      partsOfBranches(branches, flag).forEach((part, i) => {
        const own = part === 0 ? [] : [...weightsIn(branches[i]!.plan, flag)];
        const sum = own.reduce((total, [, weight]) => total + weight, 0);
        for (const [pop, weight] of own)
          parts.set(pop, (parts.get(pop) ?? 0) + (part * weight) / sum);
      });
      return parts;
    }
    for (const { group, families, part } of entries) {
      for (const [pop, weight] of weightsOf(group, families & flag)) {
        parts.set(pop, (parts.get(pop) ?? 0) + weight * part);
      }
    }
    return parts;
  };
  return weightsIn;
}

/** The rows of a policy; its branches have their own rows as plans, with all that load has changed. */
export function rowsInForce(
  policies: ReadonlyMap<string, PolicyRecord>,
  { structure, rows }: PolicyRecord,
): readonly RegionPlan[] {
  if (structure.branches === undefined) return rows;
  const ids = [...structure.branches.keys()];
  const inner = new Map(ids.map((id) => [id, rowsInForce(policies, policies.get(id)!)]));
  if (ids.every((id) => inner.get(id) === policies.get(id)!.plans)) return rows;
  return rows.map((row, region) => {
    const branches = row.branches?.map((one) => ({ ...one, plan: inner.get(one.id)![region]! }));
    return branches === undefined ? row : { ...row, branches };
  });
}

/** Gives the parts of POPs in a plan. */
function createParts(core: SteeringCore) {
  const weightsOf = createPopWeights(core);
  return ({ allDown }: Policy, plan: RegionPlan): Destination["pops"] => {
    if (plan.state === planStates.ALL_DOWN && allDown !== "all") return [];
    const partsOf = (flag: number): Destination["pops"] => sharesOf(weightsOf(plan, flag));
    const [v4, v6] = FAMILIES.map(({ flag }) => partsOf(flag));
    // Names and records alone.
    if (v4!.length + v6!.length === 0) return partsOf(endpointFlags.OTHER);
    const isAlike = v4!.length === 0 || v6!.length === 0 || sameParts(v4!, v6!);
    if (isAlike) return [...v4!, ...(v4!.length === 0 ? v6! : [])];
    return [v4!, v6!].flatMap((parts, i) =>
      parts.map((one) => ({ ...one, family: FAMILIES[i]!.name })),
    );
  };
}

/** Parts of 1 with two digits, the largest first. */
function sharesOf(parts: ReadonlyMap<string, number>): Destination["pops"] {
  const total = [...parts.values()].reduce((sum, one) => sum + one, 0);
  return [...parts]
    .map(([pop, one]) => ({ pop, part: Math.round((100 * one) / total) / 100, family: null }))
    .sort((a, b) => b.part - a.part || (a.pop < b.pop ? -1 : 1));
}

function sameParts(a: Destination["pops"], b: Destination["pops"]): boolean {
  return (
    a.length === b.length && a.every(({ pop, part }, i) => pop === b[i]!.pop && part === b[i]!.part)
  );
}

function reasonOf(
  { planned }: SteeringCore,
  { structure, plans, rows }: PolicyRecord,
  region: number,
  pops: Destination["pops"],
  describeFull: () => readonly Clause[],
): Reason {
  const { regions } = structure;
  const row = rows[region]!;
  if (row.state === planStates.ALL_DOWN) {
    const isUnknown = structure.policy.isPending && row.entries.length === 0;
    // Endpoints that are forced down are never answered.
    const { allDown } = structure.policy;
    const rule = allDown === "all" && row.entries.length === 0 ? "none" : allDown;
    return { why: "all-down", detail: isUnknown ? PENDING : ALL_DOWN[rule] };
  }
  const policy = row.by ?? structure.policy;
  const isShared = row.entries !== plans[region]!.entries;
  if (isShared && sharedBy(policy) !== "load") return { why: "wish", detail: sharedBy(policy) };
  const absent = absentAt(regions[region]!, planned.strengths, row.despite);
  const seen = { ...planned, strengths: seenStrengths(planned.strengths, absent) };
  const passed = [
    ...passedOver(structure, region, seen, plans[region]!, absent),
    ...describeDrained(plans[region]!, planned),
  ];
  const full = isShared ? describeFull() : [];
  if (full.length > 0) return joinClauses("load", [...passed, ...full]);
  if (passed.length > 0) return joinClauses("failover", passed);
  // A drain and its end change no state of the plan, since they are no trouble.
  const partial = row.entries.filter(({ group }) => {
    const { weight, fullWeight } = planned.strengths[group]!;
    return weight < fullWeight;
  });
  const leaving = partial.find(({ group }) => planned.strengths[group]!.leaving);
  if (leaving !== undefined && pops.length > 1) {
    const { pop, pool } = structure.groups[leaving.group]!;
    const text = `${pop?.id ?? `pool ${pool}`} is being drained`;
    return joinClauses("failover", [{ text, cause: createCause(pop, pool, "draining") }]);
  }
  // Not by the state of the plan, which is RECOVERING for as long as the short TTL is held.
  if (partial.length > 0 && pops.length > 1) return { why: "recovering", detail: "" };
  const byWeight = policy.order === "weight" || regions[region]!.latitude === null;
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

/** `calm`: where the region would go if there were room everywhere. */
function describeFullPops(
  pops: Destination["pops"],
  calm: Destination["pops"],
  isFull: IsFull,
): readonly Clause[] {
  // POPs that are equally near share by capacity, full or not. Only full ones send clients farther.
  if (pops.every(({ pop }) => calm.some((one) => one.pop === pop))) return [];
  const parts = new Map(pops.map(({ pop, part }) => [pop, part]));
  const full = calm.filter(({ pop, part }) => (parts.get(pop) ?? 0) < part);
  // After a crowd the clients return in steps, while the POP has room again.
  return full.map(({ pop: id }) =>
    isFull(id)
      ? { text: `${id} is full`, cause: { kind: "pop", id, state: "full" } }
      : { text: `${id} is filling slowly`, cause: { kind: "pop", id, state: "filling" } },
  );
}

/** For people: what is the matter with a branch. */
export const BRANCH_WORDS: Readonly<Record<RegionBranch["state"], string>> = {
  up: "is up",
  partial: "has lost an address family",
  ramping: "gets a reduced share during its slow start or drain",
  thin: "is below its minUpRatio",
  out: "is down or drained",
  empty: "has no endpoints in service",
};

function reasonOfShares(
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
    ({ plan }) => plan.by === undefined || sharedBy(plan.by) === "load",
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

/** How clients are shared among POPs if that is not by the order of these alone. */
export function sharedBy({ strategy, scorer, allocator }: Policy): string {
  const [score, share] = [scorer ?? "distance", allocator ?? "water-fill"];
  if (strategy !== undefined) return `strategy ${strategy}`;

  const word = score === "rtt" ? "latency" : score;
  if (share !== "water-fill") return `${word}, ${share}`;
  return score === "distance" ? "load" : word;
}

/** Places that a reason names. */
const NAMED_MAX = 3;

/**
 * POPs that would come before those that serve, and what is the matter with them. The plan has kept
 * which groups were looked at on the way.
 */
function passedOver(
  structure: PolicyStructure,
  region: number,
  planned: PlannedWith,
  plan: RegionPlan,
  absent: Absent | undefined,
): readonly Clause[] {
  const { groups, strengths } = planned;
  const { entries, considered } = plan;
  let open = structure.lines[structure.lineOf[region]!]!.families;
  /** By text, because two pools may have the same POP. */
  const passed = new Map<string, Cause>();
  const thin = listPassedPools(plan, planned);
  for (const group of thin) {
    const cause = createCause(null, groups[group]!.pool, "passed-over");
    passed.set(describePassedPool(planned, group), cause);
  }
  for (const group of considered) {
    if (open === 0) break;
    if (thin.includes(group)) continue;
    const { pop, pool, families } = groups[group]!;
    // A pool as a whole is looked at beside its POPs, and serves if one of these does.
    const serving = entries.filter((one) =>
      pop === null ? groups[one.group]!.pool === pool : one.group === group,
    );
    const served = serving.reduce((flags, one) => flags | one.families, 0);
    const missing = open & families & ~served;
    if (pop !== null || served === 0) open &= ~served;
    if (missing === 0) continue;
    const family = missing === families ? "" : `${familyOf(missing)} of `;
    const here = absent?.has(group) === true ? " for these clients" : "";
    const state = stateOf(strengths[group]!, missing) + here;
    const text = `${family}${pop?.id ?? `pool ${pool}`} is ${state}`;
    passed.set(text, createCause(pop, pool, "passed-over"));
  }
  const clauses = Array.from(passed, ([text, cause]) => ({ text, cause }));
  if (clauses.length <= NAMED_MAX) return clauses;
  return [...clauses.slice(0, NAMED_MAX), { text: "and others" }];
}

function familyOf(flags: number): string {
  return (flags & endpointFlags.V4) !== 0 ? "IPv4" : "IPv6";
}

/** By way to live (strength.ts). What is up and does not serve is too weak, or skipped on purpose. */
const WAY_WORDS = ["left out", "not confirmed", "draining", "down"];

function stateOf({ serves }: Strength, flags: number): string {
  return WAY_WORDS[serves.findIndex((one) => (one & flags) !== 0)] ?? "down";
}
