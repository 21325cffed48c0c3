// SPDX-License-Identifier: Apache-2.0
/**
 * The saved table as a file of the state folder: its name, how to read its data, how to delete it.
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

/** What came of the saved table. */
export type TableRead =
  | { readonly header: ImageHeader; readonly octets: number }
  /** No faults if there is no such file. */
  | { readonly header: null; readonly faults: readonly Fault[] };

export function memoriesOf({ table, plans }: Memory): Memories {
  return [table.u8, new Uint8Array(plans.buffer, plans.byteOffset, plans.byteLength)];
}

/** Where in the memories the two parts of the file belong, which fit (imageFits). */
export function partsOf(
  memory: Memory,
  header: ImageOutline,
): { table: Uint8Array; rows: Uint8Array } {
  const [table, plans] = memoriesOf(memory);
  return { table: table.subarray(0, header.used), rows: plans.subarray(0, planOctets(header)) };
}

/** Puts what readTable gave in force. For the thread that stands for the control thread. */
export function publishTable(memory: Memory, header: ImageHeader): void {
  Atomics.store(memory.control, CONTROL_BLOCK_STALE_SINCE_SECS >> 2, header.savedAtSecs);
  writeStale(memory.settings, header.savedAtSecs);
  publishRoot(memory.control, header.root);
}

/** Empties the memories of what readTable gave. No reader may be there. */
export function clearTable(memory: Memory, header: ImageHeader): void {
  const { table, rows } = partsOf(memory, header);
  table.fill(0);
  rows.fill(0);
}

/** Removes the saved table, so that no start meets it again. */
export function removeTable(folder: string): void {
  removeQuietly(join(folder, SAVED_TABLE_NAME));
}

/** Removes what a save left behind that was cut off. To be called by the only server of the folder. */
export function sweepSaved(folder: string): void {
  for (const name of readdirSync(folder)) {
    if (!name.startsWith(`${SAVED_TABLE_NAME}.`) || !name.endsWith(".tmp")) continue;
    removeQuietly(join(folder, name));
  }
}

/** What stays in a folder that cannot be written is refused, or swept, by a later start. */
function removeQuietly(file: string): void {
  try {
    rmSync(file, { force: true });
  } catch {}
}
