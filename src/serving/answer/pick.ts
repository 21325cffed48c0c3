// SPDX-License-Identifier: Apache-2.0
/**
 * Chooses the endpoints of a steered answer. A map gives the client's region. The policy has a plan
 * (a row in plan memory) for each region. The plan names groups of endpoints, and a picker selects
 * among their members.
 *
 * The failover thread has prepared the plans, and the groups with their working endpoints and
 * weights. This file only looks them up, picks, and computes the ECS scope, which must cover every
 * bit of the client's address that was used.
 *
 *   leaf      the client's entry in the map, with its region and the prefix length of its network
 *   kind      the queried data: 0 for A, 1 for AAAA, 2 for other types; "family" in constants
 *   tailored  the client subnet (ECS) decided the region, not the resolver's address
 *   sticky    decided by a hash of the truncated client: its address, cut to the policy's prefix length
 *   stage     a change of policy that so far applies only to a share of the clients
 *   branch    a policy to which another policy gives a share of its clients
 *   trial     a group at another POP that gets one small bucket of the clients
 *   bundle    a few endpoints whose combinations are signed in advance
 *
 * An entry of a plan is one word, with one bit in `kinds` for each kind that it serves:
 *
 *   group     its row | kinds << PLAN_ROW_BITS | part of its weight that counts << PART_SHIFT
 *   trial     its row | kinds << PLAN_ROW_BITS | bucket << PART_SHIFT
 *   branch    weight | kinds << BRANCH_FAMILIES_SHIFT | policy << BRANCH_POLICY_SHIFT
 *
 * Invariants
 *   D1  The decision is a function of (table, plans, client, random number, cursor). With the
 *       picker `rendezvous` it is one of (table, plans, client) alone.
 *   D2  The scope is the leaf's prefix length; longer, if a hash of the truncated client decided
 *       which endpoints are in the answer. Their order does not count, since resolvers change it.
 *       The scope is 0 if the client subnet was not used (RFC 7871 §7.2.1).
 *   D3  A private or unroutable client subnet is ignored and the resolver's address is used. The
 *       scope covers the private block, so that its clients share one cache entry. If the
 *       operator has placed the subnet, it counts, but only from a private or listed resolver.
 *   D4  With `client: site`, a resolver that is unknown, or known only to a geographic database, is
 *       put in the last region of the policy: that of this server. The operator's networks, AS
 *       numbers and list of resolvers take precedence. The scope is 0, as for every answer that
 *       does not depend on the subnet.
 *   D5  While a change of steering is staged, a row names the new policy. A hash of the truncated
 *       client selects the clients that get it: the same clients on every server, and those of a
 *       smaller share are among those of a larger one. The scope covers that hash too.
 *   D6  A row with shares names branches: policies of which one is picked by a weighted rendezvous,
 *       and whose row for the same region is followed. The client's hash, the bundles and the
 *       negative TTL still come from the name's own policy, so a client gets the same endpoint of a
 *       pool in every branch.
 *   D7  The entries after the regular ones are trials: the clients of one bucket get only that
 *       group. The bucket is a hash of the truncated client, the same in all policies. The scope
 *       covers that hash.
 *   D8  A NODATA answer keeps its ECS scope if other clients may get records (`picked.isWithheld`),
 *       so that a resolver does not cache it for them too. The client's row, before any branch is
 *       followed, has a flag for that (src/steering/rules/denials.ts). While a change is staged the
 *       flag is taken as set, since two policies answer.
 *
 * Twin: native/src/kernel/pick.cc. The pickers are in src/serving/answer/choose.ts.
 */
import { mixHash } from "../../base/common/hash.ts";
import { POLICY_TALLIES_AT } from "../../base/layout/gen/counters.ts";
import {
  ALL_DOWN_ALL,
  ALL_DOWN_SERVFAIL,
  LEAF_LAYER_CITY,
  LEAF_LAYER_NETWORK,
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
import { maySendPrivateSubnet } from "./access.ts";
import { chooseByName } from "./affinity.ts";
import { choose, chooseBundled, clientKey } from "./choose.ts";
import { TYPE_A, TYPE_AAAA, TYPE_CNAME } from "./codes.ts";
import { locate, setClient } from "./locate.ts";
import { costOf, PART_SHIFT } from "./members.ts";
import { isPrivateAddress } from "./private-address.ts";
import { findRecords } from "./records.ts";
import type { Client, Kernel } from "./scratch.ts";

const FIRST_ENTRY = PLAN_SIZE >> 2;
/** Makes the selection of clients for a staged change independent of their choice of endpoints. */
const STAGE_SALT = 0x57a6ed00;
/** Likewise for branches. */
const BRANCH_SALT = 0x6272616e;
/** Likewise for trials. */
const TRIAL_SALT = 0x74726961;
/** `Picked.kind` of all types but A and AAAA. */
const KIND_OTHER = 2;

/** The step that has set the longest ECS scope. */
export const scopeCauses = { MAP: 0, STAGE: 1, SHARES: 2, TRIAL: 3, ENDPOINTS: 4 } as const;

export const PICK_OK = 0;
/** No working endpoint has this type: the answer is NODATA. */
export const PICK_NONE = 1;
export const PICK_SERVFAIL = 2;

/**
 * Picks endpoints into `k.picked` and returns a PICK_ outcome. `localPolicy` is the number of the
 * policy within the zone. The resolver's address, of `family` 4 or 6, is at `addressAt` of
 * `address`. `isSingle` means that the answer will use only one of the endpoints.
 */
export function pick(
  k: Kernel,
  localPolicy: number,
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
  // The name's own policy. `picked.policy` starts as that, and becomes the new policy if a staged
  // change selects the client. `picked.branch` is the policy whose row is read in the end.
  const namePolicy = table.u32[(policies + localPolicy * 4) >> 2]!;
  picked.policy = namePolicy;

  // Find the client's plan row, in the new policy if a staged change selects this client (D5).
  const steering = table.u32[(k.root + SEGMENT_SIZE + DIRECTORY_STEERING) >> 2]!;
  let tailored = findPlan(k, steering, address, addressAt, family);
  // The low octet of the word is the plan's state. The rest is 0 unless a change is staged.
  const stage = k.plans[picked.planAt + (PLAN_STATE >> 2)]! >>> 8;
  if (stage !== 0) tailored = takeStage(k, steering, stage, tailored, address, addressAt, family);

  const policy = policyAt(table, steering, picked.policy);
  picked.kind = type === TYPE_A ? 0 : type === TYPE_AAAA ? 1 : KIND_OTHER;
  picked.allDown = 0;
  picked.isTrial = 0;
  // `settings` is: picker | answers << 8 | all-down rule << 16 | a "withheld" bit for each kind <<
  // PLAN_WITHHELD_SHIFT | number of regular entries << 24.
  let settings = k.plans[picked.planAt + (PLAN_SETTINGS >> 2)]!;
  picked.isWithheld = stage !== 0 ? 1 : (settings >> (PLAN_WITHHELD_SHIFT + picked.kind)) & 1;

  // Follow the branches of a policy with shares down to a row that has groups (D6). The two pickers
  // of branches, SHARES and SHARES_RANDOM, have the highest numbers.
  for (let depth = 0; (settings & 0xff) >= PICKER_SHARES; depth += 1) {
    if (depth === SHARES_DEPTH_MAX) return PICK_SERVFAIL;
    if (!takeBranch(k, steering, settings, tailored, random)) return PICK_SERVFAIL;
    settings = k.plans[picked.planAt + (PLAN_SETTINGS >> 2)]!;
  }

  const plan = picked.planAt;
  picked.ttl = k.plans[plan + (PLAN_TTL >> 2)]!;
  picked.bundled = isBundled(k, policy, type) ? 1 : 0;
  const isAllDown = (k.plans[plan + (PLAN_STATE >> 2)]! & 0xff) === PLAN_STATE_ALL_DOWN;
  const allDownRule = (settings >> 16) & 0xf;
  if (findGroups(k, plan, settings >>> 24) === 0) {
    // No group serves this kind, which is normally NODATA. But a plan without a group for any kind
    // means that all endpoints are forced down, and then an all-down rule of SERVFAIL applies.
    if (!isAllDown || allDownRule !== ALL_DOWN_SERVFAIL || !isEmpty(k, plan)) return PICK_NONE;
    picked.allDown = 1;
    return PICK_SERVFAIL;
  }
  // No endpoint works. The rule is to answer as if all did, or NODATA, or SERVFAIL.
  if (isAllDown) {
    picked.allDown = 1;
    if (allDownRule !== ALL_DOWN_ALL)
      return allDownRule === ALL_DOWN_SERVFAIL ? PICK_SERVFAIL : PICK_NONE;
  }

  const picker = settings & 0xff;
  const keyBits = stickyBits(table, policy, k.client.family);
  // The first PLAN_FAMILIES entries are reserved, one for each kind, so trials never begin earlier.
  takeTrial(k, Math.max(settings >>> 24, PLAN_FAMILIES), keyBits, tailored);

  const endpoints = steering + table.u32[(steering + SEGMENT_SIZE + STEERING_ENDPOINTS) >> 2]!;
  const seed = table.i32[(policy + POLICY_HASH_SEED) >> 2]!;
  const isSticky = picker === PICKER_RENDEZVOUS || picker === PICKER_NAME;
  const key = isSticky ? clientKey(k.client, keyBits, seed) : random;
  const answers = (settings >> 8) & 0xff;
  if (picker === PICKER_NAME)
    chooseByName(k, answers, endpoints, key, findNameHash(k, steering, namePolicy));
  else if (picked.bundled !== 0) chooseBundled(k, picker, answers, endpoints, key);
  else choose(k, picker, answers, endpoints, key);

  // If the client's hash has excluded some endpoints, the scope must cover the hashed bits (D2).
  const used = isSingle || picked.kind === KIND_OTHER ? 1 : picked.count;
  if (tailored && isSticky && picked.choices > used)
    narrowScope(k, keyBits + k.client.scopeBase, scopeCauses.ENDPOINTS);
  // Every member for A or AAAA has such an address. For other types that must be checked.
  return picked.kind < KIND_OTHER || keepAnswering(k, steering, type) ? PICK_OK : PICK_NONE;
}

/**
 * Lengthens the ECS scope to `bits`, so that the answer holds for fewer clients. Never shortens it.
 * Callers add `client.scopeBase`: the offset of an IPv4 address embedded in IPv6, or 0.
 */
function narrowScope({ picked }: Kernel, bits: number, cause: number): void {
  if (bits <= picked.scope) return;
  picked.scope = bits;
  picked.scopeCause = cause;
}

/** Returns the hash by which the picker `name` selects endpoints (affinity.ts). */
function findNameHash(
  { table, hints, name }: Kernel,
  steering: number,
  policyIndex: number,
): number {
  const policy = policyAt(table, steering, policyIndex);
  // The policy of an ALIAS uses the hash of its target, which is stored in the word before the
  // policy's name. Otherwise it is the hash of the hint's target, or of the name being answered.
  if ((table.u16[(policy + POLICY_FLAGS) >> 1]! & POLICY_FLAG_TARGET_HASH) !== 0)
    return table.i32[((steering + table.u32[(policy + POLICY_NAME) >> 2]!) >> 2) - 1]!;
  return hints.active !== 0 ? hints.name : name.hash[0]!;
}

/**
 * Whether the answer must stay within one bundle. That needs the policy's flag for this kind, and a
 * steered RRset that is signed in advance (VARIANTS). A signed CNAME or SVCB hint has only one
 * endpoint anyway.
 */
function isBundled(k: Kernel, policy: number, type: number): boolean {
  const { table, picked, found, name } = k;
  const flags = table.u16[(policy + POLICY_FLAGS) >> 1]!;
  // The policy has three such flags in a row, one for each kind.
  if ((flags & (POLICY_FLAG_BUNDLED_V4 << picked.kind)) === 0 || type === TYPE_CNAME) return false;
  const rrsetFlags = table.u16[(found.rrset + RRSET_REF_FLAGS) >> 1]!;
  if ((rrsetFlags & RRSET_FLAG_STEERED) === 0) return false;
  // In a dry run the table is not signed, so a callback decides whether it would be.
  if (k.isToBeSigned !== null) return k.isToBeSigned(name.octets.subarray(0, name.size));
  return (rrsetFlags & RRSET_FLAG_VARIANTS) !== 0;
}

function policyAt(table: TableViews, steering: number, policyIndex: number): number {
  const policies = table.u32[(steering + SEGMENT_SIZE + STEERING_POLICIES) >> 2]!;
  return steering + policies + policyIndex * POLICY_SIZE;
}

/** The prefix length to which the policy cuts a client's address before hashing it. */
function stickyBits(table: TableViews, policy: number, family: number): number {
  return table.u8[policy + (family === 4 ? POLICY_STICKY_V4_BITS : POLICY_STICKY_V6_BITS)]!;
}

/**
 * Finds the client's region and plan row for `picked.policy`. Returns true if the client subnet
 * decided.
 */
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
function enterRow({ root, table, plans, picked }: Kernel, policyIndex: number): void {
  const rows = root + table.u32[(root + SEGMENT_SIZE + DIRECTORY_PLAN_ROWS) >> 2]!;
  picked.branch = policyIndex;
  picked.row = findRow(plans, table.u32[(rows + policyIndex * 4) >> 2]!, picked.region);
  picked.planAt = picked.row * PLAN_ROW_WORDS;
}

/**
 * Switches to the new policy if the staged change selects this client (D5). `stage` holds the share
 * of clients, in 256ths, in its low octet, and the new policy above it. Returns whether the pick is
 * tailored.
 */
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
  const hashedScope = tailored ? bits + client.scopeBase : 0;
  const key = clientKey(client, bits, table.i32[(policy + POLICY_HASH_SEED) >> 2]!);

  let isTailored = tailored;
  if (mixHash(key ^ STAGE_SALT) >>> 24 < (stage & 0xff)) {
    picked.policy = stage >>> 8;
    isTailored = findPlan(k, steering, address, addressAt, family);
  }
  narrowScope(k, hashedScope, scopeCauses.STAGE);
  return isTailored;
}

/**
 * Selects a branch by weighted rendezvous and moves to its row (D6). Returns false if the row has
 * no entry. If no branch serves the queried kind, it takes one that serves another, which then
 * gives NODATA.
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
  const isSticky = (settings & 0xff) === PICKER_SHARES;
  const key = isSticky
    ? clientKey(client, bits, table.i32[(policy + POLICY_HASH_SEED) >> 2]!)
    : random;

  // Candidates are the entries that serve the queried kind, and `choices` counts them. `best` is
  // the best candidate so far, or a fallback while there is none. The top octet of `settings` is
  // the number of entries.
  let best = 0;
  let bestCost = 0;
  let choices = 0;
  for (let i = 0; i < Math.min(settings >>> 24, PLAN_ENTRIES_MAX); i += 1) {
    const entry = plans[picked.planAt + FIRST_ENTRY + i]!;
    // The fallback is the first entry that serves any kind.
    if (!servesAny(best) && entry !== 0) best = entry;
    if (((entry >>> (BRANCH_FAMILIES_SHIFT + picked.kind)) & 1) === 0) continue;
    const branch = policyAt(table, steering, entry >>> BRANCH_POLICY_SHIFT);
    const cost = costOf(table.i32[(branch + POLICY_HASH_SEED) >> 2]!, key ^ BRANCH_SALT);
    choices += 1;
    // The first candidate always replaces the fallback. A later one must have a lower cost per
    // weight. The two fractions are compared without a division.
    const isWorse = cost * (best & BRANCH_WEIGHT_MAX) >= bestCost * (entry & BRANCH_WEIGHT_MAX);
    if (choices > 1 && isWorse) continue;
    best = entry;
    bestCost = cost;
  }

  if (best === 0) return false;
  if (tailored && isSticky && choices > 1)
    narrowScope(k, bits + client.scopeBase, scopeCauses.SHARES);
  enterRow(k, best >>> BRANCH_POLICY_SHIFT);
  return true;
}

/**
 * Replaces the groups by a trial group if the client is in its bucket (D7). `first` is the index of
 * the first entry after the regular ones.
 */
function takeTrial(k: Kernel, first: number, bits: number, tailored: boolean): void {
  const { plans, picked, client } = k;
  for (let i = first; i < Math.min(first + TRIALS_MAX, PLAN_ENTRIES_MAX); i += 1) {
    const entry = plans[picked.planAt + FIRST_ENTRY + i]!;
    // The trials end at the first entry that does not serve this kind.
    if (((entry >>> (PLAN_ROW_BITS + picked.kind)) & 1) === 0) return;

    if (tailored) narrowScope(k, bits + client.scopeBase, scopeCauses.TRIAL);
    // In a trial's entry, the top bits hold its bucket. In a regular entry they hold the part of
    // the group's weight that counts, so the copy gets all of them set: the whole weight.
    if (findBucket(client, bits) !== entry >>> PART_SHIFT) continue;
    k.groups[0] = entry | (PLAN_PART_ALL << PART_SHIFT);
    picked.groups = 1;
    picked.isTrial = 1;
  }
}

/** The client's trial bucket, from 1 to TRIAL_BUCKETS. */
export function findBucket(client: Client, bits: number): number {
  return 1 + ((clientKey(client, bits, TRIAL_SALT) >>> 8) % TRIAL_BUCKETS);
}

/** Whether a branch entry serves at least one kind. */
function servesAny(entry: number): boolean {
  return ((entry >>> BRANCH_FAMILIES_SHIFT) & ((1 << PLAN_FAMILIES) - 1)) !== 0;
}

/**
 * Filters the picked endpoints down to those that have records of `type`, which is not A or AAAA.
 * Returns false if none is left. In a valid configuration all have the type, but a saved table may
 * differ.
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
  // The low bits of `tally` are the index of the first POP's counter, or 0 for none. If policies
  // share the row, the high bits are the distance between the counters of one and the next.
  const tally = plans[picked.planAt + (PLAN_TALLY >> 2)]!;
  const word = tally & ((1 << TALLY_WORD_BITS) - 1);
  const branchCounters = word + (tally >>> TALLY_WORD_BITS) * picked.branch;
  const counter = branchCounters + table.u16[(picked.endpoints[0]! + ENDPOINT_POP) >> 1]!;
  // A saved table may come from a process with a different number of counters.
  if (word >= POLICY_TALLIES_AT && counter < counters.length)
    counters[counter] = counters[counter]! + 1;
}

/** Whether the plan has no group for any type. */
function isEmpty({ plans }: Kernel, plan: number): boolean {
  let entryBits = 0;
  for (let kind = 0; kind < PLAN_FAMILIES; kind += 1)
    entryBits |= plans[plan + FIRST_ENTRY + kind]!;
  return entryBits === 0;
}

/**
 * Copies the plan entries of the groups that serve `picked.kind` into `k.groups`. Returns their
 * number. The first PLAN_FAMILIES entries of a plan are the first group of each kind, or 0. The
 * further ones, up to `count`, have a bit for each kind that they serve.
 */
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

/**
 * Sets the client's region and scope (RFC 7871 §7.2.1). Returns true if the client subnet decided,
 * and false if the resolver's address did.
 */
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

  // Use the client subnet if the query has one with a prefix, and the policy does not ignore it.
  if (q.ecsFamily !== 0 && q.ecsSource !== 0 && (flags & POLICY_FLAG_IGNORE_ECS) === 0) {
    // ECS numbers its families 1 and 2, and `setClient` takes 4 or 6.
    setClient(client, q.ecsAddress, 0, q.ecsFamily === 1 ? 4 : 6, q.ecsSource);
    picked.leaf = locate(table, map, client);
    // A leaf is: region | prefix length << 16 | layer << 24.
    picked.scope = ((picked.leaf >> 16) & 0xff) + client.scopeBase;
    picked.region = picked.leaf & 0xffff;
    const isForged =
      picked.leaf >>> 24 === LEAF_LAYER_NETWORK &&
      isPrivateAddress(client.family, client.high) &&
      !maySendPrivateSubnet(k.settings.u8, address, addressAt, family);
    if (isForged) picked.leaf = (picked.leaf & 0xffffff) | (LEAF_LAYER_PRIVATE << 24);
    if (picked.leaf >>> 24 !== LEAF_LAYER_PRIVATE) return true;
    // The client subnet is private, so the resolver's address decides (D3).
    setClient(client, address, addressAt, family, family === 4 ? 32 : 128);
    picked.region = findResolverRegion(table, policy, flags, locate(table, map, client));
    return false;
  }

  setClient(client, address, addressAt, family, family === 4 ? 32 : 128);
  picked.leaf = locate(table, map, client);
  picked.region = findResolverRegion(table, policy, flags, picked.leaf);
  return false;
}

/** The region of a resolver in `leaf`, or that of this server if the policy prefers it (D4). */
function findResolverRegion(
  table: TableViews,
  policy: number,
  flags: number,
  leaf: number,
): number {
  // The layer is the kind of data that placed the address. Those up to CITY are the default and the
  // geographic database.
  const layer = leaf >>> 24;
  const isPlacedByOperator = layer > LEAF_LAYER_CITY && layer !== LEAF_LAYER_PRIVATE;
  if ((flags & POLICY_FLAG_SITE) === 0 || isPlacedByOperator) return leaf & 0xffff;
  return table.u32[(policy + POLICY_REGION_COUNT) >> 2]! - 1;
}
