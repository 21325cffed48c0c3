// SPDX-License-Identifier: Apache-2.0
/** A single server is backed up while it runs, and restored twice. Its secondary follows each time. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { test } from "node:test";
import { STATE_FORMAT } from "../../src/state/files/format.ts";
import { createSite, startTestDaemon, until, zoneText } from "../support/daemon.ts";
import { ask } from "../support/daemon-client.ts";
import { longTest } from "../support/long.ts";
import { freePort } from "../support/ports.ts";
import { runVerb } from "../support/verbs.ts";
import { savedPath, saveZone, versionOfText } from "../support/zones/saved-zones.ts";
import { startSimplePrimary } from "../support/zones/simple-primary.ts";

test("after a restore the server and its secondary serve the backup, with higher serials", async (t) => {
  const [first, second] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  const site = createSite(t, {
    node: { listen: [first] },
    remotes: { other: { addresses: [second] } },
    zones: {
      "example.org": { file: "org", notify: ["other"], allowTransfer: ["127.0.0.1"] },
      "example.net": { file: "net" },
    },
  });
  site.write("org", zoneText(7));
  site.write("net", zoneText(3));
  let server = await startTestDaemon(site);
  const secondary = await startTestDaemon(
    createSite(t, {
      node: { listen: [second] },
      remotes: { first: { addresses: [first] } },
      zones: { "example.org": { primaries: ["first"] } },
    }),
  );
  const put = async (address: string): Promise<void> => {
    const path = "/api/v1/zones/example.org/records/www.example.org/A";
    assert.equal((await server.api(path, "PUT", { ttl: 60, data: [address] })).status, 200);
  };
  const serialOf = async (zone: string, at = server) =>
    (await ask(at.v4, zone, "SOA"))[0]!.split(" ")[2];
  const bothServe = async (address: string, serial: number): Promise<void> => {
    for (const one of [server, secondary]) {
      await until(
        `serial ${serial}`,
        async () => (await serialOf("example.org", one)) === `${serial}`,
      );
      assert.deepEqual(await ask(one.v4, "www.example.org"), [address]);
    }
  };
  const restore = async (...args: string[]): Promise<void> => {
    const done = await runVerb(site, "restore", "backup.tar.gz", ...args);
    assert.deepEqual([done.code, done.err], [0, ""]);
    server = await startTestDaemon(site);
  };
  await put("192.0.2.1");
  const made = await runVerb(site, "backup", "backup.tar.gz");
  assert.deepEqual([made.code, made.err], [0, ""]);
  await put("192.0.2.2");
  await bothServe("192.0.2.2", 9);
  site.replace("net", zoneText(40));
  await until("the edit is served", async () => (await serialOf("example.net")) === "40");
  assert.equal((await runVerb(site, "restore", "backup.tar.gz", "--force")).code, 1);

  // Only the replaced state knows the serial of example.net.
  await server.stop();
  await restore("--force");
  await bothServe("192.0.2.1", 10);
  assert.equal(await serialOf("example.net"), "41");
  await put("192.0.2.3");
  await bothServe("192.0.2.3", 11);

  // The machine is lost. Only the secondary knows the serial of example.org.
  await server.stop();
  for (const name of ["state", "org", "net", "azimuth.yaml"])
    rmSync(site.path(name), { recursive: true });
  await restore("-c", "azimuth.yaml");
  await bothServe("192.0.2.1", 12);
  assert.equal(await serialOf("example.net"), "3");
});

test("a backup of a running secondary has its zones, which `zone dump` shows without a primary", async (t) => {
  const primary = await startSimplePrimary(t);
  const site = createSite(t, {
    remotes: { p: { addresses: [`127.0.0.1:${primary.port}`] } },
    zones: { "example.org": { primaries: ["p"] } },
  });
  const server = await startTestDaemon(site);
  await until("it is served", async () => (await ask(server.v4, "www.example.org")).length > 0);
  assert.equal((await runVerb(site, "backup", "backup.tar")).code, 0);
  await server.stop();

  primary.manner = () => "closes";
  rmSync(site.path("state"), { recursive: true });
  assert.equal((await runVerb(site, "restore", "backup.tar", "--force")).code, 0);
  const restored = await startTestDaemon(site);
  await until("it is served", async () => (await ask(restored.v4, "www.example.org")).length > 0);
  assert.match(
    (await runVerb(site, "zone", "dump", "example.org")).out,
    /^www.*198\.51\.100\.10$/m,
  );
});

test("`zone dump` rescues the records of a secondary that has expired", async (t) => {
  const primary = await startSimplePrimary(t, { manner: () => "closes" });
  const site = createSite(t, {
    remotes: { p: { addresses: [`127.0.0.1:${primary.port}`] } },
    zones: { "example.org": { primaries: ["p"] } },
  });
  const version = versionOfText(zoneText(1, "last A 192.0.2.7"));
  saveZone(savedPath(site.path("state")), version, { confirmedAt: 1, expiresAt: 2 });
  site.write("state/format", `${STATE_FORMAT}\n`);
  const server = await startTestDaemon(site);
  const readState = async () => (await server.api("/api/v1/zones/example.org")).body.state;
  await until("it has expired", async () => (await readState()) === "expired");

  const { out } = await runVerb(site, "zone", "dump", "example.org");
  assert.match(out, /^last.*192\.0\.2\.7$/m);
  site.write("rescued.zone", out);
  assert.equal((await runVerb(site, "zone", "check", "example.org", "rescued.zone")).code, 0);
});

longTest("a restored server starts although one of its addresses is unavailable", async (t) => {
  const zones = { "example.org": { file: "org" } };
  const site = createSite(t, { zones });
  site.write("org", zoneText(7, "www A 192.0.2.10"));
  await (await startTestDaemon(site)).stop();
  site.configure({ node: { listen: ["127.0.0.1:0", "192.0.2.53:5300"] }, zones });
  assert.equal((await runVerb(site, "backup", "backup.tar")).code, 0);
  const startsWithWarning = async (): Promise<void> => {
    const server = await startTestDaemon(site);
    assert.deepEqual(await ask(server.v4, "www.example.org"), ["192.0.2.10"]);
    const { warnings } = (await server.api("/readyz")).body;
    assert.match(warnings.join(), /192\.0\.2\.53:5300 .*does not have the address/);
    await server.stop();
  };

  // Only the saved table is lost.
  rmSync(site.path("state/table.azimuth"));
  await startsWithWarning();

  assert.equal((await runVerb(site, "restore", "backup.tar", "--force")).code, 0);
  await startsWithWarning();

  // On a new machine the address may be a typo, until the backup shows that the server has run.
  rmSync(site.path("state"), { recursive: true });
  await assert.rejects(startTestDaemon(site), /does not have the address/);
  assert.equal((await runVerb(site, "restore", "backup.tar", "--force")).code, 0);
  await startsWithWarning();
});

test("a backup fails while a zone is served in a version that its file has lost", async (t) => {
  const site = createSite(t, { zones: { "example.org": { file: "org" } } });
  site.write("org", zoneText(1));
  await startTestDaemon(site);
  site.replace("org", zoneText(2, "www A nonsense"));
  assert.equal((await runVerb(site, "reload")).code, 1);

  const { code, err } = await runVerb(site, "backup", "backup.tar");
  assert.match(err, /lacks the served version of example\.org\.: .*org:5/);
  assert.equal(code, 1);
});
