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
} from "../../../src/state/known-zones.ts";
import { createFolder } from "../../support/control.ts";

test("rows are read as written; a file of another program or a damaged one is ignored", async (t) => {
  const { folder } = createFolder(t);
  const zones = Array.from({ length: 1100 }, (_, i): KnownZone => {
    const files = [{ file: `/zones/${i}\n.zone`, stamp: `${i}-10-20-30`, endsLine: true }];
    return { apex: `z${i}.example.`, digest: "ab", settings: "[]", files, owners: i, faults: [] };
  });
  assert.equal(readKnownZones(folder, "a").size, 0);
  await writeKnownZones(folder, "a", zones);
  assert.deepEqual([...readKnownZones(folder, "a").values()], zones);
  assert.equal(readKnownZones(folder, "b").size, 0);

  const file = join(folder, KNOWN_ZONES_NAME);
  const text = readFileSync(file, "utf8");
  for (const broken of [
    "",
    text.slice(0, -10),
    text.replace('"format":1', '"format":2'),
    text.replace('"owners":', '"owner":'),
    text.replace("\n", "\nnull\n"),
    `${text}\0\0\0`,
  ]) {
    writeFileSync(file, broken);
    assert.equal(readKnownZones(folder, "a").size, 0);
  }

  await writeKnownZones(folder, "a", []);
  assert.equal(readKnownZones(folder, "a").size, 0);
  await assert.rejects(writeKnownZones(join(folder, "none"), "a", zones), { code: "ENOENT" });
});
