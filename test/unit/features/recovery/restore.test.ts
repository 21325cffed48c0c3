// SPDX-License-Identifier: Apache-2.0
/** Backups of real folders, and their restore. test/e2e/backup.test.ts has running servers. */
import assert from "node:assert/strict";
import { chownSync, existsSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { makeBackup } from "../../../../src/features/recovery/backup.ts";
import { type RestoreOptions, restoreBackup } from "../../../../src/features/recovery/restore.ts";
import { readKey, retireKey, writeKey } from "../../../../src/runtime/keys/key-folder.ts";
import { generateKey } from "../../../../src/runtime/keys/key-pair.ts";
import { claimFolder } from "../../../../src/runtime/threads/claim.ts";
import { createFirstKeyState } from "../../../../src/serving/sign/key-state.ts";
import { writeFormat } from "../../../../src/state/files/format.ts";
import { keyRowWrite } from "../../../../src/state/store/key-rows.ts";
import { openStoreReader } from "../../../../src/state/store/reader.ts";
import { openStoreWriter } from "../../../../src/state/store/writer.ts";
import { DEFAULT_SIGNING } from "../../../../src/steering/resource/signing.ts";
import { createFolder } from "../../../support/control.ts";
import { createSite, zoneText } from "../../../support/daemon.ts";
import { put } from "../../state/store/support.ts";

async function setUp(t: TestContext) {
  const elsewhere = createFolder(t);
  const outside = elsewhere.write("net.zone", zoneText(1));
  const site = createSite(t, {
    zones: { "example.org": { file: "z/org" }, "example.net": { file: outside } },
  });
  site.write("z/org", zoneText(1, "$INCLUDE hosts"));
  site.write("z/hosts", "www A 192.0.2.1\n");
  writeFormat(site.path("state"));
  for (const name of ["forced.json", "audit.jsonl", "table.azimuth"])
    site.write(`state/${name}`, "then");
  const writer = openStoreWriter(site.path("state"), false);
  writer.apply([{ base: 0, reads: [], writes: [put("a", "only in the log of SQLite")] }]);
  const archive = join(elsewhere.folder, "backup.tar");
  const made = await makeBackup(site.configFile, archive, false);
  writer.close();
  assert.deepEqual(made, { ...made, files: 8, warnings: [] });
  const restore = async (config: string, options: Partial<RestoreOptions> = {}) => {
    const flags = { overwrites: false, writesOutside: false, isDryRun: false };
    const result = await restoreBackup(archive, {
      config,
      servers: [],
      step: 0,
      ...flags,
      ...options,
    });
    return "error" in result ? result.error : "";
  };
  return { site, archive, outside, restore, fresh: join(elsewhere.folder, "new") };
}

const textOf = (...path: string[]): string => readFileSync(join(...path), "utf8");

test("a new machine gets the configuration, included files, the store and the state", async (t) => {
  const { site, archive, restore, fresh } = await setUp(t);
  assert.equal(await restore(join(fresh, "other.yaml"), { isDryRun: true }), "");
  assert.equal(existsSync(fresh), false);
  assert.equal(await restore(join(fresh, "other.yaml")), "");
  assert.equal(textOf(fresh, "other.yaml"), textOf(site.configFile));
  assert.equal(textOf(fresh, "z/hosts"), "www A 192.0.2.1\n");
  assert.deepEqual(readdirSync(join(fresh, "state")), [
    "audit.jsonl",
    "forced.json",
    "format",
    "restored",
    "store.db",
  ]);
  assert.equal(statSync(join(fresh, "state")).mode & 0o777, 0o700);
  const reader = openStoreReader(join(fresh, "state"));
  t.after(reader.close);
  assert.equal(`${Buffer.from(reader.list("s")[0]!.value)}`, "only in the log of SQLite");
  assert.deepEqual(await makeBackup(site.configFile, archive, false), {
    error: `${archive} exists; --force replaces it`,
  });
});

test("keys are restored for their owner alone, and those made since the backup stay", async (t) => {
  const { site, archive, restore, fresh } = await setUp(t);
  const [used, retired, later] = [257, 256, 256].map((flags) => generateKey(13, flags));
  const state = site.path("state");
  const writer = openStoreWriter(state, false);
  const row = keyRowWrite("example.org.", createFirstKeyState(DEFAULT_SIGNING, [used!.key], 1));
  writer.apply([{ base: 1, reads: [], writes: [row] }]);
  writer.close();
  const without = await makeBackup(site.configFile, archive, true);
  assert.match(JSON.stringify(without), /a key of example.org. is missing.*"complete":false/);
  for (const pair of [used!, retired!]) await writeKey(state, "example.org.", pair);
  await retireKey(state, "example.org.", retired!.key.id);
  const made = await makeBackup(site.configFile, archive, true);
  assert.deepEqual(made, { ...made, warnings: [] });
  assert.equal(statSync(archive).mode & 0o777, 0o600);
  await writeKey(state, "example.org.", later!);
  const file = `state/dnssec/example.org/${used!.key.id}.pem`;
  site.write(file, "damaged");
  assert.equal(await restore(site.configFile, { overwrites: true }), "");
  assert.equal(await restore(join(fresh, "azimuth.yaml")), "");
  for (const { key, pkcs8 } of [used!, retired!]) {
    assert.deepEqual(readKey(state, "example.org.", key.id), pkcs8);
    assert.deepEqual(readKey(join(fresh, "state"), "example.org.", key.id), pkcs8);
  }
  assert.deepEqual(readKey(state, "example.org.", later!.key.id), later!.pkcs8);
  assert.equal(statSync(join(fresh, file)).mode & 0o777, 0o600);
});

test("T1, T2: files are replaced only with permission and no running server, and the old ones are kept", async (t) => {
  const { site, outside, restore } = await setUp(t);
  for (const name of ["z/hosts", "state/forced.json", "state/audit.jsonl"]) site.write(name, "now");
  assert.match(await restore(site.configFile), /would replace .*z\/hosts.*--force/);
  const release = await claimFolder(site.path("state"), null);
  assert.match(await restore(site.configFile, { overwrites: true }), /Stop it first/);
  release();
  rmSync(outside);
  assert.match(await restore(site.configFile, { overwrites: true }), /net\.zone\. Use --outside/);
  assert.equal(textOf(site.path("z/hosts")), "now");

  assert.equal(await restore(site.configFile, { overwrites: true, writesOutside: true }), "");
  const state = site.path("state");
  const replaced = readdirSync(state).find((name) => name.startsWith("replaced-"))!;
  assert.deepEqual([textOf(state, "forced.json"), textOf(state, "audit.jsonl")], ["then", "now"]);
  assert.deepEqual([existsSync(outside), existsSync(join(state, "table.azimuth"))], [true, false]);
  for (const name of ["forced.json", "config/z/hosts"])
    assert.equal(textOf(state, replaced, name), "now");
});

test("files restored by root belong to the owner of the state folder", {
  skip: process.getuid?.() !== 0 && "needs root",
}, async (t) => {
  const { site, restore } = await setUp(t);
  chownSync(site.path("state"), 1234, 1234);
  assert.equal(await restore(site.configFile, { overwrites: true }), "");
  assert.equal(statSync(site.path("state/store.db")).uid, 1234);
});
