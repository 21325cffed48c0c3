// SPDX-License-Identifier: Apache-2.0
/**
 * Picks endpoints at random from a group that is too large to compare its members one by one, as
 * choose.ts does. A member is an endpoint with its weight in the group (members.ts).
 *
 * Each member has slots in proportion to its weight, at positions given by a hash of its id. A draw
 * selects a slot by a hash of the client. The next draw follows if the slot is empty, if its member
 * is down, or if its member is recovering and refuses this draw. While most members work, a few
 * draws are enough, however many members there are.
 *
 * Invariants
 *   V1  When an endpoint fails, only its own clients move: the draws of all other clients end where
 *       they did before. When it recovers, its clients return.
 *   V2  Shares follow the weights exactly: a member accepts only a fraction of its draws (its
 *       `accept` word), which corrects the rounding of its number of slots.
 *   V3  After GROUP_DRAWS_MAX draws all members are compared, so that the last working one is
 *       found. This is slow, but happens only when nearly all members are down.
 *
 * Chawla, Reed, Juhnke and Syed 2011 (SPOCA). Twin: native/src/kernel/draw.cc.
 */
import { mixHash } from "../../base/common/hash.ts";
import { PICKER_RENDEZVOUS, PICKER_WRR } from "../../base/layout/gen/enums.ts";
import { GROUP_WEIGHT_V4 } from "../../base/layout/gen/plan.ts";
import { GROUP_DRAWS_MAX, PLAN_PART_ALL } from "../../base/layout/limits.ts";
import { PLAN_ROW_WORDS } from "../table/plans.ts";
import {
  ACCEPT,
  ACCEPT_MASK,
  ANSWERS_SHIFT,
  COMPARED_MAX,
  costAt,
  costOf,
  FIRST_MEMBER,
  GOLDEN,
  MEMBER_WORDS,
  nextStep,
  OWN_SHIFT,
  PART_SHIFT,
  ROW_MASK,
  SEED,
  SHARE,
  takeMember,
  WEIGHT_MASK,
} from "./members.ts";
import type { Kernel } from "./scratch.ts";

/**
 * Word offset, in a group, of its three sums of weights. `picked.kind` selects one: 0 for A, 1 for
 * AAAA, 2 for other types.
 */
const GROUP_WEIGHTS = GROUP_WEIGHT_V4 >> 2;
/** A sum of weights has 24 bits. The top octet of its word holds a part of the group's seed. */
const SUM_MASK = 0xffffff;
/**
 * Makes the choice of a group independent of the choice of its first member, whose seed it may use.
 */
const GROUP_SALT = 0x67726f75;

/** Whether the groups in `k.groups` are so large that endpoints are drawn rather than compared. */
export function isDrawn(k: Kernel, picker: number): boolean {
  let slotBits = 0;
  let members = 0;
  for (let g = 0; g < k.picked.groups; g += 1) {
    // The first word of a group is: number of members | slot bits << 16. A small group has no
    // slots.
    const size = k.plans[(k.groups[g]! & ROW_MASK) * PLAN_ROW_WORDS]!;
    slotBits |= size >>> 16;
    members += size & 0xffff;
  }
  // Drawing gives most clients another endpoint than comparing does. The rendezvous picker should
  // keep clients on their endpoints, so it draws only above the higher limit COMPARED_MAX.
  return slotBits !== 0 && (picker !== PICKER_RENDEZVOUS || members > COMPARED_MAX);
}

/**
 * Reduces `k.groups` to one group, by a rendezvous hash weighted by each group's working members.
 */
export function pickGroup(k: Kernel, key: number): void {
  const { plans, groups, picked } = k;
  let best = 0;
  let bestCost = 0;
  let bestWeight = 0;
  for (let g = 0; g < picked.groups; g += 1) {
    const group = (groups[g]! & ROW_MASK) * PLAN_ROW_WORDS;
    // `part` is the fraction of the group's weight that counts in this plan, out of PLAN_PART_ALL.
    const part = groups[g]! >>> PART_SHIFT;
    const weightSum = plans[group + GROUP_WEIGHTS + picked.kind]! & SUM_MASK;
    const weight = Math.ceil((weightSum * part) / PLAN_PART_ALL);
    if (weight === 0) continue;

    const cost = costOf(seedOf(plans, group), key ^ GROUP_SALT);
    // The lowest cost per weight wins. The fractions are compared without a division.
    if (bestWeight !== 0 && cost * bestWeight >= bestCost * weight) continue;
    best = g;
    bestCost = cost;
    bestWeight = weight;
  }

  groups[0] = groups[best]!;
  picked.groups = 1;
}

/**
 * Returns the seed by which a group is hashed: its own, or else that of its first member. A group
 * with discovered endpoints has its own, because a change of its first member would move clients.
 */
function seedOf(plans: Int32Array, group: number): number {
  const weightsAt = group + GROUP_WEIGHTS;
  // The seed is spread over the top octets of the three sums of weights.
  const ownSeed =
    (plans[weightsAt]! >>> 24) |
    ((plans[weightsAt + 1]! >>> 24) << 8) |
    ((plans[weightsAt + 2]! >>> 24) << 16);
  return ownSeed !== 0 ? ownSeed : plans[group + FIRST_MEMBER + SEED]!;
}

/**
 * Draws endpoints from `k.groups[0]` until `k.picked` has `answers` of them. `endpointsAt` is the
 * byte offset of the array of all endpoints in the table, and `key` is the client's hash or a
 * random number. If `admitsDown` is 1, members that are down count as working.
 */
export function draw(
  k: Kernel,
  picker: number,
  answers: number,
  endpointsAt: number,
  key: number,
  admitsDown: number,
): void {
  const { plans, picked, cursors } = k;
  const group = (k.groups[0]! & ROW_MASK) * PLAN_ROW_WORDS;
  // The group has 2^bits slots, which follow its members.
  const bits = plans[group]! >>> 16;
  const first = group + FIRST_MEMBER;
  const slots = first + (plans[group]! & 0xffff) * MEMBER_WORDS;
  // A member's `share` word has two sets of bits, each with one bit per `picked.kind`. Those at
  // ANSWERS_SHIFT show what it answers now, given its health. Those at OWN_SHIFT, which is higher,
  // show what it has data for, even while it is down. `eligibleBit` is the position to test.
  const eligibleBit = (admitsDown === 0 ? ANSWERS_SHIFT : OWN_SHIFT) + picked.kind;
  const isRoundRobin = picker === PICKER_WRR;
  let step = isRoundRobin ? nextStep(k) : 0;

  for (let n = 0; n < GROUP_DRAWS_MAX && picked.count < answers; n += 1) {
    const point = isRoundRobin
      ? Math.imul(step, GOLDEN)
      : mixHash(key ^ Math.imul(n + 1, GOLDEN | 0)) | 0;
    const slot = point >>> (32 - bits);
    // Two slots share a word. Each holds the number of a member, from 1, or 0 if it is empty.
    const memberNumber = (plans[slots + (slot >> 1)]! >>> ((slot & 1) << 4)) & 0xffff;
    const member = first + (memberNumber - 1) * MEMBER_WORDS;
    if (memberNumber !== 0 && ((plans[member + SHARE]! >>> eligibleBit) & 1) !== 0) {
      // The next 15 bits of `point` decide whether the member accepts this draw.
      const accepted =
        admitsDown !== 0 || (point << bits) >>> 17 < (plans[member + ACCEPT]! & ACCEPT_MASK);
      if (accepted && (picked.count === 0 || !isTaken(k, endpointsAt, member))) {
        takeMember(k, endpointsAt, member);
      }
    }

    if (isRoundRobin && picked.count < answers) {
      // Round robin uses up one step for each draw. `nextStep` cannot do that, since it advances
      // only once for all SVCB address hints of an answer. The cursor is stored, so that the pick
      // for the next hint starts at the step that succeeded.
      cursors[picked.row] = cursors[picked.row]! + 1;
      step = cursors[picked.row]!;
    }
  }

  while (picked.count < answers && compareAll(k, first, slots, eligibleBit, endpointsAt, key)) {
    // Each call takes one more endpoint.
  }
}

/** Whether the member's endpoint is already among the picked ones. */
function isTaken(k: Kernel, endpointsAt: number, member: number): boolean {
  const { picked } = k;
  // Take the member tentatively, to get its endpoint just after the picked ones.
  const count = picked.count;
  takeMember(k, endpointsAt, member);
  picked.count = count;
  for (let i = 0; i < count; i += 1) {
    if (picked.endpoints[i] === picked.endpoints[count]) return true;
  }
  return false;
}

/**
 * Takes the best eligible member that is not yet taken, when the draws have found too few (V3).
 * `eligibleBit` is the bit that its `share` word must have. Returns false if there is none.
 */
function compareAll(
  k: Kernel,
  first: number,
  end: number,
  eligibleBit: number,
  endpointsAt: number,
  key: number,
): boolean {
  const { plans } = k;
  let best = -1;
  let bestCost = 0;
  let bestWeight = 0;
  for (let member = first; member < end; member += MEMBER_WORDS) {
    const share = plans[member + SHARE]!;
    if (((share >>> eligibleBit) & 1) === 0 || isTaken(k, endpointsAt, member)) continue;
    // A position from OWN_SHIFT on means that members that are down count too (`admitsDown` of
    // `draw`). Then all have the same weight.
    const weight = eligibleBit < OWN_SHIFT ? share & WEIGHT_MASK : 1;
    const cost = costAt(k, member, key);
    if (best >= 0 && cost * bestWeight >= bestCost * weight) continue;
    best = member;
    bestCost = cost;
    bestWeight = weight;
  }

  if (best < 0) return false;
  takeMember(k, endpointsAt, best);
  return true;
}
