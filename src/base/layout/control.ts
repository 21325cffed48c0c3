// SPDX-License-Identifier: Apache-2.0
/**
 * The binary layout of the control block, the shared memory through which a new table is published.
 * It holds the current root, and for each reader thread the epoch (publication count) that it uses.
 * P1 to P5 are invariants of src/serving/table/publish.ts.
 */
import { bytes, ref, struct, u32 } from "./schema.ts";

export const readerStates = { ABSENT: 0, STARTING: 1, SERVING: 2, STOPPED: 3 } as const;

export const controlBlock = struct({
  name: "ControlBlock",
  doc: "WORKERS_MAX Readers follow.",
  fields: [
    u32("epoch", "Count of publications, as a word that wraps (P5). Stored after `root` (P1)."),
    ref("root", "Absolute ref of the Directory in force; null before the first publication."),
    u32("stop", "Not zero: readers finish and leave."),
    u32(
      "staleSinceSecs",
      "UNIX time of the data when it comes from the saved table; 0 when it is live.",
    ),
    u32("era", "High bits of the count of publications (P5)."),
    bytes("spare", 44, "Fills the cache line: the readers' words begin on the next."),
  ],
});

export const reader = struct({
  name: "Reader",
  doc: "One reader's words, on a cache line of its own.",
  fields: [
    u32("observed", "Epoch that the reader is in; EPOCH_MAX while it sleeps or is absent (P2)."),
    u32("state", "readerStates."),
    u32("turns", "Turns of its loop, for the supervisor."),
    bytes("spare", 52, "Fills the cache line."),
  ],
});

export const controlStructs = [controlBlock, reader] as const;
