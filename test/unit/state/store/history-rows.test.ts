// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { readHistory, withHistory } from "../../../../src/state/store/history-rows.ts";
import { openStoreReader } from "../../../../src/state/store/reader.ts";
import { openStoreWriter } from "../../../../src/state/store/writer.ts";
import { createFolder } from "../../../support/control.ts";

test("own-rings: a writer overwrites its own oldest entries, also after a restart", (t) => {
  const { folder } = createFolder(t);
  const [writer, first, second] = [
    openStoreWriter(folder, false),
    openStoreReader(folder),
    openStoreReader(folder),
  ];
  for (const one of [writer, first, second]) t.after(one.close);
  let base = 0;
  const write = (reader, name: string, entry: object) =>
    writer.apply([{ base: base++, reads: [], writes: withHistory(reader, name, [], [entry]) }]);
  write(first, "zones", { by: "rare", sets: [["r a. 1", "", 0, "x".repeat(3_000_000)]] });
  for (let i = 1; i <= 600; i += 1)
    write(i < 550 ? first : second, "records", { by: `${i}`, apex: "x".repeat((i % 3) * 5000) });
  const all = [...readHistory(first)];
  assert.deepEqual(
    all.map(({ by }) => by),
    [...Array.from({ length: 500 }, (_, i) => `${600 - i}`), "rare"],
  );
  assert.deepEqual([all.at(-1).isTooLarge, all.at(-1).sets], [true, undefined]);
});
