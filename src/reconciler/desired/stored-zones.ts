// SPDX-License-Identifier: Apache-2.0
/**
 * Adds the zones that were created by API to those of the configuration. Each has a row in the
 * store with its settings. Its records are other rows (src/state/store/zone-rows.ts). This file
 * tracks the changes of the store and the files, and stored-zone-cache.ts resolves each zone.
 *
 * Example: the API creates a zone, and an export writes it into the files. When these are loaded, the merge changes
 * the zone's row. The zone is served from the new row at once, and is "unsettled" until the store has that row.
 *
 * Invariants
 *   files-own-settings  While the files name a zone, its settings are theirs. The API cannot create a zone that they
 *       name. src/state/merge/settings has the exceptions.
 *   work-per-row  The work for a changed row does not depend on the number of zones.
 *   unreadable-keeps-zones  A store that cannot be read removes no zone. At a start the zones of the saved table stay,
 *       closed to transfers and updates.
 *   fresh-copy  A secondary that is deleted and made again has another file, so no server takes its old saved copy.
 */

import { join } from "node:path";
import { reasonOf } from "../../base/common/reason.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { withChanges } from "../../base/common/sorted-list.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import { SAVED_ZONES_FOLDER } from "../../state/config/load-sections.ts";
import { ZONES_PAST_SCOPE } from "../../state/merge/configuration.ts";
import { decodeKnownFiles, FILES_KEY, putPast, readKnownFiles } from "../../state/merge/past.ts";
import { readZonesStep } from "../../state/merge/settings/merge-zone.ts";
import { explainIgnoredZone } from "../../state/merge/settings/zone-row.ts";
import type { StoreReader } from "../../state/store/reader.ts";
import { listSavedApiZones } from "../../state/store/saved-zones.ts";
import type { Put } from "../../state/store/transaction.ts";
import { apexOf, diffZones } from "../../steering/resource/changes.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import { type ZoneSettings } from "../../steering/resource/zone-settings.ts";
import type { StoreChanges } from "./store.ts";
import {
  createStandIn,
  locateCopy,
  prepareStep,
  resolveZone,
  resolveZones,
  type UnsettledZone,
  type ZoneCache,
} from "./stored-zone-cache.ts";
import {
  copyForFiles,
  listBrokenZones,
  listRolloutLosses,
  previewZones,
  type ZoneRequest,
  type ZonesPreview,
} from "./stored-zone-preview.ts";
import {
  decodeStoredZone,
  listStoredZones,
  putStoredZone,
  type StoredZone,
  ZONES_SCOPE,
} from "./stored-zone-rows.ts";

export interface StoredZones {
  /** `state` with these zones. Returns the same object as long as nothing changes. */
  extend(state: DesiredState): DesiredState;
  /**
   * Takes changed rows of the store. It reads all rows again if `changes` is null, or after a
   * failure. True if a row has changed.
   */
  take(changes: StoreChanges): boolean;
  /** The row as it applies with the files in force. */
  rowOf(apex: string): StoredZone | undefined;
  /** By apex: the zones whose rows the files in force change, until that is stored. */
  readonly unsettled: ReadonlyMap<string, UnsettledZone>;
  /**
   * The writes that store the unsettled rows. They must come before any other change of these rows.
   * A zone that files take over without having seen it is left out unless `mayAdopt` agrees.
   */
  listMergeWrites(mayAdopt: (apex: string) => boolean): Put[];
  /** One line for each zone that the files in force name in vain, because the API has deleted it. */
  explainIgnored(): readonly string[];
  /** False until the API creates its first zone. Until then the store records no files. */
  isUsed(): boolean;
  /** Predicts the effect of other configuration files on these zones. */
  preview(next: DesiredState): ZonesPreview;
  /** Sets the files that are being rolled out; null ends the rollout. */
  stage(files: DesiredState | null): void;
  /** The zone as it will be with those files. Undefined if they remove it, and without a rollout. */
  stagedZone(apex: string): Zone | undefined;
  /** One line for each part of a change that will be lost when those files come into force. */
  lostToRollout(request: ZoneRequest): readonly string[];
  /** To be called when the result of `extend` is in force. Returns the files of secondaries that are gone. */
  handedOn(): readonly string[];
  /** For the status: one line if any zone refers to a key, remote or signing policy that the files lack. */
  warnings(): readonly string[];
  /** One line for each zone whose settings fit the configuration in force, but not this one. */
  brokenBy(next: DesiredState): readonly string[];
}

export interface StoredZonesOptions {
  readonly reader: () => StoreReader;
  readonly stateFolder: string;
  readonly log: Pick<Log, "error">;
  /** For unreadable-keeps-zones: the apexes of the table in force, without members of catalogs. */
  readonly served: () => readonly string[];
  /** The `allowQuery` that the table has for one of them; undefined if it is public. */
  readonly readServedClients?: (apex: string) => ZoneSettings["allowQuery"];
}

interface LiveCache extends ZoneCache, StoredZonesOptions {
  /** How the last reading of all rows has ended. After `failed`, `rows` may be incomplete. */
  reading: "none" | "done" | "failed";
  /** The apexes of the zones that `extend` has to make again. */
  readonly outdated: Set<string>;
  /** `step` has to be read again. */
  isStepOutdated: boolean;
  /** The files of secondaries that are gone, until `handedOn` returns them. */
  readonly unusedCopies: string[];
}

/** The parts of the files that the settings of any zone may depend on. */
const SHARED_PARTS = ["keys", "remotes", "signing", "zoneDefaults"] as const;
/** The parts of the files that `ZoneCache.step` depends on. */
const STEP_PARTS = [...SHARED_PARTS, "fileDigest", "revision"] as const;

const NO_FILES = { zones: [] } as unknown as DesiredState;

export function createStoredZones(options: StoredZonesOptions): StoredZones {
  const cache: LiveCache = {
    ...options,
    rows: new Map(),
    reading: "none",
    outdated: new Set(),
    last: null,
    decoded: new Map(),
    unsettled: new Map(),
    knownFiles: undefined,
    step: readZonesStep(NO_FILES, null, ZONES_SCOPE),
    isStepOutdated: true,
    broken: new Map(),
    unusedCopies: [],
  };
  const rowOf = (apex: string) => cache.unsettled.get(apex)?.row ?? cache.rows.get(apex);
  let staged: DesiredState | null = null;
  /** For `staged`, until the store changes. */
  let stagedCache: ZoneCache | null = null;

  return {
    extend: (files) => applyStoredZones(cache, files),
    take(changes) {
      stagedCache = null;
      return takeChanges(cache, changes);
    },
    rowOf,
    unsettled: cache.unsettled,
    listMergeWrites: (mayAdopt) => listMergeWrites(cache, mayAdopt),
    explainIgnored: () =>
      [...cache.rows.keys()].flatMap((apex) => explainIgnoredZone(apex, rowOf(apex)) ?? []),
    isUsed: () => cache.rows.size > 0 || !cache.step.past.isEmpty,
    preview: (next) => previewZones(cache, next),
    stage(files) {
      staged = files;
      stagedCache = null;
    },
    stagedZone(apex) {
      if (staged === null) return undefined;
      stagedCache ??= copyForFiles(cache, staged);
      return resolveZone(stagedCache, staged, apex);
    },
    lostToRollout: (request) => (staged ? listRolloutLosses(cache, staged, request) : []),
    handedOn: () => cache.unusedCopies.splice(0),
    brokenBy: (next) => listBrokenZones(cache, next),
    warnings() {
      const [first] = cache.broken;
      if (first === undefined) return [];

      const [apex, error] = first;
      const summary = "zones whose settings were made by API and do not fit the configuration";
      return [`${summary}: ${cache.broken.size}, such as ${apex} (${error})`];
    },
  };
}

/** Applies the zones that the API has created, changed or deleted to the state from the files. */
function applyStoredZones(cache: LiveCache, files: DesiredState): DesiredState {
  if (cache.reading === "none") readAllRows(cache);
  renewStep(cache, files);

  const { last, outdated } = cache;
  const isApiUnused = last === null && outdated.size === 0 && cache.step.past.isEmpty;
  if (isApiUnused) return files;
  if (last?.files === files && outdated.size === 0) return last.state;

  // work-per-row: only the outdated zones are replaced in the last result.
  if (last !== null) markOutdated(cache, last.files, files);
  const changes = resolveZones(cache, files, outdated);
  const zones = withChanges((last?.state ?? files).zones, changes, apexOf);
  outdated.clear();
  cache.last = { files, state: { ...files, zones } };
  return cache.last.state;
}

/** Reads the step from the stored files to these again if either has changed, and marks the zones that it concerns. */
function renewStep(cache: LiveCache, files: DesiredState): void {
  const { last } = cache;
  const hasOtherFiles =
    last === null || STEP_PARTS.some((part) => !sameValue(last.files[part], files[part]));
  if (!cache.isStepOutdated && !hasOtherFiles) return;

  for (const apex of [...cache.unsettled.keys(), ...prepareStep(cache, files)])
    cache.outdated.add(apex);
  cache.isStepOutdated = false;
}

function listMergeWrites(
  { step: { past }, unsettled }: LiveCache,
  mayAdopt: (apex: string) => boolean,
): Put[] {
  // Another server has merged the rows with a later revision, which these writes would undo.
  if (past.isBehind) return [];

  const writes = [...past.fileWrites];
  for (const [apex, { row, pastText, isAdopted, hidesRecords }] of unsettled) {
    // An edit that names a zone of the API may be a mistake. While the old row stays, undoing the edit brings the zone back.
    // It stays for good if the edit makes a primary a secondary (`hidesRecords`), since the new row would cost its records.
    const isAdoptedByEdit = isAdopted && past.step.isEdit;
    if (isAdoptedByEdit && (hidesRecords || !mayAdopt(apex))) continue;
    writes.push(putStoredZone(apex, row));
    if (pastText !== undefined) writes.push(putPast(ZONES_PAST_SCOPE, apex, pastText));
  }
  return writes;
}

/** Marks the zones that a change of the files concerns. */
function markOutdated(cache: LiveCache, before: DesiredState, after: DesiredState): void {
  const { removed, put } = diffZones(before, after);
  for (const apex of [...removed, ...put.map(apexOf)]) cache.outdated.add(apex);
  // If a part that all zones share has changed, every zone of the API is resolved again.
  if (SHARED_PARTS.every((part) => sameValue(before[part], after[part]))) return;

  cache.decoded.clear();
  for (const apex of cache.rows.keys()) cache.outdated.add(apex);
}

/** True if a row has changed. */
function takeChanges(cache: LiveCache, changes: StoreChanges): boolean {
  if (changes === null || cache.reading !== "done") return readAllRows(cache);

  let hasChanged = false;
  for (const row of changes) {
    const { scope, key, value } = row;
    if (scope === ZONES_PAST_SCOPE) {
      if (key === FILES_KEY) setKnownFiles(cache, decodeKnownFiles(row));
      else cache.outdated.add(key);
      hasChanged = true;
    } else if (scope === ZONES_SCOPE) {
      if (setRow(cache, key, value && decodeStoredZone(value))) hasChanged = true;
    }
  }
  return hasChanged;
}

function setKnownFiles(cache: LiveCache, knownFiles: LiveCache["knownFiles"]): void {
  cache.knownFiles = knownFiles;
  cache.isStepOutdated = true;
}

/** True if a row has changed. If the store cannot be read, the cached rows stay (unreadable-keeps-zones). */
function readAllRows(cache: LiveCache): boolean {
  const isFirst = cache.reading === "none";
  try {
    const hasChanged = replaceRows(cache);
    if (isFirst) collectStrayCopies(cache);
    cache.reading = "done";
    return hasChanged;
  } catch (error) {
    if (cache.reading !== "failed") {
      cache.log.error({ reason: reasonOf(error) }, "the zones of the store cannot be read");
    }
    cache.reading = "failed";
    setKnownFiles(cache, undefined);
    if (!isFirst) return false;

    // At a start no rows are cached, so the served zones get stand-ins.
    for (const apex of cache.served())
      setRow(cache, apex, createStandIn(cache.readServedClients?.(apex)));
    return true;
  }
}

/** Replaces the cached rows with those of the store, or throws. True if a row has changed. */
function replaceRows(cache: LiveCache): boolean {
  const reader = cache.reader();
  const { apexes, rows, knownFiles } = reader.consistently(() => ({
    ...listStoredZones(reader),
    knownFiles: readKnownFiles(reader, ZONES_PAST_SCOPE),
  }));
  // A new merge changes what the rows mean, even if they are the same.
  let hasChanged = knownFiles.mergedAt !== (cache.knownFiles?.mergedAt ?? 0);
  setKnownFiles(cache, knownFiles);

  // The set only serves to find deleted rows, so an empty cache needs none.
  const inStore = new Set(cache.rows.size === 0 ? [] : apexes);
  for (const apex of [...cache.rows.keys()])
    if (!inStore.has(apex) && setRow(cache, apex, null)) hasChanged = true;
  for (let i = 0; i < apexes.length; i += 1)
    if (setRow(cache, apexes[i]!, rows[i]!)) hasChanged = true;
  return hasChanged;
}

/** Sets a row, or deletes it if `row` is null. Returns false if nothing has changed. */
function setRow(cache: LiveCache, apex: string, row: StoredZone | null): boolean {
  const before = cache.rows.get(apex) ?? null;
  if (before === row || (before !== null && sameValue(before, row))) return false;

  // A secondary that is created again gets another file, so the old copy is unused (fresh-copy).
  if (before?.copy !== undefined && before.copy !== row?.copy)
    cache.unusedCopies.push(locateCopy(cache, apex, before));

  if (row === null) cache.rows.delete(apex);
  else cache.rows.set(apex, row);
  cache.unsettled.delete(apex);

  // A new export is merged with the zones that were changed after it was written, and this may be one more.
  if (cache.step.past.step.exportedAt !== undefined) cache.isStepOutdated = true;
  cache.outdated.add(apex);
  return true;
}

/** Finds the copies of secondaries that were deleted while this server was stopped. */
function collectStrayCopies(cache: LiveCache): void {
  let strays: Set<string>;
  try {
    strays = new Set(listSavedApiZones(join(cache.stateFolder, SAVED_ZONES_FOLDER)));
  } catch {
    // The compilation of a secondary reports that the file cannot be read.
    return;
  }

  for (const [apex, row] of cache.rows)
    if (row.copy !== undefined) strays.delete(locateCopy(cache, apex, row));
  for (const file of strays) cache.unusedCopies.push(file);
}
