// SPDX-License-Identifier: Apache-2.0
/**
 * Counts answers by zone. Each reader (a thread that answers) has ZONE_TALLIES_MAX counter words
 * for this, and the header of a zone stores the number of its word, its tally. Zones get their
 * words in the order in which they are loaded. When none is left, further zones share the first
 * one. So a server with a million zones has no more metric series than one with a thousand.
 *
 * Invariant
 *   Z1  When a zone gives up a word, the word is cleared and given to another zone only after every
 *       reader has left the table that named it.
 */
import type { Epoch } from "../../base/common/units.ts";
import { COUNTER_BLOCK_WORDS } from "../../base/layout/gen/counters.ts";
import { SEGMENT_SIZE, ZONE_TALLY } from "../../base/layout/gen/table.ts";
import { ZONE_TALLIES_MAX } from "../../base/layout/limits.ts";
import { apexAt } from "../../serving/table/find-zone.ts";
import type { TallySource } from "../../serving/table/patch-draft.ts";
import { allHeaders, type TableImage } from "../../serving/table/table-image.ts";
import { counterBlock, countReaders, type SharedMemory } from "./memory.ts";

export interface ZoneTallies {
  readonly shared: SharedMemory;
  /** Apexes by their word. */
  readonly zones: Map<number, Uint8Array>;
  readonly free: number[];
  /** Words of removed zones that readers may still write to, each with the epoch of the removal. */
  leaving: { readonly tally: number; readonly epoch: Epoch }[];
}

/** Starts from the words that the zones of `image` already have. */
export function createZoneTallies(shared: SharedMemory, image: TableImage): ZoneTallies {
  const { views } = image;
  const zones = new Map<number, Uint8Array>();
  for (const zone of allHeaders(image)) {
    const tally = views.u16[(zone + SEGMENT_SIZE + ZONE_TALLY) >> 1]!;
    if (tally !== 0) zones.set(tally, apexAt(views, zone).slice());
  }

  const free: number[] = [];
  for (let tally = ZONE_TALLIES_MAX - 1; tally > 0; tally -= 1) {
    if (!zones.has(tally)) free.push(tally);
  }
  return { shared, zones, free, leaving: [] };
}

/**
 * The words that one change of the table takes and releases. The change ends with `keep` or `undo`.
 */
export interface TallyChange extends TallySource {
  /** The change is in force since `epoch`. */
  keep(epoch: Epoch): void;
  /** The change was refused. */
  undo(): void;
}

export function beginZoneTallyChange(tallies: ZoneTallies): TallyChange {
  const taken = new Map<number, Uint8Array>();
  const released: number[] = [];
  return {
    take(apex) {
      const tally = tallies.free.pop() ?? 0;
      if (tally !== 0) taken.set(tally, apex.slice());
      return tally;
    },
    leave: (tally) => void released.push(tally),
    keep(epoch) {
      for (const tally of released) {
        tallies.zones.delete(tally);
        tallies.leaving.push({ tally, epoch });
      }
      for (const [tally, apex] of taken)
        if (!released.includes(tally)) tallies.zones.set(tally, apex);
    },
    undo: () => void tallies.free.push(...taken.keys()),
  };
}

/** Clears and frees the words that no reader uses any more (Z1). */
export function reclaimZoneTallies(tallies: ZoneTallies, observed: Epoch): void {
  if (tallies.leaving.length === 0) return;
  const unused = tallies.leaving.filter(({ epoch }) => epoch <= observed);
  tallies.leaving = tallies.leaving.filter(({ epoch }) => epoch > observed);

  for (const { tally } of unused) {
    for (let reader = 0; reader < countReaders(tallies.shared); reader += 1) {
      const words = counterBlock(tallies.shared, reader);
      // Writing only non-zero words keeps untouched pages from taking memory.
      if (words[COUNTER_BLOCK_WORDS + tally] !== 0) words[COUNTER_BLOCK_WORDS + tally] = 0;
    }
    tallies.free.push(tally);
  }
}

/** Answers since the start, or since the zone was added. */
export interface ZoneAnswers {
  readonly zones: readonly { readonly apex: Uint8Array; readonly answers: number }[];
  /** Answers of all zones without their own word. */
  readonly others: number;
}

/** Sums the answers of each zone. `readers` is the number of readers. */
export function answersByZone({ shared, zones }: ZoneTallies, readers: number): ZoneAnswers {
  const blocks = Array.from({ length: readers }, (_, reader) => counterBlock(shared, reader));
  const sumAnswers = (tally: number): number =>
    blocks.reduce((sum, words) => sum + words[COUNTER_BLOCK_WORDS + tally]!, 0);
  return {
    zones: [...zones].map(([tally, apex]) => ({ apex, answers: sumAnswers(tally) })),
    others: sumAnswers(0),
  };
}
