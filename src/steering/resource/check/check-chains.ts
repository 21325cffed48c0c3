// SPDX-License-Identifier: Apache-2.0
/**
 * Validates policies that refer to other policies (`policy:eu`): no cycles, limited depth, one
 * common map, and no option without effect. An *outer* policy refers to an *inner* one.
 *
 * Together with `check-steers.ts`, this ensures that every chain ends with an answer: each list
 * has an entry, each pool has an endpoint, and each endpoint that may answer for a name, through
 * any number of policies, has records of the requested type.
 */

import { SHARES_DEPTH_MAX } from "../../../base/layout/limits.ts";
import {
  collectPolicyReach,
  findNamedPolicy,
  listOuterPolicies,
  listReferencedPolicyIds,
  listSharedPools,
  policyIdFromEntry,
} from "../chain.ts";
import { NAME_OPTIONS, OUTER_OPTIONS } from "../gen/policy-options.ts";
import { listSchemaKeys } from "../issues.ts";
import { type Path, valueAt } from "../place.ts";
import { policyFields } from "../schema/schema.ts";
import {
  BRANCHES_MAX,
  createWayLister,
  hasShares,
  listBranchIds,
  listPoliciesWithShares,
} from "../shares.ts";
import type { Policy } from "../types.ts";
import { addFinding, addFindingAtKey, type CheckContext } from "./check-context.ts";
import { listRowEntries } from "./check-policies.ts";

/** The longest chain of policies. A longer one would be too hard for an operator to follow. */
const DEPTH_MAX = 8;

/** A reference from one policy to another, and its path in the configuration. */
interface Link {
  readonly from: Policy;
  readonly to: Policy;
  readonly path: Path;
}

export function checkChains(context: CheckContext): void {
  // `broken` has the ids of resources that could not be decoded, by section.
  const { state, broken } = context.decoded;
  const outer = listOuterPolicies(state.policies);
  const faultCountBefore = context.faults.length;
  const links = outer.flatMap((policy) => listLinks(policy, context));

  for (const { from, to, path } of links) {
    if (from.map === to.map || from.map === "" || to.map === "") continue;
    const maps = `${from.id} has map ${from.map}, and ${to.id} has map ${to.map}`;
    addFinding(
      context,
      "CONFIG_POLICY_CHAIN",
      path,
      `policies that refer to each other must use the same map: ${maps}`,
    );
  }

  checkDepth(links, context);
  // Branches can be listed only if the links are sound, so this is skipped after a finding above.
  if (context.faults.length === faultCountBefore) checkBranches(context);

  for (const policy of outer) {
    const listsOnlyPolicies = policy.match.every((row) =>
      row.pools.every((entry) => policyIdFromEntry(entry) !== null),
    );
    if (listsOnlyPolicies) checkOuterOptions(policy, context);
  }

  // A broken zone may have a name that uses an inner policy directly, so no warning is certain
  // then.
  if (outer.length === 0 || broken.zones.size > 0) return;
  const steered = new Set(context.decoded.steers.map((steer) => steer.steered.policy));
  const inner = new Set(links.map(({ to }) => to));
  for (const policy of inner) if (!steered.has(policy.id)) checkInnerOptions(policy, context);
}

/** A policy whose `skip` leaves out the best POPs must have further POPs in each row. */
export function checkSkip(policy: Policy, context: CheckContext): void {
  const { id, skip = 0, fence, match } = policy;
  if (skip === 0) return;

  // Without `fence`, a row also falls back to the pools of the other rows, except those for a
  // network or an AS.
  const fallbackPools = fence ? [] : listSharedPools(match);
  for (const row of match) {
    const { pools } = collectPolicyReach(
      { ...policy, match: [{ ...row, pools: [...row.pools, ...fallbackPools] }] },
      context.policies,
    );
    const reachedPools = [...pools].map((poolId) => context.pools.get(poolId));
    // Broken or missing pools are reported by other checks.
    if (reachedPools.includes(undefined)) continue;
    // A discovery source may add endpoints at any POP.
    if (reachedPools.some((pool) => pool!.discover !== undefined)) continue;

    const pops = new Set(reachedPools.flatMap((pool) => pool!.endpoints.map(({ pop }) => pop)));
    if (pops.size > skip) continue;
    const detail = `policy ${id}, rule ${row.location}: skip leaves out ${[...pops].join(", ")}, and no other POP is left: lower skip, or add endpoints at another POP`;
    addFinding(context, "CONFIG_SKIP", ["policies", id, "skip"], detail);
  }
}

function listLinks(from: Policy, context: CheckContext): Link[] {
  return from.match.flatMap((row) =>
    listRowEntries(from, row, context).flatMap(({ entry, path }) => {
      const to = findNamedPolicy(entry, context.policies);
      return to === undefined ? [] : [{ from, to, path }];
    }),
  );
}

/**
 * Limits shares, which split the clients of a rule among several entries. The kernel follows only a
 * few levels of them, and every branch (the policy with one entry chosen) needs its own plans.
 */
function checkBranches(context: CheckContext): void {
  const { policies } = context.decoded.state;
  if (listPoliciesWithShares(policies).length === 0) return;

  const waysOf = createWayLister(context.policies);
  for (const policy of policies) {
    if (!hasShares(policy) && listReferencedPolicyIds(policy).length === 0) continue;
    const { id } = policy;
    // Each way is one sequence of choices through nested shares, so its length is their depth.
    const ways = waysOf(policy);
    if (ways.some(({ length }) => length > SHARES_DEPTH_MAX)) {
      const detail = `policy ${id}: shares are nested more than ${SHARES_DEPTH_MAX} levels deep`;
      addFindingAtKey(context, "CONFIG_SHARES", ["policies", id], detail);
    } else if (ways.length > BRANCHES_MAX || listBranchIds(id, ways).length > BRANCHES_MAX) {
      const detail = `policy ${id}: its shares, with those of the policies that it refers to, split the clients into more than ${BRANCHES_MAX} branches`;
      addFindingAtKey(context, "CONFIG_SHARES", ["policies", id], detail);
    }
  }
}

/**
 * Reports chains that are too long, and cycles. Each round removes the last link of every chain,
 * until nothing changes. Only cycles, and the links that lead to them, remain in the end. A link
 * that survives DEPTH_MAX rounds but not all of them starts a chain that is too long.
 */
function checkDepth(links: readonly Link[], context: CheckContext): void {
  let remaining = links;
  let tooDeep: readonly Link[] = [];
  for (let depth = 1, previousCount = -1; remaining.length !== previousCount; depth += 1) {
    previousCount = remaining.length;
    const outer = new Set(remaining.map(({ from }) => from));
    remaining = remaining.filter(({ to }) => outer.has(to));
    if (depth === DEPTH_MAX) tooDeep = remaining;
  }

  const first = tooDeep.find((link) => !remaining.includes(link));
  if (first !== undefined) {
    const detail = `policy ${first.from.id} starts a chain of more than ${DEPTH_MAX} policies`;
    addFinding(context, "CONFIG_POLICY_CHAIN", first.path, detail);
  }
  checkCycles(remaining, context);
}

/**
 * Reports each cycle once. Every link ends where another begins, so following them always reaches a
 * cycle.
 */
function checkCycles(links: readonly Link[], context: CheckContext): void {
  // The first link of each policy. The list is reversed because a later entry of a Map wins.
  const firstLinks = new Map(links.toReversed().map((link) => [link.from, link]));
  const seen = new Set<Policy>();
  for (const start of firstLinks.keys()) {
    const route: Link[] = [];
    let current = start;
    // Follows first links until a policy that was seen before, on this route or an earlier one.
    for (; !seen.has(current); current = route.at(-1)!.to) {
      seen.add(current);
      route.push(firstLinks.get(current)!);
    }

    const cycleStart = route.findIndex(({ from }) => from === current);
    // The route has joined a cycle that was already reported.
    if (cycleStart < 0) continue;

    const cycle = route.slice(cycleStart);
    const names = [...cycle.map(({ from }) => from.id), current.id].join(" → ");
    addFinding(
      context,
      "CONFIG_POLICY_CHAIN",
      cycle[0]!.path,
      `policies refer to each other in a loop: ${names}`,
    );
  }
}

/** Warns of options that have no effect in a policy that lists only other policies. */
function checkOuterOptions(policy: Policy, context: CheckContext): void {
  const { id } = policy;
  const path = ["policies", id];
  for (const key of listSchemaKeys(policyFields)) {
    // With shares, the picker chooses the branch.
    if (key === "picker" && hasShares(policy)) continue;
    // These options act in an outer policy itself.
    if (OUTER_OPTIONS.some((option) => option === key)) continue;
    if (valueAt(context.raw, [...path, key]) === undefined) continue;
    const detail = `policy ${id}: ${key} has no effect, because this policy lists only other policies; set it in those`;
    addFindingAtKey(context, "CONFIG_NO_EFFECT", [...path, key], detail);
  }
}

/**
 * The options that act only in a policy that a name uses directly. The API lists warnings in the
 * order of the checks, so `allDown` and `client` stay before the others.
 */
const INNER_WARNING_ORDER = new Set<(typeof NAME_OPTIONS)[number]>([
  "allDown",
  "client",
  ...NAME_OPTIONS,
]);

/** Warns of options that have no effect in a policy that no name uses directly. */
function checkInnerOptions({ id }: Policy, context: CheckContext): void {
  const path = ["policies", id];
  for (const key of INNER_WARNING_ORDER) {
    if (valueAt(context.raw, [...path, key]) === undefined) continue;
    const detail = `policy ${id}: ${key} has no effect, because no name uses this policy directly; set it in the policy that refers to this one`;
    addFindingAtKey(context, "CONFIG_NO_EFFECT", [...path, key], detail);
  }
}
