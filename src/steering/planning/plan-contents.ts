// SPDX-License-Identifier: Apache-2.0
/**
 * Converts groups and plans to the form that the publisher writes into the table that answers
 * queries (plan memory).
 */
import { hashText, mixHash } from "../../base/common/hash.ts";
import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import { plainId } from "../../base/common/staged-id.ts";
import { allDownRules, MACHINES_SHIFT, pickers } from "../../base/layout/plan.ts";
import { MACHINES_DEFAULT } from "../resource/shares.ts";
import type { Policy } from "../resource/types.ts";
import { bundleRings } from "../rules/bundles.ts";
import { findEndpointFamilies, type IndexedEndpoint } from "../rules/endpoints.ts";
import type { Group } from "../rules/groups.ts";
import type { PlanRule } from "../rules/row-values.ts";
import type { GroupContent, PlansChange, PolicyPlans, RowContent } from "./effect.ts";
import type { PlannedWith, PlanSet, PolicyRecord } from "./state.ts";

export function buildPlansChange({ planned, policies }: PlanSet): PlansChange {
  return { groups: listGroupContents(planned), policies: listPolicyPlans(policies) };
}

/** By the first member of a group, which is a new object whenever its pool has changed. */
const ringsOfPools = new WeakMap<IndexedEndpoint, readonly number[]>();
const ringsOfPops = new WeakMap<IndexedEndpoint, readonly number[]>();

export function listGroupContents({
  endpoints,
  groups,
  strengths,
}: PlannedWith): readonly GroupContent[] {
  return groups.map((group, i) => {
    const configured = group.endpoints.map((endpoint) => endpoints.endpoints[endpoint]!.endpoint);
    const first = endpoints.endpoints[group.endpoints[0]!]!;
    const known = group.pop === null ? ringsOfPools : ringsOfPops;
    const rings = getOrCompute(known, first, () => bundleRings(configured));
    const members = configured.map((endpoint, n) => ({
      endpoint: group.endpoints[n]!,
      weight: Math.max(1, endpoint.weight),
      own: findEndpointFamilies(endpoint),
      next: rings[n]!,
    }));

    // Only groups with discovered members get a seed by name. The others keep that of their first
    // member, so that an upgrade moves no clients.
    const isChanging = configured.some(({ from }) => from !== undefined);
    return { members, shares: strengths[i]!.shares, ...(isChanging && { seed: seedOf(group) }) };
  });
}

/** 24 bits, never 0. */
function seedOf({ pool, pop }: Group): number {
  return mixHash(hashText(0, `${plainId(pool)} ${pop?.id ?? ""}`)) >>> 8 || 1;
}

/** How many endpoints an answer has, and how they are picked. */
export function buildAnswerRule(
  policy: Policy,
  hasBranches = false,
): Pick<PlanRule, "picker" | "answers"> {
  const { picker, answers, machines = MACHINES_DEFAULT } = policy;
  if (hasBranches) {
    const isSticky = picker === "rendezvous" || picker === "name" || picker === "all";
    return { picker: isSticky ? pickers.SHARES : pickers.SHARES_RANDOM, answers: 1 };
  }
  if (picker === "name")
    return { picker: pickers.NAME, answers: answers | (machines << MACHINES_SHIFT) };
  return { picker: pickers[picker.toUpperCase() as keyof typeof pickers], answers };
}

export function listPolicyPlans(
  policies: ReadonlyMap<string, PolicyRecord>,
): readonly PolicyPlans[] {
  return Array.from(policies.values(), (record) => findPolicyPlans(record));
}

/**
 * Interns the rules by their JSON text, so that what follows from a rule is computed once. There
 * are only some dozens.
 */
const plainRules = new Map<string, PolicyPlans["rule"]>();

/** Cached, because most records survive a change of the configuration. */
const findPolicyPlans = remembered(({ structure, rows }: PolicyRecord): PolicyPlans => {
  const { id: policy, allDown, isPending, staged, copyOf } = structure.policy;
  const plain = {
    ...buildAnswerRule(structure.policy),
    allDown: allDownRules[allDown.toUpperCase() as keyof typeof allDownRules],
    ...(isPending && { isPending }),
  };

  const rule = staged
    ? { ...plain, staged }
    : getOrCompute(plainRules, JSON.stringify(plain), () => plain);
  const hasTurns = [structure.policy, ...(structure.named ?? [])].some(
    ({ picker }) => picker === "wrr",
  );
  return { policy, rule, rows, ...(copyOf && { copyOf }), ...(hasTurns && { hasTurns }) };
});

/** A text that is equal for rows that would be written identically into plan memory. */
export const describeRow = remembered((row: RowContent): string => {
  const { ttlSecs, state, withheld = 0, by, branches, entries, trials = [] } = row;
  const parts: (string | number | undefined)[] = [ttlSecs, state, withheld];
  if (by !== undefined) parts.push(by.picker, by.answers, by.machines);

  if (branches !== undefined) {
    for (const { id, weight, families } of branches) parts.push(`/${id}`, weight, families);
  } else {
    for (const { group, families, part } of entries) parts.push(group, families, part);
    for (const { group, families, part } of trials) parts.push("trial", group, families, part);
  }
  return parts.join();
});

export function isSameRow(a: RowContent, b: RowContent): boolean {
  return a === b || describeRow(a) === describeRow(b);
}
