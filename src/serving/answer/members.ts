// SPDX-License-Identifier: Apache-2.0
/**
 * What the pickers share: it lists the working members of the groups that serve a client, computes
 * their rendezvous costs, and adds a picked endpoint to `k.picked`. A group is a set of endpoints
 * in plan memory. A member is one endpoint with its current weight, addressed by its word offset
 * there.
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
 * Pickers that keep a client on its endpoints compare all members of a group up to this size. Above
 * it they draw from a hash table of slots (draw.ts). The limit is high because most clients move
 * when a group crosses it, and half of them move whenever that table doubles.
 */
export const COMPARED_MAX = 8 * GROUP_SCAN_MAX;
/** The low bits of a plan entry: the row of plan memory at which its group begins. */
export const ROW_MASK = 2 ** PLAN_ROW_BITS - 1;
/** Bit position, in a plan entry, of the fraction of the group's weight that counts. */
export const PART_SHIFT = 25;
/**
 * A member's `share` word is: weight | the families that it answers now << ANSWERS_SHIFT | the
 * families that it has << OWN_SHIFT. There is one bit each for A, AAAA and all other types.
 */
export const WEIGHT_MASK = 0x1fffff;
export const ANSWERS_SHIFT = 21;
export const OWN_SHIFT = 24;
/** The word offset at which the members of a group begin. */
export const FIRST_MEMBER = GROUP_SIZE >> 2;
export const MEMBER_WORDS = GROUP_MEMBER_SIZE >> 2;
/** SHARE, ACCEPT, ENDPOINT and SEED are the word offsets of the fields of a member. */
export const SHARE = GROUP_MEMBER_SHARE >> 2;
export const ACCEPT = GROUP_MEMBER_ACCEPT >> 2;
/**
 * Fields of the `accept` word: the fraction of draws that a member accepts, and the next member of
 * its bundle.
 */
export const ACCEPT_MASK = 0xffff;
const NEXT_SHIFT = 16;
export const ENDPOINT = GROUP_MEMBER_ENDPOINT >> 2;
export const SEED = GROUP_MEMBER_HASH_SEED >> 2;

/**
 * Puts the working members into `k.members` and their weights into `k.weight`, and returns their
 * number. If `dead` is 1, members that are down are included, all with the same weight.
 */
export function gather(k: Kernel, dead: number): number {
  const { plans, members, weight, picked } = k;
  // `picked.kind` is the queried family: 0 for A, 1 for AAAA, 2 for any other type.
  const bit = (dead === 0 ? ANSWERS_SHIFT : OWN_SHIFT) + picked.kind;
  let count = 0;

  for (let g = 0; g < picked.groups; g += 1) {
    // An entry of a plan has the group's row in its low bits. Its top bits are `part`, the fraction
    // of the group's weight that counts here, out of PLAN_PART_ALL.
    const entry = k.groups[g]!;
    const part = entry >>> PART_SHIFT;
    const group = (entry & ROW_MASK) * PLAN_ROW_WORDS;
    // The low 16 bits of a group's first word are the number of its members.
    const end = group + FIRST_MEMBER + (plans[group]! & 0xffff) * MEMBER_WORDS;
    for (let member = group + FIRST_MEMBER; member < end; member += MEMBER_WORDS) {
      const share = plans[member + SHARE]!;
      if (((share >>> bit) & 1) === 0) continue;
      const memberWeight = dead === 0 ? share & WEIGHT_MASK : 1;
      members[count] = member;
      weight[count] =
        part === PLAN_PART_ALL ? memberWeight : Math.ceil((memberWeight * part) / PLAN_PART_ALL);
      count += 1;
    }
  }
  return count;
}

/**
 * Puts the working members of the bundle of `picked.member` into `k.members`, and returns their
 * number. If `itself` is 1, `picked.member` is included, as the first. A bundle is a few members of
 * one group whose combinations are signed in advance. They are linked in a ring.
 */
export function gatherBundle(k: Kernel, itself: number): number {
  const { plans, members, weight, picked } = k;
  const start = picked.member;
  keepGroup(k);
  const group = (k.groups[0]! & ROW_MASK) * PLAN_ROW_WORDS;
  const first = group + FIRST_MEMBER;
  const end = first + (plans[group]! & 0xffff) * MEMBER_WORDS;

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

/** Adds the endpoint of the member at word `member` of plan memory to `k.picked`. */
export function takeMember(k: Kernel, endpoints: number, member: number): void {
  k.picked.endpoints[k.picked.count] = endpoints + k.plans[member + ENDPOINT]! * ENDPOINT_SIZE;
  k.picked.count += 1;
  k.picked.member = member;
}

/**
 * The rendezvous cost of a member for a client's key: −log2(U) in units of 2^-24, where U is a hash
 * of both between 0 and 1. The lowest cost per weight wins.
 */
export function costAt(k: Kernel, member: number, key: number): number {
  return costOf(k.plans[member + SEED]!, key);
}

/** The rendezvous cost of anything that has a seed: a member, a group or a branch. */
export function costOf(seed: number, key: number): number {
  return negativeLog2(mixHash(key ^ Math.imul(seed, GOLDEN | 0)) | 0);
}

/** Makes the group of `picked.member` the only one that serves. */
export function keepGroup(k: Kernel): void {
  const { plans, groups, picked } = k;
  for (let g = 0; g < picked.groups; g += 1) {
    const group = (groups[g]! & ROW_MASK) * PLAN_ROW_WORDS;
    const end = group + FIRST_MEMBER + (plans[group]! & 0xffff) * MEMBER_WORDS;
    if (picked.member <= group || picked.member >= end) continue;
    groups[0] = groups[g]!;
    break;
  }
  picked.groups = 1;
}

/**
 * Returns −log2(h / 2^32) × 2^24, in 0..2^29, for `h` read as unsigned. An `h` of 0 counts as 1.
 */
export function negativeLog2(h: number): number {
  // The leading zeros give the whole part of the logarithm. The 10 bits after the leading 1 select
  // an entry of LOG2, and the next 16 bits interpolate between it and the following one.
  const x = h === 0 ? 1 : h;
  const zeros = Math.clz32(x);
  const mantissa = x << zeros;
  const step = (mantissa >>> 21) & 0x3ff;
  const low = LOG2[step]!;
  const interpolated = Math.imul(LOG2[step + 1]! - low, (mantissa >>> 5) & 0xffff) >>> 16;
  return (zeros + 1) * 0x1000000 - low - interpolated;
}

/**
 * Advances the round-robin cursor of the plan row and returns it. While the address hints of an
 * SVCB answer are filled in, each row advances only once, so that all hints name the same endpoint.
 */
export function nextStep(k: Kernel): number {
  const { cursors, hints } = k;
  const { row } = k.picked;
  if (hints.active !== 0) {
    for (let i = 0; i < hints.rowCount; i += 1) if (hints.rows[i] === row) return cursors[row]!;
    // `rows` has room, because an answer has at most HINTS_MAX picks.
    hints.rows[hints.rowCount] = row;
    hints.rowCount += 1;
  }
  cursors[row] = cursors[row]! + 1;
  return cursors[row]!;
}
