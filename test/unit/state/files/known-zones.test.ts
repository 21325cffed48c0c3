// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import {
  KNOWN_ZONES_NAME,
  type KnownZone,
  readKnownZones,
  writeKnownZones,
} from "../../../../src/state/files/known-zones.ts";
import { createFolder } from "../../../support/control.ts";

test("rows are read as written; those of another program, and damaged ones, are not", async (t) => {
  const { folder } = createFolder(t);
  const zones = Array.from({ length: 1100 }, (_, i): KnownZone => {
    const files = [
      { file: `/zones/${"ü".repeat(120)}${i}\n.zone`, stamp: `${i}-10-20-30`, endsLine: true },
    ];
    return {
      apex: `z${i}.example.`,
      digest: 2 ** 52 + i,
      settings: "[]",
      files,
      owners: i,
      faults: [],
    };
  });
  const read = (program: string) => [...readKnownZones(folder, program)].flat();
  assert.deepEqual(read("a"), []);
  await writeKnownZones(folder, "a", zones);
  assert.ok([...readKnownZones(folder, "a")].length > 1, "they come in portions");
  assert.deepEqual(read("a"), zones);
  assert.deepEqual(read("b"), []);

  const file = join(folder, KNOWN_ZONES_NAME);
  const text = readFileSync(file, "utf8");
  for (const [broken, count] of [
    ["", 0],
    [text.slice(0, -10), zones.length - 1],
    [text.replace('"format":3', '"format":2'), 0],
    [text.replace('"[]",0,', '"[]",null,'), 0],
    [text.replace("\n", "\nnull\n"), 0],
    [`${text}\0\0\0`, zones.length],
  ] as const) {
    writeFileSync(file, broken);
    assert.deepEqual(read("a"), zones.slice(0, count));
  }

  await writeKnownZones(folder, "a", []);
  assert.deepEqual(read("a"), []);
  await assert.rejects(writeKnownZones(join(folder, "none"), "a", zones), { code: "ENOENT" });
});
