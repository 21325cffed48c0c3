// SPDX-License-Identifier: Apache-2.0
// Generated from src/base/layout by scripts/gen.ts. Not edited.

/** PLAN_ENTRIES_MAX PlanEntries follow: the first serves IPv4, the second IPv6, the third all other types; the others share with them. Trials follow those in use, with a bucket of clients in the place of the share. */
export const PLAN_SIZE = 16;
/** u32. TTL in wire order: stored so that its octets in memory are those on the wire. */
export const PLAN_TTL = 0;
/** u32. picker | answers << 8 | allDown << 16 | withheld << PLAN_WITHHELD_SHIFT | entries in use << 24. Withheld are the families (endpointFlags) that clients of this row may be denied while other clients of the policy get them. */
export const PLAN_SETTINGS = 4;
/** u32. Why it is as it is: planStates. ALL_DOWN has its rule applied. | share << 8 | policy << 16: so many 256ths of the clients are answered by that policy instead. */
export const PLAN_STATE = 8;
/** u32. Counter word of the first POP, for answers by policy and POP (src/runtime/dataplane/tallies.ts); 0 counts nothing. | stride << TALLY_WORD_BITS: in a shared row, each policy counts its number times so many words further on. */
export const PLAN_TALLY = 12;

/** A group that serves the region. */
export const PLAN_ENTRY_SIZE = 4;
/** u32. Its first row | families << PLAN_ROW_BITS (endpointFlags) | share << 25, the part of its weight that counts here in 127ths. 0 is no group. */
export const PLAN_ENTRY_GROUP = 0;

/** Endpoints of one pool at one POP, or at all POPs. Begins at a row; GroupMembers follow, then 2^slot bits u16 slots: the number of a member, from 1, or 0. */
export const GROUP_SIZE = 16;
/** u32. Their number | slot bits << 16. Without slot bits the group is scanned. */
export const GROUP_MEMBERS = 0;
/** u32. Sum of the weights of members that answer in IPv4, in 4096ths, rounded up | octet << 24. The three octets are the group's hash seed; 0: that of its first member. */
export const GROUP_WEIGHT_V4 = 4;
/** u32. The same for IPv6. */
export const GROUP_WEIGHT_V6 = 8;
/** u32. The same for all other types. */
export const GROUP_WEIGHT_OTHER = 12;

/** One endpoint of a group. */
export const GROUP_MEMBER_SIZE = 16;
/** u32. Index into Steering.endpoints. */
export const GROUP_MEMBER_ENDPOINT = 0;
/** u32. weight | families it answers << 21 | families it has << 24. It answers those in which it lives; where nobody of the group lives, all that it has, unless it is forced down. The weight is the configured one in 16ths, of which a recovering endpoint has fewer. */
export const GROUP_MEMBER_SHARE = 4;
/** u32. That of the endpoint, kept here so that a scan reads one run of memory. */
export const GROUP_MEMBER_HASH_SEED = 8;
/** u32. Part of the draws of its slots that it takes, 0..32768 | next << 16: the member, from 0, that follows it in the ring of its bundle. */
export const GROUP_MEMBER_ACCEPT = 12;
