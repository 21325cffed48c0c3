// SPDX-License-Identifier: Apache-2.0
/**
 * Helps to review a proposed revision: reads its configuration, and lists the zones whose file or
 * settings would change. `changes` always maps the path of each changed file to its new digest, or
 * to null if the file is removed.
 */
import { statSync } from "node:fs";
import { join, relative, sep } from "node:path";
import { createPool, runInPool } from "../../../reconciler/compile/pool.ts";
import {
  mapZonePaths,
  type NextConfig,
  type NextConfigJob,
  readNextConfig,
} from "../../../reconciler/compile/revision-files.ts";
import type { Host } from "../../../reconciler/service-host/service.ts";
import {
  FILES_FOLDER,
  SHARED_CONFIG_NAME,
  SHARED_FOLDER,
  type TreeChanges,
} from "../../../state/revision/revision.ts";
import { hasRRsetRows } from "../../../state/store/zone-rows.ts";
import { diffZones, findZoneByApex } from "../../../steering/resource/changes.ts";
import { sameNames } from "../../../steering/resource/steered-names.ts";
import type { DesiredState } from "../../../steering/resource/types.ts";

export interface ChangedZone {
  readonly apex: string;
  /** The path of the zone's file in the next revision; null if it has none there. */
  readonly path: string | null;
  /** The file is unchanged, and only the zone's settings differ. */
  readonly keepsFile?: boolean;
}

type Parts = Pick<Host, "stateFolder" | "configuration" | "loop">;

/**
 * Up to this many files, and bytes of configuration, reading takes less time than starting a
 * thread.
 */
const [FILES_MAX, SIZE_MAX] = [500, 32 * 1024];

/**
 * Reads the configuration of a proposed revision. A large one is read in a separate thread, so that
 * failover does not wait for it.
 */
export async function loadNextConfig(
  { stateFolder, configuration, entries }: Pick<Host, "stateFolder" | "configuration" | "entries">,
  request: Omit<NextConfigJob, "stateFolder">,
): ReturnType<typeof readNextConfig> {
  const job = { ...request, stateFolder };
  // The files of revisions are stored under their digests. `job.text` is the configuration itself,
  // if the caller has it already.
  const file = join(stateFolder, FILES_FOLDER, job.changes.get(SHARED_CONFIG_NAME) ?? "");
  const size = job.text?.length ?? statSync(file, { throwIfNoEntry: false })?.size ?? 0;
  const fileCount = configuration.state.loaded.state.zones.length + job.changes.size;
  if (size <= SIZE_MAX && fileCount <= FILES_MAX) return readNextConfig(job);

  const key = JSON.stringify([configuration.state.loaded.digest, [...job.changes].sort()]);
  const last = lastReads.get(configuration);
  if (last?.key === key) return last.read;

  const pool = createPool(entries.compiler);
  const read = await runInPool<ConfigRead>(
    pool,
    "nextConfig",
    job,
    "the check of a revision",
  ).finally(() => pool.destroy());
  if (read.next === null) return read;

  clearTimeout(lastReads.get(configuration)?.expiry);
  const expiry = setTimeout(() => lastReads.delete(configuration), KEPT_MS).unref();
  lastReads.set(configuration, { key, read, expiry });
  return read;
}

type ConfigRead = Awaited<ReturnType<typeof readNextConfig>>;

/** One `apply` needs the configuration for its preview, for the review of the change, and for the serials. */
const lastReads = new WeakMap<object, { key: string; read: ConfigRead; expiry: NodeJS.Timeout }>();
const KEPT_MS = 15_000;

/** Returns the paths of the zone files in the revision in force, by apex. */
export function listPresentZonePaths({
  stateFolder,
  configuration,
}: Parts): ReadonlyMap<string, string> {
  const folder = join(stateFolder, SHARED_FOLDER, sep);
  // With many zones, calling `relative` for each would block the thread.
  return mapZonePaths(configuration.state.loaded.state.zones, ({ file }) =>
    file.startsWith(folder) ? file.slice(folder.length) : relative(folder, file),
  );
}

/**
 * Lists the zones whose file is added, removed, renamed or edited, or includes an edited file.
 * `next` is null if each zone keeps the name of its file.
 */
export function listChangedZones(
  host: Parts,
  changes: TreeChanges,
  next: NextConfig | null,
): readonly ChangedZone[] {
  const folder = join(host.stateFolder, SHARED_FOLDER);
  const before = listPresentZonePaths(host);
  const after = next?.paths ?? before;
  // The first file that was read for a zone is its own. The others are its $INCLUDE files.
  const includesChanged = (apex: string): boolean =>
    (host.loop.filesRead.zones.get(apex) ?? []).some(
      ({ file }, i) => i > 0 && changes.has(relative(folder, file)),
    );

  return [...new Set([...before.keys(), ...after.keys()])].flatMap((apex) => {
    const path = after.get(apex) ?? null;
    const isSame = path === before.get(apex) && !changes.has(path) && !includesChanged(apex);
    return isSame ? [] : { apex, path };
  });
}

/**
 * Lists the zones that keep their file, but whose new settings may clash with records that the API
 * has added. `changed` has the zones whose file changes, which are reviewed anyway. `after` is the
 * state after the revision, with the zones of the API.
 */
export function listReconfiguredZones(
  host: Host,
  changed: readonly ChangedZone[],
  next: NextConfig | null,
  after: DesiredState,
): ChangedZone[] {
  if (next === null) return [];

  const { state } = host.configuration.state.loaded;
  const changedApexes = new Set(changed.map(({ apex }) => apex));
  // `put` lists the zones whose settings are new or changed.
  return diffZones(state, next.state).put.flatMap(({ apex, steered, strict }) => {
    const [old, zone, path] = [
      findZoneByApex(state, apex),
      findZoneByApex(after, apex),
      next.paths.get(apex),
    ];
    if (!old || !zone || zone.isFromApi || path === undefined || changedApexes.has(apex)) return [];
    // Only other steered names can cause a clash, or a zone that becomes `strict` (its warnings
    // then count as errors).
    if (sameNames(old.steered, steered) && (old.strict || !strict)) return [];
    // RRset rows are the records that were changed at run time.
    return hasRRsetRows(host.store.reader, apex) ? { apex, path, keepsFile: true } : [];
  });
}
