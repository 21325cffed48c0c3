// SPDX-License-Identifier: Apache-2.0
/** Zones of a running server that change their role, and secondaries on a disk that takes nothing. */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, rmSync, statfsSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { Rcode } from "../../../src/dns/protocol/iana.ts";
import {
  createSite,
  startTestDaemon,
  type TestDaemon,
  until,
  zoneText,
} from "../../support/daemon.ts";
import { ask, askUdp } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";
import { dynamicZone, UPDATE_SECRET } from "../../support/zones/dynamic-zone.ts";
import { findSavedZone, readSavedText, savedPath } from "../../support/zones/saved-zones.ts";
import { startSimplePrimary } from "../../support/zones/simple-primary.ts";

const ROLES = [
  "file",
  "updated",
  "secondary",
  "expired",
  "member",
  "forwarded",
  "removed",
] as const;
type Role = (typeof ROLES)[number];

/** The name of each zone says its way: the first role, the second, and the first again. */
const PAIRS = ROLES.flatMap((from) =>
  ROLES.filter((to) => to !== from).map((to) => ({ name: `${from}-${to}`, from, to })),
);

/** The addresses of `www`, or the RCODE. */
async function answerOf({ v4 }: TestDaemon, name: string): Promise<string> {
  const qname = `www.${name}.example.`;
  const { rcode } = (await askUdp(v4, { name: qname, type: "A" })).message;
  return rcode === Rcode.NOERROR ? (await ask(v4, qname)).toSorted().join() : `rcode ${rcode}`;
}

async function startResolver(t: TestContext): Promise<TestDaemon> {
  const site = createSite(t, { zones: { example: { file: "zone" } } });
  site.write("zone", zoneText(1, "* A 203.0.113.1"));
  return startTestDaemon(site);
}

/**
 * Moves zones from each role to each other and back, by reload or restart, and checks the answers.
 */
async function changeRoles(t: TestContext, restarts: boolean): Promise<void> {
  let roles = new Map<string, Role>();
  const lasting = await startSimplePrimary(t, { serial: 5, times: "2 1 86400" });
  const brief = await startSimplePrimary(t, { serial: 5, times: "2 1 3" });
  const catalog = await startSimplePrimary(t, {
    lines: () => [
      'version.@ 60 TXT "2"',
      ...[...roles]
        .filter(([, role]) => role === "member")
        .map(([name]) => `${name}.zones.@ 60 PTR ${name}.example.`),
    ],
  });
  const resolver = await startResolver(t);
  const rowOf = (name: string, role: Role): object | undefined =>
    ({
      file: { file: `${name}.zone` },
      updated: { file: `${name}.zone`, allowUpdate: [{ key: "k1" }] },
      secondary: { primaries: ["lasting"] },
      expired: { primaries: ["brief"] },
      forwarded: { forward: [`127.0.0.1:${resolver.v4.port}`] },
      member: undefined,
      removed: undefined,
    })[role];
  const at = ({ port }: { port: number }) => ({ addresses: [`127.0.0.1:${port}`] });
  const site = createSite(t, {});
  for (const { name } of PAIRS) site.write(`${name}.zone`, zoneText(10, "www A 192.0.2.1"));
  const updated = new Set<string>();
  const expected = (name: string, role: Role): string => {
    const own = updated.has(name) ? "192.0.2.1,192.0.2.7" : "192.0.2.1";
    const received = `198.51.100.${lasting.serial}`;
    const others = { forwarded: "203.0.113.1", removed: `rcode ${Rcode.REFUSED}` };
    return {
      file: own,
      updated: own,
      secondary: received,
      expired: received,
      member: received,
      ...others,
    }[role];
  };
  let server: TestDaemon | null = null;

  for (const side of ["from", "to", "from"] as const) {
    roles = new Map(PAIRS.map((pair) => [pair.name, pair[side]]));
    // Not while a zone has its former primary: it would get the new serial with the timers of that one.
    const raiseSerials = (): void => {
      for (const one of [lasting, brief]) one.serial += 3;
    };
    catalog.serial += 3;
    brief.manner = () => "answers";
    if (restarts) await server?.stop();
    const rows = [...roles].map(([name, role]) => [`${name}.example`, rowOf(name, role)]);
    site.configure({
      node: { watch: false },
      keys: { k1: { algorithm: "hmac-sha256", secret: UPDATE_SECRET } },
      remotes: { lasting: at(lasting), brief: at(brief), catalog: at(catalog) },
      zoneDefaults: { allowTransfer: ["127.0.0.1"] },
      zones: {
        catalog: { primaries: ["catalog"], catalog: { members: { primaries: ["lasting"] } } },
        ...Object.fromEntries(rows),
      },
    });
    if (server === null || restarts) {
      raiseSerials();
      server = await startTestDaemon(site);
    } else {
      await server.api("/api/v1/reload", "POST");
      await server.api("/api/v1/zones/catalog/refresh", "POST");
      raiseSerials();
    }
    const running: TestDaemon = server;
    const answers = (name: string, text: string) =>
      until(`${name} has ${text} as ${roles.get(name)}`, async () => {
        assert.equal(await answerOf(running, name), text);
        return true;
      });
    for (const [name, role] of roles) {
      await answers(name, expected(name, role));
      if (role !== "updated") continue;
      const zone = dynamicZone(running.v4, name);
      assert.equal(await zone.update("www 300 A 192.0.2.7", `s${brief.serial} 60 TXT x`), 0, name);
      updated.add(name);
    }
    brief.manner = () => "closes";
    for (const [name, role] of roles) {
      if (role === "expired") await answers(name, `rcode ${Rcode.SERVFAIL}`);
    }
    for (const [name, role] of roles) {
      if (role !== "expired")
        assert.equal(await answerOf(running, name), expected(name, role), name);
      if (role !== "secondary" && role !== "member") continue;
      assert.equal(await dynamicZone(running.v4, name).serial(), lasting.serial, name);
    }
  }
}

test("a zone goes from each role to each other and back, by reloads", (t) => changeRoles(t, false));

longTest("a zone goes from each role to each other and back, by restarts", (t) =>
  changeRoles(t, true),
);

test("secondaries follow their primary on a full and on a read-only disk", async (t) => {
  const primary = await startSimplePrimary(t, { times: "2 1 3" });
  const configure = (...names: readonly string[]): void =>
    site.configure({
      remotes: { p: { addresses: [`127.0.0.1:${primary.port}`] } },
      zoneDefaults: { allowTransfer: ["127.0.0.1"] },
      zones: Object.fromEntries(names.map((name) => [`${name}.example`, { primaries: ["p"] }])),
    });
  const site = createSite(t, {});
  const disk = site.path("state/zones");
  mkdirSync(disk, { recursive: true });
  if (spawnSync("mount", ["-t", "tmpfs", "-o", "size=1m", "tmpfs", disk]).status !== 0) {
    return t.skip("no file system can be mounted");
  }
  site.atEnd(async () => spawnSync("umount", ["--lazy", disk]));
  configure("a");
  const server = await startTestDaemon(site);
  const follows = (name: string) =>
    until(`${name} has ${primary.serial}`, async () => {
      return (await answerOf(server, name)) === `198.51.100.${primary.serial}`;
    });
  const staysUp = async (): Promise<void> => {
    // Three refreshes are longer than the expire time.
    const asked = () => primary.asked.filter((one) => one === "SOA a.example.").length;
    const enough = asked() + 3;
    const seen = new Set<string>();
    await until(
      "it was refreshed",
      async () => seen.add(await answerOf(server, "a")) && asked() >= enough,
    );
    assert.deepEqual([...seen], [`198.51.100.${primary.serial}`]);
  };
  await follows("a");

  spawnSync("dd", ["if=/dev/zero", `of=${disk}/filling`, "bs=4k"]);
  assert.equal(statfsSync(disk).bavail, 0);
  await staysUp();
  const bulk = Array.from({ length: 2000 }, (_, i) => `t${i}.@ 60 TXT ${"x".repeat(130)}`);
  primary.lines = () => [`www.@ 60 A 198.51.100.${primary.serial}`, ...bulk];
  primary.serial = 11;
  await follows("a");

  rmSync(`${disk}/filling`);
  await until("it is read-only", () => spawnSync("mount", ["-o", "remount,ro", disk]).status === 0);
  primary.serial = 12;
  configure("a", "b");
  for (const name of ["a", "b"]) await follows(name);
  primary.manner = () => "closes";
  await until("it expires", async () => (await answerOf(server, "a")) === "rcode 2");
  primary.manner = () => "answers";
  await follows("a");

  execFileSync("mount", ["-o", "remount,rw", disk]);
  for (const name of ["a", "b"]) {
    const file = savedPath(site.path("state"), `${name}.example.`);
    await until("it is saved", () => findSavedZone(file)?.timers.serial === 12);
    assert.match(readSavedText(file)!, /198\.51\.100\.12\n/);
  }
  const restarts = [...(await server.metrics())].filter(([name]) => /thread_restarts/.test(name));
  assert.ok(restarts.length > 0 && restarts.every(([, count]) => count === 0), String(restarts));
});

test("a zone that becomes a secondary again keeps the data of its file until a transfer", async (t) => {
  const primary = await startSimplePrimary(t, { serial: 5, times: "2 1 86400" });
  const site = createSite(t, {});
  const configure = (row: object): void =>
    site.configure({
      node: { watch: false },
      remotes: { p: { addresses: [`127.0.0.1:${primary.port}`] } },
      zones: { "a.example": row },
    });
  site.write("a.zone", zoneText(10, "www A 192.0.2.1"));
  configure({ primaries: ["p"] });
  const server = await startTestDaemon(site);
  const serves = (text: string) => until(text, async () => (await answerOf(server, "a")) === text);
  await serves("198.51.100.5");

  primary.manner = () => "closes";
  for (const row of [{ file: "a.zone" }, { primaries: ["p"] }]) {
    configure(row);
    await server.api("/api/v1/reload", "POST");
    assert.equal(await answerOf(server, "a"), "192.0.2.1");
  }
  primary.manner = () => "answers";
  await serves("198.51.100.5");
});
