// SPDX-License-Identifier: Apache-2.0
/** A server with as many zones in a folder as take the ways for very many: packs, sweeps, listings. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { test } from "node:test";
import { LARGE_FOLDER_FILES } from "../../src/reconciler/reload/large-folders.ts";
import { createSite, runAzimuth, startProcess, until, zoneText } from "../support/daemon.ts";
import { ask } from "../support/daemon-client.ts";

const COUNT = LARGE_FOLDER_FILES + 100;
const fileOf = (i: number | string): string => `zones/z${i}.example.zone`;
const textOf = (serial: number): string => zoneText(serial, `www A 192.0.2.${serial}`);

async function start(site) {
  const server = await startProcess(site);
  const address = async (i) => (await ask(server.v4, `www.z${i}.example.`))[0];
  const serves = (i, serial) =>
    until(
      `z${i} has version ${serial}`,
      async () => (await address(i)) === (serial && `192.0.2.${serial}`),
    );
  const command = async (...args) => {
    const run = runAzimuth(site, [...args, "--config", site.configFile]);
    return { code: await run.ended, text: run.stdout() + run.stderr() };
  };
  const stop = async () => {
    server.child.kill("SIGTERM");
    assert.equal(await server.ended, 0);
  };
  return { address, serves, command, stop, log: server.stderr };
}

test("many zones are served, edited, added and removed, across restarts", async (t) => {
  const node = { log: { level: "info" } };
  const site = createSite(t, { node, zoneFolders: ["zones"] });
  for (let i = 0; i < COUNT; i += 1) site.write(fileOf(i), textOf(1));
  site.write(fileOf(5), "nonsense\n");
  let server = await start(site);
  await server.serves(COUNT - 1, 1);
  assert.equal(await server.address(5), undefined);
  site.replace(fileOf(5), textOf(2));
  site.write(fileOf(6), textOf(2));
  site.replace(fileOf("new"), textOf(3));
  rmSync(site.path(fileOf(7)));
  await Promise.all([
    server.serves(5, 2),
    server.serves(6, 2),
    server.serves("new", 3),
    server.serves(7, undefined),
  ]);

  await t.test("all changes are served even if they overflow the event queue", async () => {
    for (let i = 1000; i < 2500; i += 1) site.replace(fileOf(i), textOf(4));
    for (let i = 0; i < 600; i += 1) site.replace(fileOf(`more${i}`), textOf(4));
    for (const i of [1000, 2499, "more0", "more599"]) await server.serves(i, 4);
    assert.equal((await server.command("reload")).code, 0);
  });
  await server.stop();

  await t.test(
    "a restart compiles what has changed meanwhile, and a reload finds all without events",
    async () => {
      site.write(fileOf(8), textOf(5));
      rmSync(site.path(fileOf(9)));
      site.write("zones/a copy", textOf(1));
      site.configure({ node: { ...node, watch: false }, zoneFolders: ["zones"] });
      server = await start(site);
      await server.serves(8, 5);
      await server.serves(9, undefined);
      assert.match(
        server.log(),
        new RegExp(`"zones":${COUNT + 598},"msg":"zone files are as they were`),
      );
      assert.match(server.log(), /CONFIG_ZONE_FILE_NAME/);
      site.write(fileOf(10), textOf(6));
      site.write(fileOf("late"), textOf(6));
      rmSync(site.path(fileOf(11)));
      assert.equal((await server.command("reload")).code, 0);
      assert.deepEqual(await Promise.all([10, "late", 11].map(server.address)), [
        "192.0.2.6",
        "192.0.2.6",
        undefined,
      ]);
      await server.stop();
    },
  );

  await t.test(
    "with an error in the folder a restart uses the last good configuration",
    async () => {
      site.write("zones/z12.example", textOf(7));
      site.write(fileOf(13), textOf(7));
      server = await start(site);
      await server.serves(13, 7);
      assert.equal(await server.address(12), "192.0.2.1");
      assert.match(server.log(), /the last good one stays in use/);
      assert.match((await server.command("reload")).text, /z12\.example\. has two zone files/);
    },
  );
});
