// SPDX-License-Identifier: Apache-2.0
/**
 * Reads and writes `upgrade.json` in the state folder. It records the last upgrade, and what this
 * version treats differently since then.
 */

import { version } from "../../base/system/version.ts";
import type { UpgradeDifference } from "../../state/documents/documents.ts";
import { defineStateFile } from "../../state/files/state-file.ts";
import { isEarlierRelease } from "./previous-release.ts";

export const UPGRADE_FILE_NAME = "upgrade.json";

export interface SavedUpgrade {
  /** The release that ran before. */
  readonly from: string;
  /** The release before that one, if it is known. */
  readonly earlierFrom?: string | undefined;
  /** UNIX time. */
  readonly atMs: number;
  /** Null until they have been computed. */
  readonly differences: readonly UpgradeDifference[] | null;
}

/**
 * After a downgrade, release 0.5.0 would show `differences` as its own. So later releases write
 * theirs into `found`, with their version.
 */
interface WrittenUpgrade extends SavedUpgrade {
  readonly found?: { readonly by: string; readonly differences: readonly UpgradeDifference[] };
}

export const upgradeFile = defineStateFile<WrittenUpgrade>(UPGRADE_FILE_NAME, {
  sizeMax: 16 * 1024 * 1024,
  indent: 1,
  parse(document) {
    const { found, ...rest } = document as WrittenUpgrade;
    const applies = found !== undefined && !isEarlierRelease(version, found.by);
    const saved = applies ? { ...rest, differences: found.differences } : rest;

    const hasLists =
      saved.differences === null ||
      saved.differences.every(({ endpoints, names }) => [endpoints, names].every(Array.isArray));
    const isValid = hasLists && typeof saved.from === "string" && Number.isFinite(saved.atMs);
    return isValid
      ? { value: saved, problem: null }
      : { value: null, problem: "a field is missing" };
  },
});

/** Throws errors of the file system. */
export function writeUpgrade(stateFolder: string, saved: SavedUpgrade): void {
  const { differences } = saved;
  const found = differences && { differences: [], found: { by: version, differences } };
  upgradeFile.write(stateFolder, { ...saved, ...found });
}
