// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which files are watched (watch.ts does the watching), and handles their changes. A change
 * of the configuration or of the members of a zone folder causes a reload. A changed certificate or secret is read
 * again. Any other file becomes a `files-changed` event for the zones and maps that have read it. A
 * "revision" is a numbered set of files that a cluster distributes. The "members" of a zone folder
 * are its zone files.
 *
 * Invariant
 *   revision-is-whole  The zone files of a revision wait for its configuration. A secondary would otherwise get the
 *       new serial with the old addresses of steered names, and keep those.
 */

import { existsSync, lstatSync } from "node:fs";
import { dirname, join, resolve, sep } from "node:path";
import type { Fault } from "../../base/common/faults.ts";
import { isTransient, TRANSIENT_RETRY_MS } from "../../base/common/reason.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { findRow } from "../../base/common/sorted-list.ts";
import { readRegular } from "../../base/system/file.ts";
import type { LastGood } from "../../runtime/threads/messages.ts";
import { listCredentialFiles } from "../../state/config/credential-files.ts";
import { listMapFiles } from "../../state/config/load.ts";
import { SHARED_FOLDER, SHARED_INCOMPLETE, SHARED_LOADED } from "../../state/revision/revision.ts";
import { diffZones } from "../../steering/resource/changes.ts";
import { hasOwnFile } from "../../steering/resource/roles.ts";
import { isSavedZonePath } from "../../steering/resource/saved-path.ts";
import type { Zone } from "../../steering/resource/types.ts";
import type { ZoneColumns } from "../compile/stamp-rows.ts";
import { type FileStamp } from "../compile/stamps.ts";
import type { Loop } from "../jobs/loop.ts";
import { type Configuration, reloadAfterShortage } from "./configuration.ts";
import type { Members } from "./folder-events.ts";
import { findChangedMembers, hasLargeFolders } from "./large-folders.ts";
import { createWatcher, type Watcher } from "./watch.ts";
import { AWAITED } from "./watch-state.ts";

/** Jobs report what they have read one by one; the watcher gets it in batches. Milliseconds. */
const GROUP_MS = 100;
/**
 * Finding the watched files that no job uses any more takes a pass over all zones. So it waits
 * until the files that may be unused exceed this fraction of the number of zones.
 */
const GONE_SHARE_MAX = 1 / 20;
/** No operator has confirmed the reloads that a changed file causes, so they may not remove most zones. */
const UNCONFIRMED = false;
/** The number of a revision ends within this many octets of the list of its files. */
const REVISION_END_MAX = 12;

export interface ChangedFiles {
  /** Checks all files now, also those that jobs have only just reported. */
  check(): void;
  isChecking(): boolean;
  /**
   * Called after a configuration has come into force. Watches its files, and all that jobs have
   * read.
   */
  configured(): void;
  /**
   * Notifies that a job has read `files`, so that they are watched. The previous job of that zone
   * or map had read `before`.
   */
  read(files: readonly FileStamp[], before: readonly FileStamp[]): void;
  /** The same for zones of the start. */
  readColumns(columns: ZoneColumns): void;
  close(): void;
}

export interface ChangedFilesOptions {
  readonly configFile: string;
  /** If false, files are checked only on request. */
  readonly active: boolean;
  /** Where received zones are kept. */
  readonly savedZonesFolder: string;
  readonly now: () => number;
  readonly configuration: () => Configuration;
  readonly loop: () => Loop;
}

export function createChangedFiles(options: ChangedFilesOptions): ChangedFiles {
  const backgroundReload = createBackgroundReload(options);
  /**
   * Changed files of a revision that is not loaded yet. They wait for the next `check`
   * (revision-is-whole).
   */
  const postponed = new Set<string>();
  let isInsideCheckCall = false;
  const watcher: Watcher = createWatcher(
    (files, members) => {
      // A requested `check` holds nothing back, since it is what releases the postponed files. Its
      // changes arrive during the call, or with very many files later, while `isChecking` is true.
      const isRequested = isInsideCheckCall || watcher.isChecking();
      const toPostpone = isRequested ? [] : listFilesOfNextRevision(options, files);
      for (const file of toPostpone) postponed.add(file);
      const due = toPostpone.length === 0 ? files : files.filter((file) => !postponed.has(file));
      if (due.length > 0) handleChangedFiles(options, backgroundReload, due, members);
    },
    options.active,
    (path) => isReceived(options, path),
  );

  let timer: NodeJS.Timeout | null = null;
  /** Files that jobs have read, and that the watcher has not got yet. */
  let unwatchedFiles: FileStamp[] = [];
  /** How many watched files may be unused by now. */
  let maybeUnusedCount = 0;
  let watchedConfiguration: LastGood | null = null;

  // Replaces the whole set of watched files, which also drops the unused ones.
  const watchAll = (): void => {
    const { loaded, readAt } = options.configuration().state;
    const watchedBefore = new Set(watchedConfiguration?.files);
    // Without events, each file needs a real stamp from the beginning.
    const members = watchedConfiguration === null && options.active ? loaded.zoneFiles : undefined;
    const named = members
      ? loaded.state.zones.filter((zone) => !zone.isFromFolder)
      : loaded.state.zones;
    watchedConfiguration = loaded;
    maybeUnusedCount = 0;

    const { zones, maps } = options.loop().filesRead;
    // The watcher gets three kinds of stamp: "" for the files of the configuration, whose stamps it
    // reads itself; AWAITED for zone files, whose stamps a job will report; and the stamps that
    // jobs have reported already.
    const configurationFiles = loaded.files.map((file) => ({ file, stamp: "" }));
    const list = [...configurationFiles, ...listAwaitedFiles(named)];
    for (const files of zones.all()) list.push(...files.filter(isWatched));
    for (const files of maps.all()) list.push(...files);
    watcher.setFiles(list, loaded.folders, members);

    // The configuration file and the folders that were not watched so far may have changed since
    // the configuration was read.
    const added = [resolve(options.configFile), ...loaded.folders].filter(
      (path) => !watchedBefore.has(path),
    );
    watcher.recheck(added, readAt);
  };

  const watchNewFiles = (): void => {
    timer = null;
    if (maybeUnusedCount > GONE_SHARE_MAX * options.loop().core.zones.size) watchAll();
    else watcher.addFiles(unwatchedFiles);
    unwatchedFiles = [];
  };

  const retry = setInterval(
    () => retryTransient(options.configuration()),
    TRANSIENT_RETRY_MS,
  ).unref();

  return {
    check() {
      // The watcher first gets the batch of files that still waits.
      if (timer !== null) {
        clearTimeout(timer);
        watchNewFiles();
      }

      const { folders } = options.configuration().state.loaded;
      // A changed zone folder would only cause another reload, so just the postponed files are
      // handled.
      for (const folder of folders) postponed.delete(folder);
      if (postponed.size > 0) handleChangedFiles(options, backgroundReload, [...postponed], null);
      postponed.clear();

      isInsideCheckCall = true;
      watcher.check();
      isInsideCheckCall = false;
    },
    isChecking: watcher.isChecking,
    configured() {
      const { loaded } = options.configuration().state;
      const before = watchedConfiguration;
      if (before === null) return watchAll();
      const hasSameFiles = sameValue(
        [before.files, before.folders],
        [loaded.files, loaded.folders],
      );
      if (!hasSameFiles) return watchAll();

      // Only zones have changed. The file of an added or changed zone (`put`) is watched from now
      // on, unless its last job has read that very file. Removed zones need nothing here: `read` is
      // called for them when they leave the table.
      const { zones } = options.loop().filesRead;
      const { put } = diffZones(before.state, loaded.state);
      watcher.addFiles(
        listAwaitedFiles(put.filter(({ apex, file }) => zones.get(apex)?.[0]?.file !== file)),
      );
      watchedConfiguration = loaded;
    },
    read(files, before) {
      unwatchedFiles.push(...files.filter(isWatched));
      // Files that this zone or map no longer reads are only counted, because another may still
      // read them.
      maybeUnusedCount += before.length === 0 ? 0 : countGone(before, files);
      timer ??= setTimeout(watchNewFiles, GROUP_MS);
    },
    readColumns: watcher.addColumns,
    close() {
      if (timer !== null) clearTimeout(timer);
      clearInterval(retry);
      backgroundReload.close();
      watcher.close();
    },
  };
}

/**
 * revision-is-whole: those of the files that belong to a revision which is not loaded yet. Example: revision 8 is being
 * written while 7 is loaded, so its zone files wait. The cluster then requests a reload, whose `check` releases them.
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
  return isAhead && !isRefused ? shared : [];
}

/** The number with which the list of a revision's files begins; 0 if that list cannot be read. */
function readWrittenRevision(stateFolder: string): number {
  const list = readRegular(join(stateFolder, SHARED_LOADED));
  if (typeof list === "string") return 0;
  return Number.parseInt(String.fromCharCode(...list.subarray(0, REVISION_END_MAX)), 10);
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

function countGone(before: readonly FileStamp[], files: readonly FileStamp[]): number {
  const names = new Set(files.map(({ file }) => file));
  return before.filter(({ file }) => !names.has(file)).length;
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
    // A reload that was refused for a lack of memory is repeated once.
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

  const readers = new Set([...compilingZones, ...loop.filesRead.zones.readersOf(changed)]);
  const zones = [...readers];
  const maps = [...new Set([...configuredMaps, ...loop.filesRead.maps.readersOf(changed)])];
  if (zones.length + maps.length > 0) {
    loop.feed({ kind: "files-changed", now: options.now(), zones, maps });
  }
}

/** The transfer thread announces the saved versions of secondaries itself. */
const isWatched = ({ file }: FileStamp): boolean => !isSavedZonePath(file);

/**
 * Lists the zone files that jobs will read, with AWAITED in place of a stamp. Those of secondaries
 * are left out, since the transfer thread announces them.
 */
function listAwaitedFiles(zones: readonly Zone[]): readonly FileStamp[] {
  return zones.filter(hasOwnFile).map(({ file }) => ({ file, stamp: AWAITED }));
}
