// SPDX-License-Identifier: Apache-2.0
/**
 * A copy of the steering rows beside the store, for a start while that cannot be read. The files alone would
 * send clients to endpoints that were removed by API, and the saved table alone would not fail over.
 */

import type { PackedMap } from "../../base/common/packed-map.ts";
import { SortedMap } from "../../base/common/sorted-map.ts";
import { stateFile } from "../../state/files/state-file.ts";
import {
  NO_OVERRIDES,
  type Override,
  type Overrides,
} from "../../steering/resource/overlay/keys.ts";
import { RowMap } from "../../steering/resource/overlay/row-map.ts";
import { RELEASED_NAMES_MAX } from "../../steering/resource/steered-names.ts";

const rowsFile = stateFile<Overrides>("resources.json", {
  sizeMax: 256 * 1024 * 1024,
  parse(document) {
    const { rows, copies } = document as Record<keyof Overrides, [string, never][]>;
    const { names = [] } = document as { names?: [string, PackedMap<Override>][] };
    const all = new RowMap(new SortedMap<Override>(), SortedMap.from(names)).with(rows);
    return { value: { rows: all, copies: new Map(copies) }, problem: null };
  },
});

export const readLastRows = (stateFolder: string): Overrides =>
  rowsFile.read(stateFolder).value ?? NO_OVERRIDES;

/** Between two writes, and after a failure. Milliseconds. */
const PAUSE_MS = 500;

/** `present` gives null while the store cannot be read. */
export function createLastRows(stateFolder: string, present: () => Overrides | null) {
  let saved: Overrides | null = null;
  let running: Promise<void> | null = null;
  let nextAt = 0;
  const save = async (): Promise<void> => {
    const next = present();
    if (next === null || next === saved) return;
    const { others, names, size } = RowMap.from(next.rows);
    const rows =
      size > RELEASED_NAMES_MAX
        ? { rows: [...others], names: [...names] }
        : { rows: [...next.rows] };
    const document = { ...rows, copies: [...next.copies] };
    try {
      if (next.rows.size === 0) rowsFile.remove(stateFolder);
      else await rowsFile.writeInBackground(stateFolder, document);
      saved = next;
    } catch {
      // The saver of the table reports the state of the disk.
    }
    nextAt = performance.now() + PAUSE_MS;
  };
  return {
    tick(): void {
      if (performance.now() < nextAt || present() === saved) return;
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
