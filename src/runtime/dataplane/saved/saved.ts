// SPDX-License-Identifier: Apache-2.0
/**
 * Small operations on the saved table, the file in the state folder from which a restarted server
 * answers at once: locating its parts in shared memory, putting it in force, and deleting it.
 *
 * save-table.ts writes the file and read-table.ts reads it. The main thread needs neither, and
 * loading their imports would delay the first answer. So this file is separate.
 */
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Fault } from "../../../base/common/faults.ts";
import { CONTROL_BLOCK_STALE_SINCE_SECS } from "../../../base/layout/gen/control.ts";
import { type ImageHeader, type ImageOutline, planOctets } from "../../../serving/table/image.ts";
import type { Memories } from "../../../serving/table/increment.ts";
import { publishRoot } from "../../../serving/table/publish.ts";
import type { Memory } from "../memory.ts";
import { writeStale } from "../settings.ts";
import { SAVED_TABLE_NAME } from "./saved-name.ts";

/** The result of reading the saved table. */
export type TableRead =
  | { readonly header: ImageHeader; readonly octets: number }
  /** No faults if there is no such file. */
  | { readonly header: null; readonly faults: readonly Fault[] };

/** Returns table memory and plan memory as octets. */
export function viewTableMemories({ table, plans }: Memory): Memories {
  return [table.u8, new Uint8Array(plans.buffer, plans.byteOffset, plans.byteLength)];
}

/**
 * Returns the regions of memory for the two parts of the file. The caller has checked that they fit
 * (`checkImageFits`).
 */
export function viewImageParts(
  memory: Memory,
  header: ImageOutline,
): { table: Uint8Array; rows: Uint8Array } {
  const [table, plans] = viewTableMemories(memory);
  return { table: table.subarray(0, header.used), rows: plans.subarray(0, planOctets(header)) };
}

/**
 * Puts the table that `readTable` has read in force, marked as stale. The caller publishes in place
 * of the control thread.
 */
export function publishTable(memory: Memory, header: ImageHeader): void {
  Atomics.store(memory.control, CONTROL_BLOCK_STALE_SINCE_SECS >> 2, header.savedAtSecs);
  writeStale(memory.settings, header.savedAtSecs);
  publishRoot(memory.control, header.root);
}

/** Erases the table that `readTable` has read. No reader may be using it. */
export function clearTable(memory: Memory, header: ImageHeader): void {
  const { table, rows } = viewImageParts(memory, header);
  table.fill(0);
  rows.fill(0);
}

/** Removes the saved table, so that the next start does not load it. */
export function removeTable(folder: string): void {
  removeQuietly(join(folder, SAVED_TABLE_NAME));
}

/**
 * Removes the temporary files of interrupted saves. Only the server that owns the folder may call
 * this.
 */
export function sweepSaved(folder: string): void {
  for (const name of readdirSync(folder)) {
    if (!name.startsWith(`${SAVED_TABLE_NAME}.`) || !name.endsWith(".tmp")) continue;
    removeQuietly(join(folder, name));
  }
}

/** Ignores failures: a later start refuses or removes a file that could not be deleted. */
function removeQuietly(file: string): void {
  try {
    rmSync(file, { force: true });
  } catch {}
}
