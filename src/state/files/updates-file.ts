// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the journals of dynamic updates that releases 0.1.0 and 0.2.0 have left in the state
 * folder. src/serving/transfer/updates.ts has their format.
 */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { isTransientCode } from "../../base/common/reason.ts";
import { hasOwnFile } from "../../steering/resource/roles.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { journalPath } from "./journal-file.ts";

/** Below the state folder. */
const UPDATES_FOLDER = "updates";

export function updatesPath(stateFolder: string, apex: string): string {
  return journalPath(join(stateFolder, UPDATES_FOLDER), apex);
}

/**
 * Lists the paths of all journals, even those of zones that no longer allow updates. Returns
 * "unknown" after a temporary error.
 */
function listJournalPaths(stateFolder: string): ReadonlySet<string> | "unknown" {
  const folder = join(stateFolder, UPDATES_FOLDER);
  // This runs for each compilation, and most servers have no such folder. An exception would cost
  // much more than this test.
  if (!existsSync(folder)) return new Set();
  try {
    return new Set(readdirSync(folder).map((name) => join(folder, name)));
  } catch (error) {
    // A temporary error, such as a lack of descriptors, must not make a zone lose its updates.
    return isTransientCode((error as NodeJS.ErrnoException).code) ? "unknown" : new Set();
  }
}

/** Returns the path of the journal that applies to a zone, or null. */
export type UpdatesFinder = (zone: Pick<Zone, "apex" | "transfer" | "forward">) => string | null;

/**
 * Creates a finder for the journals that are currently in `stateFolder`. A journal belongs to the
 * operator's zone file, so it is ignored while the zone is a secondary or forwarded.
 */
export function createUpdatesFinder(stateFolder: string | undefined): UpdatesFinder {
  if (stateFolder === undefined) return () => null;
  const journals = listJournalPaths(stateFolder);
  if (journals !== "unknown" && journals.size === 0) return () => null;

  return (zone) => {
    const path = updatesPath(stateFolder, zone.apex);
    return hasOwnFile(zone) && (journals === "unknown" || journals.has(path)) ? path : null;
  };
}

/** The octets of a journal; null if there is none. Throws errors of the file system. */
export function readUpdatesFile(path: string): Uint8Array | null {
  try {
    return readFileSync(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
    throw error;
  }
}

/**
 * Maps the path of each journal to its zone's apex, or to null if the file is named by a hash
 * because the apex was too long.
 */
export function findJournals(stateFolder: string): Map<string, string | null> {
  const journals = listJournalPaths(stateFolder);
  const paths = journals === "unknown" ? [] : [...journals].filter((path) => path.endsWith(".jnl"));
  return new Map(
    paths.map((path) => [path, apexFromFileName(basename(path).slice(0, -".jnl".length))]),
  );
}

function apexFromFileName(name: string): string | null {
  try {
    return /^[0-9a-f]{64}$/.test(name) ? null : `${decodeURIComponent(name)}.`;
  } catch {
    return null;
  }
}
