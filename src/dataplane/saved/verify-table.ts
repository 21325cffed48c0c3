// SPDX-License-Identifier: Apache-2.0
/**
 * Verifies the saved table that read-table.ts has read, while the server already answers from it.
 */
import type { Fault } from "../../base/faults.ts";
import type { ImageHeader } from "../../table/image.ts";
import { verifyImage } from "../../table/open-image.ts";
import type { Memory } from "../memory.ts";

/** Opens what readTable gave as a table; the memories are not written to. */
export function verifyTable(memory: Memory, header: ImageHeader): readonly Fault[] {
  return verifyImage(header, memory.table, memory.plans);
}
