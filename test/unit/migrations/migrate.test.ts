// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { globSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { migrate } from "../../../src/migrations/migrate.ts";
import { needsMigration } from "../../../src/state/files/format.ts";
import { createFolder } from "../../support/control.ts";
import { findSavedZone, savedPath } from "../../support/zones/saved-zones.ts";

const OLD_TIMERS = JSON.stringify({ confirmedAt: 1, expiresAt: 2 });

function createOldFolder(t) {
  const { folder, write } = createFolder(t);
  write("configuration.last", "");
  const run = async () =>
    (await migrate({ configFile: "", stateFolder: folder, warn() {} })).finish();
  return { folder, run };
}

test("a folder may be a link to another disk", async (t) => {
  const { folder, run } = createOldFolder(t);
  const zones = mkdtempSync("/dev/shm/azimuth-unit-");
  t.after(() => rmSync(zones, { recursive: true }));
  writeFileSync(join(zones, "a.json"), OLD_TIMERS);
  writeFileSync(join(zones, "a.zone"), "a. 60 IN SOA ns. host. 7 1 1 1 1\n");
  symlinkSync(zones, join(folder, "zones"));

  await run();
  assert.equal(findSavedZone(savedPath(folder, "a."))!.timers.expiresAt, 2);
  const [copy] = globSync(join(folder, "before-upgrade-*/zones/a.json"));
  assert.equal(readFileSync(copy, "utf8"), OLD_TIMERS);
});

test("a file of the server that cannot be read ends the migration; another does not", async (t) => {
  const { folder, run } = createOldFolder(t);
  // Root can read any file, but no link to itself.
  for (const name of ["store.db", "notes"]) symlinkSync(name, join(folder, name));
  await assert.rejects(run(), /nothing is lost: store\.db: /);
  assert.deepEqual(globSync(join(folder, "{migration,before-upgrade-*}")), []);

  rmSync(join(folder, "store.db"));
  await run();
  assert.equal(needsMigration(folder), false);
});
