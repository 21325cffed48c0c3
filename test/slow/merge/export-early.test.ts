// SPDX-License-Identifier: Apache-2.0
/** An export that is made before the server has merged its changes with new files. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { exportFiles, exportWhenMerged } from "../../../src/features/export/export.ts";
import { findServerPid } from "../../../src/runtime/threads/claim.ts";
import { createNewcomer } from "../../support/cluster/newcomers.ts";
import { createSite, zoneText } from "../../support/daemon.ts";

/** The server is frozen when its zone file changes. `edit` puts the file's first address into the export. */
async function freeze(t: TestContext) {
  const one = await createNewcomer(t, "ns1");
  const site = createSite(t, {});
  const path = (name: string) => `${one.folder}/${name}`;
  await one.run(`init ${one.options}`);
  writeFileSync(path("zone"), zoneText(1, "a A 192.0.2.1"));
  writeFileSync(
    path("azimuth.yaml"),
    one.read("azimuth.yaml").replace("zones: {}", "zones: { example.org: { file: zone } }"),
  );
  await one.run("reload");
  await one.run("record set example.org a A 192.0.2.2");
  const pid = findServerPid(one.state)!;
  process.kill(pid, "SIGSTOP");
  writeFileSync(path("zone"), zoneText(2, "a A 192.0.2.1", "b A 192.0.2.9"));
  return {
    one,
    job: [path("azimuth.yaml"), site.path("out"), false] as const,
    async thaw(): Promise<void> {
      process.kill(pid, "SIGCONT");
      await one.run("reload");
      // It returns after the merge.
      await one.run(`export ${site.path("later")}`);
    },
    edit(): Promise<string> {
      const text = readFileSync(site.path("out/zone"), "utf8");
      writeFileSync(path("zone"), text.replace("192.0.2.2", "192.0.2.1"));
      return one.run("reload");
    },
  };
}

test("an export waits for the merge, so that its edits count", async (t) => {
  const { one, job, thaw, edit } = await freeze(t);
  const exported = exportWhenMerged(...job);
  await pause(1000);
  await thaw();
  assert.ok("config" in (await exported));
  await edit();
  assert.deepEqual(await one.ask("a.example.org"), ["192.0.2.1"]);
});

test("the edits of an export that could not wait count too", async (t) => {
  const { one, job, thaw, edit } = await freeze(t);
  assert.ok("config" in exportFiles(...job));
  await thaw();
  await edit();
  assert.deepEqual(await one.ask("a.example.org"), ["192.0.2.1"]);
});
