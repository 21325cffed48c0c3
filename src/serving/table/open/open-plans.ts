// SPDX-License-Identifier: Apache-2.0
/**
 * Verifies plan memory: the plan rows that a table refers to, and the groups of endpoints that
 * these rows refer to. A plan row is the steering decision of one policy for one region. Its
 * entries name groups, which are stored in rows of the same memory. The kernel, which answers
 * queries, uses all these numbers without a check.
 *
 * This is for plan memory that was loaded from a file. Rows written by plans.ts and groups.ts need
 * no second check, since both assert the same of their arguments.
 */
import { type Fault, fault } from "../../../base/common/faults.ts";
import {
  ALL_DOWN_SERVFAIL,
  PICKER_SHARES_RANDOM,
  PLAN_STATE_RECOVERING,
} from "../../../base/layout/gen/enums.ts";
import * as plan from "../../../base/layout/gen/plan.ts";
import * as layout from "../../../base/layout/gen/table.ts";
import {
  GROUP_SCAN_MAX,
  GROUP_SLOT_BITS_MAX,
  PLAN_ENTRIES_MAX,
  PLAN_ROW_BITS,
} from "../../../base/layout/limits.ts";
import { BRANCH_POLICY_SHIFT } from "../../../base/layout/plan.ts";
import { groupSize } from "../groups.ts";
import { hasBranches, PLAN_ROW_WORDS } from "../plans.ts";
import type { TableViews } from "../reader.ts";
import { findRow } from "../shared-rows.ts";

/** The data that rows and groups are checked against. */
interface PlanContext {
  /** Plan memory. */
  readonly words: Int32Array;
  /** By endpoint index, the families that it has: one bit each for IPv4, IPv6 and other types. */
  readonly endpoints: readonly number[];
  /** The first rows of the groups that have passed, so that each is checked only once. */
  readonly groups: Set<number>;
  /** By policy: the number of its regions, and so of its rows. */
  readonly regions: readonly number[];
}

/**
 * Returns the first fault in the plan rows of a table that has passed `verifyTable`; null if there is
 * none.
 */
export function verifyPlanRows(views: TableViews, root: number, words: Int32Array): Fault | null {
  const head = root + layout.SEGMENT_SIZE;
  const word = (offset: number): number => views.u32[offset >> 2]!;
  const steering = word(head + layout.DIRECTORY_STEERING);
  const policyCount = word(head + layout.DIRECTORY_POLICY_COUNT);
  if (steering === 0) return null;

  const policies = steering + word(steering + layout.SEGMENT_SIZE + layout.STEERING_POLICIES);
  const endpointList = steering + word(steering + layout.SEGMENT_SIZE + layout.STEERING_ENDPOINTS);
  const endpointCount = word(steering + layout.SEGMENT_SIZE + layout.STEERING_ENDPOINT_COUNT);
  const endpoints = Array.from({ length: endpointCount }, (_, i) => {
    return views.u16[(endpointList + i * layout.ENDPOINT_SIZE + layout.ENDPOINT_FLAGS) >> 1]!;
  });
  const regions = Array.from({ length: policyCount }, (_, policy) =>
    word(policies + policy * layout.POLICY_SIZE + layout.POLICY_REGION_COUNT),
  );

  const context: PlanContext = { words, endpoints, groups: new Set(), regions };
  /**
   * By row: the number of regions that it was checked for. Policies may share a row, which is
   * checked again only for another number.
   */
  const checked = new Uint32Array(Math.floor(words.length / PLAN_ROW_WORDS));
  for (let policy = 0; policy < policyCount; policy += 1) {
    const start = word(root + word(head + layout.DIRECTORY_PLAN_ROWS) + policy * 4);
    const regionCount = regions[policy]!;
    for (let region = 0; region < regionCount; region += 1) {
      // `start` is the policy's first row, or the place of its index of shared rows.
      const row = findRow(words, start, region) >>> 0;
      if (checked[row] === regionCount) continue;
      checked[row] = regionCount;

      const problem = findRowError(context, row * PLAN_ROW_WORDS, regionCount);
      if (problem !== null) {
        const detail = `plan row ${row} of policy ${policy}: ${problem}`;
        return fault("TABLE_STEERING", { file: "", line: 0, column: 0 }, detail);
      }
    }
  }
  return null;
}

/**
 * Checks the row that begins at word `base`, for a policy with `regionCount` regions. Returns the
 * error, or null.
 */
function findRowError(context: PlanContext, base: number, regionCount: number): string | null {
  const { words, regions } = context;
  if (base + PLAN_ROW_WORDS > words.length) return "it lies outside of plan memory";

  // The settings are four octets, from the lowest: the picker (how endpoints are chosen), the
  // number of answers, the rule for when all are down (its low 4 bits), and the number of entries.
  // Each constant below is the highest valid value.
  const settings = words[base + (plan.PLAN_SETTINGS >> 2)]!;
  if ((settings & 0xff) > PICKER_SHARES_RANDOM) return "unknown picker";
  if (((settings >>> 16) & 0xf) > ALL_DOWN_SERVFAIL) return "unknown all-down rule";
  if (settings >>> 24 > PLAN_ENTRIES_MAX) return `${settings >>> 24} entries`;
  // The state is state | share << 8 | policy << 16. That policy, the "stage", answers a share of
  // the clients during a rollout.
  const state = words[base + (plan.PLAN_STATE >> 2)]!;
  if ((state & 0xff) > PLAN_STATE_RECOVERING) return "unknown state";
  if (state >>> 16 >= regions.length) return "its stage refers to no policy";

  for (let i = 0; i < PLAN_ENTRIES_MAX; i += 1) {
    const entry = words[base + (plan.PLAN_SIZE >> 2) + i]!;
    if (entry === 0) continue;
    // A policy with shares splits its clients among other policies, its "branches". In its rows, an
    // entry names a branch, whose row for the same region is followed. In other rows, the low bits
    // of an entry are the first row of a group.
    if (hasBranches(words, base)) {
      if (regions[entry >>> BRANCH_POLICY_SHIFT] === regionCount) continue;
      return "a branch is no policy with the same regions";
    }

    const group = entry & (2 ** PLAN_ROW_BITS - 1);
    if (context.groups.has(group)) continue;
    const problem = findGroupError(context, group * PLAN_ROW_WORDS);
    if (problem !== null) return `group at row ${group}: ${problem}`;
    context.groups.add(group);
  }
  return null;
}

/**
 * Checks the group that begins at word `base`: a head, its members, and for a large group a hash
 * table of slots. Returns the error, or null.
 */
function findGroupError({ words, endpoints }: PlanContext, base: number): string | null {
  if (base >= words.length) return "it lies outside of plan memory";
  // The first word is members | slot bits << 16.
  const firstWord = words[base]!;
  const members = firstWord & 0xffff;
  const slotBits = firstWord >>> 16;
  if (members === 0) return "it has no members";
  if (slotBits > GROUP_SLOT_BITS_MAX) return `${slotBits} bits of slots`;
  if (base + groupSize(firstWord) > words.length) return "it is cut off";
  // A group without slots is scanned, and so must be small. One with slots has at least four.
  if (slotBits === 0 ? members > GROUP_SCAN_MAX : slotBits < 2) return `${slotBits} bits of slots`;

  const firstMember = base + (plan.GROUP_SIZE >> 2);
  for (let i = 0; i < members; i += 1) {
    const member = firstMember + i * (plan.GROUP_MEMBER_SIZE >> 2);
    const endpoint = words[member + (plan.GROUP_MEMBER_ENDPOINT >> 2)]! >>> 0;
    const flags = endpoints[endpoint];
    if (flags === undefined) return `member ${i} is no endpoint`;
    const share = words[member + (plan.GROUP_MEMBER_SHARE >> 2)]!;
    // Bits 21 to 23 are the families that the member answers with, and the bits from 24 those that
    // it has.
    const families = ((share >>> 21) & 7) | (share >>> 24);
    if ((families & ~flags) !== 0) return `member ${i} has no such address`;
  }

  // Each word has two slots. A slot is the number of a member, from 1, or 0.
  const slots = firstMember + members * (plan.GROUP_MEMBER_SIZE >> 2);
  for (let i = 0; slotBits !== 0 && i < 2 ** slotBits / 2; i += 1) {
    const pair = words[slots + i]!;
    if ((pair & 0xffff) > members || pair >>> 16 > members) return "a slot refers to no member";
  }
  return null;
}
