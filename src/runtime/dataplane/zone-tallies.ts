// SPDX-License-Identifier: Apache-2.0
/**
 * Counts answers by zone. Each reader has ZONE_TALLIES_MAX words for this, and the header of a zone
 * names its word. Zones get their words in the order in which they are loaded. When no word is
 * left, further zones share the first one. So a server with a million zones has no more series than
 * one with a thousand.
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
import type { TallySource } from "../../serving/table/patch.ts";
import { allHeaders, type TableImage } from "../../serving/table/table-image.ts";
import { counterBlock, countReaders, type SharedMemory } from "./memory.ts";

export interface ZoneTallies {
  readonly shared: SharedMemory;
  /** Apexes by their word. */
  readonly zones: Map<number, Uint8Array>;
  readonly free: number[];
  leaving: { readonly tally: number; readonly epoch: Epoch }[];
}

/** Those that the zones of a table have already. */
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

/** What one change of the table takes and gives up; one of the two functions is called at its end. */
export interface TallyChange extends TallySource {
  /** The change is in force since `epoch`. */
  keep(epoch: Epoch): void;
  /** The change was refused. */
  undo(): void;
}

export function changeTallies(all: ZoneTallies): TallyChange {
  const taken = new Map<number, Uint8Array>();
  const left: number[] = [];
  return {
    take(apex) {
      const tally = all.free.pop() ?? 0;
      if (tally !== 0) taken.set(tally, apex.slice());
      return tally;
    },
    leave: (tally) => void left.push(tally),
    keep(epoch) {
      for (const tally of left) {
        all.zones.delete(tally);
        all.leaving.push({ tally, epoch });
      }
      for (const [tally, apex] of taken) if (!left.includes(tally)) all.zones.set(tally, apex);
    },
    undo: () => void all.free.push(...taken.keys()),
  };
}

/** Empties the words that no reader adds to any more (Z1). */
export function reclaimZoneTallies(all: ZoneTallies, observed: Epoch): void {
  if (all.leaving.length === 0) return;
  const gone = all.leaving.filter(({ epoch }) => epoch <= observed);
  all.leaving = all.leaving.filter(({ epoch }) => epoch > observed);
  for (const { tally } of gone) {
    for (let reader = 0; reader < countReaders(all.shared); reader += 1) {
      const words = counterBlock(all.shared, reader);
      // Pages that were never written stay so.
      if (words[COUNTER_BLOCK_WORDS + tally] !== 0) words[COUNTER_BLOCK_WORDS + tally] = 0;
    }
    all.free.push(tally);
  }
}

/** Answers since the start, or since the zone was added. */
export interface ZoneAnswers {
  readonly zones: readonly { readonly apex: Uint8Array; readonly answers: number }[];
  /** Of all zones without a word of their own. */
  readonly others: number;
}

/** `readers`: how many there are. */
export function answersByZone({ shared, zones }: ZoneTallies, readers: number): ZoneAnswers {
  const blocks = Array.from({ length: readers }, (_, reader) => counterBlock(shared, reader));
  const countOf = (tally: number): number =>
    blocks.reduce((sum, words) => sum + words[COUNTER_BLOCK_WORDS + tally]!, 0);
  return {
    zones: [...zones].map(([tally, apex]) => ({ apex, answers: countOf(tally) })),
    others: countOf(0),
  };
}
