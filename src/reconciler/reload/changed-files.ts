// SPDX-License-Identifier: Apache-2.0
/**
 * Handles the changes that the watcher (watch.ts) reports. A changed configuration, or a file added
 * to or removed from a zone folder, causes a reload. A changed certificate or secret is read again.
 * Any other file becomes a `files-changed` event for the zones and maps that have read it.
 *
 * Invariant
 *   revision-is-whole  The zone files of a revision wait for its configuration. A secondary would otherwise get the
 *       new serial with the old addresses of steered names, and keep those.
 */

import { existsSync, lstatSync } from "node:fs";
import { dirname, join, resolve, sep } from "node:path";
import type { Fault } from "../../base/common/faults.ts";
import { isTransient, TRANSIENT_RETRY_MS } from "../../base/common/reason.ts";
import { findRow } from "../../base/common/sorted-list.ts";
import { readRegular } from "../../base/system/file.ts";
import { listCredentialFiles } from "../../state/config/credential-files.ts";
import { listMapFiles } from "../../state/config/load.ts";
import { SHARED_FOLDER, SHARED_INCOMPLETE, SHARED_LOADED } from "../../state/revision/revision.ts";
import type { ZoneColumns } from "../compile/stamp-rows.ts";
import { type Configuration, reloadAfterShortage } from "./configuration.ts";
import type { Members } from "./folder-events.ts";
import { findChangedMembers, hasLargeFolders } from "./large-folders.ts";
import { createWatcher, type Watcher } from "./watch.ts";
import { WatchList, type WatchListOptions } from "./watch-list.ts";

/** No operator has confirmed the reloads that a changed file causes, so they may not remove most zones. */
const UNCONFIRMED = false;
const REVISION_DIGITS_MAX = 12;

export interface ChangedFiles extends Pick<WatchList, "configured" | "read"> {
  /** Checks all files now, also those that jobs have only just reported. */
  check(): void;
  isChecking(): boolean;
  /** Like `read`, for many zones that were read at the start, with their stamps in arrays. */
  readColumns(columns: ZoneColumns): void;
  close(): void;
}

export interface ChangedFilesOptions extends WatchListOptions {
  /** Where received zones are kept. */
  readonly savedZonesFolder: string;
  readonly now: () => number;
}

export function createChangedFiles(options: ChangedFilesOptions): ChangedFiles {
  const backgroundReload = createBackgroundReload(options);
  /** Changed files of a revision that is not loaded yet. The next `check` handles them. */
  const postponed = new Set<string>();
  let isInsideCheckCall = false;

  const onChange = (files: readonly string[], members: Members): void => {
    // The result of `check` is never postponed. With very many files it arrives after the call.
    const isRequested = isInsideCheckCall || watcher.isChecking();
    const toPostpone = isRequested ? [] : listFilesOfNextRevision(options, files);
    for (const file of toPostpone) postponed.add(file);
    const due = toPostpone.length === 0 ? files : files.filter((file) => !postponed.has(file));
    if (due.length > 0) handleChangedFiles(options, backgroundReload, due, members);
  };
  const handlePostponed = (): void => {
    // A changed zone folder would only cause another reload.
    for (const folder of options.configuration().state.loaded.folders) postponed.delete(folder);
    if (postponed.size > 0) handleChangedFiles(options, backgroundReload, [...postponed], null);
    postponed.clear();
  };

  const watcher: Watcher = createWatcher(onChange, options.active, (path) =>
    isReceived(options, path),
  );
  const watchList = new WatchList(options, watcher);
  const retry = setInterval(
    () => retryTransient(options.configuration()),
    TRANSIENT_RETRY_MS,
  ).unref();

  return {
    check() {
      watchList.flush();
      handlePostponed();
      isInsideCheckCall = true;
      watcher.check();
      isInsideCheckCall = false;
    },
    isChecking: watcher.isChecking,
    configured: () => watchList.configured(),
    read: (files, before) => watchList.read(files, before),
    readColumns: watcher.addColumns,
    close() {
      watchList.close();
      clearInterval(retry);
      backgroundReload.close();
      watcher.close();
    },
  };
}

function handleChangedFiles(
  options: ChangedFilesOptions,
  backgroundReload: ReturnType<typeof createBackgroundReload>,
  files: readonly string[],
  members: Members,
): void {
  const { state, reload, refresh } = options.configuration();
  const loop = options.loop();
  const changed = new Set(files);
  const { folders } = state.loaded;
  const hasChanged = (path: string): boolean => changed.has(path);

  const mayHaveOtherZones = folders.some(hasChanged) && !keepsMembers(state, members);
  const needsReload = hasChanged(resolve(options.configFile)) || mayHaveOtherZones;
  let isReloaded = false;
  if (needsReload && members === null && hasLargeFolders(state.loaded)) {
    // The changed members are unknown, and listing large folders here would block the thread.
    void backgroundReload.request();
  } else if (needsReload) {
    isReloaded = reload(UNCONFIRMED, members);
    if (!isReloaded) void reloadAfterShortage({ state, reload }, UNCONFIRMED);
  }

  // Without a successful reload, the configuration in force still needs its renewed certificates.
  if (!isReloaded && listCredentialFiles(state.loaded).some(hasChanged)) refresh();

  // `filesRead` lacks the files of a first compilation that still runs, and this change may be
  // their repair. So zones and maps are also found by the files that their configuration names.
  const compilingZones = loop.core.zones.compiling
    .values()
    .filter(({ zone }) => changed.has(zone.file))
    .map(({ zone }) => zone.apex);
  const configuredMaps = loop.core.desired.maps
    .filter((map) => listMapFiles(map).some(hasChanged))
    .map(({ id }) => id);

  const zones = [...new Set([...compilingZones, ...loop.filesRead.zones.readersOf(changed)])];
  const maps = [...new Set([...configuredMaps, ...loop.filesRead.maps.readersOf(changed)])];
  if (zones.length + maps.length > 0) {
    loop.feed({ kind: "files-changed", now: options.now(), zones, maps });
  }
}

/**
 * Selects the files of a revision that is not loaded yet (revision-is-whole). Example: revision 8 is being written while
 * 7 is loaded, so its zone files wait. The cluster then requests a reload, whose `check` releases them.
 */
function listFilesOfNextRevision(
  { configuration }: ChangedFilesOptions,
  files: readonly string[],
): readonly string[] {
  const { loaded, isRefused } = configuration().state;
  const { stateFolder } = loaded.node;
  const folder = join(stateFolder, SHARED_FOLDER);
  const shared = files.filter((file) => file === folder || file.startsWith(folder + sep));
  if (loaded.revision === undefined || shared.length === 0) return [];
  // This marker exists while the files of a revision are being written.
  if (existsSync(join(stateFolder, SHARED_INCOMPLETE))) return shared;

  const isAhead = readWrittenRevision(stateFolder) > loaded.revision;
  // After a refused reload these files do not wait, because their revision may never be loaded.
  return isAhead && !isRefused ? shared : [];
}

/** The number with which the list of a revision's files begins; 0 if that list cannot be read. */
function readWrittenRevision(stateFolder: string): number {
  const list = readRegular(join(stateFolder, SHARED_LOADED));
  if (typeof list === "string") return 0;
  return Number.parseInt(String.fromCharCode(...list.subarray(0, REVISION_DIGITS_MAX)), 10);
}

/**
 * Whether the transfer thread writes this path, so that the watcher can ignore its events unless
 * the file is watched. If the state folder is also the folder of the configuration, its subfolder
 * `zones` may be a zone folder of the operator, which does not count.
 */
function isReceived(
  { savedZonesFolder, configuration }: ChangedFilesOptions,
  path: string,
): boolean {
  if (!path.startsWith(savedZonesFolder + sep)) return false;
  return !configuration().state.loaded.folders.includes(dirname(path));
}

/**
 * Creates a reload that first lists the large zone folders in the background, to find their changed
 * members. All requests that come during one listing cause just one more.
 */
function createBackgroundReload({ configuration }: ChangedFilesOptions) {
  let isRunning = false;
  let isWanted = false;
  let isClosed = false;

  return {
    async request(): Promise<void> {
      isWanted = true;
      if (isRunning) return;

      isRunning = true;
      while (isWanted && !isClosed) {
        isWanted = false;
        const members = await findChangedMembers(configuration().state.loaded);
        if (!isClosed) configuration().reload(UNCONFIRMED, members);
      }
      isRunning = false;
    },
    close(): void {
      isClosed = true;
    },
  };
}

/**
 * Repeats the reading of the configuration or of the credentials after a passing failure, such as a
 * lack of descriptors. The file does not change then, so the watcher reports nothing.
 */
function retryTransient({ state, reload, refresh }: Configuration): void {
  const hasTransient = (faults: readonly Fault[]) =>
    faults.some(({ detail }) => isTransient(detail));
  if (state.isRefused && hasTransient(state.faults)) reload(UNCONFIRMED);
  else if (hasTransient(state.credentialFaults)) refresh();
}

/**
 * Whether the zone folders still have the files of the configuration in force. That is so if a known
 * file was replaced, also by way of a temporary one in the same folder.
 */
function keepsMembers(
  { loaded, isRefused, isHeld }: Configuration["state"],
  members: Members,
): boolean {
  const { zoneFiles } = loaded;
  // If the last reading is not in force, the folders may differ from `zoneFiles` in more than `members`.
  if (members === null || zoneFiles === undefined || isRefused || isHeld) return false;

  try {
    return [...members].every((path) => {
      const stats = lstatSync(path, { throwIfNoEntry: false });
      const wasMember = findRow(zoneFiles, path, (file) => file) !== undefined;
      return wasMember ? stats?.isDirectory() === false : stats === undefined;
    });
  } catch {
    // The reload reports that the folder cannot be read.
    return false;
  }
}
