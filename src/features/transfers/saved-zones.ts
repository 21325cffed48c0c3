// SPDX-License-Identifier: Apache-2.0
/**
 * Saves the versions and timers of secondary zones (src/state/store/saved-zones.ts) in batches. A
 * batch is one transaction and one report to the control thread. Data that cannot be written, as
 * on a full or read-only disk, stays in memory and is written later.
 *
 * Invariants
 *   K1  Nothing here throws. A failed write is a warning, once for each zone until it is saved.
 *   K2  A version is reported when it is on disk, or else together with its records.
 *   K3  The differences of a zone take at most half the size of the version before them. So a start
 *       reads little more than the zone, and each octet of a change causes at most two more in rewrites.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { reasonOf } from "../../base/common/reason.ts";
import { FILE_SIZE_MAX } from "../../base/system/file.ts";
import { collectIfLarge } from "../../base/system/garbage.ts";
import { PackBuilder } from "../../reconciler/compile/secondary-zone.ts";
import type { WantedZone } from "../../runtime/dataplane/transfer-wanted.ts";
import type { TransferContext } from "../../runtime/threads/transfer/context.ts";
import {
  appendSavedDifference,
  findSavedZone,
  formatStamp,
  listExpiredZones,
  listZonesWithLoosePieces,
  PIECE_SIZE,
  removeLoosePieces,
  removeSavedZones,
  type SavedSize,
  type SavedZone,
  writePiecesAhead,
  writeSavedZones,
  type ZoneTimers,
  type ZoneVersion,
  type ZoneWrite,
} from "../../state/store/saved-zones.ts";
import { closeSavedZones } from "../../state/store/saved-zones-file.ts";

/** A smaller zone gets no differences, since it is rewritten and compiled within milliseconds. */
export const APPENDABLE_SIZE_MIN = 64 * 1024;
const DIFFERENCES_SHARE_MAX = 1 / 2;

/** How long timers, and versions that others will follow, wait for their batch. */
const BATCH_MS = 250;
/** A transaction of this size keeps the thread from other work for some milliseconds. */
const BATCH_SIZE_MAX = 16 * PIECE_SIZE;
const BATCH_ZONES_MAX = 4096;

/** The pause between a failed write and the next attempt. */
const RETRY_MS = 5000;
/**
 * An attempt ends after this many failures. One batch may be too large for the disk, but several
 * failures point to the disk itself.
 */
const FAILURES_MAX = 3;
/** How long one attempt may keep the thread from other work. */
const WORK_MS_MAX = 100;

/** Until then the copy of a zone that has left the configuration may be its only one. */
const PURGE_AFTER_EXPIRY_MS = 90 * 86_400_000;

type ZoneLocation = Pick<WantedZone, "apex" | "file">;

interface Write extends ZoneWrite {
  readonly apex: string;
}

export interface SavedZonesOwner extends Pick<TransferContext, "log" | "report"> {
  /** Whether more versions will arrive soon. */
  expectsMore(): boolean;
  /** The file lacks the version of this zone, as after its damage. */
  onLost(apex: string): void;
}

export class SavedZones {
  /** The small versions that were compiled since the last report, which takes them along. */
  readonly pack = new PackBuilder();
  readonly #owner: SavedZonesOwner;
  /** By apex: the writes of the next batch, and those that have failed. No zone is in both. */
  readonly #waiting = new Map<string, Write>();
  readonly #failed = new Map<string, Write>();
  /** By file: the zones that take differences, as this thread has left them. */
  readonly #appendable = new Map<string, SavedSize>();
  #waitingSize = 0;
  #timer: NodeJS.Timeout | null = null;
  #immediate: NodeJS.Immediate | null = null;
  #retryAt = 0;
  #hasWarnedOfReading = false;

  constructor(owner: SavedZonesOwner) {
    this.#owner = owner;
  }

  /** Reads the saved timers of a zone. Returns null if it has no version. */
  read(file: string): ZoneTimers | null {
    let saved: SavedZone | null = null;
    try {
      saved = findSavedZone(file);
    } catch (error) {
      const text = "the saved zones cannot be read, so they are transferred again";
      if (!this.#hasWarnedOfReading) this.#owner.log.warn({ reason: reasonOf(error) }, text);
      this.#hasWarnedOfReading = true;
    }
    this.#noteSize(file, saved);
    if (saved === null) return null;

    // Timers of a clock that was ahead are moved back, so that they count from now.
    const { confirmedAt, expiresAt } = saved.timers;
    const aheadMs = Math.max(0, confirmedAt - Date.now());
    return { ...saved.timers, confirmedAt: confirmedAt - aheadMs, expiresAt: expiresAt - aheadMs };
  }

  /** Saves the timers, and a new version if there is one. */
  save({ apex, file }: ZoneLocation, timers: ZoneTimers, version?: ZoneVersion): void {
    const writes = this.#failed.has(apex) ? this.#failed : this.#waiting;
    writes.set(apex, { apex, file, timers, version: version ?? writes.get(apex)?.version ?? null });
    this.#timer ??= setTimeout(() => this.flush(), BATCH_MS);
    if (version === undefined) return;

    this.#appendable.delete(file);
    // An earlier write has failed, so this one is left to `retry` (K1).
    if (writes === this.#failed) return void this.reportUnsaved(apex);

    this.#waitingSize += version.wire.length;
    const isFull = Math.max(this.#waitingSize, this.pack.size) >= BATCH_SIZE_MAX;
    const mayWait = this.#owner.expectsMore() && !isFull;
    if (!mayWait) this.#immediate ??= setImmediate(() => this.flush());
  }

  /** Writes all that waits for its batch. */
  flush(): void {
    clearTimeout(this.#timer ?? undefined);
    clearImmediate(this.#immediate ?? undefined);
    [this.#timer, this.#immediate, this.#waitingSize] = [null, null, 0];

    while (this.#waiting.size > 0) {
      const batch = takeBatch(this.#waiting);
      const reason = this.#write(batch);
      if (reason === null) continue;

      for (const { apex } of batch) {
        this.#owner.log.warn(
          { zone: apex, reason },
          "the zone cannot be saved; it is kept in memory",
        );
        this.reportUnsaved(apex);
      }
    }
  }

  /** Flushes if a version of this zone waits, so that it has been reported afterwards. */
  flushZone(apex: string): void {
    if (this.#waiting.get(apex)?.version) this.flush();
  }

  /** Retries the failed writes; call it periodically. */
  retry(): void {
    const began = performance.now();
    if (began < this.#retryAt) return;

    let failures = 0;
    for (let left = this.#failed.size; left > 0; ) {
      const batch = takeBatch(this.#failed);
      left -= batch.length;
      if (this.#write(batch) !== null) failures += 1;
      else
        for (const { apex } of batch)
          this.#owner.log.info({ zone: apex }, "the zone is saved again");
      if (failures === FAILURES_MAX || performance.now() - began > WORK_MS_MAX) break;
    }
    if (failures > 0) this.#retryAt = began + RETRY_MS;
  }

  /** Returns the reason for a failure, or null. */
  #write(batch: readonly Write[]): string | null {
    const pack = this.pack.take(batch.flatMap(({ version }) => version ?? []));
    let lost: readonly Write[];
    try {
      lost = writeSavedZones(batch);
    } catch (error) {
      // They go to the end of the map, so that the next attempt begins with other zones.
      for (const write of batch) this.#failed.set(write.apex, write);
      return reasonOf(error);
    }

    const apexes: string[] = [];
    for (const { apex, file, version } of batch) {
      if (version === null) continue;
      const size = version.wire.length;
      this.#noteSize(file, { id: version.id, size, baseSize: size });
      collectIfLarge(size);
      apexes.push(apex);
    }
    if (apexes.length > 0) this.#owner.report({ kind: "zones-saved", apexes, pack });
    for (const { apex } of lost) queueMicrotask(() => this.#owner.onLost(apex));
    return null;
  }

  #noteSize(file: string, saved: SavedSize | null): void {
    if (saved === null || saved.baseSize < APPENDABLE_SIZE_MIN) this.#appendable.delete(file);
    else this.#appendable.set(file, saved);
  }

  /**
   * Writes most of a large version while it is checked, and leaves the thread to other work in
   * between. The pieces are removed again unless `isKept` then resolves with true.
   */
  async writeAhead(
    file: string,
    version: ZoneVersion,
    isKept: () => Promise<boolean>,
  ): Promise<void> {
    if (version.wire.length <= PIECE_SIZE) return;
    try {
      // A server that was killed during a check has left its pieces.
      removeLoosePieces(file);
      while (writePiecesAhead(file, version, BATCH_SIZE_MAX / PIECE_SIZE)) await nextTurn();
      if (!(await isKept())) removeLoosePieces(file);
    } catch {
      // Saving the version reports the failure.
    }
  }

  /** Whether differences can be appended to a zone, as far as is known without trying. */
  takesDifferences(file: string): boolean {
    return this.#appendable.has(file);
  }

  /**
   * Saves the version `serial` as a difference, at once. Returns its stamp, or null if it has to be
   * saved as a whole.
   */
  append(file: string, serial: number, wire: Uint8Array): string | null {
    const before = this.#appendable.get(file);
    if (before === undefined) return null;

    const size = before.size + wire.length;
    if (size > Math.min(FILE_SIZE_MAX, before.baseSize * (1 + DIFFERENCES_SHARE_MAX))) return null;
    try {
      if (!appendSavedDifference(file, before, { serial, wire })) return null;
    } catch {
      // Saving the whole zone reports the reason, if it fails too.
      return null;
    }
    this.#appendable.set(file, { ...before, size });
    return formatStamp(before.id, size);
  }

  /** Whether the present version of a zone is only in memory. */
  isUnsaved(apex: string): boolean {
    return Boolean((this.#failed.get(apex) ?? this.#waiting.get(apex))?.version);
  }

  /** Sends the version of a zone to the control thread, if it could not be written. */
  reportUnsaved(apex: string): void {
    const version = this.#failed.get(apex)?.version;
    if (version) this.#owner.report({ kind: "zone-unsaved", apex, version });
  }

  /** Discards the unsaved data of a zone that is no longer a secondary. */
  drop(apex: string): void {
    this.#failed.delete(apex);
  }

  /** Removes saved zones. If that fails, `read` ignores them. */
  forget(files: readonly string[]): void {
    for (const file of files) this.#appendable.delete(file);
    const reason = removeSavedZones(files);
    if (reason !== null)
      this.#owner.log.warn({ reason }, "former secondary zones cannot be removed");
  }

  /** Removes loose pieces, and the unused copies that have expired long ago; call it periodically. */
  purge(folder: string, isUsed: (file: string) => boolean): void {
    try {
      const expired = listExpiredZones(folder, Date.now() - PURGE_AFTER_EXPIRY_MS);
      this.forget(expired.filter((file) => !isUsed(file)));
      for (const file of listZonesWithLoosePieces(folder)) removeLoosePieces(file);
    } catch {
      // `read` warns of a file that cannot be read.
    }
  }

  /** Makes a last attempt to save, without waiting for the end of a pause. */
  close(): void {
    this.flush();
    this.#retryAt = 0;
    this.retry();
    closeSavedZones();
  }
}

/** Removes the first writes from the map. A large version is a batch by itself. */
function takeBatch(writes: Map<string, Write>): Write[] {
  const batch: Write[] = [];
  let size = 0;
  for (const write of writes.values()) {
    size += write.version?.wire.length ?? 0;
    if (batch.length === BATCH_ZONES_MAX || (batch.length > 0 && size > BATCH_SIZE_MAX)) break;
    batch.push(write);
    writes.delete(write.apex);
  }
  return batch;
}
