// SPDX-License-Identifier: Apache-2.0
/**
 * The binary layout of plan memory, the shared memory that holds the current steering decisions.
 * Unlike the table, it changes while the kernels read it. It has two kinds of rows:
 *
 *   plan    one row per policy and region: TTL, and which groups serve each address family
 *   group   the endpoints of one pool at one POP, with their weights and their health
 *
 * There are two levels because they change at different times. A machine that fails changes only
 * its group, which all regions and policies share. A POP that fails changes the plans that named
 * it. Health and ranking are decided beforehand: a plan names only working groups, and a kernel
 * just follows it.
 *
 * O1  Every word is valid by itself, so a mix of old and new words is a valid plan. Therefore the
 *     first group of a family has an entry of its own: a change of it is one store.
 * O2  A row is reused only after every reader left the directory that named it.
 * O4  A row with shares names branches instead of groups: policies whose rows are followed in turn. A
 *     row never changes from one kind to the other, so its entries cannot be misread.
 */
import { struct, u32 } from "./schema.ts";

export const pickers = {
  /** Weighted rendezvous hash of the truncated client: sticky, equal on every server. */
  RENDEZVOUS: 0,
  /** In exact proportion to the weights over time; each worker walks a low-discrepancy sequence. */
  WRR: 1,
  /** At random, in proportion to the weights. */
  RANDOM: 2,
  /**
   * Each endpoint independently, with probability weight / greatest weight. The heaviest is always
   * picked.
   */
  INDEPENDENT: 3,
  /** All endpoints that serve the region, up to ANSWERS_MAX. */
  ALL: 4,
  /**
   * A hash of the name picks a few endpoints of the client's group, and a hash of the client picks
   * one of these.
   */
  NAME: 5,
  /** The entries are branches, and a hash of the truncated client picks one. */
  SHARES: 6,
  /** The entries are branches, and one is picked at random. */
  SHARES_RANDOM: 7,
} as const;

/** The octet `answers` of a row with the picker NAME is answers | machines << MACHINES_SHIFT. */
export const MACHINES_SHIFT = 4;

/** An entry of a row with shares is weight | families << BRANCH_FAMILIES_SHIFT | policy << BRANCH_POLICY_SHIFT. */
export const BRANCH_FAMILIES_SHIFT = 13;
export const BRANCH_POLICY_SHIFT = 16;
export const BRANCH_WEIGHT_MAX = 2 ** BRANCH_FAMILIES_SHIFT - 1;

/** The answer when no endpoint of the policy is healthy in any family. */
export const allDownRules = {
  /** The same as if everything were up. */
  ALL: 0,
  /** NODATA. */
  NONE: 1,
  /** SERVFAIL: no answer is better than a wrong one. */
  SERVFAIL: 2,
} as const;

export const plan = struct({
  name: "Plan",
  doc: "PLAN_ENTRIES_MAX PlanEntries follow: the first serves IPv4, the second IPv6, the third all other types; the others share with them. Trials follow those in use, with a bucket of clients in the place of the share.",
  fields: [
    u32("ttl", "TTL in wire order: stored so that its octets in memory are those on the wire."),
    u32(
      "settings",
      "picker | answers << 8 | allDown << 16 | withheld << PLAN_WITHHELD_SHIFT | entries in use << 24. Withheld are the families (endpointFlags) that clients of this row may be denied while other clients of the policy get them.",
    ),
    u32(
      "state",
      "Why it is as it is: planStates. ALL_DOWN has its rule applied. | share << 8 | policy << 16: so many 256ths of the clients are answered by that policy instead.",
    ),
    u32(
      "tally",
      "Counter word of the first POP, for answers by policy and POP (src/runtime/dataplane/tallies.ts); 0 counts nothing. | stride << TALLY_WORD_BITS: in a shared row, each policy counts its number times so many words further on.",
    ),
  ],
});

export const planEntry = struct({
  name: "PlanEntry",
  doc: "A group that serves the region.",
  fields: [
    u32(
      "group",
      "Its first row | families << PLAN_ROW_BITS (endpointFlags) | share << 25, the part of its weight that counts here in 127ths. 0 is no group.",
    ),
  ],
});

export const planStates = { NORMAL: 0, DEGRADED: 1, ALL_DOWN: 2, RECOVERING: 3 } as const;

export const group = struct({
  name: "Group",
  doc: "Endpoints of one pool at one POP, or at all POPs. Begins at a row; GroupMembers follow, then 2^slot bits u16 slots: the number of a member, from 1, or 0.",
  fields: [
    u32("members", "Their number | slot bits << 16. Without slot bits the group is scanned."),
    u32(
      "weightV4",
      "Sum of the weights of members that answer in IPv4, in 4096ths, rounded up | octet << 24. The three octets are the group's hash seed; 0: that of its first member.",
    ),
    u32("weightV6", "The same for IPv6."),
    u32("weightOther", "The same for all other types."),
  ],
});

export const groupMember = struct({
  name: "GroupMember",
  doc: "One endpoint of a group.",
  fields: [
    u32("endpoint", "Index into Steering.endpoints."),
    u32(
      "share",
      "weight | families it answers << 21 | families it has << 24. It answers those in which it lives; where nobody of the group lives, all that it has, unless it is forced down. The weight is the configured one in 16ths, of which a recovering endpoint has fewer.",
    ),
    u32("hashSeed", "That of the endpoint, kept here so that a scan reads one run of memory."),
    u32(
      "accept",
      "Part of the draws of its slots that it takes, 0..32768 | next << 16: the member, from 0, that follows it in the ring of its bundle.",
    ),
  ],
});

export const planStructs = [plan, planEntry, group, groupMember] as const;
