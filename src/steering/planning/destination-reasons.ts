// SPDX-License-Identifier: Apache-2.0
/**
 * Finds and words the reason why the clients of a region go to their POPs: all down, a scorer,
 * load, failover, a slow start, or the order of the policy. destinations.ts defines "plan" and
 * "row".
 */

import { planStates } from "../../base/layout/plan.ts";
import { wayOfBranch } from "../resource/shares.ts";
import type { Policy } from "../resource/types.ts";
import { applyAbsences, findAbsentGroups } from "../rules/absent.ts";
import type { PolicyStructure } from "../rules/lines.ts";
import { planAt } from "../rules/plan-vectors.ts";
import type { RegionBranch, RegionPlan } from "../rules/region-plan.ts";
import { describeDrainedEntries, listDrainedEntries } from "./in-service.ts";
import { type Clause, createCause, describePassedOver } from "./passed-over.ts";
import type { Destination } from "./report-shapes.ts";
import type { PlannedWith, PolicyRecord, SteeringCore } from "./state.ts";

export type Reason = Pick<Destination, "why" | "detail" | "causes" | "byShares">;

export type IsFull = (pop: string) => boolean;

/**
 * Finds the main reason for the destination of a region without shares. The checks are in their
 * order of precedence.
 */
export function findReason(
  { planned }: SteeringCore,
  { structure, plans, rows }: PolicyRecord,
  region: number,
  pops: Destination["pops"],
  describeFull: () => readonly Clause[],
): Reason {
  const { regions } = structure;
  const row = planAt(rows, region);
  if (row.state === planStates.ALL_DOWN) return describeAllDown(structure.policy, row);

  const policy = row.by ?? structure.policy;
  const isShared = row.entries !== planAt(plans, region).entries;
  // The reason "wish": a scorer, an allocator or a strategy of the operator has chosen the POPs.
  if (isShared && describeSharingMethod(policy) !== "load")
    return { why: "wish", detail: describeSharingMethod(policy) };

  // The groups that are down for this region only count as down in what follows.
  const absent = findAbsentGroups(regions[region]!, planned.strengths, row.despite);
  const seen = { ...planned, strengths: applyAbsences(planned.strengths, absent) };
  const passed = [
    ...describePassedOver(structure, region, seen, planAt(plans, region), absent),
    ...describeDrained(planAt(plans, region), planned),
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

/**
 * Names the POPs that have passed clients on. `unloadedPops` is where the region would go if there
 * were room everywhere.
 */
export function describeFullPops(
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
export function findReasonForShares(
  policy: Policy,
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

  const isByLoad = shared.every(({ plan }) => describeSharingMethod(plan.by ?? policy) === "load");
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
