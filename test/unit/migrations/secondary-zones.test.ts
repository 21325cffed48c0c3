// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { globSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { secondaryZones } from "../../../src/migrations/secondary-zones.ts";
import { createFolder } from "../../support/control.ts";
import { copyState, runStep } from "../../support/released/draft.ts";
import { findSavedZone, readSavedText, savedPath } from "../../support/zones/saved-zones.ts";

const textOf = (apex: string): string => `${apex} 60 IN SOA ns. host. 7 10 20 30 40\n`;

test("a zone with an appended difference keeps its latest records and timers", async (t) => {
  const folder = copyState(t, "70c82c15/single");
  assert.deepEqual(await runStep(secondaryZones, folder), []);
  const file = savedPath(folder, "fetched.example.");
  const { serial, expiresAt } = findSavedZone(file)!.timers;
  assert.deepEqual([serial, expiresAt], [2, 3_945_843_451_651]);
  assert.deepEqual(readSavedText(file)!.match(/^kept\..*/gm)?.length, 1);
  assert.match(readSavedText(file)!, /^kept\..* TXT "fetched twice"$/m);
});

test("a zone without timers is kept, and a damaged one is left to its primary", async (t) => {
  const folder = copyState(t, "9f1ebea6/single");
  rmSync(join(folder, "zones/fetched.example.json"));
  writeFileSync(join(folder, "zones/damaged.zone"), `${textOf("damaged.")}a A b\n`);
  writeFileSync(join(folder, "zones/damaged.json"), "null");
  assert.match((await runStep(secondaryZones, folder)).join(), /^damaged\.zone is damaged/);
  assert.equal(findSavedZone(savedPath(folder, "damaged.")), null);
  assert.ok(findSavedZone(savedPath(folder, "fetched.example."))!.timers.expiresAt > 0);
});

test("copies get the names of their zones and are removed, but the files of primaries stay", async (t) => {
  const { folder, write } = createFolder(t);
  const configFile = write(
    "azimuth.yaml",
    "node: { state: . }\nzones: { own: { file: zones/own.zone } }\n",
  );
  for (const [stem, apex] of [
    ["own", "own."],
    ["0%2f25.arpa", "0/25.arpa."],
    ["%2e", "."],
    ["api/a.b.00ff", "a.b."],
  ]) {
    write(`zones/${stem}.zone`, textOf(apex!));
    write(`zones/${stem}.json`, "{}");
  }
  const run = () =>
    secondaryZones.run({ folder, stateFolder: folder, configFile, warn: assert.fail });
  await run();

  assert.deepEqual(globSync("zones/**/*.*", { cwd: folder }).sort(), [
    "zones/own.json",
    "zones/own.zone",
    "zones/secondary.db",
  ]);
  for (const [apex, copy] of [["0/25.arpa."], ["."], ["a.b.", "00ff"]])
    assert.equal(readSavedText(savedPath(folder, apex, copy)), textOf(apex!));
  assert.equal(readSavedText(savedPath(folder, "own.")), null);

  write("zones/own.zone", `${textOf("own.")};;IXFR-difference at 1 from 7 to 8\n`);
  assert.throws(run, /own\.zone has IXFR differences/);
});

test("a copy with differences that has become a primary's file elsewhere is refused", (t) => {
  const { folder, write } = createFolder(t);
  const configFile = write("azimuth.yaml", "zones: { own: { file: promoted.zone } }\n");
  write("promoted.zone", `${textOf("own.")};;IXFR-difference at 1 from 7 to 8\n`);
  const draft = { folder, stateFolder: folder, configFile, warn: assert.fail };
  assert.throws(() => secondaryZones.run(draft), /promoted\.zone has IXFR differences/);
});
