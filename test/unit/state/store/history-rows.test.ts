// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  readHistory,
  readHistoryAndRemovals,
  readWholeChange,
  withHistory,
} from "../../../../src/state/store/history-rows.ts";
import { openStoreReader } from "../../../../src/state/store/reader.ts";
import { createRemovalId, forgetOldRemovals } from "../../../../src/state/store/removal-rows.ts";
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
  assert.equal(readWholeChange(first, all.at(-1)).sets[0][3].length, 3_000_000);
});

test("nothing-too-large: a removal outlasts its ring, and is forgotten after 90 days", (t) => {
  const { folder } = createFolder(t);
  const [writer, reader] = [openStoreWriter(folder, false), openStoreReader(folder)];
  for (const one of [writer, reader]) t.after(one.close);
  const commit = (writes) => writer.apply([{ base: reader.head().version, reads: [], writes }]);
  const write = (entry: object) => commit(withHistory(reader, "zones", [], [entry]));
  const findRemovals = () => [...readHistoryAndRemovals(reader).filter(({ removal }) => removal)];
  const DAY_MS = 86_400_000;

  for (const day of [0, 1])
    write({ by: `day ${day}`, removal: createRemovalId(day * DAY_MS), resources: [{ id: "www" }] });
  assert.equal(findRemovals().length, 2);
  for (let i = 0; i < 500; i += 1) write({ by: "other" });
  assert.ok(!readHistory(reader).some(({ removal }) => removal));
  assert.deepEqual(readWholeChange(reader, findRemovals()[1]).resources, [{ id: "www" }]);

  assert.deepEqual(forgetOldRemovals(reader, 90 * DAY_MS), []);
  const [, oldest] = findRemovals();
  commit(forgetOldRemovals(reader, 91 * DAY_MS));
  assert.deepEqual(
    findRemovals().map(({ by }) => by),
    ["day 1"],
  );
  assert.equal(readWholeChange(reader, oldest), null);
});
