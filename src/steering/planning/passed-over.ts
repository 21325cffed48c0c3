// SPDX-License-Identifier: Apache-2.0
/**
 * Describes the POPs and pools that a region would prefer to those that serve it, in clauses such
 * as `IPv6 of fra is down`.
 */

import { endpointFlags } from "../../base/layout/table.ts";
import type { Absent } from "../rules/absent.ts";
import type { PolicyStructure } from "../rules/lines.ts";
import type { RegionPlan } from "../rules/region-plan.ts";
import type { Strength } from "../rules/strength.ts";
import { describePassedPool, listPassedPools } from "./in-service.ts";
import type { Destination } from "./report-shapes.ts";
import type { PlannedWith } from "./state.ts";

/** One clause of `detail`, such as `fra is down`, and the same fact for programs. */
export interface Clause {
  readonly text: string;
  readonly cause?: Cause;
}
type Cause = NonNullable<Destination["causes"]>[number];

/** Without a POP, the cause is the pool as a whole. */
export function createCause(
  pop: { readonly id: string } | null,
  pool: string,
  state: Cause["state"],
): Cause {
  return pop === null ? { kind: "pool", id: pool, state } : { kind: "pop", id: pop.id, state };
}

/** The most places that a reason names. */
const NAMED_MAX = 3;

/**
 * Describes the POPs and pools that would be preferred to the serving ones, and why they do not
 * serve. It follows `plan.considered`, the groups in the order in which they were tried.
 */
export function describePassedOver(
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
 * By way (src/steering/rules/ways.ts). A group that is up and does not serve is too weak, or skipped on purpose.
 */
const WAY_WORDS = ["left out", "not confirmed", "draining", "down"];

function describeGroupState({ serves }: Strength, flags: number): string {
  return WAY_WORDS[serves.findIndex((families) => (families & flags) !== 0)] ?? "down";
}
