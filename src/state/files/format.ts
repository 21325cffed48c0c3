// SPDX-License-Identifier: Apache-2.0
/** The one number that says in which format a state folder is. src/migrations raises it. */
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { reasonOf } from "../../base/common/reason.ts";
import { readFileStart } from "../../base/system/file.ts";
import { writePieces } from "./write-file.ts";

export const STATE_FORMAT = 7;
export const FORMAT_FILE = "format";

/** Each folder that a server has used, or a restore has filled, has one of these. */
const TRACES = [
  "table.azimuth",
  "configuration.last",
  "store.db",
  "updates",
  "cluster",
  "restored",
];

/**
 * A used folder without a number may have files of any earlier format, so it counts as the first.
 * Throws if this program cannot open the folder.
 */
export function readFormat(folder: string, subject = folder): number {
  const file = join(folder, FORMAT_FILE);
  if (!existsSync(file)) return isUsed(folder) ? 1 : STATE_FORMAT;

  const text = readFileSync(file, "latin1").trim();
  if (!/^[1-9]\d*$/.test(text))
    throw new Error(`${file} is damaged: remove it, and the next start checks all files`);
  if (Number(text) > STATE_FORMAT) {
    throw new Error(
      `${subject} has format ${text}, and this version of Azimuth reads formats up to ${STATE_FORMAT}: use a later version, or a backup from before the upgrade`,
    );
  }
  return isUsedByEarlierRelease(folder) ? 1 : Number(text);
}

function isUsed(folder: string): boolean {
  if (!TRACES.some((name) => existsSync(join(folder, name)))) return false;
  // A table alone comes from `azimuth compile`, and may lie on a disk that cannot be written.
  return !readdirSync(folder).every((name) =>
    /^(table\.(azimuth|voucher)|azimuth\.(pid|log)|lost\+found)$/.test(name),
  );
}

/**
 * Releases without a number ignore its file, so an operator can return to one on this folder. Its
 * server writes a last good configuration that is no text, and its restore leaves an empty mark.
 */
function isUsedByEarlierRelease(folder: string): boolean {
  const isText = readFileStart(join(folder, "configuration.last"), 1)[0] !== 0xff;
  return !isText || statSync(join(folder, "restored"), { throwIfNoEntry: false })?.size === 0;
}

export function needsMigration(folder: string): boolean {
  return readFormat(folder) < STATE_FORMAT;
}

/** For commands that read the state themselves: why they cannot, or "". */
export function explainOtherFormat(folder: string | null): string {
  try {
    return folder !== null && needsMigration(folder)
      ? `${folder} has the format of an earlier version of Azimuth: use that version's command, or upgrade the server first`
      : "";
  } catch (error) {
    return reasonOf(error);
  }
}

export function writeFormat(folder: string): void {
  writePieces(join(folder, FORMAT_FILE), [`${STATE_FORMAT}\n`], 0o644);
}

/** Gives a new folder its number. Call it before anything else is stored there. */
export function numberNewFolder(folder: string): void {
  if (!existsSync(join(folder, FORMAT_FILE)) && !needsMigration(folder)) writeFormat(folder);
}
