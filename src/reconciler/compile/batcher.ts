// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which zones share a job, and in which thread it runs. A job and its message cost more than compiling a hundred
 * records, so small zones never travel alone:
 *
 *   pack    up to 1,024 ordinary zones, compiled into one buffer (pack-runs.ts)
 *   batch   up to 64 zones of any kind, each with a result and a deadline of its own (batch-runs.ts)
 *
 * Example: a reload brings 3,000 zones. The 2,990 ordinary ones form three packs. The ten with steered names form a
 * batch, and so do the two that turn out to have an error.
 *
 * Invariant
 *   errors-go-alone   A zone that a pack declines goes into a batch, so only batches report errors or compile slow zones.
 */

import { listSetbacks } from "../../base/system/budget/setbacks.ts";
import { hasOwnFile, isPrimary } from "../../steering/resource/roles.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { type BatchState, type JobOptions, runBatchHere, runBatchInPool } from "./batch-runs.ts";
import {
  type Batch,
  type Build,
  groupIntoBatches,
  measureInput,
  PACK_ZONES_MAX,
  PACK_ZONES_MIN,
  URGENT_ZONES_MAX,
  type ZoneToCompile,
} from "./batches.ts";
import { type PackOptions, reportPackedZones, runPackHere, runPackInPool } from "./pack-runs.ts";
import { createEmptyPack, type PackedZones } from "./pack-zones.ts";
import { THREADS } from "./pool.ts";

export interface BuildOptions extends JobOptions, PackOptions {
  /** Whether the zone's job needs only the store and the table's size, as all zones of a pack do. */
  isCommon(zone: Zone): boolean;
}

/** Takes the result for the zones from index `first` on. After it returns false, the other packs are left empty. */
export type OnPack = (zones: readonly Zone[], packed: PackedZones, first: number) => boolean;

/**
 * More threads are started only if the zones have GROW_OCTETS_MIN octets in total, and GROW_ZONE_OCTETS on average.
 * A zone of that size takes twice as long to compile as an empty one.
 */
const GROW_OCTETS_MIN = 8 * 1024 * 1024;
const GROW_ZONE_OCTETS = 4 * 1024;

/** Received zones come one by one. While the pool is busy, those of up to this size wait GATHER_MS for others. */
const GATHERED_SIZE_MAX = 16 * 1024;
const GATHER_MS = 50;

export class Batcher {
  readonly #state: BatchState;
  readonly #gathered: Build[] = [];

  constructor(state: BatchState) {
    this.#state = state;
  }

  /** Each build gets one result, perhaps before this returns. */
  build(builds: readonly Build[], options: BuildOptions): void {
    // A `backlog` means that these builds are one part of a very large set.
    const isMany = options.backlog > 0 || builds.length >= PACK_ZONES_MIN;
    const chooseWay = ({ zone }: Build) => {
      if (this.#mayGather(zone)) return "gathered";
      if (!isPackable(zone, options)) return "batched";
      if (isMany) return "packedInPool";
      return mayPackHere(zone, options) ? "packedHere" : "batched";
    };
    const { gathered, packedInPool, packedHere, batched = [] } = Object.groupBy(builds, chooseWay);

    if (gathered) this.#gather(gathered, options);
    if (packedInPool) this.#buildInPacks(packedInPool, options);
    const declined = packedHere ? runPackHere(packedHere, options) : [];
    this.#buildInBatches([...declined, ...batched], options);
  }

  /** Compiles packable zones in the pool. A pack whose job has failed comes back empty. */
  pack(zones: readonly Zone[], options: PackOptions, onPack: OnPack): void {
    let next = 0;
    let isWanted = true;
    const runPacks = async (): Promise<void> => {
      while (next < zones.length) {
        const first = next;
        next += PACK_ZONES_MAX;
        const pack = zones.slice(first, next);
        const packed = isWanted ? await runPackInPool(this.#state, pack, options) : null;
        if (this.#state.isClosed) return;
        if (!onPack(pack, packed ?? createEmptyPack(pack.length), first)) isWanted = false;
      }
    };
    // One more pack than threads, so that no thread waits while this one takes a result.
    for (let i = 0; i <= THREADS; i += 1) void runPacks();
  }

  #buildInPacks(builds: readonly Build[], options: BuildOptions): void {
    const zones = builds.map(({ zone }) => zone);
    this.pack(zones, options, ({ length }, packed, first) => {
      const declined = reportPackedZones(builds.slice(first, first + length), packed);
      this.#buildInBatches(declined, options);
      return true;
    });
  }

  #mayGather(zone: ZoneToCompile): boolean {
    const isReceived = zone.check !== undefined;
    if (!isReceived || measureInput(zone) > GATHERED_SIZE_MAX) return false;
    return this.#gathered.length > 0 || this.#state.pools.isBusy();
  }

  #gather(builds: readonly Build[], options: BuildOptions): void {
    const send = (): void => {
      const isUrgent = this.#gathered.length <= URGENT_ZONES_MAX;
      this.#buildInBatches(this.#gathered.splice(0), { ...options, isUrgent });
    };
    if (this.#gathered.length === 0) setTimeout(send, GATHER_MS);
    this.#gathered.push(...builds);
  }

  #buildInBatches(builds: readonly Build[], options: BuildOptions): void {
    const { pools, isClosed } = this.#state;
    if (isClosed || builds.length === 0) return;

    // A zone whose last build ended its thread goes alone, so that another failure is blamed on the right zone.
    const suspects = new Set(listSetbacks().map(({ subject }) => subject));
    const { usual = [], alone = [] } = Object.groupBy(builds, ({ zone }) =>
      suspects.has(zone.apex) ? "alone" : "usual",
    );
    for (const batch of alone.flatMap((build) => [...groupIntoBatches([build])]))
      void this.#sendToPool(batch, options, false);

    const batches = [...groupIntoBatches(usual)];
    const size = batches.reduce((sum, batch) => sum + batch.size, 0);
    const needsMoreThreads = size >= Math.max(GROW_OCTETS_MIN, GROW_ZONE_OCTETS * builds.length);
    for (const batch of batches) {
      // Compiling here is quicker than starting a thread for one batch, or than waiting behind a long job.
      const isQuickerHere =
        (batches.length === 1 && !pools.hasThreads()) || (options.isUrgent && pools.isOccupied());
      const left = isQuickerHere ? runBatchHere(batch, options) : batch.builds;
      if (left.length > 0)
        void this.#sendToPool({ ...batch, builds: left }, options, needsMoreThreads);
    }
  }

  async #sendToPool(batch: Batch, options: BuildOptions, needsMoreThreads: boolean): Promise<void> {
    const notBegun = await runBatchInPool(this.#state, batch, options, needsMoreThreads);
    this.#buildInBatches(notBegun, options);
  }
}

/** A pack takes only primaries without steered names, ALIAS records or settings of their own. */
export function isPackable(zone: ZoneToCompile, { isCommon }: BuildOptions): boolean {
  const isSimple = isPrimary(zone) && zone.steered.length === 0 && !zone.aliases && !zone.check;
  return isSimple && isCommon(zone);
}

/** The addon compiles the few zones of a small change in less time than it takes to wake another thread. */
function mayPackHere(zone: Zone, { isUrgent, ownSizeMax }: BuildOptions): boolean {
  // A pack computes no basis, so a zone that takes updates would be read again for the first of them.
  const isStatic = hasOwnFile(zone) && zone.transfer.allowUpdate.length === 0;
  return isUrgent && ownSizeMax > 0 && isStatic;
}
