// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps earlier tables for `azimuth explain --at`. Each table that is saved whole stays as a hard link
 * to its file, until the folder exceeds its size limit. A link writes no data, and it also has the
 * increments that are appended later, each with its time.
 */
import { linkSync, readdirSync, rmSync, statfsSync, statSync } from "node:fs";
import { join } from "node:path";
import { makeFolder } from "../../../base/system/folder.ts";

const HISTORY_FOLDER = "history";
const NAME = /^(\d{10,})\.azimuth$/;

interface EarlierTable {
  readonly file: string;
  readonly savedAtSecs: number;
  readonly octets: number;
}

/**
 * Adds the table just saved to `file`, in force since `savedAtSecs`, to the history. Removes the
 * oldest tables beyond `octetsMax`.
 */
export function keepTable(
  stateFolder: string,
  file: string,
  savedAtSecs: number,
  octetsMax: number,
): void {
  if (octetsMax === 0) return;

  const folder = join(stateFolder, HISTORY_FOLDER);
  makeFolder(folder, 0o700);
  const link = join(folder, `${savedAtSecs}.azimuth`);
  // Of two tables saved in the same second, the later one is kept.
  rmSync(link, { force: true });
  linkSync(file, link);

  const tables = listEarlierTables(stateFolder);
  const { bavail, bsize } = statfsSync(folder);
  // New changes need the disk more than the history does, so the history leaves at least as much
  // space free as it uses.
  const diskShare = tables.reduce((sum, table) => sum + table.octets, bavail * bsize) / 2;

  let octets = 0;
  for (const earlier of tables) {
    octets += earlier.octets;
    // The link to the table in force takes no space.
    if (octets > octetsMax || (octets > diskShare && earlier.file !== link))
      rmSync(earlier.file, { force: true });
  }
}

/** Finds the table that was in force at a time; null if it is no longer kept. */
export function findTableAtTime(stateFolder: string, atSecs: number): EarlierTable | null {
  return listEarlierTables(stateFolder).find(({ savedAtSecs }) => savedAtSecs <= atSecs) ?? null;
}

/** Lists the kept tables, newest first. */
export function listEarlierTables(stateFolder: string): readonly EarlierTable[] {
  const folder = join(stateFolder, HISTORY_FOLDER);
  let names: readonly string[];
  try {
    names = readdirSync(folder);
  } catch {
    return [];
  }

  return names
    .flatMap((name) => {
      const match = NAME.exec(name);
      const file = join(folder, name);
      const stat = match && statSync(file, { throwIfNoEntry: false });
      return stat ? [{ file, savedAtSecs: Number(match[1]), octets: stat.size }] : [];
    })
    .sort((a, b) => b.savedAtSecs - a.savedAtSecs);
}
