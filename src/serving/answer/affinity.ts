// SPDX-License-Identifier: Apache-2.0
/**
 * The picker `name`: it answers each name with the same few machines of a group, so that their
 * caches hold the content of that name. A group is a set of endpoints in plan memory, and a member
 * is one endpoint in it (members.ts).
 *
 * A rendezvous hash of the client selects the group. In it, a name has `machines` places. Each
 * place has a home: the member that wins by a hash of name and place, among those that are not yet
 * a home. Health does not affect the homes. A home that cannot take all its clients gets a
 * substitute, found in the same way among the working members. A hash of the client then selects
 * one place.
 *
 * Invariants
 *   N1  When a home fails, only its clients move, and all of them to one other machine.
 *   N2  A new member wins a place with a probability equal to its share of the total weight.
 *   N3  A home with a reduced weight, for example while it recovers, keeps a matching fraction of
 *       its clients, relative to the fraction of weight that its substitute has.
 *   N4  The name is the owner of the records in the answer, since resolvers cache them under it: the
 *       name that was asked under a wildcard, the target after a CNAME. An ALIAS has the machines of its target.
 *   N5  Where only some combinations of endpoints are signed (`picked.bundled`), an answer has one
 *       endpoint.
 *
 * Twin: native/src/kernel/affinity.cc.
 */
import { mixHash } from "../../base/common/hash.ts";
import { PICKER_RENDEZVOUS } from "../../base/layout/gen/enums.ts";
import { ENDPOINT_SIZE, ENDPOINT_WEIGHT } from "../../base/layout/gen/table.ts";
import {
  ANSWERS_MAX,
  CHOICES_MANY,
  GROUP_DRAWS_MAX,
  RAMP_STEPS,
} from "../../base/layout/limits.ts";
import { MACHINES_SHIFT } from "../../base/layout/plan.ts";
import { PLAN_ROW_WORDS } from "../table/plans.ts";
import { choose } from "./choose.ts";
import {
  ACCEPT,
  ACCEPT_MASK,
  ANSWERS_SHIFT,
  COMPARED_MAX,
  costAt,
  ENDPOINT,
  FIRST_MEMBER,
  GOLDEN,
  keepGroup,
  MEMBER_WORDS,
  OWN_SHIFT,
  ROW_MASK,
  SHARE,
  takeMember,
  WEIGHT_MASK,
} from "./members.ts";
import type { Kernel } from "./scratch.ts";

/**
 * Picks endpoints into `k.picked`, like `choose`. `setting` packs the number of answers and the
 * number of machines. `endpoints` is the table offset of the endpoint array. `key` is the hash of
 * the client, and `hash` that of the name. It also sets `picked.choices`, the number of candidates;
 * if that exceeds the endpoints used, pick.ts lengthens the ECS scope.
 */
export function chooseByName(
  k: Kernel,
  setting: number,
  endpoints: number,
  key: number,
  hash: number,
): void {
  const { picked, plans } = k;
  const machines = Math.min(setting >> MACHINES_SHIFT, ANSWERS_MAX);
  const answersMax = picked.bundled !== 0 ? 1 : Math.max(1, machines);
  const answers = Math.min(setting & ((1 << MACHINES_SHIFT) - 1), answersMax);

  const hasGroups = picked.groups > 1;
  if (hasGroups) {
    // Pick one endpoint among all groups, only to keep its group as `k.groups[0]`.
    choose(k, PICKER_RENDEZVOUS, 1, endpoints, key);
    if (picked.count === 0) return;
    keepGroup(k);
  }

  picked.count = 0;
  // The first word of a group is: number of members | slot bits << 16.
  const memberCount = plans[(k.groups[0]! & ROW_MASK) * PLAN_ROW_WORDS]! & 0xffff;
  if (memberCount > machines) takePlaces(k, machines, answers, endpoints, key, mixHash(hash) | 0);
  const dependsOnClient = hasGroups || (memberCount > machines && picked.choices === CHOICES_MANY);

  // The group is small, or the client's place has no machine: choose among all working members.
  if (picked.count === 0) choose(k, PICKER_RENDEZVOUS, answers, endpoints, key);
  if (dependsOnClient) picked.choices = CHOICES_MANY;
}

/**
 * Picks the machines of the client's place and of the following places. Picks nothing if the
 * client's place has no machine.
 */
function takePlaces(
  k: Kernel,
  machines: number,
  answers: number,
  endpoints: number,
  key: number,
  nameHash: number,
): void {
  // `members` gets the home of each place, followed by the substitute of each. 0 means none.
  const { members, picked } = k;
  for (let place = 0; place < machines; place += 1) {
    members[place] = findMember(k, endpoints, placeKey(nameHash, place), place, OWN_SHIFT);
  }

  picked.choices = machines;
  // A home at its full weight needs no substitute. One with a part of it splits its clients with
  // the substitute, so a place then has more than one possible answer.
  for (let place = 0; place < machines; place += 1) {
    const ramp = rampOf(k, endpoints, members[place]!);
    const taken = machines + place;
    members[taken] = 0;
    if (ramp === RAMP_STEPS) continue;
    members[taken] = findMember(k, endpoints, placeKey(nameHash, place), taken, ANSWERS_SHIFT);
    if (ramp !== 0) picked.choices = CHOICES_MANY;
  }

  // The high 16 bits of this hash select the place, and the low 16 bits home or substitute.
  const clientHash = mixHash(key ^ nameHash) | 0;
  const first = ((clientHash >>> 16) * machines) >>> 16;
  for (let n = 0; n < machines && picked.count < answers; n += 1) {
    const place = (first + n) % machines;
    const home = members[place]!;
    const substitute = members[machines + place]!;
    // The home keeps the fraction ramp(home) / ramp(substitute) of its clients (N3): half of them
    // at 4 steps against 8, none if it is down, and all if it works and has no substitute.
    const staysAtHome =
      (clientHash & 0xffff) * rampOf(k, endpoints, substitute) <
      rampOf(k, endpoints, home) * 0x10000;
    const member = staysAtHome ? home : substitute;
    if (member !== 0) takeMember(k, endpoints, member);
    else if (n === 0) return;
  }
}

function placeKey(nameHash: number, place: number): number {
  return mixHash(nameHash ^ Math.imul(place + 1, GOLDEN | 0)) | 0;
}

/** The weight of a member in the configuration. */
function fullWeightOf({ table, plans }: Kernel, endpoints: number, member: number): number {
  const endpoint = endpoints + plans[member + ENDPOINT]! * ENDPOINT_SIZE;
  return Math.max(1, table.u16[(endpoint + ENDPOINT_WEIGHT) >> 1]!);
}

/**
 * The member's current fraction of its full weight, in steps of 1/RAMP_STEPS. 0 if it does not
 * answer for the queried family, or if `member` is 0.
 */
function rampOf(k: Kernel, endpoints: number, member: number): number {
  const share = member === 0 ? 0 : k.plans[member + SHARE]!;
  if (((share >>> (ANSWERS_SHIFT + k.picked.kind)) & 1) === 0) return 0;
  return stepsOf(k, endpoints, member);
}

/** Like `rampOf`, but for any family. Returns all steps if the member answers in none. */
function stepsOf(k: Kernel, endpoints: number, member: number): number {
  const weight = k.plans[member + SHARE]! & WEIGHT_MASK;
  // The current weight is the configured one times the steps, so the quotient is the steps.
  const steps = Math.ceil(weight / fullWeightOf(k, endpoints, member));
  return steps === 0 || steps > RAMP_STEPS ? RAMP_STEPS : steps;
}

/**
 * Returns the member that wins for `key` and is not among the first `taken` of `k.members`, or 0.
 * `shift` selects a flag of the members. With OWN_SHIFT, all that have the queried family compete,
 * with their full weights. With ANSWERS_SHIFT, only those that work compete.
 */
function findMember(
  k: Kernel,
  endpoints: number,
  key: number,
  taken: number,
  shift: number,
): number {
  const { plans } = k;
  const group = (k.groups[0]! & ROW_MASK) * PLAN_ROW_WORDS;
  // A large group has 2^bits slots, each of which names a member. `bits` is 0 for a small group.
  const bits = (plans[group]! & 0xffff) > COMPARED_MAX ? plans[group]! >>> 16 : 0;
  const first = group + FIRST_MEMBER;
  const end = first + (plans[group]! & 0xffff) * MEMBER_WORDS;

  // In a large group, drawing a slot by a hash is cheaper than comparing all members (draw.ts).
  for (let n = 0; bits !== 0 && n < GROUP_DRAWS_MAX; n += 1) {
    const point = mixHash(key ^ Math.imul(n + 1, GOLDEN | 0)) | 0;
    const slot = point >>> (32 - bits);
    // The slots follow the members, two in a word. Each holds a member's number from 1, or 0.
    const memberNumber = (plans[end + (slot >> 1)]! >>> ((slot & 1) << 4)) & 0xffff;
    const member = first + (memberNumber - 1) * MEMBER_WORDS;
    if (memberNumber === 0 || !isFree(k, member, taken, shift)) continue;
    // `accept` is the fraction of draws that the member takes, and is lowered while it recovers. A
    // home must not depend on health, so the test below scales it back up by RAMP_STEPS / steps.
    const steps = shift === OWN_SHIFT ? stepsOf(k, endpoints, member) : RAMP_STEPS;
    const accept = plans[member + ACCEPT]! & ACCEPT_MASK;
    // The 15 bits of `point` after those of the slot decide whether the member accepts the draw.
    if (((point << bits) >>> 17) * steps < accept * RAMP_STEPS) return member;
  }

  // Compare all members by rendezvous hashing: the cost is a hash of member and key, and the lowest
  // cost per weight wins.
  let best = 0;
  let bestCost = 0;
  let bestWeight = 0;
  for (let member = first; member < end; member += MEMBER_WORDS) {
    if (!isFree(k, member, taken, shift)) continue;
    const weight =
      shift === OWN_SHIFT
        ? fullWeightOf(k, endpoints, member)
        : plans[member + SHARE]! & WEIGHT_MASK;
    const cost = costAt(k, member, key);
    if (best !== 0 && cost * bestWeight >= bestCost * weight) continue;
    best = member;
    bestCost = cost;
    bestWeight = weight;
  }
  return best;
}

/** Whether the member has the flag at `shift` for the queried family, and is not yet taken. */
function isFree(k: Kernel, member: number, taken: number, shift: number): boolean {
  if (((k.plans[member + SHARE]! >>> (shift + k.picked.kind)) & 1) === 0) return false;
  for (let i = 0; i < taken; i += 1) if (k.members[i] === member) return false;
  return true;
}
