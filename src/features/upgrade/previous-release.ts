// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the release that last used a state folder, so that the notice after an upgrade can list
 * what has changed since. Releases before 0.5.0 did not record their version, so it is inferred
 * from their files.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { readFileStart } from "../../base/system/file.ts";
import { readLastGoodWriter } from "../../reconciler/reload/last-good.ts";
import { readSavedSteeringRules } from "../../reconciler/service-host/saved-steering.ts";
import { SAVED_TABLE_NAME } from "../../runtime/dataplane/saved/saved-name.ts";
import { IMAGE_HEADER_SIZE, readImageLayout } from "../../serving/table/image.ts";
import { LAYOUT_OF_CANDIDATES } from "../../serving/table/migrate.ts";
import { FILES_FOLDER, UPGRADED_FILE } from "../../state/revision/revision.ts";

/**
 * Returns null for a new folder. Call it before the first configuration is saved. A single server
 * of 0.4.0 without steering looks like 0.3.0, but none of the differences between the two concerns
 * it.
 */
export function findPreviousRelease(stateFolder: string): string | null {
  const writer = readLastGoodWriter(stateFolder);
  if (writer === null) {
    // Release 0.1.0 saved no configuration.
    const header = readFileStart(join(stateFolder, SAVED_TABLE_NAME), IMAGE_HEADER_SIZE);
    return readImageLayout(header) === LAYOUT_OF_CANDIDATES ? "0.1.0" : null;
  }
  if (writer !== "0.3.0 or 0.4.0") return writer;

  // After a rollback, 0.3.0 leaves the rules of a later release in place.
  const hasTraces = existsSync(join(stateFolder, FILES_FOLDER))
    ? existsSync(join(stateFolder, UPGRADED_FILE))
    : readSavedSteeringRules(stateFolder).some(({ release }) => release === undefined);
  return hasTraces ? "0.4.0" : "0.3.0";
}

export function isEarlierRelease(release: string, other: string): boolean {
  const pad = (text: string): string =>
    text.replaceAll(/\d+/g, (digits) => digits.padStart(9, "0"));
  return pad(release) < pad(other);
}
