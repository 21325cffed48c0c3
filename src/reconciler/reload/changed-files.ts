// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which files are watched (watch.ts does the watching), and handles their changes. A change of the
 * configuration or of a zone folder causes a reload. A changed certificate or secret is read again. Any other file
 * becomes a `files-changed` event for the zones and maps that have read it.
 *
 * Invariant
 *   revision-is-whole  The zone files of a revision wait for its configuration. A secondary would otherwise get the
 *       new serial with the old addresses of steered names, and keep those.
 */

import { existsSync } from "node:fs";
import { dirname, join, resolve, sep } from "node:path";
import type { Fault } from "../../base/common/faults.ts";
import { isTransient, TRANSIENT_RETRY_MS } from "../../base/common/reason.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { readRegular } from "../../base/system/file.ts";
import type { LastGood } from "../../runtime/threads/messages.ts";
import { listCredentialFiles } from "../../state/config/credential-files.ts";
import { listMapFiles } from "../../state/config/load.ts";
import { SHARED_FOLDER, SHARED_INCOMPLETE, SHARED_LOADED } from "../../state/revision/revision.ts";
import { diffZones } from "../../steering/resource/changes.ts";
import { hasOwnFile, isSecondary } from "../../steering/resource/roles.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { type FileStamp, hasGrown, readFileStamp } from "../compile/zone.ts";
import type { Loop } from "../jobs/loop.ts";
import type { Configuration } from "./configuration.ts";
import { reloadAfterShortage } from "./configuration.ts";
import type { Members } from "./folder-events.ts";
import { findChangedMembers, hasLargeFolders } from "./large-folders.ts";
import { AWAITED, createWatcher, type Watcher } from "./watch.ts";

/** Jobs report what they have read one by one; the watcher gets it in batches. Milliseconds. */
const GROUP_MS = 100;
/**
 * Finding unused files takes a pass over all zones, so it waits until this many files per zone may
 * be unused.
 */
const GONE_SHARE_MAX = 1 / 20;

export interface ChangedFiles {
  /** Checks all files now, also those that jobs have only just reported. */
  check(): void;
  /** Whether `check` is still running, which takes a while with very many files. */
  isChecking(): boolean;
  /** Watches the files of the configuration in force, and all that jobs have read. */
  configured(): void;
  /** A job has read `files`. The previous job of that zone or map had read `before`. */
  read(files: readonly FileStamp[], before: readonly FileStamp[]): void;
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
  const reloadListed = createListedReload(options);
  /** revision-is-whole: changed files that wait for the next `check`. */
  const postponed = new Set<string>();
  let isInCheck = false;
  const watcher: Watcher = createWatcher(
    (files, members) => {
      // A requested `check` holds nothing back, since it is what releases the postponed files.
      const isOfCheck = isInCheck || watcher.isChecking();
      const waiting = isOfCheck ? [] : listFilesOfNextRevision(options, files);
      for (const file of waiting) postponed.add(file);
      const due = waiting.length === 0 ? files : files.filter((file) => !postponed.has(file));
      if (due.length > 0) handleChangedFiles(options, reloadListed, due, members);
    },
    options.active,
    (path) => isReceived(options, path),
  );

  let timer: NodeJS.Timeout | null = null;
  /** Files that jobs have read, and that the watcher has not got yet. */
  let unwatchedFiles: FileStamp[] = [];
  /** How many watched files may be unused by now. */
  let maybeUnusedCount = 0;
  // The configuration whose files are watched.
  let watched: LastGood | null = null;

  // Replaces the whole set of watched files, which also drops the unused ones.
  const watchAll = (): void => {
    const { loaded, readAt } = options.configuration().state;
    const before = new Set(watched?.files);
    watched = loaded;
    maybeUnusedCount = 0;

    const { zones, maps } = options.loop().filesRead;
    // These files come without a stamp (""), so the watcher reads one itself.
    const others = loaded.files.map((file) => ({ file, stamp: "" }));
    const list = [...others, ...listAwaitedFiles(loaded.state.zones)];
    for (const files of zones.all()) list.push(...files);
    for (const files of maps.all()) list.push(...files);
    watcher.setFiles(list, loaded.folders);

    // These may have changed between the reading of the configuration and now.
    const added = [resolve(options.configFile), ...loaded.folders].filter(
      (path) => !before.has(path),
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
      if (timer !== null) {
        clearTimeout(timer);
        watchNewFiles();
      }

      const { folders } = options.configuration().state.loaded;
      // Postponed folders are dropped, and only the postponed files are handled here.
      for (const folder of folders) postponed.delete(folder);
      if (postponed.size > 0) handleChangedFiles(options, reloadListed, [...postponed], null);
      postponed.clear();

      isInCheck = true;
      watcher.check();
      isInCheck = false;
    },
    isChecking: watcher.isChecking,
    configured() {
      const { loaded } = options.configuration().state;
      const before = watched;
      if (before === null) return watchAll();
      const hasSameFiles = sameValue(
        [before.files, before.folders],
        [loaded.files, loaded.folders],
      );
      if (!hasSameFiles) return watchAll();

      // The files of a removed zone are reported when it leaves the table.
      const { zones } = options.loop().filesRead;
      const { put } = diffZones(before.state, loaded.state);
      watcher.addFiles(
        listAwaitedFiles(put.filter(({ apex, file }) => zones.get(apex)?.[0]?.file !== file)),
      );
      watched = loaded;
    },
    read(files, before) {
      unwatchedFiles.push(...files);
      // The files are only counted here, because another zone may still read them.
      maybeUnusedCount += before.length === 0 ? 0 : countGone(before, files);
      timer ??= setTimeout(watchNewFiles, GROUP_MS);
    },
    close() {
      if (timer !== null) clearTimeout(timer);
      clearInterval(retry);
      reloadListed.close();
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

  // The list of the written files begins with the number of their revision. If it is unreadable,
  // the number is 0.
  const list = readRegular(join(stateFolder, SHARED_LOADED));
  const writtenRevision =
    typeof list === "string"
      ? 0
      : Number.parseInt(String.fromCharCode(...list.subarray(0, 12)), 10);
  return writtenRevision > loaded.revision && !isRefused ? shared : [];
}

/**
 * Whether the transfer thread writes this file, so that events near it are ignored (W11 of
 * watch.ts). If the state folder is also the folder of the configuration, its subfolder `zones` may
 * be a zone folder of the operator.
 */
function isReceived(
  { savedZonesFolder, configuration }: ChangedFilesOptions,
  path: string,
): boolean {
  if (!path.startsWith(savedZonesFolder + sep)) return false;
  return !configuration().state.loaded.folders.includes(dirname(path));
}

/** Counts the files of `before` that are not in `files`. */
function countGone(before: readonly FileStamp[], files: readonly FileStamp[]): number {
  const names = new Set(files.map(({ file }) => file));
  return before.filter(({ file }) => !names.has(file)).length;
}

/** Reads the configuration after its large folders were listed. Requests share a listing that has not begun. */
function createListedReload({ configuration }: ChangedFilesOptions) {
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
        if (!isClosed) configuration().reload(false, members);
      }
      isRunning = false;
    },
    close(): void {
      isClosed = true;
    },
  };
}

/** A file that could not be read for a lack of descriptors does not change, so no event comes. */
function retryTransient({ state, reload, refresh }: Configuration): void {
  const hasTransient = (faults: readonly Fault[]) =>
    faults.some(({ detail }) => isTransient(detail));
  if (state.isRefused && hasTransient(state.faults)) reload(false);
  else if (hasTransient(state.credentialFaults)) refresh();
}

/**
 * Reloads the configuration, rereads credentials, and reports the zones and maps that have read a
 * changed file. `members` are the changed files of zone folders, or null if they are unknown.
 */
function handleChangedFiles(
  options: ChangedFilesOptions,
  listed: ReturnType<typeof createListedReload>,
  files: readonly string[],
  members: Members,
): void {
  const { state, reload, refresh } = options.configuration();
  const loop = options.loop();
  const changed = new Set(files);
  const { folders } = state.loaded;
  const hasChanged = (path: string): boolean => changed.has(path);

  const needsReload = hasChanged(resolve(options.configFile)) || folders.some(hasChanged);
  // Large folders with unknown changes are listed in the background first. Otherwise the reload is
  // made now, and repeated once if it lacked memory. `false` means that no operator has asked for
  // it.
  const needsListing = needsReload && members === null && hasLargeFolders(state.loaded);
  if (needsListing) void listed.request();
  const isReloaded = needsReload && !needsListing && reload(false, members);
  if (needsReload && !needsListing && !isReloaded)
    void reloadAfterShortage({ state, reload }, false);

  // Even if the new configuration is refused, the one in force needs its renewed certificates.
  if (!isReloaded && listCredentialFiles(state.loaded).some(hasChanged)) refresh();

  // `filesRead` lacks the files of a first compilation that still runs, and this change may be their repair.
  const compilingZones = loop.core.zones.compiling
    .values()
    .filter(({ zone }) => changed.has(zone.file))
    .map(({ zone }) => zone.apex);
  const namingMaps = loop.core.desired.maps
    .filter((map) => listMapFiles(map).some(hasChanged))
    .map(({ id }) => id);

  const readers = new Set([...compilingZones, ...loop.filesRead.zones.readersOf(changed)]);
  const zones = [...readers].filter((apex) => !isAnnounced(loop, apex));
  const maps = [...new Set([...namingMaps, ...loop.filesRead.maps.readersOf(changed)])];
  if (zones.length + maps.length > 0) {
    loop.feed({ kind: "files-changed", now: options.now(), zones, maps });
  }
}

/**
 * Whether the zone is a secondary whose file is unchanged or has only grown. The transfer thread
 * announces such changes itself.
 */
function isAnnounced({ core, filesRead }: Loop, apex: string): boolean {
  const zone = core.zones.get(apex)?.zone;
  const [read] = filesRead.zones.get(apex) ?? [];
  if (zone === undefined || read === undefined || !isSecondary(zone)) return false;
  const stamp = readFileStamp(read.file);
  return stamp === read.stamp || hasGrown(read.stamp, stamp);
}

/**
 * Lists the zone files that jobs will read. Those of secondaries are left out, since the transfer
 * thread announces them.
 */
function listAwaitedFiles(zones: readonly Zone[]): readonly FileStamp[] {
  return zones.filter(hasOwnFile).map(({ file }) => ({ file, stamp: AWAITED }));
}
