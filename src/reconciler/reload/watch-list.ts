// SPDX-License-Identifier: Apache-2.0
/** Keeps the watcher's list of files up to date: those of the configuration, and all that jobs read. */

import { resolve } from "node:path";
import { sameValue } from "../../base/common/same-value.ts";
import type { LastGood } from "../../runtime/threads/messages.ts";
import { diffZones } from "../../steering/resource/changes.ts";
import { hasOwnFile } from "../../steering/resource/roles.ts";
import { isSavedZonePath } from "../../steering/resource/saved-path.ts";
import type { Zone } from "../../steering/resource/types.ts";
import type { FileStamp } from "../compile/stamps.ts";
import type { Loop } from "../jobs/loop.ts";
import type { Configuration } from "./configuration.ts";
import type { Watcher } from "./watch.ts";
import { AWAITED } from "./watch-state.ts";

/** Jobs report what they have read one by one; the watcher gets it in batches. */
const BATCH_MS = 100;
/** Dropping unused files takes a pass over all zones, so it waits until there may be one per 20 zones. */
const UNUSED_SHARE_MAX = 1 / 20;

export interface WatchListOptions {
  readonly configFile: string;
  /** If false, files are checked only on request. */
  readonly active: boolean;
  readonly configuration: () => Configuration;
  readonly loop: () => Loop;
}

export class WatchList {
  readonly #options: WatchListOptions;
  readonly #watcher: Watcher;
  #configuration: LastGood | null = null;
  #batch: FileStamp[] = [];
  #batchTimer: NodeJS.Timeout | null = null;
  #maybeUnusedCount = 0;

  constructor(options: WatchListOptions, watcher: Watcher) {
    this.#options = options;
    this.#watcher = watcher;
  }

  /** Call it after a configuration has come into force. */
  configured(): void {
    const { loaded } = this.#options.configuration().state;
    const before = this.#configuration;
    if (
      before === null ||
      !sameValue([before.files, before.folders], [loaded.files, loaded.folders])
    ) {
      this.#replaceAll();
      return;
    }

    // Only zones have changed. Removed ones need nothing: `read` is called when they leave the table.
    const { zones } = this.#options.loop().filesRead;
    const { put } = diffZones(before.state, loaded.state);
    const withNewFile = put.filter(({ apex, file }) => zones.get(apex)?.[0]?.file !== file);
    this.#watcher.addFiles(listAwaitedFiles(withNewFile));
    this.#configuration = loaded;
  }

  /** A job has read `files`. The previous job of that zone or map had read `before`. */
  read(files: readonly FileStamp[], before: readonly FileStamp[]): void {
    this.#batch.push(...files.filter(isWatched));
    // Files that it no longer reads are only counted, because another zone or map may still read them.
    if (before.length > 0) this.#maybeUnusedCount += countGone(before, files);
    this.#batchTimer ??= setTimeout(() => this.flush(), BATCH_MS);
  }

  /** Passes the waiting batch to the watcher. */
  flush(): void {
    if (this.#batchTimer === null) return;
    clearTimeout(this.#batchTimer);
    this.#batchTimer = null;

    const unusedMax = UNUSED_SHARE_MAX * this.#options.loop().core.zones.size;
    if (this.#maybeUnusedCount > unusedMax) this.#replaceAll();
    else this.#watcher.addFiles(this.#batch);
    this.#batch = [];
  }

  close(): void {
    if (this.#batchTimer !== null) clearTimeout(this.#batchTimer);
  }

  #replaceAll(): void {
    const { active, configFile, configuration, loop } = this.#options;
    const { loaded, readAt } = configuration().state;
    const isFirst = this.#configuration === null;
    // `files` has the configuration file, its zone folders, databases, certificates and secrets.
    const pathsBefore = new Set(this.#configuration?.files);
    this.#configuration = loaded;
    this.#maybeUnusedCount = 0;

    // Passing the files of zone folders as one list saves an object for each, but makes them all AWAITED.
    // After the first call, that would discard their known stamps. And an edit of an AWAITED file
    // shows only by an event of the operating system, which a watcher gets only if it is `active`.
    const members = isFirst && active ? loaded.zoneFiles : undefined;
    const { zones } = loaded.state;
    const otherZones = members ? zones.filter((zone) => !zone.isFromFolder) : zones;

    const { filesRead } = loop();
    // Passing "" has the watcher read the stamp now. With AWAITED it waits for that of the zone's job.
    const configurationFiles = loaded.files.map((file) => ({ file, stamp: "" }));
    const list = [...configurationFiles, ...listAwaitedFiles(otherZones)];
    for (const files of filesRead.zones.all()) list.push(...files.filter(isWatched));
    for (const files of filesRead.maps.all()) list.push(...files);
    this.#watcher.setFiles(list, loaded.folders, members);

    // Paths that were not watched so far may have changed since the configuration was read.
    const added = [resolve(configFile), ...loaded.folders].filter((path) => !pathsBefore.has(path));
    this.#watcher.recheck(added, readAt);
  }
}

/** The files of secondaries are not watched, here or below: the transfer thread announces them itself. */
const isWatched = ({ file }: FileStamp): boolean => !isSavedZonePath(file);

function listAwaitedFiles(zones: readonly Zone[]): readonly FileStamp[] {
  return zones.filter(hasOwnFile).map(({ file }) => ({ file, stamp: AWAITED }));
}

function countGone(before: readonly FileStamp[], files: readonly FileStamp[]): number {
  const names = new Set(files.map(({ file }) => file));
  return before.filter(({ file }) => !names.has(file)).length;
}
