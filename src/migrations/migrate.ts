// SPDX-License-Identifier: Apache-2.0
/**
 * Brings a state folder to the present format.
 *
 *   copy      the folder is copied to `migration/draft`, and the steps change the copy
 *   back up   what they have written moves to `migration/new`; the draft gets the old files back,
 *             and becomes `before-upgrade-<time>`
 *   switch    the new files replace the old ones, each by one rename
 *   finish    what the steps have removed goes, and the folder gets its number
 *
 * Only the first two need space, and they leave the folder as it is. An interrupted migration is
 * never continued, but begun anew: after a failed upgrade the previous server goes on with the
 * folder, so a draft may be outdated. For the same reason an upgrade finishes only when this
 * program answers.
 */
import { existsSync, readFileSync, renameSync, rmSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { reasonOf } from "../base/common/reason.ts";
import { readFileStamp } from "../base/system/file-stamp.ts";
import { makeFolder } from "../base/system/folder.ts";
import { SAVED_ZONES_FOLDER } from "../state/config/load-sections.ts";
import { FORMAT_FILE, readFormat, STATE_FORMAT, writeFormat } from "../state/files/format.ts";
import { syncToDisk, writePieces } from "../state/files/write-file.ts";
import { checkpointStore, listReplacedStores, STORE_FILE } from "../state/store/database.ts";
import { SAVED_ZONES_FILE } from "../steering/resource/saved-path.ts";
import { copyFile, copyFolder, readStamps } from "./copy.ts";
import type { Draft } from "./step.ts";
import { STEPS } from "./steps.ts";

export interface Migration {
  /** The folder with the old state. */
  readonly backup: string;
  /** After this call the previous release must not use the state folder. */
  finish(): void;
}

type Server = Omit<Draft, "folder">;

interface Changes {
  readonly written: readonly string[];
  readonly removed: readonly string[];
}

/** The caller has locked the folder. Rejects with a message for the operator. */
export async function migrate(server: Server): Promise<Migration> {
  const { stateFolder } = server;
  const work = join(stateFolder, "migration");
  const backup = join(stateFolder, `before-upgrade-${new Date().toISOString().replace(/\W/g, "")}`);

  let hasSwitched = false;
  try {
    rmSync(work, { recursive: true, force: true });
    const changes = await convertCopy({ ...server, folder: join(work, "draft") });
    writeFormat(work);
    backUp(stateFolder, work, changes, backup);
    for (const name of changes.written) {
      switchFile(join(work, "new", name), join(stateFolder, name));
      hasSwitched = true;
    }
    syncParents(stateFolder, changes.written);
    return { backup, finish: prepareFinish(stateFolder, work, changes) };
  } catch (error) {
    // Copies would fill the disk, since a supervisor repeats the start.
    for (const copy of hasSwitched ? [work] : [work, backup])
      rmSync(copy, { recursive: true, force: true });
    throw new Error(
      `${stateFolder} cannot be migrated to format ${STATE_FORMAT}, and nothing is lost: ${reasonOf(error)}`,
      { cause: error },
    );
  }
}

/** Keeps no copy of the old state, since the backup is one. Resolves with warnings. */
export async function migrateRestored(configFile: string, stateFolder: string): Promise<string[]> {
  const warnings: string[] = [];
  const warn = (text: string): void => void warnings.push(text);
  const { backup, finish } = await migrate({ configFile, stateFolder, warn });
  finish();
  rmSync(backup, { recursive: true });
  return warnings;
}

async function convertCopy(draft: Draft): Promise<Changes> {
  const { folder, stateFolder } = draft;
  const format = readFormat(stateFolder);
  checkpointStores(stateFolder);
  copyFolder(stateFolder, folder);
  const before = readStamps(folder);

  for (const { name, run } of STEPS.filter(({ from }) => from >= format)) {
    try {
      await run(draft);
    } catch (error) {
      throw new Error(`${name}: ${reasonOf(error)}`, { cause: error });
    }
  }

  checkpointStores(folder);
  const after = readStamps(folder);
  const written = [...after.keys()].filter(
    (name) => after.get(name) !== before.get(name) && !name.endsWith(".db-wal"),
  );
  for (const name of written) {
    if (hasWriteAheadLog(stateFolder, name) || hasWriteAheadLog(folder, name))
      throw new Error(`${name} is in use, or its disk is full`);
  }
  // A step may know a file by the JSON file beside it, so that one goes last.
  const removed = [...before.keys()]
    .filter((name) => !after.has(name))
    .sort((a, b) => Number(a.endsWith(".json")) - Number(b.endsWith(".json")));
  return { written, removed };
}

const SAVED_ZONES = join(SAVED_ZONES_FOLDER, SAVED_ZONES_FILE);

/** Makes each store one file, which one rename can replace. */
function checkpointStores(folder: string): void {
  for (const name of [STORE_FILE, SAVED_ZONES, ...listReplacedStores(folder)]) {
    try {
      checkpointStore(folder, name);
    } catch {
      // A damaged store does not prevent a start. If a step changes it, its log is noticed.
    }
  }
}

function hasWriteAheadLog(folder: string, name: string): boolean {
  return (statSync(join(folder, `${name}-wal`), { throwIfNoEntry: false })?.size ?? 0) > 0;
}

function backUp(stateFolder: string, work: string, changes: Changes, backup: string): void {
  for (const name of changes.written) {
    const file = join(work, "new", name);
    makeFolder(dirname(file), 0o700);
    makeFolder(dirname(join(stateFolder, name)), 0o700);
    renameSync(join(work, "draft", name), file);
    syncToDisk(file);
  }

  for (const name of [...changes.written, ...changes.removed]) {
    if (!existsSync(join(stateFolder, name))) continue;
    const file = join(work, "draft", name);
    makeFolder(dirname(file), 0o700);
    copyFile(join(stateFolder, name), file);
    syncToDisk(file);
  }

  renameSync(join(work, "draft"), backup);
  syncToDisk(stateFolder);
}

function switchFile(converted: string, file: string): void {
  // The previous server may still have the old store open, and must not share these two.
  if (file.endsWith(".db"))
    for (const ending of ["-wal", "-shm"]) rmSync(file + ending, { force: true });

  try {
    renameSync(converted, file);
  } catch (error) {
    // Its folder may be a link to another disk.
    if ((error as NodeJS.ErrnoException).code !== "EXDEV")
      throw new Error(`${file}: ${reasonOf(error)}`);
    writePieces(file, [readFileSync(converted)]);
  }
}

function prepareFinish(stateFolder: string, work: string, { removed }: Changes): () => void {
  const readStamp = (name: string): string => readFileStamp(join(stateFolder, name));
  // The log of a store is the server's from now on, and so is any file that it writes again.
  const stamps = new Map(
    removed.filter((name) => !name.endsWith(".db-wal")).map((name) => [name, readStamp(name)]),
  );

  return () => {
    const obsolete = [...stamps.keys()].filter((name) => readStamp(name) === stamps.get(name));
    for (const name of obsolete) rmSync(join(stateFolder, name), { force: true });
    syncParents(stateFolder, obsolete);

    renameSync(join(work, FORMAT_FILE), join(stateFolder, FORMAT_FILE));
    syncToDisk(stateFolder);
    rmSync(work, { recursive: true });
  };
}

function syncParents(folder: string, names: readonly string[]): void {
  for (const parent of new Set(names.map(dirname))) syncToDisk(join(folder, parent));
}
