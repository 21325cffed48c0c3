// SPDX-License-Identifier: Apache-2.0
/**
 * Distinguishes the first start of a server from later ones, by the files in its state folder. At
 * the first start, a listen address that is missing is most likely a typo. Later it is more likely
 * an address that comes and goes, and clients are waiting at the other addresses.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { SAVED_TABLE_NAME } from "../../runtime/dataplane/saved/saved-name.ts";
import { LAST_GOOD_NAME } from "./last-good.ts";

/**
 * A file that a restore leaves in the state folder, since a backup has neither a saved table
 * nor a last good configuration.
 */
export const RESTORED_NAME = "restored";
export const RESTORED_TEXT = "This state comes from a backup.\n";

export function isFirstStart(stateFolder: string): boolean {
  const traces = [SAVED_TABLE_NAME, LAST_GOOD_NAME, RESTORED_NAME];
  return !traces.some((name) => existsSync(join(stateFolder, name)));
}
