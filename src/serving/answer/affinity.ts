// SPDX-License-Identifier: Apache-2.0
/**
 * The picker `name`: each name uses a few machines of a group, so that their caches hold its content.
 *
 * The client chooses the group, as with rendezvous. A name has `machines` places in it. Each place has a
 * home: the member that wins a rendezvous, or a draw, by a hash of name and place, among those that
 * are no home yet. Health has no part in that. A home that cannot take all its clients gets a
 * substitute, found in the same way among the working members. The client's hash picks a place.
 *
 * Invariants
 *   N1  When a home fails, only its clients move, and all of them to one other machine.
 *   N2  A new member wins a place with the probability of its part of the weight.
 *   N3  A home with a part of its weight (slow start, relief) keeps that part of its clients,
 *       compared with the part that its substitute has.
 *   N4  The name is the owner of the records in the answer, since resolvers cache them under it: the
 *       name that was asked under a wildcard, the target after a CNAME. An ALIAS has the machines of its target.
 *   N5  Where answers must stay within a bundle (choose.ts R5), they have one endpoint.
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
  take,
  WEIGHT_MASK,
} from "./members.ts";
import type { Kernel } from "./scratch.ts";

/** As `choose`. `setting` has the number of answers and that of machines; `key` is the client's, `hash` the name's. */
export function chooseByName(
  k: Kernel,
  setting: number,
  endpoints: number,
  key: number,
  hash: number,
): void {
  const { picked, plans } = k;
  const machines = Math.min(setting >> MACHINES_SHIFT, ANSWERS_MAX);
  const most = picked.bundled !== 0 ? 1 : Math.max(1, machines);
  const answers = Math.min(setting & ((1 << MACHINES_SHIFT) - 1), most);
  const hasGroups = picked.groups > 1;
  if (hasGroups) {
    choose(k, PICKER_RENDEZVOUS, 1, endpoints, key);
    if (picked.count === 0) return;
    keepGroup(k);
  }
  picked.count = 0;
  const size = plans[(k.groups[0]! & ROW_MASK) * PLAN_ROW_WORDS]! & 0xffff;
  if (size > machines) takePlaces(k, machines, answers, endpoints, key, mixHash(hash) | 0);
  const isKeyed = hasGroups || (size > machines && picked.choices === CHOICES_MANY);
  // The name has all machines that work.
  if (picked.count === 0) choose(k, PICKER_RENDEZVOUS, answers, endpoints, key);
  if (isKeyed) picked.choices = CHOICES_MANY;
}

/** Takes the client's place and those behind it; nothing if that place has no machine. */
function takePlaces(
  k: Kernel,
  machines: number,
  answers: number,
  endpoints: number,
  key: number,
  name: number,
): void {
  // The homes, and behind them their substitutes; 0 is none.
  const { members, picked } = k;
  for (let place = 0; place < machines; place += 1) {
    members[place] = findMember(k, endpoints, placeKey(name, place), place, OWN_SHIFT);
  }
  picked.choices = machines;
  for (let place = 0; place < machines; place += 1) {
    const ramp = rampOf(k, endpoints, members[place]!);
    const taken = machines + place;
    members[taken] = 0;
    if (ramp === RAMP_STEPS) continue;
    members[taken] = findMember(k, endpoints, placeKey(name, place), taken, ANSWERS_SHIFT);
    if (ramp !== 0) picked.choices = CHOICES_MANY;
  }
  const client = mixHash(key ^ name) | 0;
  const first = ((client >>> 16) * machines) >>> 16;
  for (let n = 0; n < machines && picked.count < answers; n += 1) {
    const place = (first + n) % machines;
    const home = members[place]!;
    const substitute = members[machines + place]!;
    const stays =
      (client & 0xffff) * rampOf(k, endpoints, substitute) < rampOf(k, endpoints, home) * 0x10000;
    const member = stays ? home : substitute;
    if (member !== 0) take(k, endpoints, member);
    else if (n === 0) return;
  }
}

function placeKey(name: number, place: number): number {
  return mixHash(name ^ Math.imul(place + 1, GOLDEN | 0)) | 0;
}

/** The weight of a member in the configuration. */
function fullWeightOf({ table, plans }: Kernel, endpoints: number, member: number): number {
  const endpoint = endpoints + plans[member + ENDPOINT]! * ENDPOINT_SIZE;
  return Math.max(1, table.u16[(endpoint + ENDPOINT_WEIGHT) >> 1]!);
}

/** Steps of its weight that a member takes; 0 if it does not answer, or there is none. */
function rampOf(k: Kernel, endpoints: number, member: number): number {
  const share = member === 0 ? 0 : k.plans[member + SHARE]!;
  if (((share >>> (ANSWERS_SHIFT + k.picked.kind)) & 1) === 0) return 0;
  return stepsOf(k, endpoints, member);
}

/** The same in whatever family it answers; all steps if it answers in none. */
function stepsOf(k: Kernel, endpoints: number, member: number): number {
  const weight = k.plans[member + SHARE]! & WEIGHT_MASK;
  const steps = Math.ceil(weight / fullWeightOf(k, endpoints, member));
  return steps === 0 || steps > RAMP_STEPS ? RAMP_STEPS : steps;
}

/**
 * The member that wins for `key` and is not among the first `taken` of `k.members`; 0 if there is none.
 * With OWN_SHIFT of all members by their full weights, with ANSWERS_SHIFT of those that work.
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
  const bits = (plans[group]! & 0xffff) > COMPARED_MAX ? plans[group]! >>> 16 : 0;
  const first = group + FIRST_MEMBER;
  const end = first + (plans[group]! & 0xffff) * MEMBER_WORDS;
  for (let n = 0; bits !== 0 && n < GROUP_DRAWS_MAX; n += 1) {
    const point = mixHash(key ^ Math.imul(n + 1, GOLDEN | 0)) | 0;
    const slot = point >>> (32 - bits);
    const number = (plans[end + (slot >> 1)]! >>> ((slot & 1) << 4)) & 0xffff;
    const member = first + (number - 1) * MEMBER_WORDS;
    if (number === 0 || !isFree(k, member, taken, shift)) continue;
    // `accept` includes the slow start (draw.ts), which is taken out again for a home.
    const steps = shift === OWN_SHIFT ? stepsOf(k, endpoints, member) : RAMP_STEPS;
    const accept = plans[member + ACCEPT]! & ACCEPT_MASK;
    if (((point << bits) >>> 17) * steps < accept * RAMP_STEPS) return member;
  }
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

function isFree(k: Kernel, member: number, taken: number, shift: number): boolean {
  if (((k.plans[member + SHARE]! >>> (shift + k.picked.kind)) & 1) === 0) return false;
  for (let i = 0; i < taken; i += 1) if (k.members[i] === member) return false;
  return true;
}
