// SPDX-License-Identifier: Apache-2.0
/**
 * Deduplicates the plans of a large configuration. A plan describes how one policy answers one
 * region, and takes a row of plan memory. Equal plans share one row
 * (src/serving/table/shared-rows.ts), and this file finds that row, or appends it.
 */

import { hashText, mixHash } from "../../base/common/hash.ts";
import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import type { RowContent } from "../../steering/planning/effect.ts";
import { isSameRow } from "../../steering/planning/plan-contents.ts";
import type { PlanRule } from "../../steering/rules/row-values.ts";
import { regionTally, type TallyShape } from "./tally-layout.ts";

interface PolicyWithRule {
  /** The settings that are stored in each row of the policy, beside the row's own content. */
  readonly rule: PlanRule;
  /** How the answer counters are divided (tallies.ts); null if nothing is counted. */
  readonly tallies: TallyShape | null;
}

/** Shared rows by the hash of their content. After a collision the next hash is tried. */
type RowsByContent = Map<number, { readonly content: RowContent; readonly row: number }>;

/**
 * The rows appended so far: by rule, then by tally (the row's answer counters), then by content.
 */
export type KnownRows = Map<string, Map<number, RowsByContent>>;

/** Appends a shared row and returns its number, or null if there is no room. */
type AppendRow = (content: RowContent, tally: number) => number | null;

/** Returns a key that is equal for equal rules. */
const describeRule = remembered((rule: object): string => JSON.stringify(rule));

/**
 * Hashes only the main parts of a plan; `isSameRow` decides equality. A plan has either branches
 * (weighted references to other policies) or entries (groups of endpoints). 0x01000193 is the FNV
 * prime.
 */
function hashContent({ ttlSecs, entries, branches }: RowContent): number {
  let hash = ttlSecs;
  if (branches) for (const { id, weight } of branches) hash = hashText(hash ^ weight, id);
  else
    for (const { group, part } of entries) hash = Math.imul(hash, 0x01000193) ^ (group << 7) ^ part;
  return mixHash(hash) >> 2;
}

function findOrAppend(
  rows: RowsByContent,
  content: RowContent,
  tally: number,
  append: AppendRow,
): number | null {
  let hash = hashContent(content);
  // Steps over other plans with the same hash. If it finds no equal plan, `hash` ends as a free
  // key.
  for (let entry = rows.get(hash); entry !== undefined; entry = rows.get(++hash))
    if (isSameRow(entry.content, content)) return entry.row;

  const row = append(content, tally);
  if (row !== null) rows.set(hash, { content, row });
  return row;
}

/**
 * Returns a function that finds or appends the row of a region of one policy. It returns null if
 * there is no room. `contents` has the policy's plan for each region.
 */
export function createRowFinder(
  known: KnownRows,
  { rule, tallies }: PolicyWithRule,
  contents: readonly RowContent[],
  append: AppendRow,
): (region: number) => number | null {
  const byTally = getOrCompute(known, describeRule(rule), () => new Map());
  // These four variables describe the previous call. -1 means that there was none.
  let lastTally = -1;
  let byContent: RowsByContent;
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

/**
 * Returns for each region the first region with the same plan object: plans [a, b, a] give [0, 1,
 * 0]. The result is cached, because most policies keep their list of plans over a change.
 */
const findFirstRegions = remembered((contents: readonly RowContent[]): Uint16Array => {
  const firstRegions = new Map<RowContent, number>();
  const list = new Uint16Array(contents.length);
  contents.forEach((content, region) => {
    if (!firstRegions.has(content)) firstRegions.set(content, region);
    list[region] = firstRegions.get(content)!;
  });
  return list;
});

/**
 * Returns for each region its twin: the first region with the same row, which may be itself.
 * Returns null if regions have separate counters (more than one of `parts`), and therefore separate
 * rows.
 */
export function findTwinRegions({ tallies }: PolicyWithRule, contents: readonly RowContent[]) {
  return (tallies?.parts ?? 1) > 1 ? null : findFirstRegions(contents);
}

/**
 * Returns a function that maps a policy to the first one it was given with the same plans and rule.
 * Equal policies share both objects, so they are compared by identity.
 */
export function createEqualPolicyFinder<Policy extends PolicyWithRule>() {
  const findRules = remembered((_: readonly RowContent[]) => new Map<PlanRule, Policy>());
  return (policy: Policy, contents: readonly RowContent[]): Policy =>
    getOrCompute(findRules(contents), policy.rule, () => policy);
}

/** A policy that uses shared rows, with its plan for each region. */
export interface SharingPolicy {
  /**
   * The policy's rule and counters. It is named after the run of rows that plan-layout.ts passes
   * here.
   */
  readonly run: PolicyWithRule;
  readonly rows: readonly RowContent[];
}

/** Returns the number of distinct rows that the policies need. */
export function countSharedRows(policies: readonly SharingPolicy[]): number {
  const known: KnownRows = new Map();
  const findFirstEqual = createEqualPolicyFinder();
  let count = 0;
  for (const { run: policy, rows: contents } of policies) {
    if (findFirstEqual(policy, contents) !== policy) continue;

    // A dry run: appending a row only counts it.
    const findRow = createRowFinder(known, policy, contents, () => count++);
    const twins = findTwinRegions(policy, contents);
    for (let region = 0; region < contents.length; region += 1)
      if (twins === null || twins[region] === region) findRow(region);
  }
  return count;
}
