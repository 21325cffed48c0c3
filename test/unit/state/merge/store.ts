// SPDX-License-Identifier: Apache-2.0
/** A real store in a folder, written without a server. */
import assert from "node:assert/strict";
import {
  computeStorePoint,
  type HistoryEntry,
  withHistory,
} from "../../../../src/state/store/history-rows.ts";
import { openStoreReader } from "../../../../src/state/store/reader.ts";
import type { Write } from "../../../../src/state/store/transaction.ts";
import { openStoreWriter } from "../../../../src/state/store/writer.ts";
import { createFolder } from "../../../support/control.ts";

export type Store = ReturnType<typeof openStore>;

export function openTestStore(t): Store {
  const store = openStore(createFolder(t).folder);
  t.after(store.close);
  return store;
}

export function openStore(folder: string) {
  const [writer, reader] = [openStoreWriter(folder, false), openStoreReader(folder)];
  return {
    folder,
    reader,
    write(writes: readonly Write[], ...history: HistoryEntry[]): void {
      if (writes.length === 0) return;
      const all = withHistory(reader, "ns", writes, history);
      const [result] = writer.apply([{ base: reader.head().version, reads: [], writes: all }]);
      assert.equal(result!.kind, "done");
    },
    point: () => computeStorePoint(reader, reader.head().version),
    dump: (scope: string, show: (value: Buffer, key: string) => string) =>
      reader
        .list(scope)
        .map(({ key, value }) => `${key}: ${show(Buffer.from(value), key)}`)
        .join("\n"),
    close: () => [reader.close(), writer.close()],
  };
}
