// SPDX-License-Identifier: Apache-2.0
/** Saves a table of formats 1 and 2 in the present layout, so that a start answers from it at once. */
import { join } from "node:path";
import { TABLE_SIZE_MAX } from "../base/layout/limits.ts";
import { sha256 } from "../base/system/digest.ts";
import { readFileStart } from "../base/system/file.ts";
import { createMemory } from "../runtime/dataplane/memory.ts";
import { readTableFile } from "../runtime/dataplane/saved/read-table.ts";
import { viewImageParts } from "../runtime/dataplane/saved/saved.ts";
import { SAVED_TABLE_NAME } from "../runtime/dataplane/saved/saved-name.ts";
import { buildImageHeader, IMAGE_HEADER_SIZE } from "../serving/table/image.ts";
import { writePieces } from "../state/files/write-file.ts";
import type { Step } from "./step.ts";
import { convertLayout, EARLIER_LAYOUTS } from "./table-layouts.ts";

const LAYOUT_OFFSET = 12;

export const tableStep: Step = {
  from: 2,
  name: "the saved table",
  run({ folder }) {
    const file = join(folder, SAVED_TABLE_NAME);
    const layout = readFileStart(file, IMAGE_HEADER_SIZE).readUInt32LE(LAYOUT_OFFSET);
    if (!EARLIER_LAYOUTS.includes(layout)) return;

    // Appended changes can lie anywhere in the memory. Pages that stay untouched cost nothing.
    const memory = createMemory(TABLE_SIZE_MAX / 2 ** 20);
    const { header: old } = readTableFile(memory, file, Number.POSITIVE_INFINITY, layout);
    const header = old && convertLayout(old, memory.table, memory.plans);
    // The start reports a damaged table, and compiles a new one.
    if (header === null) return;

    const { table, rows } = viewImageParts(memory, header);
    const head = buildImageHeader(header, header.savedAtSecs, sha256(table), sha256(rows), sha256);
    writePieces(file, [head, table, rows]);
  },
};
