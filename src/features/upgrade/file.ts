// SPDX-License-Identifier: Apache-2.0
/** `upgrade.json` in the state folder: the last upgrade, and what is treated differently since. */
import type { UpgradeDifference } from "../../documents/documents.ts";
import { stateFile } from "../../state-files/state-file.ts";

export const UPGRADE_FILE_NAME = "upgrade.json";

export interface SavedUpgrade {
  /** The release that ran before. */
  readonly from: string;
  /** The release before that one, if it is known. */
  readonly earlierFrom?: string | undefined;
  /** UNIX time. */
  readonly atMs: number;
  /** Null until they are found. */
  readonly differences: readonly UpgradeDifference[] | null;
}

export const upgradeFile = stateFile<SavedUpgrade>(UPGRADE_FILE_NAME, {
  sizeMax: 16 * 1024 * 1024,
  indent: 1,
  parse(document) {
    const saved = document as SavedUpgrade;
    const hasLists =
      saved.differences === null ||
      saved.differences.every(({ endpoints, names }) => [endpoints, names].every(Array.isArray));
    const isValid = hasLists && typeof saved.from === "string" && Number.isFinite(saved.atMs);
    return isValid
      ? { value: saved, problem: null }
      : { value: null, problem: "a field is missing" };
  },
});
