// SPDX-License-Identifier: Apache-2.0
/** A real server is killed while it works. The next one says so, and does not repeat the work for ever. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { runAzimuth, type TestProcess, until, zoneText } from "../../support/daemon.ts";
import { skipUnlessLong } from "../../support/long.ts";
import { lacksCgroups } from "../../support/memory/cgroup.ts";
import { type LimitedServer, startLimitedServer } from "../../support/memory/limited-server.ts";
import { startSimplePrimary } from "../../support/zones/simple-primary.ts";

const skip = lacksCgroups();

/** It takes about a second to build. */
function slowZone(serial: number): string {
  const lines = Array.from({ length: 6 }, (_, i) => `$GENERATE 1-50000 g${i}-$ A 10.0.0.1`);
  return zoneText(serial, ...lines);
}

/** Kills two servers while their record has this work, which nothing else could tell so quickly. */
async function killTwiceDuring(server: LimitedServer, kind: string, subject: string) {
  const { site, cgroup } = server;
  // A slot begins with its state, and 2 means that it runs.
  const running = new RegExp(`\\x02\\0\\0\\0.{22}{"kind":"${kind}","subject":"${subject}"`, "s");
  const killDuring = async ({ child, ended }: TestProcess, ...patterns: RegExp[]) => {
    await until(`${kind} ${subject} runs`, () => {
      const record = readFileSync(site.path("state/work.record"), "latin1");
      return patterns.every((pattern) => pattern.test(record));
    });
    child.kill("SIGKILL");
    await ended;
  };
  await killDuring(server.process, running);

  // The work may end before a server answers, so nothing is asked of the second. It has counted one end.
  const second = runAzimuth(site, ["serve", site.configFile], site.folder, "ignore", cgroup.under);
  await killDuring(second, running, new RegExp(`"subject":"${subject}"[^}]*"ends":1`));
  await server.restart("SIGKILL");
}

const awaitTrouble = (server: LimitedServer, kind: string) =>
  until(`there is the trouble ${kind}`, () => server.findTrouble(kind));

test("a server detects an unclean shutdown, and sets aside the work that caused it", {
  skip,
}, async (t) => {
  const server = await startLimitedServer(t, 1024);
  const { site, sections } = server;
  const isSlowServed = () => server.isServed("g5-1.slow.example.");
  const setBuildAside = async (apex: string): Promise<void> => {
    site.write(`${apex}zone`, slowZone(1));
    sections.zones[apex] = { file: `${apex}zone` };
    server.reload().catch(() => {});
    await killTwiceDuring(server, "the build of", apex);
  };

  await t.test("a kill counts as an unclean shutdown, and a stop does not", async () => {
    await server.restart("SIGTERM");
    assert.doesNotMatch(server.process.stderr(), /did not stop cleanly/);

    await server.restart("SIGKILL");
    await awaitTrouble(server, "unclean-end");
    assert.equal(await server.findTrouble("set-aside"), null);
  });

  await t.test("a build that was running during two kills is reported and set aside", async () => {
    await setBuildAside("slow.example.");

    assert.deepEqual(await awaitTrouble(server, "set-aside"), ["the build of slow.example."]);
    const running = await awaitTrouble(server, "unclean-end");
    assert.ok(running.includes("the build of slow.example. was running"), running.join());
    await until("the zone has its finding", async () =>
      (await server.api("GET", "/zones/slow.example")).text.includes("SET_ASIDE"),
    );
    assert.equal(await isSlowServed(), false);
  });

  await t.test(
    "the build stays set aside after a restart, and other changes are served",
    async () => {
      await server.restart("SIGTERM");
      await awaitTrouble(server, "set-aside");

      const record = { ttl: 5, data: ["192.0.2.9"] };
      const changed = await server.api("PUT", "/zones/example.org/records/a.example.org/A", record);
      assert.equal(changed.status, 200, changed.text);
      assert.equal(await isSlowServed(), false);
    },
  );

  await t.test("a reload retries the build", async () => {
    const reloaded = await server.reload();
    assert.equal(reloaded.status, 200, reloaded.text);
    assert.equal(await isSlowServed(), true);
    await until("the trouble ends", async () => (await server.findTrouble("set-aside")) === null);
  });

  await t.test(
    "a changed file is tried again without a reload",
    { skip: skipUnlessLong },
    async () => {
      await setBuildAside("other.example.");
      await awaitTrouble(server, "set-aside");

      site.write("other.example.zone", zoneText(2, "new A 192.0.2.9"));
      await server.restart("SIGTERM");
      await until("the new file is served", () => server.isServed("new.other.example."));
      await until("the trouble ends", async () => (await server.findTrouble("set-aside")) === null);
    },
  );

  await t.test(
    "a transfer is set aside until the operator asks for it",
    { skip: skipUnlessLong },
    async () => {
      const lines = Array.from({ length: 20_000 }, (_, i) => `h${i}.@ 60 A 192.0.2.1`);
      const primary = await startSimplePrimary(t, { lines: () => lines, manner: () => "stalls" });
      const settings = { primaries: [`127.0.0.1:${primary.port}`] };
      const created = await server.api("POST", "/zones", { zone: "secondary.example", settings });
      assert.equal(created.status, 201, created.text);
      await killTwiceDuring(server, "the transfer of", "secondary.example.");

      primary.manner = () => "answers";
      await until("the transfer is refused", async () =>
        (await server.api("GET", "/zones/secondary.example")).text.includes("it is set aside"),
      );
      const asked = await server.api("POST", "/zones/secondary.example/retransfer");
      assert.equal(asked.status, 200, asked.text);
      await until("the zone is served", () => server.isServed("h1.secondary.example."));
    },
  );
});
