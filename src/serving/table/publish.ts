// SPDX-License-Identifier: Apache-2.0
/**
 * The lock-free protocol by which a new root of the table reaches the readers, and by which the
 * control thread learns that the memory of an old one can be reused. Each publication has a number,
 * its epoch.
 *
 * It uses quiescent states and not reference counts: a reader reports once per batch which epoch it
 * is in. This costs two loads and one store for any number of segments. A sleeping reader is
 * "offline", and delays nothing.
 *
 *        control                          reader, between batches
 *        root  = new                      e        = epoch
 *        epoch = epoch + 1                observed = e
 *        …                                take root
 *        free what was retired at ≤ min(observed)
 *
 * Invariants
 *   P1  `root` is stored before `epoch`, so a reader that sees an epoch sees its root, or a later
 *       one.
 *   P2  A reader reports its epoch before it reads the root. In the other order, the control thread
 *       could find the reader offline, and rightly free the memory that the reader is about to use.
 *   P3  Segments that a publication makes unreachable are retired at its epoch. They are reused
 *       when every reader that is awake has observed at least that epoch.
 *   P4  A reader that is offline touches no table; it calls observeRoot before it reads again.
 *   P5  Epochs never wrap, but their words in the block do: after 12 days at 1,000 changes a second.
 *       Readers only copy words. This file alone turns them into epochs.
 *
 * The block is an Int32Array over CONTROL_BLOCK_SIZE + WORKERS_MAX × READER_SIZE octets.
 */
import { assert } from "../../base/common/assert.ts";
import type { Epoch, Ref } from "../../base/common/units.ts";
import * as at from "../../base/layout/gen/control.ts";
import { EPOCH_MAX, WORKERS_MAX } from "../../base/layout/limits.ts";

/** Octets of the control block with the words of all readers. */
export const CONTROL_MEMORY_SIZE = at.CONTROL_BLOCK_SIZE + WORKERS_MAX * at.READER_SIZE;

/**
 * Indices into the block, in words. The readers' parts begin at READERS, and READER is the size of
 * one. OBSERVED is the word in which reader 0 reports.
 */
const EPOCH = at.CONTROL_BLOCK_EPOCH >> 2;
const ERA = at.CONTROL_BLOCK_ERA >> 2;
const ROOT = at.CONTROL_BLOCK_ROOT >> 2;
const READERS = at.CONTROL_BLOCK_SIZE >> 2;
const READER = at.READER_SIZE >> 2;
const OBSERVED = READERS + (at.READER_OBSERVED >> 2);

/** The epoch of a reader that is not using the table, and so delays no reclamation. */
export const OFFLINE = Number.POSITIVE_INFINITY as Epoch;

const WORD_MASK = 2 ** 30 - 1;
/**
 * An epoch is stored in two parts: its "word" of 30 bits, which wraps, and the "era", epoch / 2^27,
 * which shows how often it has wrapped. An era is an eighth of the word's cycle, so an era that is
 * read a moment too early or too late still decodes correctly.
 */
const ERA_EPOCHS = 2 ** 27;
/**
 * The word first wraps at this epoch, so that the wrap is exercised by every test and not only
 * after days.
 */
const FIRST_WRAP = 4;

/** The 30-bit word that stands for an epoch in the block. */
export const encodeEpoch = (epoch: number): number => (epoch - FIRST_WRAP) & WORD_MASK;

/** Of all epochs that have this word, returns the one nearest to the start of the block's era. */
function decodeEpoch(block: Int32Array, word: number): Epoch {
  const start = block[ERA]! * ERA_EPOCHS;
  // The two shifts read the 30-bit difference as a signed number.
  const distance = ((word - encodeEpoch(start)) << 2) >> 2;
  return (start + distance) as Epoch;
}

function storeEpoch(block: Int32Array, epoch: number): void {
  block[ERA] = Math.floor(epoch / ERA_EPOCHS);
  Atomics.store(block, EPOCH, encodeEpoch(epoch));
}

/** Initializes the block: no root, and every reader offline. Call it before any reader starts. */
export function initControl(block: Int32Array, epoch = 0): void {
  assert(block.length >= CONTROL_MEMORY_SIZE >> 2, "the control block has room for all readers");
  block.fill(0);
  storeEpoch(block, epoch);
  for (let worker = 0; worker < WORKERS_MAX; worker += 1) goOffline(block, worker);
}

/**
 * Publishes `root`. Control thread only. Returns the epoch at which to retire the replaced
 * segments.
 */
export function publishRoot(block: Int32Array, root: Ref): Epoch {
  const epoch = currentEpoch(block) + 1;
  Atomics.store(block, ROOT, root);
  storeEpoch(block, epoch);
  // Ordinary readers poll. Only the reader that acts for the XDP program waits for this
  // notification (src/runtime/dataplane/xdp/reader.ts).
  Atomics.notify(block, EPOCH);
  return epoch as Epoch;
}

/** Takes the root for one batch, and announces its epoch. Reader `worker` only, between batches. */
export function observeRoot(block: Int32Array, worker: number): Ref {
  const word = Atomics.load(block, EPOCH);
  Atomics.store(block, OBSERVED + worker * READER, word);
  return Atomics.load(block, ROOT) as Ref;
}

/**
 * Announces that the reader is in `epoch`, which it read before the root that it uses. This is for
 * a reader that stays in an epoch while it looks at later publications. Reader `worker` only.
 */
export function observeEpoch(block: Int32Array, worker: number, epoch: Epoch): void {
  Atomics.store(block, OBSERVED + worker * READER, encodeEpoch(epoch));
}

/** Announces that the reader holds nothing: before it sleeps, or on its behalf when it has died (P4). */
export function goOffline(block: Int32Array, worker: number): void {
  // EPOCH_MAX marks an offline reader. It is not the word of any epoch.
  Atomics.store(block, OBSERVED + worker * READER, EPOCH_MAX);
}

/** The oldest epoch that a reader may still be in; OFFLINE if all of them sleep. Control thread. */
export function minObserved(block: Int32Array): Epoch {
  let least = OFFLINE;
  for (let worker = 0; worker < WORKERS_MAX; worker += 1) {
    const observed = observedBy(block, worker);
    if (observed < least) least = observed;
  }
  return least;
}

/** The epoch that one reader is in; OFFLINE while it is offline. */
export function observedBy(block: Int32Array, worker: number): Epoch {
  const word = Atomics.load(block, OBSERVED + worker * READER);
  return word === EPOCH_MAX ? OFFLINE : decodeEpoch(block, word);
}

/** The last publication's epoch; 0 before the first. */
export function currentEpoch(block: Int32Array): Epoch {
  return decodeEpoch(block, Atomics.load(block, EPOCH));
}

/**
 * The published root; 0 before the first publication. For the control thread and for diagnostics.
 */
export function currentRoot(block: Int32Array): Ref {
  return Atomics.load(block, ROOT) as Ref;
}
