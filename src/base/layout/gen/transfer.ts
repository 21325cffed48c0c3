// SPDX-License-Identifier: Apache-2.0
// Generated from src/base/layout by scripts/gen.ts. Not edited.

/** The message that is being filled, and the record of a ZoneShard that comes next. */
export const PACK_PLACE_SIZE = 36;
/** u32. Octets of the message so far; 0 if there is none. */
export const PACK_PLACE_AT = 0;
/** u32. Records in it. */
export const PACK_PLACE_RECORDS = 4;
/** u32. Octets that it may have before its OPT. */
export const PACK_PLACE_LIMIT = 8;
/** u32. Where the owner of the last record stands; 0 if the next one has another. */
export const PACK_PLACE_OWNER_AT = 12;
/** u32. Ref of the ZoneShard. */
export const PACK_PLACE_SHARD = 16;
/** u32. The slot of the node. */
export const PACK_PLACE_SLOT = 20;
/** u32. Twice the number of the RRset at the node, and one more for its signatures. */
export const PACK_PLACE_HALF = 24;
/** u32. Octets of the RRset that are packed. */
export const PACK_PLACE_RR = 28;
/** u32. Pointers in these octets. */
export const PACK_PLACE_FIXUP = 32;
