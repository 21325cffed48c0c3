// SPDX-License-Identifier: Apache-2.0
/**
 * Names the file of the saved table (saved.ts). It is a separate module because a start looks for
 * the file before it imports anything else.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";

/** Name of the file in the state folder. */
export const SAVED_TABLE_NAME = "table.azimuth";

export function hasSavedTable(folder: string): boolean {
  return existsSync(join(folder, SAVED_TABLE_NAME));
}
