// SPDX-License-Identifier: Apache-2.0
/** Finds the journals of updates that releases 0.1.0 and 0.2.0 have left (format: src/serving/transfer/updates.ts). */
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

/** The journals that there are, as paths: also of zones that may be updated no more. */
function updatesFound(stateFolder: string): ReadonlySet<string> | "unknown" {
  const folder = join(stateFolder, UPDATES_FOLDER);
  // Asked for each compilation, and most servers never had one: an exception would cost much more.
  if (!existsSync(folder)) return new Set();
  try {
    return new Set(readdirSync(folder).map((name) => join(folder, name)));
  } catch (error) {
    // Without a free descriptor a zone must not lose its updates.
    return isTransientCode((error as NodeJS.ErrnoException).code) ? "unknown" : new Set();
  }
}

/** The journal that applies to a zone; null if there is none. */
export type UpdatesFinder = (zone: Pick<Zone, "apex" | "transfer" | "forward">) => string | null;

/**
 * Of the journals that are in `stateFolder` now. A journal belongs to the operator's file: it rests
 * while the zone is a secondary or forwarded.
 */
export function updatesFinder(stateFolder: string | undefined): UpdatesFinder {
  if (stateFolder === undefined) return () => null;
  const found = updatesFound(stateFolder);
  if (found !== "unknown" && found.size === 0) return () => null;
  return (zone) => {
    const path = updatesPath(stateFolder, zone.apex);
    return hasOwnFile(zone) && (found === "unknown" || found.has(path)) ? path : null;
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

/** The apexes of the journals by their paths; null for a name that was too long for its file. */
export function findJournals(stateFolder: string): Map<string, string | null> {
  const found = updatesFound(stateFolder);
  const paths = found === "unknown" ? [] : [...found].filter((path) => path.endsWith(".jnl"));
  return new Map(paths.map((path) => [path, apexOf(basename(path).slice(0, -".jnl".length))]));
}

function apexOf(name: string): string | null {
  try {
    return /^[0-9a-f]{64}$/.test(name) ? null : `${decodeURIComponent(name)}.`;
  } catch {
    return null;
  }
}
