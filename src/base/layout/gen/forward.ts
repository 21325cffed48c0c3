// SPDX-License-Identifier: Apache-2.0
// Generated from src/base/layout by scripts/gen.ts. Not edited.

/** FORWARD_SETS sets of FORWARD_WAYS ForwardWays follow, then the ring of entries. A position counts the octets written to the ring, and wraps. */
export const FORWARD_RING_SIZE = 64;
/** u32. Position of the oldest entry. Moves on before the entry is overwritten. */
export const FORWARD_RING_OLDEST = 0;
/** u32. Position of the next entry to be written. */
export const FORWARD_RING_NEXT = 4;
/** u32. Of the hash of keys: a random number of the writer. */
export const FORWARD_RING_SEED = 8;
/** bytes[52]. Fills the cache line. */
export const FORWARD_RING_SPARE = 12;

/** One place in the index of the entries. */
export const FORWARD_WAY_SIZE = 8;
/** u32. Position of the entry, plus 1; 0 if the way is free. */
export const FORWARD_WAY_PLACE = 0;
/** u16. Upper half of the hash of the key. */
export const FORWARD_WAY_TAG = 4;
/** u8. Set by readers, cleared by the writer. */
export const FORWARD_WAY_USED = 6;
/** bytes. Fills the word. */
export const FORWARD_WAY_SPARE = 7;

/** The name in lower case and the data follow, filled up to a multiple of 4. */
export const FORWARD_ENTRY_SIZE = 24;
/** u32. Of the key: question, variant and name. */
export const FORWARD_ENTRY_HASH = 0;
/** u32. Type in the upper half, class in the lower. */
export const FORWARD_ENTRY_QUESTION = 4;
/** u32. forwardFlags, plus 256 times the labels of the apex of the zone. */
export const FORWARD_ENTRY_VARIANT = 8;
/** ms. As PacketSlot.nowMs. */
export const FORWARD_ENTRY_STORED_MS = 12;
/** u32. How long it is fresh. */
export const FORWARD_ENTRY_TTL_SECS = 16;
/** u16. Octets. */
export const FORWARD_ENTRY_DATA_SIZE = 20;
/** u8. Octets, root label included. */
export const FORWARD_ENTRY_NAME_SIZE = 22;
/** bytes. Fills the word. */
export const FORWARD_ENTRY_SPARE = 23;

/** Clients that may ask for a forwarded zone without a key. */
export const FORWARD_RULE_SIZE = 20;
/** bytes[16]. The first 4 octets if IPv4. */
export const FORWARD_RULE_ADDRESS = 0;
/** u8. 4 or 6; 0 for both. */
export const FORWARD_RULE_FAMILY = 16;
/** u8. Length of the prefix. */
export const FORWARD_RULE_BITS = 17;
/** u8. 1: only over TLS. */
export const FORWARD_RULE_TLS = 18;
/** bytes. Fills the word. */
export const FORWARD_RULE_SPARE = 19;
