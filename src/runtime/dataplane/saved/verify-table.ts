// SPDX-License-Identifier: Apache-2.0
/**
 * Verifies the saved table that read-table.ts has read, while the server already answers from it.
 */
import type { Fault } from "../../../base/common/faults.ts";
import type { ImageHeader } from "../../../serving/table/image.ts";
import { verifyImage } from "../../../serving/table/open/open-image.ts";
import type { Memory } from "../memory.ts";
import { currentAddon } from "../native-sources.ts";

/** Checks the structure of the table that `readTable` has read, without writing to it. */
export function verifyTable(memory: Memory, header: ImageHeader): readonly Fault[] {
  const used = memory.table.u8.subarray(0, header.used);
  // The addon is many times faster, but returns only a code. If it finds a fault, TypeScript
  // repeats the check to describe it.
  const [fault] =
    currentAddon()?.verifyImage(used, memory.plans, header.root, header.planRows) ?? [];
  return fault === 0 ? [] : verifyImage(header, memory.table, memory.plans);
}
