// SPDX-License-Identifier: Apache-2.0
/**
 * A copy of the steering rows beside the store, for a start while that cannot be read. The files alone would
 * send clients to endpoints that were removed by API, and the saved table alone would not fail over.
 */
import { NO_OVERRIDES, type Overrides } from "../../resource/overlay/keys.ts";
import { stateFile } from "../../state/state-file.ts";

const rowsFile = stateFile<Overrides>("resources.json", {
  sizeMax: 256 * 1024 * 1024,
  parse(document) {
    const { rows, copies } = document as Record<keyof Overrides, [string, never][]>;
    return { value: { rows: new Map(rows), copies: new Map(copies) }, problem: null };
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
    const document = { rows: [...next.rows], copies: [...next.copies] };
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
