// SPDX-License-Identifier: Apache-2.0
/**
 * The binary layout of the cache of forwarded zones: a ring buffer of entries, and a
 * set-associative index into it. The transfer thread writes it while the kernels read it
 * (src/serving/table/cache-entries.ts).
 *
 * Zeroed memory is an empty cache.
 */
import { bytes, ms, struct, u8, u16, u32 } from "./schema.ts";

/** Flags in the key of an entry, besides name, type and class. */
export const forwardFlags = {
  DNSSEC_OK: 1,
  CHECKING_DISABLED: 2,
  /** The name is an apex, and the data are its ForwardRules. Otherwise they are a message. */
  RULES: 4,
} as const;

export const forwardRing = struct({
  name: "ForwardRing",
  doc: "FORWARD_SETS sets of FORWARD_WAYS ForwardWays follow, then the ring of entries. A position counts the octets written to the ring, and wraps.",
  fields: [
    u32("oldest", "Position of the oldest entry. Moves on before the entry is overwritten."),
    u32("next", "Position of the next entry to be written."),
    u32("seed", "Of the hash of keys: a random number of the writer."),
    bytes("spare", 52, "Fills the cache line."),
  ],
});

export const forwardWay = struct({
  name: "ForwardWay",
  doc: "One place in the index of the entries.",
  fields: [
    u32("place", "Position of the entry, plus 1; 0 if the way is free."),
    u16("tag", "Upper half of the hash of the key."),
    u8("used", "Set by readers, cleared by the writer."),
    bytes("spare", 1, "Fills the word."),
  ],
});

export const forwardEntry = struct({
  name: "ForwardEntry",
  doc: "The name in lower case and the data follow, filled up to a multiple of 4.",
  fields: [
    u32("hash", "Of the key: question, variant and name."),
    u32("question", "Type in the upper half, class in the lower."),
    u32("variant", "forwardFlags, plus 256 times the labels of the apex of the zone."),
    ms("storedMs", "As PacketSlot.nowMs."),
    u32("ttlSecs", "How long it is fresh."),
    u16("dataSize", "Octets."),
    u8("nameSize", "Octets, root label included."),
    bytes("spare", 1, "Fills the word."),
  ],
});

export const forwardRule = struct({
  name: "ForwardRule",
  doc: "Clients that may ask for a forwarded zone without a key.",
  fields: [
    bytes("address", 16, "The first 4 octets if IPv4."),
    u8("family", "4 or 6; 0 for both."),
    u8("bits", "Length of the prefix."),
    u8("tls", "1: only over TLS."),
    bytes("spare", 1, "Fills the word."),
  ],
});

export const forwardStructs = [forwardRing, forwardWay, forwardEntry, forwardRule] as const;
