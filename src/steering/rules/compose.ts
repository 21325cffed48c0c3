// SPDX-License-Identifier: Apache-2.0
/**
 * Combines policies that refer to other policies, for example
 * `match: { EU: policy:eu, default: [policy:own, cdns] }`.
 *
 * A policy in a list is replaced by its own line for the same region. So a region of the outer
 * policy has one long line, from which plans are made as usual. Each section records its policy
 * (`Section.by`), which determines order, picker, answers and TTL.
 *
 * The entry is replaced by the pools of its row, including standbys. The last-resort pools of the
 * inner policy are moved behind the whole list, so clients go to the next entry before they go to
 * pools that were meant for others. `fence` applies only to the rows of its own policy.
 *
 * Steps with shares stay in the line as they are (`Line.steps`); `branches.ts` takes them apart.
 */
import { assert } from "../../base/common/assert.ts";
import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import type { Region } from "../geo/types.ts";
import { namedBy, namedPolicy, sharedPools } from "../resource/chain.ts";
import { createPolicyFinder } from "../resource/changes.ts";
import { hasShares, isBranch, policyOfBranch, stepsOf, withBranches } from "../resource/shares.ts";
import type { Policy } from "../resource/types.ts";
import { branchOut } from "./branches.ts";
import { type GroupTable, type Section, sectionOf } from "./groups.ts";
import {
  type Line,
  lineOfSteps,
  mapSections,
  type PolicyStructure,
  type Step,
  sectionsIn,
  skippedBy,
  slowStartOf,
  structureOf,
} from "./lines.ts";
import { regionsOfPolicy } from "./site-region.ts";

/**
 * The structures of all policies, in their order. None may name itself through others: `check-chains.ts`
 * sees to that.
 */
export function structuresOf(
  policies: readonly Policy[],
  regionsOf: (map: string) => readonly Region[],
  table: GroupTable,
): readonly PolicyStructure[] {
  return policies.map(createStructureMaker(policies, regionsOf, table));
}

/** Gives the structure of one of these policies. Groups are numbered in the order of the calls. */
export function createStructureMaker(
  policies: readonly Policy[],
  regionsOf: (map: string) => readonly Region[],
  table: GroupTable,
): (policy: Policy) => PolicyStructure {
  const byId = createPolicyFinder(policies);
  const findPlain = createStructureFinder(table);
  const made = new Map<string, PolicyStructure>();
  // What a policy names is asked about its own regions, of which it may have one more than they do.
  const make = (policy: Policy, regions: readonly Region[]): PolicyStructure => {
    if (!hasShares(policy) && namedBy(policy).length === 0) return findPlain(policy, regions);

    const key = `${policy.id} ${regions.length}`;
    const before = made.get(key);
    if (before !== undefined) return before;
    const plain = findPlain(policy, regions);
    const parts = new Map(
      namedBy(policy).map((id) => {
        const part = byId.get(id);
        assert(part?.map === policy.map, `policy ${policy.id} names ${id}, which has another map`);
        return [id, make(part, regions)];
      }),
    );
    const structure = compose(plain, parts, table);
    made.set(key, structure);
    return structure;
  };
  const all = withBranches(policies);
  const branches = Map.groupBy(
    all === policies ? [] : all.filter(({ id }) => isBranch(id)),
    ({ id }) => policyOfBranch(id),
  );
  return (policy) =>
    branchOut(
      make(policy, regionsOfPolicy(policy, regionsOf(policy.map))),
      branches.get(policy.id),
    );
}

/** All that the lines of a policy depend on. With `skip` they name their policy. */
const describeLines = remembered((policy: Policy): string =>
  policy.skip ? policy.id : JSON.stringify([policy.match, policy.fence, slowStartOf(policy)]),
);

/** `structureOf`, but policies with equal rows share their lines: thousands of customers have few different ones. */
function createStructureFinder(table: GroupTable) {
  const findKnown = remembered((_: readonly Region[]) => new Map<string, PolicyStructure>());
  return (policy: Policy, regions: readonly Region[]): PolicyStructure => {
    const { lines, lineOf, nearest, groups } = getOrCompute(
      findKnown(regions),
      describeLines(policy),
      () => structureOf(policy, regions, table),
    );
    return { policy, regions, lines, lineOf, nearest, groups };
  };
}

type Parts = ReadonlyMap<string, PolicyStructure>;

/** `plain`: as if the policies in its lists were pools without endpoints. */
function compose(plain: PolicyStructure, parts: Parts, table: GroupTable): PolicyStructure {
  const rows = plain.lineOf;
  const named = [...parts.values()];
  const lines: Line[] = [];
  /** Regions with the same rows here and in all that is named have the same line. */
  const known = new Map<string | number, number>();
  const lineOf = rows.map((row, region) => {
    let key: string | number = row;
    for (const part of named) key = `${key} ${part.lineOf[region]}`;
    const before = known.get(key);
    if (before !== undefined) return before;
    known.set(key, lines.length);
    return lines.push(lineAt(plain.policy, row, region, parts, table)) - 1;
  });
  const whole = named.flatMap((part) => [part.policy, ...(part.named ?? [])]);
  return { ...plain, lines, lineOf, named: [...new Set(whole)] };
}

function lineAt(
  policy: Policy,
  row: number,
  region: number,
  parts: Parts,
  table: GroupTable,
): Line {
  const { location, pools } = policy.match[row]!;
  const slowStartMs = slowStartOf(policy);
  const pool = (id: string, standby: boolean): readonly Section[] =>
    [sectionOf(table, id, standby, slowStartMs) ?? []].flat();
  const from = (id: string, of: (line: Line) => readonly Step[]): readonly Step[] => {
    const part = parts.get(id)!;
    return mapSections(of(part.lines[part.lineOf[region]!]!), (one) => ({
      by: part.policy,
      ...one,
    }));
  };
  const serving = (entry: string, of = (line: Line) => line.steps ?? line.own): readonly Step[] => {
    const named = namedPolicy(entry);
    return named === null ? pool(entry, false) : from(named, of);
  };
  const standbys = (entries: readonly string[]): readonly Section[] =>
    entries.flatMap((entry) => (namedPolicy(entry) === null ? pool(entry, true) : []));
  const steps = stepsOf(policy.match[row]!).flatMap((step): readonly Step[] => {
    if (typeof step === "string") return serving(step);
    return [{ by: policy, branches: step.map((one) => ({ ...one, steps: serving(one.entry) })) }];
  });
  const shared = policy.fence ? [] : sharedPools(policy.match);
  const named = pools.flatMap((entry) => namedPolicy(entry) ?? []);
  const last = sectionsIn([
    ...named.flatMap((id) => from(id, (line) => line.others)),
    ...shared.flatMap((entry) => serving(entry, (line) => [...line.own, ...line.others])),
    ...standbys(shared),
  ]);
  const own = mapSections([...steps, ...standbys(pools)], (one) => skippedBy(policy, [one])[0]!);
  return lineOfSteps(location, own, skippedBy(policy, last));
}
