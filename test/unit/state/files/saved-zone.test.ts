// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import {
  readSavedZone,
  removeSavedZone,
  writeSavedZone,
} from "../../../../src/state/files/saved-zone.ts";
import { createFolder } from "../../../support/control.ts";

test("the timers of a zone are read completely or not at all", (t) => {
  const root = createFolder(t).folder;
  const errors: string[] = [];
  const log = { error: (_: unknown, text: string) => errors.push(text) };
  const file = join(root, "example.org.zone");
  assert.equal(readSavedZone(file, log), null);
  const times = { refreshSecs: 7200, retrySecs: 1800, expireSecs: 1_209_600 };
  const confirmedAt = 1_800_000_000_000;
  const saved = { serial: 4_294_967_295, times, confirmedAt, expiresAt: confirmedAt + 60_000 };
  writeSavedZone(file, saved);
  assert.deepEqual(readSavedZone(file, log), saved);
  const beside = join(root, "example.org.json");
  const broken = [
    "",
    "null",
    "[]",
    "{",
    '{"serial":1}',
    JSON.stringify({ ...saved, serial: -1 }),
    JSON.stringify({ ...saved, serial: "1" }),
    JSON.stringify({ ...saved, times: { ...times, expireSecs: 0.5 } }),
    JSON.stringify(saved).slice(0, -9),
  ];
  for (const text of broken) {
    writeFileSync(beside, text);
    assert.equal(readSavedZone(file, log), null, text);
    assert.deepEqual(errors.splice(0), ["example.org.json of the state folder is damaged"]);
  }
  assert.equal(removeSavedZone(file), null);
  assert.ok(!existsSync(`${beside}.damaged`));
});
