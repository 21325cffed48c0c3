// SPDX-License-Identifier: Apache-2.0
/**
 * The endpoints of the groups that serve a client: which of them work, the share of each, and how
 * the picked endpoint is written into the answer.
 *
 * Twin: native/src/kernel/members.cc. The writer of the memory is src/serving/table/groups.ts.
 */
import { mixHash } from "../../base/common/hash.ts";
import { LOG2 } from "../../base/layout/gen/log2.ts";
import {
  GROUP_MEMBER_ACCEPT,
  GROUP_MEMBER_ENDPOINT,
  GROUP_MEMBER_HASH_SEED,
  GROUP_MEMBER_SHARE,
  GROUP_MEMBER_SIZE,
  GROUP_SIZE,
} from "../../base/layout/gen/plan.ts";
import { ENDPOINT_SIZE } from "../../base/layout/gen/table.ts";
import {
  ANSWERS_MAX,
  GROUP_SCAN_MAX,
  PLAN_PART_ALL,
  PLAN_ROW_BITS,
} from "../../base/layout/limits.ts";
import { PLAN_ROW_WORDS } from "../table/plans.ts";
import type { Kernel } from "./scratch.ts";

/** 2^32 divided by the golden ratio, made odd. */
export const GOLDEN = 0x9e3779b9;
/**
 * Pickers that keep clients on their machines compare up to so many members. Most clients move where
 * draws begin, and half of them when the table of slots doubles.
 */
export const COMPARED_MAX = 8 * GROUP_SCAN_MAX;
export const ROW_MASK = 2 ** PLAN_ROW_BITS - 1;
/** Where an entry stores the part of the group's weight that counts. */
export const PART_SHIFT = 25;
/** Parts of a member's share: its weight, the families it answers, those it has. */
export const WEIGHT_MASK = 0x1fffff;
export const ANSWERS_SHIFT = 21;
export const OWN_SHIFT = 24;
export const FIRST_MEMBER = GROUP_SIZE >> 2;
export const MEMBER_WORDS = GROUP_MEMBER_SIZE >> 2;
export const SHARE = GROUP_MEMBER_SHARE >> 2;
export const ACCEPT = GROUP_MEMBER_ACCEPT >> 2;
/** Parts of that word: the draws that a member takes, and the next member of its bundle. */
export const ACCEPT_MASK = 0xffff;
const NEXT_SHIFT = 16;
export const ENDPOINT = GROUP_MEMBER_ENDPOINT >> 2;
export const SEED = GROUP_MEMBER_HASH_SEED >> 2;

/** Puts all members that answer, or with `dead` all that have the family, into `k.members`. */
export function gather(k: Kernel, dead: number): number {
  const { plans, members, weight, picked } = k;
  const bit = (dead === 0 ? ANSWERS_SHIFT : OWN_SHIFT) + picked.kind;
  let count = 0;
  for (let g = 0; g < picked.groups; g += 1) {
    const entry = k.groups[g]!;
    const part = entry >>> PART_SHIFT;
    const at = (entry & ROW_MASK) * PLAN_ROW_WORDS;
    const end = at + FIRST_MEMBER + (plans[at]! & 0xffff) * MEMBER_WORDS;
    for (let member = at + FIRST_MEMBER; member < end; member += MEMBER_WORDS) {
      const share = plans[member + SHARE]!;
      if (((share >>> bit) & 1) === 0) continue;
      const own = dead === 0 ? share & WEIGHT_MASK : 1;
      members[count] = member;
      weight[count] = part === PLAN_PART_ALL ? own : Math.ceil((own * part) / PLAN_PART_ALL);
      count += 1;
    }
  }
  return count;
}

/**
 * Puts the members that answer and share a bundle with `picked.member` into `k.members`; with
 * `itself` 1, that one first. Gives their number.
 */
export function gatherBundle(k: Kernel, itself: number): number {
  const { plans, members, weight, picked } = k;
  const start = picked.member;
  keepGroup(k);
  const at = (k.groups[0]! & ROW_MASK) * PLAN_ROW_WORDS;
  const first = at + FIRST_MEMBER;
  const end = first + (plans[at]! & 0xffff) * MEMBER_WORDS;
  let count = 0;
  let member = start;
  for (let n = 0; n < ANSWERS_MAX; n += 1) {
    const share = plans[member + SHARE]!;
    if (((share >>> (ANSWERS_SHIFT + picked.kind)) & 1) !== 0 && (n !== 0 || itself !== 0)) {
      members[count] = member;
      weight[count] = share & WEIGHT_MASK;
      count += 1;
    }
    member = first + (plans[member + ACCEPT]! >>> NEXT_SHIFT) * MEMBER_WORDS;
    if (member === start || member >= end) break;
  }
  return count;
}

/** Takes the endpoint of the member at word `member` of plan memory. */
export function take(k: Kernel, endpoints: number, member: number): void {
  k.picked.endpoints[k.picked.count] = endpoints + k.plans[member + ENDPOINT]! * ENDPOINT_SIZE;
  k.picked.count += 1;
  k.picked.member = member;
}

/** −log2(U) of a member for a client's key, in 2^24ths. */
export function costAt(k: Kernel, member: number, key: number): number {
  return costOf(k.plans[member + SEED]!, key);
}

/** The same of anything that has a seed. */
export function costOf(seed: number, key: number): number {
  return negativeLog2(mixHash(key ^ Math.imul(seed, GOLDEN | 0)) | 0);
}

/** Makes the group of `picked.member` the only one that serves. */
export function keepGroup(k: Kernel): void {
  const { plans, groups, picked } = k;
  for (let g = 0; g < picked.groups; g += 1) {
    const at = (groups[g]! & ROW_MASK) * PLAN_ROW_WORDS;
    const end = at + FIRST_MEMBER + (plans[at]! & 0xffff) * MEMBER_WORDS;
    if (picked.member <= at || picked.member >= end) continue;
    groups[0] = groups[g]!;
    break;
  }
  picked.groups = 1;
}

/** −log2((h or 1) / 2^32) × 2^24, in 0..2^29, for the word `h` read as unsigned. */
export function negativeLog2(h: number): number {
  const x = h === 0 ? 1 : h;
  const zeros = Math.clz32(x);
  const m = x << zeros;
  const step = (m >>> 21) & 0x3ff;
  const low = LOG2[step]!;
  const between = Math.imul(LOG2[step + 1]! - low, (m >>> 5) & 0xffff) >>> 16;
  return (zeros + 1) * 0x1000000 - low - between;
}

/** The cursor of the row, one further than before; but all hints of one answer share a step. */
export function nextStep(k: Kernel): number {
  const { cursors, hints } = k;
  const { row } = k.picked;
  if (hints.active !== 0) {
    for (let i = 0; i < hints.rowCount; i += 1) if (hints.rows[i] === row) return cursors[row]!;
    // There are no more picks than room (HINTS_MAX).
    hints.rows[hints.rowCount] = row;
    hints.rowCount += 1;
  }
  cursors[row] = cursors[row]! + 1;
  return cursors[row]!;
}
