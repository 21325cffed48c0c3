// SPDX-License-Identifier: Apache-2.0
/** Saved tables of earlier releases, as those releases wrote them: test/golden/released. */
import assert from "node:assert/strict";
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { TABLE_FINGERPRINT } from "../../../src/base/layout/gen/enums.ts";
import { tableStep } from "../../../src/migrations/table.ts";
import { convertLayout } from "../../../src/migrations/table-layouts.ts";
import { createMemory } from "../../../src/runtime/dataplane/memory.ts";
import { readTable } from "../../../src/runtime/dataplane/saved/read-table.ts";
import { SAVED_TABLE_NAME } from "../../../src/runtime/dataplane/saved/saved-name.ts";
import { readGroup } from "../../../src/serving/table/groups.ts";
import { IMAGE_HEADER_SIZE, readImageHeader } from "../../../src/serving/table/image.ts";
import { verifyImage } from "../../../src/serving/table/open/open-image.ts";
import { PLAN_ROW_WORDS, readPlan } from "../../../src/serving/table/plans.ts";
import { tableViews } from "../../../src/serving/table/reader.ts";
import { restoreImage } from "../../../src/serving/table/restore-image.ts";
import { allHeaders, readZoneHeader } from "../../../src/serving/table/table-image.ts";

const RELEASED = join(import.meta.dirname, "../../golden/released/1.bin");

function readMigrated(memory: ReturnType<typeof createMemory>, folder: string) {
  assert.equal(readTable(createMemory(16), folder).header, null, "only the step knows the layout");
  void tableStep.run({ folder, stateFolder: folder, configFile: "", warn() {} });
  return readTable(memory, folder);
}

/** Groups of a row as "families: endpoint×weight …". */
function servingAt(words: Int32Array, row: number): string[] {
  return readPlan(words, row).entries.map(({ group, families }) => {
    const { members } = readGroup(words, group * PLAN_ROW_WORDS);
    const list = members.map(({ endpoint, weight }) => `${endpoint}×${weight / 16}`);
    return `${families}: ${list.join(" ")}`;
  });
}

test("the table of release 0.1.0 is read and verified, and keeps its content", (t) => {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-migrate-"));
  t.after(() => rmSync(folder, { recursive: true }));
  copyFileSync(RELEASED, join(folder, SAVED_TABLE_NAME));
  const memory = createMemory(16);
  const { header, ...rest } = readMigrated(memory, folder);
  assert.ok(header !== null, JSON.stringify(rest));
  assert.deepEqual(verifyImage(header, memory.table, memory.plans), []);
  const image = restoreImage(memory.table.u8, header.root);
  // Policies by id: cdn, then web, over three regions each.
  assert.deepEqual(image.planRows, [0, 3]);
  const rows = [0, 1, 2, 3, 4, 5].map((row) => readPlan(memory.plans, row));
  assert.deepEqual(
    rows.map(({ ttlSecs, state, picker, answers, allDown }) => [
      ttlSecs,
      state,
      picker,
      answers,
      allDown,
    ]),
    [
      ...[0, 0, 2].map((state) => [60, state, 4, 1, 2]),
      ...[
        [60, 0, 0, 1, 0],
        [20, 1, 0, 2, 0],
        [60, 3, 1, 1, 1],
      ],
    ],
  );
  assert.deepEqual(
    [0, 2, 3, 4, 5].map((row) => servingAt(memory.plans, row)),
    [["4: 2×1"], ["4: 2×1"], ["3: 0×65535"], ["1: 1×10"], ["1: 0×3 1×1", "2: 0×3"]],
  );
});

test("a table without records of endpoints is taken as it is", (t) => {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-migrate-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const file = readFileSync(RELEASED.replace("1.bin", "2.bin"));
  writeFileSync(join(folder, SAVED_TABLE_NAME), file);
  const memory = createMemory(16);
  const { header, ...rest } = readMigrated(memory, folder);
  assert.ok(header !== null, JSON.stringify(rest));
  assert.deepEqual(verifyImage(header, memory.table, memory.plans), []);
  const saved = new Int32Array(
    Uint8Array.from(file.subarray(IMAGE_HEADER_SIZE + header.used)).buffer,
  );
  assert.deepEqual(memory.plans.slice(0, saved.length), saved);
  assert.deepEqual(
    [0, 3].map((row) => servingAt(memory.plans, row)),
    [["4: 2×1"], ["3: 0×65535"]],
  );
});

test("zones of a table without zone counters share one counter", (t) => {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-migrate-"));
  t.after(() => rmSync(folder, { recursive: true }));
  copyFileSync(RELEASED.replace("1.bin", "3.bin"), join(folder, SAVED_TABLE_NAME));
  const memory = createMemory(16);
  const { header, ...rest } = readMigrated(memory, folder);
  assert.ok(header !== null, JSON.stringify(rest));
  assert.deepEqual(verifyImage(header, memory.table, memory.plans), []);
  const zones = [...allHeaders(restoreImage(memory.table.u8, header.root))];
  const headers = zones.map((one) => readZoneHeader(memory.table, one));
  assert.ok(headers.length > 0);
  assert.ok(headers.every(({ tally, ownerCount }) => tally === 0 && ownerCount > 0));
});

for (const [file, before] of [
  ["4.bin", "policies could ask for the site"],
  ["5.bin", "Azimuth could sign"],
  ["6.bin", "policies could have shares"],
] as const) {
  test(`a table from before ${before} is taken as it is`, (t) => {
    const folder = mkdtempSync(join(tmpdir(), "azimuth-migrate-"));
    t.after(() => rmSync(folder, { recursive: true }));
    copyFileSync(RELEASED.replace("1.bin", file), join(folder, SAVED_TABLE_NAME));
    const memory = createMemory(16);
    const { header, ...rest } = readMigrated(memory, folder);
    assert.ok(header !== null, JSON.stringify(rest));
    assert.deepEqual(verifyImage(header, memory.table, memory.plans), []);
  });
}

test("H1: an inconsistent table is refused without an exception", () => {
  const file = readFileSync(RELEASED);
  const { value: header } = readImageHeader(file, file.length, file.readUInt32LE(12));
  assert.notEqual(header!.layout, TABLE_FINGERPRINT);
  const views = tableViews(new ArrayBuffer(header!.used));
  const rows = file.subarray(IMAGE_HEADER_SIZE + header!.used);
  const load = (plansWords: number): Int32Array => {
    views.u8.set(file.subarray(IMAGE_HEADER_SIZE, IMAGE_HEADER_SIZE + header!.used));
    const words = new Int32Array(plansWords);
    new Uint8Array(words.buffer).set(rows);
    return words;
  };
  assert.equal(convertLayout(header!, views, load(rows.length / 4)), null, "no room for groups");
  let refused = 0;
  for (let word = 0; word < 6 * PLAN_ROW_WORDS; word += 1) {
    for (const value of [-1, 0x7fffffff, 0xff000000 | 0]) {
      const words = load(1000 * PLAN_ROW_WORDS);
      words[word] = value;
      const migrated = convertLayout(header!, views, words);
      if (migrated === null) refused += 1;
      else verifyImage(migrated, views, words);
    }
  }
  assert.ok(refused > 20, `${refused}`);
  for (let at: number = header!.root; at < header!.root + 200; at += 4) {
    const words = load(1000 * PLAN_ROW_WORDS);
    views.u32[at >> 2] = 0xfffffff0;
    convertLayout(header!, views, words);
  }
});

test("a table that cannot be brought up to date is refused with its layout", (t) => {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-migrate-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const file = readFileSync(RELEASED);
  file.writeUInt32LE(0x12345678, 12);
  writeFileSync(join(folder, SAVED_TABLE_NAME), file);
  const read = readMigrated(createMemory(16), folder);
  assert.ok(read.header === null);
  assert.equal(read.faults[0]?.key, "TABLE_FINGERPRINT");
  assert.match(read.faults[0].detail, /12345678/);
});
