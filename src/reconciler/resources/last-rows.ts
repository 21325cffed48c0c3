// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps a copy of the steering rows in resources.json, for a start at which the store cannot be
 * read. The configuration files alone would send clients to endpoints that were removed through the
 * API, and the saved table alone would not fail over.
 */

import type { PackedMap } from "../../base/common/packed-map.ts";
import { SortedMap } from "../../base/common/sorted-map.ts";
import { defineStateFile } from "../../state/files/state-file.ts";
import {
  NO_OVERRIDES,
  type Override,
  type Overrides,
} from "../../steering/resource/overlay/keys.ts";
import { RowMap } from "../../steering/resource/overlay/row-map.ts";

const rowsFile = defineStateFile<Overrides>("resources.json", {
  sizeMax: 256 * 1024 * 1024,
  parse(document) {
    const { rows, copies } = document as Record<keyof Overrides, [string, never][]>;
    const { names = [] } = document as { names?: [string, PackedMap<Override>][] };
    const allRows = new RowMap(new SortedMap<Override>(), SortedMap.from(names)).with(rows);
    return { value: { rows: allRows, copies: new Map(copies) }, problem: null };
  },
});

export const readLastRows = (stateFolder: string): Overrides =>
  rowsFile.read(stateFolder).value ?? NO_OVERRIDES;

/** The pause after a write, whether or not it has succeeded. */
const PAUSE_MS = 500;

/**
 * Saves the rows whenever they have changed. `getRows` returns null while the store cannot be read.
 */
export function createLastRows(stateFolder: string, getRows: () => Overrides | null) {
  let saved: Overrides | null = null;
  let running: Promise<void> | null = null;
  let nextSaveAtMs = 0;

  const save = async (): Promise<void> => {
    const next = getRows();
    if (next === null || next === saved) return;

    // `names` has the rows of steered names by apex, and `others` those of all other kinds.
    const { others, names } = RowMap.from(next.rows);
    const document = { rows: [...others], names: [...names], copies: [...next.copies] };

    try {
      if (next.rows.size === 0) rowsFile.remove(stateFolder);
      else await rowsFile.writeInBackground(stateFolder, document);
      saved = next;
    } catch {
      // The code that saves the table reports disk errors.
    }
    nextSaveAtMs = performance.now() + PAUSE_MS;
  };

  return {
    tick(): void {
      if (performance.now() < nextSaveAtMs || getRows() === saved) return;
      running ??= save().finally(() => {
        running = null;
      });
    },
    async close(): Promise<void> {
      await running;
      await save();
    },
  };
}
