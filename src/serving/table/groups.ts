// SPDX-License-Identifier: Apache-2.0
/**
 * Writes and reads groups in plan memory, the shared memory of steering decisions. A group lists
 * the endpoints of one pool at one POP, its "members", with the current weight of each. With
 * `order: weight`, it lists the endpoints of the whole pool.
 *
 * The list of members is written once, before a plan names the group. Their weights then change
 * word by word, and readers may see a mix of old and new words. When a machine fails, only its own
 * words and the sums in the group's head change, however many regions and policies it serves.
 *
 * To pick an endpoint, a reader scans a small group. A group of more than GROUP_SCAN_MAX members has a
 * hash table of slots instead (src/serving/answer/draw.ts): the reader draws a slot, and draws again if the
 * slot is empty or its member rejects the draw.
 *
 * Each slot stands for a "unit" of weight. With a unit of 64, a member of weight 100 gets two
 * slots. They stand for a weight of 128, so the member accepts 100/128 of its draws: that is its
 * `accept`. At half its weight during slow start it accepts 50/128, and no slot moves.
 *
 * Invariants
 *   L1  A member's slots are at the positions given by the hash of its id, or after them if those are
 *       taken. So they stay in place when members are added or removed, as long as the table keeps
 *       its size. The unit of weight is a power of two near the mean, and the size follows from it,
 *       so both change only when a group doubles.
 *   L2  At most three quarters of the slots are taken, and at least three eighths. So with equal
 *       weights at least a quarter of the draws succeeds. A group whose members come and go has
 *       three times as many slots, at the cost of more draws. That makes collisions rare, each of
 *       which moves a member's clients.
 *   L3  slots × unit × accept is the weight: `accept` corrects the rounding up.
 */

import { assert } from "../../base/common/assert.ts";
import { mixHash } from "../../base/common/hash.ts";
import * as at from "../../base/layout/gen/plan.ts";
import {
  GROUP_SCAN_MAX,
  GROUP_SLOT_BITS_MAX,
  RAMP_STEPS,
  WEIGHT_MAX,
} from "../../base/layout/limits.ts";
import type { MemberShare } from "../../steering/rules/members.ts";
import type { GroupMember } from "../../steering/rules/row-values.ts";

const HEAD_WORDS = at.GROUP_SIZE >> 2;
const MEMBER_WORDS = at.GROUP_MEMBER_SIZE >> 2;
/**
 * Two of a member's words. SHARE is weight | answers << 21 | own << 24, where `own` has a bit for
 * each family (IPv4, IPv6, other types) that the endpoint has, and `answers` for each that it
 * answers with now. ACCEPT is accept | next << 16. `next` is the index of the next member of its
 * bundle, a small ring of members that may appear in one signed answer.
 */
const SHARE = at.GROUP_MEMBER_SHARE >> 2;
const ACCEPT = at.GROUP_MEMBER_ACCEPT >> 2;
const ANSWERS_SHIFT = 21;
const OWN_SHIFT = 24;
/** The `accept` of a member that takes every draw. */
const ACCEPT_ALL = 0x8000;
const NEXT_SHIFT = 16;
/** The largest fraction of slots in use (L2), for a fixed and for a changing set of members. */
const SLOTS_TAKEN_MAX = 0.75;
const CHANGING_SLOTS_TAKEN_MAX = 0.25;
/** Sums of weights are stored divided by this, so that they fit into 24 bits. */
const SUM_UNIT = 4096;

/** The members of a group and the size of its slot table. Computed once, because every update needs it. */
export interface GroupForm {
  readonly members: readonly GroupMember[];
  /** log2 of the number of slots; 0 if the group is scanned. */
  readonly slotBits: number;
  /** Weight that one slot stands for. */
  readonly unit: number;
  /** 24-bit hash seed for choosing between groups. By default, the seed of the first member is used. */
  readonly seed?: number | undefined;
}

/** Chooses the unit of weight and the size of the slot table. Pass `seed` if members come and go. */
export function formGroup(members: readonly GroupMember[], seed?: number): GroupForm {
  assert(members.length > 0 && members.length <= 0xffff, "a group has 1 to 65,535 members");
  for (const { weight } of members) assert(weight >= 1 && weight <= WEIGHT_MAX, "weight");
  if (members.length <= GROUP_SCAN_MAX) return { members, slotBits: 0, unit: 0, seed };

  // Start with the power of two nearest to the mean weight, and double it until the slots fit.
  const mean = members.reduce((sum, { weight }) => sum + weight, 0) / members.length;
  for (let unit = 2 ** Math.round(Math.log2(mean)); ; unit *= 2) {
    const slots = members.reduce((sum, member) => sum + countSlots(member, unit), 0);
    const bitsFor = (takenMax: number): number => Math.ceil(Math.log2(slots / takenMax));
    // Too many slots: try a larger unit. The loop ends, since at last each member has one slot.
    if (bitsFor(SLOTS_TAKEN_MAX) > GROUP_SLOT_BITS_MAX) continue;

    const wantedBits = bitsFor(seed === undefined ? SLOTS_TAKEN_MAX : CHANGING_SLOTS_TAKEN_MAX);
    return { members, slotBits: Math.min(wantedBits, GROUP_SLOT_BITS_MAX), unit, seed };
  }
}

/** Words that the group takes in plan memory. */
export function groupWords({ members, slotBits }: GroupForm): number {
  return groupSize(members.length | (slotBits << 16));
}

/** Words that a group takes, computed from its first word: member count | slot bits << 16. */
export function groupSize(word: number): number {
  const slotBits = word >>> 16;
  // The head, the members, and the slots, of which two fit into a word.
  return HEAD_WORDS + (word & 0xffff) * MEMBER_WORDS + (slotBits === 0 ? 0 : 2 ** slotBits / 2);
}

/**
 * Writes a new group at word `group`, with all shares at zero. The stores are not atomic, so no plan may
 * refer to the group yet.
 */
export function shapeGroup(words: Int32Array, group: number, form: GroupForm): void {
  const { members, slotBits } = form;
  words[group] = members.length | (slotBits << 16);
  words.fill(0, group + 1, group + HEAD_WORDS);

  members.forEach(({ endpoint, own, seed }, i) => {
    const member = group + HEAD_WORDS + i * MEMBER_WORDS;
    words[member + (at.GROUP_MEMBER_ENDPOINT >> 2)] = endpoint;
    words[member + SHARE] = own << OWN_SHIFT;
    words[member + (at.GROUP_MEMBER_HASH_SEED >> 2)] = seed;
    words[member + ACCEPT] = 0;
  });
  setSlots(words, group, form);
}

/**
 * Places the members in the slots by hash, with linear probing (L1), and returns the number of words
 * that changed. A slot holds a member's index plus 1, or 0 if empty. So any mix of old and new slots
 * is valid, and readers may use the group meanwhile. The seeds are those in plan memory.
 */
export function setSlots(words: Int32Array, group: number, form: GroupForm): number {
  const { members, slotBits, unit } = form;
  if (slotBits === 0) return 0;

  const slots = new Uint16Array(2 ** slotBits);
  members.forEach((member, i) => {
    const seed = words[group + HEAD_WORDS + i * MEMBER_WORDS + (at.GROUP_MEMBER_HASH_SEED >> 2)]!;
    for (let n = countSlots(member, unit); n > 0; n -= 1) {
      // Slot number `n` of the member gets a hash of its own. The factor is 2^32 divided by the
      // golden ratio.
      let slot = mixHash(seed ^ Math.imul(n, 0x9e3779b1)) >>> (32 - slotBits);
      while (slots[slot] !== 0) slot = (slot + 1) % slots.length;
      slots[slot] = i + 1;
    }
  });

  // The slots follow the members, two in each word.
  const first = group + HEAD_WORDS + members.length * MEMBER_WORDS;
  let changed = 0;
  for (let i = 0; i < slots.length; i += 2)
    changed += storeWord(words, first + i / 2, slots[i]! | (slots[i + 1]! << 16));
  return changed;
}

function countSlots({ weight }: GroupMember, unit: number): number {
  return Math.ceil(weight / unit);
}

/** Updates the share of each member while readers use the group. Returns the number of words that changed. */
export function setGroup(
  words: Int32Array,
  group: number,
  form: GroupForm,
  shares: readonly MemberShare[],
): number {
  const { members, slotBits, unit } = form;
  assert(shares.length === members.length, "each member of the group has its share");

  // The total weight for each family: IPv4, IPv6, and all other types.
  const sums = [0, 0, 0];
  let changed = 0;
  members.forEach((member, i) => {
    // `ramp` is the progress of slow start, from 1 to RAMP_STEPS. So stored weights are up to
    // RAMP_STEPS times the configured ones. An endpoint with a host name has a member for each
    // address. For those, `part` is the member's part of the weight, and replaces weight × ramp.
    const { ramp, answers, part } = shares[i]!;
    assert(ramp >= 1 && ramp <= RAMP_STEPS && (answers & ~member.own) === 0, "share of a member");

    const weight = answers === 0 ? 0 : (part ?? member.weight * ramp);
    for (const [family, sum] of sums.entries()) {
      if (((answers >> family) & 1) !== 0) sums[family] = sum + weight;
    }

    const memberAt = group + HEAD_WORDS + i * MEMBER_WORDS;
    const share = weight | (answers << ANSWERS_SHIFT) | (member.own << OWN_SHIFT);

    // The slots that the current weight would fill. A member that is down counts as if it were up,
    // so that the picker `name` still finds it in its slots.
    const filledSlots = (answers === 0 ? member.weight * ramp : weight) / RAMP_STEPS / unit;
    // Their ratio to the slots that the member has, scaled to ACCEPT_ALL (0x8000). A scanned group
    // needs none.
    const acceptedPart = slotBits === 0 ? 0 : (filledSlots / countSlots(member, unit)) * 0x8000;
    const accept = Math.min(ACCEPT_ALL, Math.ceil(acceptedPart));
    changed += storeWord(words, memberAt + ACCEPT, accept | ((member.next ?? i) << NEXT_SHIFT));
    changed += storeWord(words, memberAt + SHARE, share);
  });

  // The three sums are words 1 to 3 of the group. The top byte of each carries one byte of the
  // group's seed.
  sums.forEach((sum, family) => {
    const octet = ((form.seed ?? 0) >>> (8 * family)) & 0xff;
    changed += storeWord(words, group + 1 + family, Math.ceil(sum / SUM_UNIT) | (octet << 24));
  });
  return changed;
}

/** A group, decoded: for explanations and tests. */
export interface GroupRow {
  readonly slotBits: number;
  readonly members: readonly {
    readonly endpoint: number;
    /** The configured weight times the progress of slow start, so 16 times it at full strength. */
    readonly weight: number;
    /** The families that it answers with now, one bit each. */
    readonly answers: number;
    /** The families that the endpoint has. */
    readonly own: number;
  }[];
}

/**
 * Decodes the group at word `group`. The masks take the 21 bits of the weight and the 3 bits of
 * each set of families.
 */
export function readGroup(words: Int32Array, group: number): GroupRow {
  const firstWord = Atomics.load(words, group);
  const members = Array.from({ length: firstWord & 0xffff }, (_, i) => {
    const member = group + HEAD_WORDS + i * MEMBER_WORDS;
    const share = Atomics.load(words, member + SHARE);
    return {
      endpoint: words[member + (at.GROUP_MEMBER_ENDPOINT >> 2)]!,
      weight: share & 0x1fffff,
      answers: (share >>> ANSWERS_SHIFT) & 7,
      own: (share >>> OWN_SHIFT) & 7,
    };
  });
  return { slotBits: firstWord >>> 16, members };
}

/**
 * Stores a word only if it changes: a needless store would evict the readers' cache line. Returns 1
 * if it has changed.
 */
export function storeWord(words: Int32Array, word: number, value: number): 0 | 1 {
  const next = value | 0;
  if (words[word] === next) return 0;
  Atomics.store(words, word, next);
  return 1;
}
