// SPDX-License-Identifier: Apache-2.0
/**
 * Checks of policies that name other policies: no cycles, one map, and no option without effect.
 *
 * That every chain ends with an answer follows from here and from `check-policies.ts`: each list
 * names something, each pool has an endpoint, and each endpoint that may answer for a name, through
 * any number of policies, has records of the requested type.
 */

import { SHARES_DEPTH_MAX } from "../../../base/layout/limits.ts";
import {
  findNamedPolicy,
  listOuterPolicies,
  namedBy,
  namedPolicy,
  reachOf,
  sharedPools,
} from "../chain.ts";
import { NAME_OPTIONS, OUTER_OPTIONS } from "../gen/policy-options.ts";
import { keysOf } from "../issues.ts";
import { type Path, valueAt } from "../place.ts";
import { policyFields } from "../schema/schema.ts";
import { BRANCHES_MAX, branchIds, createWays, hasShares, listSharing } from "../shares.ts";
import type { Policy } from "../types.ts";
import { add, addAtKey, type CheckContext } from "./check-context.ts";
import { entriesOf } from "./check-policies.ts";

/** Policies that name others are followed no deeper: more is the work of a program, and nobody can read it. */
const DEPTH_MAX = 8;

/** Where a policy names another one. */
interface Link {
  readonly from: Policy;
  readonly to: Policy;
  readonly path: Path;
}

export function checkChains(context: CheckContext): void {
  const { state, broken } = context.decoded;
  const outer = listOuterPolicies(state.policies);
  const before = context.faults.length;
  const links = outer.flatMap((policy) => linksOf(policy, context));
  for (const { from, to, path } of links) {
    if (from.map === to.map || from.map === "" || to.map === "") continue;
    const maps = `${from.id} has map ${from.map}, and ${to.id} has map ${to.map}`;
    add(
      context,
      "CONFIG_POLICY_CHAIN",
      path,
      `policies that refer to each other must use the same map: ${maps}`,
    );
  }
  checkDepth(links, context);
  if (context.faults.length === before) checkBranches(context);
  for (const policy of outer) {
    const isAll = policy.match.every((row) => row.pools.every((one) => namedPolicy(one) !== null));
    if (isAll) checkOuter(policy, context);
  }
  if (outer.length === 0 || broken.zones.size > 0) return;
  const steered = new Set(context.decoded.steers.map((steer) => steer.steered.policy));
  const inner = new Set(links.map(({ to }) => to));
  for (const policy of inner) if (!steered.has(policy.id)) checkInner(policy, context);
}

/** A policy that leaves out the best POPs needs others, in each row. */
export function checkSkip(policy: Policy, context: CheckContext): void {
  const { id, skip = 0, fence, match } = policy;
  if (skip === 0) return;
  const last = fence ? [] : sharedPools(match);
  for (const row of match) {
    const { pools } = reachOf(
      { ...policy, match: [{ ...row, pools: [...row.pools, ...last] }] },
      context.policies,
    );
    const known = [...pools].map((one) => context.pools.get(one));
    // Other faults tell of what is broken or missing.
    if (known.includes(undefined)) continue;
    // Sources may bring any POP.
    if (known.some((pool) => pool!.discover !== undefined)) continue;
    const pops = new Set(known.flatMap((pool) => pool!.endpoints.map(({ pop }) => pop)));
    if (pops.size > skip) continue;
    const detail = `policy ${id}, rule ${row.location}: skip leaves out ${[...pops].join(", ")}, and no other POP is left: lower skip, or add endpoints at another POP`;
    add(context, "CONFIG_SKIP", ["policies", id, "skip"], detail);
  }
}

function linksOf(from: Policy, context: CheckContext): Link[] {
  return from.match.flatMap((row) =>
    entriesOf(from, row, context).flatMap(({ entry, path }) => {
      const to = findNamedPolicy(entry, context.policies);
      return to === undefined ? [] : [{ from, to, path }];
    }),
  );
}

/** Kernels follow a few steps with shares, and every branch takes plans. */
function checkBranches(context: CheckContext): void {
  const { policies } = context.decoded.state;
  if (listSharing(policies).length === 0) return;
  const waysOf = createWays(context.policies);
  for (const policy of policies) {
    if (!hasShares(policy) && namedBy(policy).length === 0) continue;
    const { id } = policy;
    const ways = waysOf(policy);
    if (ways.some(({ length }) => length > SHARES_DEPTH_MAX)) {
      const detail = `policy ${id}: shares are nested more than ${SHARES_DEPTH_MAX} levels deep`;
      addAtKey(context, "CONFIG_SHARES", ["policies", id], detail);
    } else if (ways.length > BRANCHES_MAX || branchIds(id, ways).length > BRANCHES_MAX) {
      const detail = `policy ${id}: its shares, with those of the policies that it refers to, split the clients into more than ${BRANCHES_MAX} branches`;
      addAtKey(context, "CONFIG_SHARES", ["policies", id], detail);
    }
  }
}

/** Takes away the last link of every chain, again and again. Circles stay, and what leads to them. */
function checkDepth(links: readonly Link[], context: CheckContext): void {
  let left = links;
  let deep: readonly Link[] = [];
  for (let depth = 1, before = -1; left.length !== before; depth += 1) {
    before = left.length;
    const outer = new Set(left.map(({ from }) => from));
    left = left.filter(({ to }) => outer.has(to));
    if (depth === DEPTH_MAX) deep = left;
  }
  const first = deep.find((link) => !left.includes(link));
  if (first !== undefined) {
    const detail = `policy ${first.from.id} starts a chain of more than ${DEPTH_MAX} policies`;
    add(context, "CONFIG_POLICY_CHAIN", first.path, detail);
  }
  checkCircles(left, context);
}

/** `links`: each leads to the beginning of another one, so whoever follows them comes to a circle. */
function checkCircles(links: readonly Link[], context: CheckContext): void {
  const first = new Map(links.toReversed().map((link) => [link.from, link]));
  const seen = new Set<Policy>();
  for (const start of first.keys()) {
    const way: Link[] = [];
    let at = start;
    for (; !seen.has(at); at = way.at(-1)!.to) {
      seen.add(at);
      way.push(first.get(at)!);
    }
    const begin = way.findIndex(({ from }) => from === at);
    // Else it leads to a circle that was told of before.
    if (begin < 0) continue;
    const circle = way.slice(begin);
    const names = [...circle.map(({ from }) => from.id), at.id].join(" → ");
    add(
      context,
      "CONFIG_POLICY_CHAIN",
      circle[0]!.path,
      `policies refer to each other in a loop: ${names}`,
    );
  }
}

function checkOuter(policy: Policy, context: CheckContext): void {
  const { id } = policy;
  const path = ["policies", id];
  for (const key of keysOf(policyFields)) {
    // It says how a branch is picked.
    if (key === "picker" && hasShares(policy)) continue;
    if (OUTER_OPTIONS.some((option) => option === key)) continue;
    if (valueAt(context.raw, [...path, key]) === undefined) continue;
    const detail = `policy ${id}: ${key} has no effect, because this policy lists only other policies; set it in those`;
    addAtKey(context, "CONFIG_NO_EFFECT", [...path, key], detail);
  }
}

/** The API lists warnings in the order of the checks, so these two stay before the other options of names. */
const INNER_WARNING_ORDER = new Set<(typeof NAME_OPTIONS)[number]>([
  "allDown",
  "client",
  ...NAME_OPTIONS,
]);

function checkInner({ id }: Policy, context: CheckContext): void {
  const path = ["policies", id];
  for (const key of INNER_WARNING_ORDER) {
    if (valueAt(context.raw, [...path, key]) === undefined) continue;
    const detail = `policy ${id}: ${key} has no effect, because no name uses this policy directly; set it in the policy that refers to this one`;
    addAtKey(context, "CONFIG_NO_EFFECT", [...path, key], detail);
  }
}
