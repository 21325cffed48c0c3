// SPDX-License-Identifier: Apache-2.0
/**
 * A secondary with more zones than ports, and real primaries. The file runs itself in a network
 * namespace with 56 ports, which are not reused for a minute after a connection is closed.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { newCertificate } from "../support/certificates.ts";
import { createSite, startProcess, startTestDaemon, until, zoneText } from "../support/daemon.ts";
import { ask } from "../support/daemon-client.ts";
import { isAlone, netnsReason, runAlone } from "../support/netns.ts";
import { PEER_KINDS } from "../support/peers/peer-configs.ts";
import { findDaemon, stopDaemon } from "../support/peers/peers.ts";

const ZONES = Array.from({ length: 120 }, (_, i) => `z${i}.example.`);
/** The primaries do not have these. They come first, and must not keep the others out. */
const REFUSED = Array.from({ length: 60 }, (_, i) => `a${i}.example.`);
const KEY = { algorithm: "hmac-sha256", secret: "c2VjcmV0IG9mIHRoZSB0ZXN0cw==" };
const KEY_OF_BIND = `key "k" { algorithm ${KEY.algorithm}; secret "${KEY.secret}"; };\n`;

const textOf = (serial: number): string =>
  zoneText(serial, `www A 192.0.2.${serial}`).replace("7200 1800", "2 1800");

/** How each kind allows transfers. */
const ALLOW: Record<string, (config: string) => string> = {
  nsd: (config) =>
    `key:\n  name: k\n  algorithm: ${KEY.algorithm}\n  secret: "${KEY.secret}"\n${config}`.replace(
      /^zone:$/gm,
      "zone:\n  provide-xfr: 127.0.0.1 k",
    ),
  knot: (config) =>
    `key:\n  - id: k\n    algorithm: ${KEY.algorithm}\n    secret: ${KEY.secret}
acl:\n  - id: all\n    key: k\n    action: transfer
${config.replace("  - id: default\n", "$&    acl: all\n")}`,
  bind: (config) => KEY_OF_BIND + config.replace("recursion no;", "$& allow-transfer { key k; };"),
  pdns: (config) => config,
};
const CONFIG_FILES = { nsd: "nsd.conf", knot: "knot.conf", bind: "named.conf", pdns: "pdns.conf" };

/** Each primary has a port of its own, so that one test does not use up the ports of the next. */
let port = 5300;

async function startPrimary(t: TestContext, name: string, edit = (config: string) => config) {
  const kind = PEER_KINDS.find((one) => one.name === name)!;
  const site = createSite(t, {});
  const zones = ZONES.map((apex) => ({ apex }));
  mkdirSync(site.path("primary"));
  const args = kind.configure(site.path("primary"), ++port, zones);
  const file = site.path(`primary/${CONFIG_FILES[name]}`);
  writeFileSync(file, edit(ALLOW[name]!(readFileSync(file, "utf8"))));
  for (const apex of ZONES) site.write(`primary/${apex}zone`, textOf(1));
  const child = spawn(findDaemon(kind.daemon)!, args, { stdio: "ignore" });
  site.atEnd(() => stopDaemon(child));
  await allServe({ host: "127.0.0.1", port, family: 4 }, 1);
}

async function allServe(server: Parameters<typeof ask>[0], serial: number): Promise<void> {
  for (const apex of ZONES) {
    await until(`${apex} has serial ${serial}`, async () => {
      const [address] = await ask(server, `www.${apex}`).catch(() => []);
      return address === `192.0.2.${serial}`;
    });
  }
}

/** Resolves when all zones are served. */
async function startSecondary(t: TestContext, remote: object) {
  const zones = [...REFUSED, ...ZONES].map((apex) => [apex, { primaries: ["primary"] }]);
  const site = createSite(t, {
    node: { listen: ["127.0.0.1:53"], api: "127.0.0.1:80", log: { level: "info" } },
    keys: { k: KEY },
    remotes: { primary: { addresses: [`127.0.0.1:${port}`], ...remote } },
    zones: Object.fromEntries(zones),
  });
  const server = await startProcess(site);
  const assertNoFailure = (): void => {
    const failures = server.stderr().match(/^.*"zone":"z\d.*"transfer failed".*$/gm);
    assert.deepEqual(failures?.slice(0, 3), undefined);
  };
  await until("all zones are received", () => {
    assertNoFailure();
    return server.stderr().split('"zone received"').length > ZONES.length;
  });
  await allServe(server.v4, 1);
  return { server, assertNoFailure };
}

const PRIMARIES: readonly (readonly [string, string, ((config: string) => string)?])[] = [
  ["NSD", "nsd"],
  ["Knot", "knot"],
  ["BIND", "bind"],
  ["PowerDNS", "pdns"],
  [
    "an NSD that closes after 10 queries",
    "nsd",
    (config) => config.replace("server:\n", "$&  tcp-query-count: 10\n"),
  ],
  [
    "a PowerDNS that closes after 10 queries",
    "pdns",
    (config) => `${config}max-tcp-transactions-per-conn=10\n`,
  ],
];

if (!isAlone) {
  test("a secondary needs few ports", { skip: netnsReason() }, async (t) => {
    const { code, text } = await runAlone(t, import.meta.filename, []);
    assert.equal(code, 0, text);
  });
} else {
  writeFileSync("/proc/sys/net/ipv4/ip_local_port_range", "40000 40055");
  // What the default means for a primary on another machine.
  writeFileSync("/proc/sys/net/ipv4/tcp_tw_reuse", "0");

  for (const [title, name, edit] of PRIMARIES) {
    const { daemon } = PEER_KINDS.find((one) => one.name === name)!;
    const skip = findDaemon(daemon) === null && `no ${daemon} here: scripts/install-peers.sh`;
    test(`all zones arrive from ${title} at the first attempt`, { skip }, async (t) => {
      await startPrimary(t, name, edit);
      // The backend of PowerDNS for zone files has no keys.
      await startSecondary(t, name === "pdns" ? {} : { key: "k" });
    });
  }

  test("all zones arrive from Azimuth over TLS, and follow it without NOTIFY", async (t) => {
    const pem = newCertificate();
    const tls = { certificate: "cert.pem", key: "key.pem", listen: [`127.0.0.1:${++port}`] };
    const zones = ZONES.map((apex) => [apex, { file: apex, allowTransfer: ["127.0.0.1"] }]);
    const site = createSite(t, {
      node: { listen: ["127.0.0.2:53"], api: "127.0.0.2:80", tls },
      keys: { k: KEY },
      zones: Object.fromEntries(zones),
    });
    site.write("cert.pem", pem.certificate);
    site.write("key.pem", pem.key);
    for (const apex of ZONES) site.write(apex, textOf(1));
    await allServe((await startTestDaemon(site)).v4, 1);
    const remote = { key: "k", tls: { hostname: "dns.test", ca: site.path("cert.pem") } };
    const { server, assertNoFailure } = await startSecondary(t, remote);
    for (const apex of ZONES) site.replace(apex, textOf(2));
    await allServe(server.v4, 2);
    assertNoFailure();
  });
}
