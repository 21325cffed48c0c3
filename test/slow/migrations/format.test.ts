// SPDX-License-Identifier: Apache-2.0
/** What servers and commands do with the number of a state folder's format. */
import assert from "node:assert/strict";
import { globSync, readFileSync, rmSync } from "node:fs";
import { test } from "node:test";
import { serialize } from "node:v8";
import { STATE_FORMAT } from "../../../src/state/files/format.ts";
import { createSite, startTestDaemon, zoneText } from "../../support/daemon.ts";
import { runVerb } from "../../support/verbs.ts";

test("only a state folder of the present format is used as it is", async (t) => {
  const site = createSite(t, { zones: { "example.org": { file: "zone" } } });
  site.write("zone", zoneText(1));
  const listCopies = () => globSync(site.path("state/before-upgrade-*"));
  const startAndStop = async () => (await startTestDaemon(site)).stop();
  const run = (...words: string[]) => runVerb(site, ...words, "-c", site.configFile);

  await t.test("a new folder gets the number, and no copy", async () => {
    await startAndStop();
    assert.equal(readFileSync(site.path("state/format"), "utf8"), `${STATE_FORMAT}\n`);
    assert.deepEqual(listCopies(), []);
  });

  await t.test("a later format is refused", async () => {
    const later = new RegExp(
      `has format ${STATE_FORMAT + 1}, .* up to ${STATE_FORMAT}: use a later`,
    );
    assert.equal((await run("backup", site.path("backup.tar"))).code, 0);
    site.write("state/format", `${STATE_FORMAT + 1}\n`);
    await assert.rejects(startTestDaemon(site), later);
    assert.match((await run("export", site.path("export"))).err, later);
  });

  await t.test("backup and export leave an earlier format to its own version", async () => {
    rmSync(site.path("state/format"));
    for (const verb of ["backup", "export"]) {
      const { code, err } = await run(verb, site.path("refused"));
      assert.equal(code, 1);
      assert.match(err, /format of an earlier version/);
    }
  });

  await t.test("an earlier format is migrated once", async () => {
    await startAndStop();
    await startAndStop();
    assert.equal(listCopies().length, 1);
  });

  await t.test("a folder is migrated again after an earlier release has used it", async () => {
    const traces = { "configuration.last": serialize({}), restored: "" };
    for (const [i, [name, content]] of Object.entries(traces).entries()) {
      site.write(`state/${name}`, content);
      await startAndStop();
      await startAndStop();
      assert.equal(listCopies().length, 2 + i, name);
    }
  });

  await t.test("a backup has the number", async () => {
    rmSync(site.path("state"), { recursive: true });
    assert.equal((await run("restore", site.path("backup.tar"))).code, 0);
    assert.equal(readFileSync(site.path("state/format"), "utf8"), `${STATE_FORMAT}\n`);
  });
});
