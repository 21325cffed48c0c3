// SPDX-License-Identifier: Apache-2.0
/**
 * The binary layout of the cursor of an outgoing zone transfer: the position in the current
 * message, and the next record to pack. Both the TypeScript and the C++ packer use it
 * (src/serving/transfer/pack-shard.ts).
 */
import { struct, u32 } from "./schema.ts";

export const packPlace = struct({
  name: "PackPlace",
  doc: "The message that is being filled, and the record of a ZoneShard that comes next.",
  fields: [
    u32("at", "Octets of the message so far; 0 if there is none."),
    u32("records", "Records in it."),
    u32("limit", "Octets that it may have before its OPT."),
    u32("ownerAt", "Where the owner of the last record stands; 0 if the next one has another."),
    u32("shard", "Ref of the ZoneShard."),
    u32("slot", "The slot of the node."),
    u32("half", "Twice the number of the RRset at the node, and one more for its signatures."),
    u32("rr", "Octets of the RRset that are packed."),
    u32("fixup", "Pointers in these octets."),
  ],
});

/** Why the packing of a shard stops. */
export const packStops = {
  /** All of it is packed. */
  DONE: 0,
  /** The next record needs another message. */
  FULL: 1,
  /** The next RRset has hints, which are to be filled in. */
  HINTS: 2,
} as const;

export const transferStructs = [packPlace] as const;
