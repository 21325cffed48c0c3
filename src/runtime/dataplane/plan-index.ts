// SPDX-License-Identifier: Apache-2.0
/** Finds the shared row (src/serving/table/shared-rows.ts) for each region of a policy. Equal plans get the same one. */

import { hashText, mixHash } from "../../base/common/hash.ts";
import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import type { RowContent } from "../../steering/planning/effect.ts";
import { isSameRow } from "../../steering/planning/plan-contents.ts";
import type { PlanRule } from "../../steering/rules/row-values.ts";
import { regionTally, type TallyShape } from "./tallies.ts";

interface Ruled {
  readonly rule: PlanRule;
  readonly tallies: TallyShape | null;
}

/** By the hash of the content. After a collision the next hash is tried. */
type ByContent = Map<number, { readonly content: RowContent; readonly row: number }>;

/** By rule and tally. */
export type KnownRows = Map<string, Map<number, ByContent>>;

/** Gives a new row; null if there is none. */
type Append = (content: RowContent, tally: number) => number | null;

/** Equal for equal rules. */
const describeRule = remembered((rule: object): string => JSON.stringify(rule));

function hashContent({ ttlSecs, entries, branches }: RowContent): number {
  let hash = ttlSecs;
  if (branches) for (const { id, weight } of branches) hash = hashText(hash ^ weight, id);
  else
    for (const { group, part } of entries) hash = Math.imul(hash, 0x01000193) ^ (group << 7) ^ part;
  return mixHash(hash) >> 2;
}

function findOrAppend(
  rows: ByContent,
  content: RowContent,
  tally: number,
  append: Append,
): number | null {
  let hash = hashContent(content);
  for (let found = rows.get(hash); found !== undefined; found = rows.get(++hash))
    if (isSameRow(found.content, content)) return found.row;

  const row = append(content, tally);
  if (row !== null) rows.set(hash, { content, row });
  return row;
}

/** The finder gives null for a plan that has found no row. */
export function createRowFinder(
  known: KnownRows,
  { rule, tallies }: Ruled,
  contents: readonly RowContent[],
  append: Append,
): (region: number) => number | null {
  const byTally = getOrCompute(known, describeRule(rule), () => new Map());
  let lastTally = -1;
  let byContent: ByContent;
  let lastContent: RowContent;
  let row: number | null = null;

  return (region) => {
    const tally = regionTally(tallies, rule.tally, region, contents.length);
    const content = contents[region]!;
    // Neighbours often have the same plan.
    if (tally === lastTally && isSameRow(content, lastContent)) return row;
    if (tally !== lastTally) byContent = getOrCompute(byTally, tally, () => new Map());
    lastTally = tally;
    lastContent = content;

    row = findOrAppend(byContent, content, tally, append);
    return row;
  };
}

/** Most policies keep their list of plans over a change, so it is searched once. */
const findFirstRegions = remembered((contents: readonly RowContent[]): Uint16Array => {
  const firstRegions = new Map<RowContent, number>();
  const list = new Uint16Array(contents.length);
  contents.forEach((content, region) => {
    if (!firstRegions.has(content)) firstRegions.set(content, region);
    list[region] = firstRegions.get(content)!;
  });
  return list;
});

/** By region: the first region that has the same row. Null if regions are counted apart, and so have their own rows. */
export function findTwinRegions({ tallies }: Ruled, contents: readonly RowContent[]) {
  return (tallies?.parts ?? 1) > 1 ? null : findFirstRegions(contents);
}

/** Equal policies have one list of plans, and one rule. Gives the first policy that was seen with this list and rule. */
export function createFirstEqual<Policy extends Ruled>() {
  const findRules = remembered((_: readonly RowContent[]) => new Map<PlanRule, Policy>());
  return (policy: Policy, contents: readonly RowContent[]): Policy =>
    getOrCompute(findRules(contents), policy.rule, () => policy);
}

export interface Sharer {
  readonly run: Ruled;
  readonly rows: readonly RowContent[];
}

export function countSharedRows(policies: readonly Sharer[]): number {
  const known: KnownRows = new Map();
  const findFirstEqual = createFirstEqual();
  let count = 0;
  for (const { run: policy, rows: contents } of policies) {
    if (findFirstEqual(policy, contents) !== policy) continue;

    const findRow = createRowFinder(known, policy, contents, () => count++);
    const twins = findTwinRegions(policy, contents);
    for (let region = 0; region < contents.length; region += 1)
      if (twins === null || twins[region] === region) findRow(region);
  }
  return count;
}
