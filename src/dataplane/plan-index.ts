// SPDX-License-Identifier: Apache-2.0
/** Finds the shared row (src/table/shared-rows.ts) for each region of a policy. Equal plans get the same one. */
import { getOrCompute, remembered } from "../base/remembered.ts";
import type { RowContent } from "../control/effect.ts";
import { answerRule } from "../control/plan-contents.ts";
import type { PlanRule } from "../table/plans.ts";
import { regionTally, type TallyRun } from "./tallies.ts";

interface Ruled {
  readonly rule: PlanRule;
  readonly tallies: TallyRun | null;
}

/** Numbers of rows by rule, tally and content. */
export type KnownRows = Map<string, Map<number, Map<string, number>>>;

/** Gives a new row; null if there is none. */
type Append = (content: RowContent, tally: number) => number | null;

const describeContent = remembered(({ ttlSecs, state, entries, by, branches }: RowContent) => {
  const { picker, answers } = by ? answerRule(by, branches !== undefined) : {};
  const parts: unknown[] = [ttlSecs, state, picker, answers];
  if (branches) for (const { id, families, weight } of branches) parts.push(id, families, weight);
  else for (const { group, families, part } of entries) parts.push(group, families, part);
  return parts.join();
});

/** The finder gives null for a plan that has found no row. */
export function createRowFinder(
  known: KnownRows,
  { rule, tallies }: Ruled,
  contents: readonly RowContent[],
  append: Append,
): (region: number) => number | null {
  const byTally = getOrCompute(known, JSON.stringify(rule), () => new Map());
  let lastTally = -1;
  let byContent: Map<string, number>;
  let lastContent: RowContent | null = null;
  let row: number | null = null;

  return (region) => {
    const tally = regionTally(tallies, rule.tally, region, contents.length);
    const content = contents[region]!;
    // Neighbours often have the same plan.
    if (tally === lastTally && content === lastContent) return row;
    if (tally !== lastTally) byContent = getOrCompute(byTally, tally, () => new Map());
    lastTally = tally;
    lastContent = content;

    const key = describeContent(content);
    row = byContent.get(key) ?? null;
    if (row !== null) return row;

    row = append(content, tally);
    if (row !== null) byContent.set(key, row);
    return row;
  };
}

/** Equal policies have one list of plans. Gives the first policy that was seen with this list and rule. */
export function createFirstEqual<Policy extends Ruled>() {
  const findRules = remembered((_: readonly RowContent[]) => new Map<string, Policy>());
  return (policy: Policy, contents: readonly RowContent[]): Policy =>
    getOrCompute(findRules(contents), JSON.stringify(policy.rule), () => policy);
}

export function countSharedRows(policies: readonly [Ruled, readonly RowContent[]][]): number {
  const known: KnownRows = new Map();
  const findFirstEqual = createFirstEqual();
  let count = 0;
  for (const [policy, contents] of policies) {
    if (findFirstEqual(policy, contents) !== policy) continue;

    const findRow = createRowFinder(known, policy, contents, () => count++);
    for (let region = 0; region < contents.length; region += 1) findRow(region);
  }
  return count;
}
