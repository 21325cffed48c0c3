// SPDX-License-Identifier: Apache-2.0
/**
 * Combines policies that refer to other policies, for example
 * `match: { EU: policy:eu, default: [policy:own, cdns] }`.
 *
 * A "line" is the list of pools that are tried for a region, in their order. Each pool in it is a
 * "section". A policy in a list is replaced by its own line for the same region. So a region of the
 * outer policy has one long line, from which plans are made as usual. Each section records its
 * policy (`Section.by`), which determines order, picker, answers and TTL.
 *
 * An entry that names a policy is replaced by the pools of the rule that matches there, including
 * standbys. The last-resort pools of the inner policy are moved behind the whole list, so clients
 * go to the next entry before they go to pools that were meant for others.
 *
 * `fence` forbids a last resort, also in the policies around and inside its own:
 *   - A client whose rule leads to a fenced policy gets no last resort from the others.
 *   - If only the default rule leads to one, that rule is the last resort. So a canary for one
 *     country falls back into the fence.
 *   - In a fenced policy, a referenced one falls back only to pools that serve the same outer rule.
 *
 * A line has two parts. `Line.own` has the pools of the matching rule, and then their standbys (the
 * endpoints of weight 0). `Line.others` is the last resort: the pools of the other rules.
 *
 * A "step" is one place in the order of a rule: one entry, or several that share the clients by
 * weight. If a line has such shares, `Line.steps` is `own` with them still in place; `branches.ts`
 * takes them apart.
 */
import { assert } from "../../base/common/assert.ts";
import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import type { Region } from "../geo/types.ts";
import { listReferencedPolicyIds, listSharedPools, policyIdFromEntry } from "../resource/chain.ts";
import { createPolicyFinder } from "../resource/changes.ts";
import {
  hasShares,
  isBranch,
  listRuleSteps,
  policyOfBranch,
  withBranches,
} from "../resource/shares.ts";
import type { Policy } from "../resource/types.ts";
import { addBranchStructures } from "./branches.ts";
import { type GroupTable, getOrCreateSection, type Section } from "./groups.ts";
import {
  buildLineFromSteps,
  buildPolicyStructure,
  type Line,
  listSections,
  mapSections,
  markSkippingPolicy,
  type PolicyStructure,
  type Step,
  slowStartOf,
} from "./lines.ts";
import { listPolicyRegions } from "./site-region.ts";

/**
 * Builds the structures of all policies, in their order. `check-chains.ts` ensures that no policy
 * refers to itself through others.
 */
export function buildPolicyStructures(
  policies: readonly Policy[],
  regionsOf: (map: string) => readonly Region[],
  table: GroupTable,
): readonly PolicyStructure[] {
  return policies.map(createStructureMaker(policies, regionsOf, table));
}

/**
 * Returns a function that builds the structure of one of these policies. Each call appends the
 * groups of endpoints that are still missing to `table`, so the order of the calls decides their
 * numbers.
 */
export function createStructureMaker(
  policies: readonly Policy[],
  regionsOf: (map: string) => readonly Region[],
  table: GroupTable,
): (policy: Policy) => PolicyStructure {
  const byId = createPolicyFinder(policies);
  const findPlain = createStructureFinder(table);
  const made = new Map<string, PolicyStructure>();
  // Builds the structure of a policy, after those of the policies that it refers to. A referenced
  // policy is built for the regions of the referring one. With `client: site` these include one
  // more, for the server itself (site-region.ts), so the cache key has the number of regions.
  const make = (policy: Policy, regions: readonly Region[]): PolicyStructure => {
    if (!hasShares(policy) && listReferencedPolicyIds(policy).length === 0)
      return findPlain(policy, regions);

    const key = `${policy.id} ${regions.length}`;
    const cached = made.get(key);
    if (cached !== undefined) return cached;

    const plain = findPlain(policy, regions);
    const parts = new Map(
      listReferencedPolicyIds(policy).map((id) => {
        const part = byId.get(id);
        assert(part?.map === policy.map, `policy ${policy.id} names ${id}, which has another map`);
        return [id, make(part, regions)];
      }),
    );
    const structure = composeStructure(plain, parts, table);
    made.set(key, structure);
    return structure;
  };

  // A branch is a derived policy with one entry in place of a step with shares. `withBranches`
  // returns the same array if there is none.
  const all = withBranches(policies);
  const branches = Map.groupBy(
    all === policies ? [] : all.filter(({ id }) => isBranch(id)),
    ({ id }) => policyOfBranch(id),
  );
  return (policy) =>
    addBranchStructures(
      make(policy, listPolicyRegions(policy, regionsOf(policy.map))),
      branches.get(policy.id),
    );
}

/**
 * A cache key of everything that the lines of a policy depend on. The option `skip` leaves out the
 * best POPs (skips.ts). The sections of such a policy refer to it, so no other can use its lines.
 */
const describeLines = remembered((policy: Policy): string =>
  policy.skip ? policy.id : JSON.stringify([policy.match, policy.fence, slowStartOf(policy)]),
);

/**
 * Returns a function like `buildPolicyStructure`, by which policies with equal rules share their
 * lines: thousands of customers have few different ones.
 */
function createStructureFinder(table: GroupTable) {
  const findKnown = remembered((_: readonly Region[]) => new Map<string, PolicyStructure>());
  return (policy: Policy, regions: readonly Region[]): PolicyStructure => {
    const { lines, lineOf, nearest, groups } = getOrCompute(
      findKnown(regions),
      describeLines(policy),
      () => buildPolicyStructure(policy, regions, table),
    );
    return { policy, regions, lines, lineOf, nearest, groups };
  };
}

/** By id: the structures of the policies that a policy refers to directly. */
type Parts = ReadonlyMap<string, PolicyStructure>;

/**
 * Inserts the lines of the referenced policies (`parts`). `plain` is the structure in which they
 * count as empty pools.
 */
function composeStructure(
  plain: PolicyStructure,
  parts: Parts,
  table: GroupTable,
): PolicyStructure {
  // `plain` has one line for each rule, so the number of a region's line is also that of its rule.
  const ruleOf = plain.lineOf;
  const innerStructures = [...parts.values()];
  const lines: Line[] = [];
  /** Regions that match the same rule here and in every referenced policy share one line. */
  const known = new Map<string | number, number>();
  const lineOf = ruleOf.map((rule, region) => {
    let key: string | number = rule;
    for (const part of innerStructures) key = `${key} ${part.lineOf[region]}`;
    const knownLine = known.get(key);
    if (knownLine !== undefined) return knownLine;
    known.set(key, lines.length);
    return lines.push(composeLine(plain.policy, rule, region, parts, table)) - 1;
  });

  // The field `named` lists the policies that a structure refers to, directly or through others.
  const referenced = innerStructures.flatMap((part) => [part.policy, ...(part.named ?? [])]);
  const fenced = plain.policy.fence ? keepWithinRules(lines) : lines;
  return { ...plain, lines: fenced, lineOf, named: [...new Set(referenced)] };
}

/** Removes each pool from the last resort that no line of the same rule has as its own. */
function keepWithinRules(lines: readonly Line[]): readonly Line[] {
  const byRule = Map.groupBy(lines, ({ location }) => location);
  const listOwnPools = remembered(
    (ruleLines: readonly Line[]) =>
      new Set(ruleLines.flatMap(({ own }) => own.map(({ pool }) => pool))),
  );
  return lines.map((line) => {
    const pools = listOwnPools(byRule.get(line.location)!);
    return { ...line, others: line.others.filter(({ pool }) => pools.has(pool)) };
  });
}

/** Builds the line of one region, which matches rule number `rule` of the policy. */
function composeLine(
  policy: Policy,
  rule: number,
  region: number,
  parts: Parts,
  table: GroupTable,
): Line {
  const { location, pools } = policy.match[rule]!;
  const slowStartMs = slowStartOf(policy);

  // The section of a pool, in service or on standby, as a list. It is empty if the pool has no such
  // endpoints.
  const poolSections = (id: string, standby: boolean): readonly Section[] =>
    [getOrCreateSection(table, id, standby, slowStartMs) ?? []].flat();
  const findInnerLine = (id: string): Line => {
    const { lines, lineOf } = parts.get(id)!;
    return lines[lineOf[region]!]!;
  };
  // The chosen steps of a referenced policy's line for this region. A section that already has `by`
  // keeps it, so the innermost policy applies.
  const stepsFromPolicy = (
    id: string,
    selectSteps: (line: Line) => readonly Step[],
  ): readonly Step[] => {
    const by = parts.get(id)!.policy;
    return mapSections(selectSteps(findInnerLine(id)), (section) => ({
      by,
      ...(by.families && { familyRule: by.families }),
      ...section,
    }));
  };
  // An entry is the id of a pool, or names a policy.
  const stepsOfEntry = (
    entry: string,
    selectSteps = (line: Line) => line.steps ?? line.own,
  ): readonly Step[] => {
    const innerId = policyIdFromEntry(entry);
    return innerId === null ? poolSections(entry, false) : stepsFromPolicy(innerId, selectSteps);
  };
  // The endpoints of weight 0 of the entries that are pools. A referenced policy brings its own.
  const standbys = (entries: readonly string[]): readonly Section[] =>
    entries.flatMap((entry) =>
      policyIdFromEntry(entry) === null ? poolSections(entry, true) : [],
    );

  // A step is one entry (a string), or a list of entries that share the clients.
  const steps = listRuleSteps(policy.match[rule]!).flatMap((step): readonly Step[] => {
    if (typeof step === "string") return stepsOfEntry(step);
    return [
      {
        by: policy,
        branches: step.map((branch) => ({ ...branch, steps: stepsOfEntry(branch.entry) })),
      },
    ];
  });

  const listInnerIds = (entries: readonly string[]) =>
    entries.flatMap((entry) => policyIdFromEntry(entry) ?? []);
  const isFenced = (id: string): boolean => findInnerLine(id).isFenced === true;
  const innerIds = listInnerIds(pools);
  const defaultPools = policy.match.find((row) => row.location === "default")!.pools;
  const isRuleFenced = policy.fence || innerIds.some(isFenced);
  const isDefaultFenced = listInnerIds(defaultPools).some(isFenced);

  // The last resort has three parts: that of the referenced policies, the entries of the rules that
  // may serve any client (not those for one network or AS), and the standbys of those.
  const shared = isDefaultFenced ? defaultPools : listSharedPools(policy.match);
  const forAnyone = isRuleFenced ? [] : shared;
  // Beside a fenced policy, the others bring no last resort.
  const hasFencedPart = listInnerIds(isRuleFenced ? pools : defaultPools).some(isFenced);
  const othersOf = (line: Line) => (hasFencedPart && !line.isFenced ? [] : line.others);
  const lastResort = listSections([
    ...innerIds.flatMap((id) => stepsFromPolicy(id, othersOf)),
    ...forAnyone.flatMap((entry) =>
      stepsOfEntry(entry, (line) => [...line.own, ...othersOf(line)]),
    ),
    ...standbys(forAnyone),
  ]);

  // A policy with `skip` is noted in every section, also in those of the referenced policies, so
  // that plans leave out the best POPs there too.
  const own = mapSections(
    [...steps, ...standbys(pools)],
    (section) => markSkippingPolicy(policy, [section])[0]!,
  );
  const line = buildLineFromSteps(location, own, markSkippingPolicy(policy, lastResort));
  return isRuleFenced || isDefaultFenced ? { ...line, isFenced: true } : line;
}
