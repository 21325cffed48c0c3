// SPDX-License-Identifier: Apache-2.0
/**
 * Chooses endpoints for a steered RRset: client → region → plan → groups → pick.
 *
 * The control thread has prepared everything: the plan names the groups that serve the region, and
 * the groups have the working endpoints with their weights. What is left is to look up region, plan
 * and groups, to pick, and to find the scope, which must cover everything that was used.
 *
 * Invariants
 *   D1  The decision is a function of (table, plans, client, chance, cursor); with picker
 *       `rendezvous` of (table, plans, client) alone.
 *   D2  The scope is the leaf's prefix length; longer, if a hash of the truncated client decided
 *       which endpoints are in the answer. Their order does not count, since resolvers change it.
 *       The scope is 0 if the client subnet was not used (RFC 7871 §7.2.1).
 *   D3  A private or unroutable client subnet is ignored and the resolver's address is used. The
 *       scope covers the private block, so that its clients share one cache entry.
 *   D4  With `client: site`, a resolver that only a geographic database places, or nothing, is in the
 *       last region of the policy: that of this server. The operator's networks, AS numbers and list
 *       of resolvers go before it. The scope is 0, as for all that does not depend on the subnet.
 *   D5  While a change of steering is staged, a row names the policy as it is to be. A hash of the
 *       truncated client says who gets that: the same clients on every server, and those of a smaller
 *       share are among those of a larger one. The scope covers that hash too.
 *   D6  A row with shares names branches: policies of which one is picked by a weighted rendezvous, and
 *       whose row for the same region is followed. Key, bundles and negative TTL stay those of the
 *       name's policy, so a client has the same endpoint of a pool in whatever branch.
 *   D7  Entries behind those in use are trials: the clients of one bucket get that group alone. The bucket
 *       is a hash of the truncated client, the same in all policies. The scope covers that hash.
 *   D8  A denial keeps the client's scope if other clients may get an answer: the first row says so
 *       (src/steering/rules/denials.ts). While a change is staged that is assumed, since two policies answer.
 *
 * Twin: native/src/kernel/pick.cc. The pickers are in src/serving/answer/choose.ts.
 */
import { mixHash } from "../../base/common/hash.ts";
import { POLICY_TALLIES_AT } from "../../base/layout/gen/counters.ts";
import {
  ALL_DOWN_ALL,
  ALL_DOWN_SERVFAIL,
  LEAF_LAYER_CITY,
  LEAF_LAYER_PRIVATE,
  PICKER_NAME,
  PICKER_RENDEZVOUS,
  PICKER_SHARES,
  PLAN_STATE_ALL_DOWN,
  POLICY_FLAG_BUNDLED_V4,
  POLICY_FLAG_IGNORE_ECS,
  POLICY_FLAG_SITE,
  POLICY_FLAG_TARGET_HASH,
  RRSET_FLAG_STEERED,
  RRSET_FLAG_VARIANTS,
} from "../../base/layout/gen/enums.ts";
import {
  PLAN_SETTINGS,
  PLAN_SIZE,
  PLAN_STATE,
  PLAN_TALLY,
  PLAN_TTL,
} from "../../base/layout/gen/plan.ts";
import {
  DIRECTORY_MAPS,
  DIRECTORY_PLAN_ROWS,
  DIRECTORY_STEERING,
  ENDPOINT_POP,
  ENDPOINT_TARGET_SIZE,
  POLICY_FLAGS,
  POLICY_HASH_SEED,
  POLICY_MAP,
  POLICY_NAME,
  POLICY_REGION_COUNT,
  POLICY_SIZE,
  POLICY_STICKY_V4_BITS,
  POLICY_STICKY_V6_BITS,
  RRSET_REF_FLAGS,
  SEGMENT_SIZE,
  STEERING_ENDPOINTS,
  STEERING_POLICIES,
  ZONE_POLICIES,
} from "../../base/layout/gen/table.ts";
import {
  PLAN_ENTRIES_MAX,
  PLAN_FAMILIES,
  PLAN_PART_ALL,
  PLAN_ROW_BITS,
  PLAN_WITHHELD_SHIFT,
  SHARES_DEPTH_MAX,
  TALLY_WORD_BITS,
  TRIAL_BUCKETS,
  TRIALS_MAX,
} from "../../base/layout/limits.ts";
import {
  BRANCH_FAMILIES_SHIFT,
  BRANCH_POLICY_SHIFT,
  BRANCH_WEIGHT_MAX,
} from "../../base/layout/plan.ts";
import { PLAN_ROW_WORDS } from "../table/plans.ts";
import type { TableViews } from "../table/reader.ts";
import { findRow } from "../table/shared-rows.ts";
import { chooseByName } from "./affinity.ts";
import { choose, chooseBundled, clientKey } from "./choose.ts";
import { TYPE_A, TYPE_AAAA, TYPE_CNAME } from "./codes.ts";
import { locate, setClient } from "./locate.ts";
import { costOf, PART_SHIFT } from "./members.ts";
import { findRecords } from "./records.ts";
import type { Client, Kernel } from "./scratch.ts";

const FIRST_ENTRY = PLAN_SIZE >> 2;
/** So that the share of clients has nothing to do with the endpoints that they pick. */
const STAGE_SALT = 0x57a6ed00;
/** Likewise for branches. */
const BRANCH_SALT = 0x6272616e;
/** Likewise for trials. */
const TRIAL_SALT = 0x74726961;
/** `Picked.kind` of all types but A and AAAA. */
const KIND_OTHER = 2;

/** What has narrowed the scope most. */
export const scopeCauses = { MAP: 0, STAGE: 1, SHARES: 2, TRIAL: 3, ENDPOINTS: 4 } as const;

export const PICK_OK = 0;
/** Nothing that lives can answer this type: NODATA. */
export const PICK_NONE = 1;
export const PICK_SERVFAIL = 2;

/**
 * Fills `k.picked` for the steered RRset with zone-local policy number `local`.
 * `client` of `family` (4, 6) at `addressAt` of `address` is the resolver.
 * `isSingle`: the answer will have only one of the endpoints.
 */
export function pick(
  k: Kernel,
  local: number,
  type: number,
  address: Uint8Array,
  addressAt: number,
  family: number,
  random: number,
  isSingle: boolean,
): number {
  const { table, picked } = k;
  const zone = k.found.zone;
  const policies = zone + table.u32[(zone + SEGMENT_SIZE + ZONE_POLICIES) >> 2]!;
  const asked = table.u32[(policies + local * 4) >> 2]!;
  picked.policy = asked;
  const steering = table.u32[(k.root + SEGMENT_SIZE + DIRECTORY_STEERING) >> 2]!;
  let tailored = findPlan(k, steering, address, addressAt, family);
  const stage = k.plans[picked.planAt + (PLAN_STATE >> 2)]! >>> 8;
  if (stage !== 0) tailored = takeStage(k, steering, stage, tailored, address, addressAt, family);
  const policy = policyAt(table, steering, picked.policy);
  picked.kind = type === TYPE_A ? 0 : type === TYPE_AAAA ? 1 : KIND_OTHER;
  picked.allDown = 0;
  picked.isTrial = 0;
  let settings = k.plans[picked.planAt + (PLAN_SETTINGS >> 2)]!;
  picked.isWithheld = stage !== 0 ? 1 : (settings >> (PLAN_WITHHELD_SHIFT + picked.kind)) & 1;
  for (let depth = 0; (settings & 0xff) >= PICKER_SHARES; depth += 1) {
    if (depth === SHARES_DEPTH_MAX) return PICK_SERVFAIL;
    if (!takeBranch(k, steering, settings, tailored, random)) return PICK_SERVFAIL;
    settings = k.plans[picked.planAt + (PLAN_SETTINGS >> 2)]!;
  }
  const plan = picked.planAt;
  picked.ttl = k.plans[plan + (PLAN_TTL >> 2)]!;
  picked.bundled = isBundled(k, policy, type) ? 1 : 0;
  const isAllDown = (k.plans[plan + (PLAN_STATE >> 2)]! & 0xff) === PLAN_STATE_ALL_DOWN;
  const rule = (settings >> 16) & 0xf;
  if (findGroups(k, plan, settings >>> 24) === 0) {
    // Without any endpoint for any type all are forced down: then the rule speaks, too.
    if (!isAllDown || rule !== ALL_DOWN_SERVFAIL || !isEmpty(k, plan)) return PICK_NONE;
    picked.allDown = 1;
    return PICK_SERVFAIL;
  }
  if (isAllDown) {
    picked.allDown = 1;
    if (rule !== ALL_DOWN_ALL) return rule === ALL_DOWN_SERVFAIL ? PICK_SERVFAIL : PICK_NONE;
  }
  const picker = settings & 0xff;
  const sticky = stickyBits(table, policy, k.client.family);
  takeTrial(k, Math.max(settings >>> 24, PLAN_FAMILIES), sticky, tailored);
  const endpoints = steering + table.u32[(steering + SEGMENT_SIZE + STEERING_ENDPOINTS) >> 2]!;
  const seed = table.i32[(policy + POLICY_HASH_SEED) >> 2]!;
  const sticks = picker === PICKER_RENDEZVOUS || picker === PICKER_NAME;
  const key = sticks ? clientKey(k.client, sticky, seed) : random;
  const answers = (settings >> 8) & 0xff;
  if (picker === PICKER_NAME) chooseByName(k, answers, endpoints, key, nameOf(k, steering, asked));
  else if (picked.bundled !== 0) chooseBundled(k, picker, answers, endpoints, key);
  else choose(k, picker, answers, endpoints, key);
  const used = isSingle || picked.kind === KIND_OTHER ? 1 : picked.count;
  if (tailored && sticks && picked.choices > used)
    narrowScope(k, sticky + k.client.scopeBase, scopeCauses.ENDPOINTS);
  return picked.kind < KIND_OTHER || keepAnswering(k, steering, type) ? PICK_OK : PICK_NONE;
}

function narrowScope({ picked }: Kernel, bits: number, cause: number): void {
  if (bits <= picked.scope) return;
  picked.scope = bits;
  picked.scopeCause = cause;
}

/** The hash of the name whose machines answer (affinity.ts N4). */
function nameOf({ table, hints, name }: Kernel, steering: number, number: number): number {
  const policy = policyAt(table, steering, number);
  if ((table.u16[(policy + POLICY_FLAGS) >> 1]! & POLICY_FLAG_TARGET_HASH) !== 0)
    return table.i32[((steering + table.u32[(policy + POLICY_NAME) >> 2]!) >> 2) - 1]!;
  return hints.active !== 0 ? hints.name : name.hash[0]!;
}

/** Only where variants are signed. A CNAME, and a hint in such a zone, has one endpoint in any case. */
function isBundled(k: Kernel, policy: number, type: number): boolean {
  const { table, picked, found, name } = k;
  const flags = table.u16[(policy + POLICY_FLAGS) >> 1]!;
  if ((flags & (POLICY_FLAG_BUNDLED_V4 << picked.kind)) === 0 || type === TYPE_CNAME) return false;
  const own = table.u16[(found.rrset + RRSET_REF_FLAGS) >> 1]!;
  if ((own & RRSET_FLAG_STEERED) === 0) return false;
  if (k.isToBeSigned !== null) return k.isToBeSigned(name.octets.subarray(0, name.size));
  return (own & RRSET_FLAG_VARIANTS) !== 0;
}

function policyAt(table: TableViews, steering: number, number: number): number {
  const policies = table.u32[(steering + SEGMENT_SIZE + STEERING_POLICIES) >> 2]!;
  return steering + policies + number * POLICY_SIZE;
}

function stickyBits(table: TableViews, policy: number, family: number): number {
  return table.u8[policy + (family === 4 ? POLICY_STICKY_V4_BITS : POLICY_STICKY_V6_BITS)]!;
}

/** Finds region and row of the client for `picked.policy`; true if its subnet decided. */
function findPlan(
  k: Kernel,
  steering: number,
  address: Uint8Array,
  addressAt: number,
  family: number,
): boolean {
  const { table, picked } = k;
  const policy = policyAt(table, steering, picked.policy);
  const tailored = findRegion(k, policy, address, addressAt, family);
  enterRow(k, picked.policy);
  return tailored;
}

/** Finds the row of a policy or a branch for `picked.region`. */
function enterRow({ root, table, plans, picked }: Kernel, number: number): void {
  const rows = root + table.u32[(root + SEGMENT_SIZE + DIRECTORY_PLAN_ROWS) >> 2]!;
  picked.branch = number;
  picked.row = findRow(plans, table.u32[(rows + number * 4) >> 2]!, picked.region);
  picked.planAt = picked.row * PLAN_ROW_WORDS;
}

/** D5: `stage` is the share and the policy of the row that was found. */
function takeStage(
  k: Kernel,
  steering: number,
  stage: number,
  tailored: boolean,
  address: Uint8Array,
  addressAt: number,
  family: number,
): boolean {
  const { table, picked, client } = k;
  const policy = policyAt(table, steering, picked.policy);
  const bits = stickyBits(table, policy, client.family);
  const keyed = tailored ? bits + client.scopeBase : 0;
  const key = clientKey(client, bits, table.i32[(policy + POLICY_HASH_SEED) >> 2]!);
  let isTailored = tailored;
  if (mixHash(key ^ STAGE_SALT) >>> 24 < (stage & 0xff)) {
    picked.policy = stage >>> 8;
    isTailored = findPlan(k, steering, address, addressAt, family);
  }
  narrowScope(k, keyed, scopeCauses.STAGE);
  return isTailored;
}

/**
 * D6: goes on to the row of a branch; false if there is none. If no branch has the family, the first one
 * that serves any answers that it has nothing.
 */
function takeBranch(
  k: Kernel,
  steering: number,
  settings: number,
  tailored: boolean,
  random: number,
): boolean {
  const { table, plans, picked, client } = k;
  const policy = policyAt(table, steering, picked.policy);
  const bits = stickyBits(table, policy, client.family);
  const sticks = (settings & 0xff) === PICKER_SHARES;
  const key = sticks
    ? clientKey(client, bits, table.i32[(policy + POLICY_HASH_SEED) >> 2]!)
    : random;
  let best = 0;
  let bestCost = 0;
  let choices = 0;
  for (let i = 0; i < Math.min(settings >>> 24, PLAN_ENTRIES_MAX); i += 1) {
    const entry = plans[picked.planAt + FIRST_ENTRY + i]!;
    if (!servesAny(best) && entry !== 0) best = entry;
    if (((entry >>> (BRANCH_FAMILIES_SHIFT + picked.kind)) & 1) === 0) continue;
    const branch = policyAt(table, steering, entry >>> BRANCH_POLICY_SHIFT);
    const cost = costOf(table.i32[(branch + POLICY_HASH_SEED) >> 2]!, key ^ BRANCH_SALT);
    choices += 1;
    const isWorse = cost * (best & BRANCH_WEIGHT_MAX) >= bestCost * (entry & BRANCH_WEIGHT_MAX);
    if (choices > 1 && isWorse) continue;
    best = entry;
    bestCost = cost;
  }
  if (best === 0) return false;
  if (tailored && sticks && choices > 1)
    narrowScope(k, bits + client.scopeBase, scopeCauses.SHARES);
  enterRow(k, best >>> BRANCH_POLICY_SHIFT);
  return true;
}

/** D7: `first` is the entry behind those in use. */
function takeTrial(k: Kernel, first: number, bits: number, tailored: boolean): void {
  const { plans, picked, client } = k;
  for (let i = first; i < Math.min(first + TRIALS_MAX, PLAN_ENTRIES_MAX); i += 1) {
    const entry = plans[picked.planAt + FIRST_ENTRY + i]!;
    if (((entry >>> (PLAN_ROW_BITS + picked.kind)) & 1) === 0) return;

    if (tailored) narrowScope(k, bits + client.scopeBase, scopeCauses.TRIAL);
    if (findBucket(client, bits) !== entry >>> PART_SHIFT) continue;
    k.groups[0] = entry | (PLAN_PART_ALL << PART_SHIFT);
    picked.groups = 1;
    picked.isTrial = 1;
  }
}

export function findBucket(client: Client, bits: number): number {
  return 1 + ((clientKey(client, bits, TRIAL_SALT) >>> 8) % TRIAL_BUCKETS);
}

function servesAny(entry: number): boolean {
  return ((entry >>> BRANCH_FAMILIES_SHIFT) & ((1 << PLAN_FAMILIES) - 1)) !== 0;
}

/**
 * Leaves those of the picked endpoints that have the type, which is not an address; false if none has.
 * A configuration gives it to all of them, but a saved table may be of another mind.
 */
function keepAnswering(k: Kernel, steering: number, type: number): boolean {
  const { picked, table } = k;
  let count = 0;
  for (let i = 0; i < picked.count; i += 1) {
    const endpoint = picked.endpoints[i]!;
    const hasType =
      type === TYPE_CNAME
        ? table.u16[(endpoint + ENDPOINT_TARGET_SIZE) >> 1] !== 0
        : findRecords(table, steering, endpoint, type) !== 0;
    if (!hasType) continue;
    picked.endpoints[count] = endpoint;
    count += 1;
  }
  picked.count = count;
  return count !== 0;
}

/** Counts the answer for its policy and the POP of its first endpoint. */
export function countPop({ plans, table, picked, counters }: Kernel): void {
  const tally = plans[picked.planAt + (PLAN_TALLY >> 2)]!;
  const word = tally & ((1 << TALLY_WORD_BITS) - 1);
  const own = word + (tally >>> TALLY_WORD_BITS) * picked.branch;
  const at = own + table.u16[(picked.endpoints[0]! + ENDPOINT_POP) >> 1]!;
  // In a saved table it may be from a process with fewer counters.
  if (word >= POLICY_TALLIES_AT && at < counters.length) counters[at] = counters[at]! + 1;
}

/** Whether the plan has no group for any type. */
function isEmpty({ plans }: Kernel, plan: number): boolean {
  let all = 0;
  for (let kind = 0; kind < PLAN_FAMILIES; kind += 1) all |= plans[plan + FIRST_ENTRY + kind]!;
  return all === 0;
}

/** Puts the groups that serve `picked.kind` into `k.groups`, entries as they stand; their number. */
function findGroups(k: Kernel, plan: number, count: number): number {
  const { plans, picked, groups } = k;
  const first = plans[plan + FIRST_ENTRY + picked.kind]!;
  picked.groups = 0;
  if (first === 0) return 0;
  groups[0] = first;
  picked.groups = 1;
  const entries = Math.min(count, PLAN_ENTRIES_MAX);
  for (let i = PLAN_FAMILIES; i < entries; i += 1) {
    const entry = plans[plan + FIRST_ENTRY + i]!;
    if (((entry >>> (PLAN_ROW_BITS + picked.kind)) & 1) === 0) continue;
    groups[picked.groups] = entry;
    picked.groups += 1;
  }
  return picked.groups;
}

/** Region and scope of the client; true if its subnet decided. RFC 7871 §7.2.1 and D3. */
function findRegion(
  k: Kernel,
  policy: number,
  address: Uint8Array,
  addressAt: number,
  family: number,
): boolean {
  const { table, question: q, picked, client } = k;
  const maps = k.root + table.u32[(k.root + SEGMENT_SIZE + DIRECTORY_MAPS) >> 2]!;
  const map = table.u32[(maps + table.u16[(policy + POLICY_MAP) >> 1]! * 4) >> 2]!;
  const flags = table.u16[(policy + POLICY_FLAGS) >> 1]!;
  picked.scope = 0;
  picked.scopeCause = scopeCauses.MAP;
  if (q.ecsFamily !== 0 && q.ecsSource !== 0 && (flags & POLICY_FLAG_IGNORE_ECS) === 0) {
    setClient(client, q.ecsAddress, 0, q.ecsFamily === 1 ? 4 : 6, q.ecsSource);
    picked.leaf = locate(table, map, client);
    picked.scope = ((picked.leaf >> 16) & 0xff) + client.scopeBase;
    picked.region = picked.leaf & 0xffff;
    if (picked.leaf >>> 24 !== LEAF_LAYER_PRIVATE) return true;
    setClient(client, address, addressAt, family, family === 4 ? 32 : 128);
    picked.region = regionOfAsker(table, policy, flags, locate(table, map, client));
    return false;
  }
  setClient(client, address, addressAt, family, family === 4 ? 32 : 128);
  picked.leaf = locate(table, map, client);
  picked.region = regionOfAsker(table, policy, flags, picked.leaf);
  return false;
}

/** The region of a resolver in `leaf`, or that of this server if the policy prefers it (D4). */
function regionOfAsker(table: TableViews, policy: number, flags: number, leaf: number): number {
  const layer = leaf >>> 24;
  const isPlaced = layer > LEAF_LAYER_CITY && layer !== LEAF_LAYER_PRIVATE;
  if ((flags & POLICY_FLAG_SITE) === 0 || isPlaced) return leaf & 0xffff;
  return table.u32[(policy + POLICY_REGION_COUNT) >> 2]! - 1;
}
