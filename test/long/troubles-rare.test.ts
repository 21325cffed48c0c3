// SPDX-License-Identifier: Apache-2.0
/** Troubles that take time or broken machines: each is provoked on a whole server, and must end with its cause. */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { createSocket } from "node:dgram";
import { appendFileSync, existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { uptime } from "node:os";
import { test } from "node:test";
import type { BoundAddress } from "../../src/base/system/address.ts";
import { composeQuery } from "../../src/dns/protocol/compose.ts";
import type { Trouble } from "../../src/features/troubles/schemas.ts";
import { makeSelfSigned } from "../../src/runtime/net/self-signed.ts";
import { canShiftClock, shiftedClock } from "../drill/system.ts";
import {
  createSite,
  httpRequest,
  type Site,
  startProcess,
  startTestDaemon,
  until,
  zoneText,
} from "../support/daemon.ts";
import { ask, askUdp } from "../support/daemon-client.ts";
import { askSigned, startParent } from "../support/dnssec/signed-site.ts";
import { freeze } from "../support/freeze.ts";
import { nativeForTests } from "../support/native.ts";
import { freePort } from "../support/ports.ts";
import { startReceiver } from "../support/receiver.ts";
import { runVerb } from "../support/verbs.ts";
import { startSimplePrimary } from "../support/zones/simple-primary.ts";

const DAY_MS = 86_400_000;
const WAIT_MS = 45_000;
const zones = { "example.org": { file: "zone" } };
const LOUD = { log: { level: "info" } };

const api = (site: Site, path: string, method = "GET") =>
  httpRequest(`http://x/api/v1/${path}`, method, site.socket);

/** Waits until the list has exactly these ids, apart from notices. */
async function lists(site: Site, ...ids: string[]): Promise<readonly Trouble[]> {
  let last: readonly Trouble[] = [];
  const look = async () => {
    last = (await api(site, "troubles")).body.troubles.filter((one) => one.severity !== "notice");
    return String(last.map(({ id }) => id).sort()) === String(ids.sort());
  };
  await until("they are listed", look, WAIT_MS).catch(() =>
    assert.fail(`wanted [${ids}], got ${JSON.stringify(last)}`),
  );
  return last;
}

async function hasTraffic(site: Site, server: BoundAddress): Promise<boolean> {
  await ask(server, "ns1.example.org");
  return (await api(site, "history")).body.some((one) => one.queriesPerSecond > 0);
}

test("expiring signatures of a presigned zone raise a trouble", async (t) => {
  const site = createSite(t, { zones });
  /** The server does not verify signatures. */
  const sign = (...windows: (readonly [fromDays: number, toDays: number])[]) => {
    const time = (days: number) => Math.floor((Date.now() + days * DAY_MS) / 1000);
    const lines = windows.map(
      ([from, to], i) => `@ RRSIG SOA 13 2 300 ${time(to)} ${time(from)} ${i} example.org. AAAA`,
    );
    site.replace("zone", zoneText(1, "@ DNSKEY 257 3 13 AAAA", ...lines));
  };
  sign([-30, -1]);
  const server = await startTestDaemon(site);
  const [expired] = await lists(site, "signatures-expired:example.org.");
  assert.match(expired.details[0], /signed elsewhere/);
  assert.ok(expired.isSinceKnown && Date.parse(expired.since) < Date.now() - DAY_MS);
  assert.equal((await askSigned(server.v4, "example.org", "SOA")).signatures.length, 1);
  sign([-29, 1]);
  await lists(site, "signatures-expiring:example.org.");
  sign([-30, -1], [-27, 3]);
  await lists(site);
});

const noClock = canShiftClock && uptime() > 600 ? false : "needs faketime, and some uptime";

test("signatures that expire while the keys are missing raise a trouble", {
  skip: noClock,
}, async (t) => {
  const parent = await startParent(t, ["own"]);
  const site = createSite(t, {
    node: LOUD,
    signing: { own: { parents: [parent.address] } },
    zones: { "own.test": { file: "zone", dnssec: "own" } },
  });
  site.write("zone", zoneText(1));
  let server = await startProcess(site);
  const end = await until(
    "it is signed",
    async () => (await api(site, "zones/own.test/dnssec")).body.expiresAt,
  );
  await lists(site);
  /** `days`: after the end of the first signature. */
  const restart = async (days: number, change = () => {}) => {
    const secs = Math.round((Date.parse(end) + days * DAY_MS - Date.now()) / 1000);
    server.child.kill("SIGTERM");
    await server.ended;
    change();
    const clock = Object.entries(shiftedClock(`+${secs}`)).map((pair) => pair.join("="));
    server = await startProcess(site, 3, ["env", ...clock]);
    await until("the clock is confirmed", async () => {
      return (await runVerb(site, "dnssec", "confirm", "clock")).code === 0;
    });
  };
  await restart(-7, () => renameSync(site.path("state/dnssec"), site.path("keys")));
  await lists(site, "signatures-overdue:own.test.", "zone-stale:own.test.");
  await restart(-2);
  await lists(site, "signatures-expiring:own.test.", "zone-stale:own.test.");
  await restart(1);
  await lists(site, "signatures-expired:own.test.", "zone-stale:own.test.");
  await restart(1, () => {
    rmSync(site.path("state/dnssec"), { recursive: true, force: true });
    renameSync(site.path("keys"), site.path("state/dnssec"));
  });
  await lists(site);
});

test("expiring certificates raise a trouble until they are renewed", async (t) => {
  const files = (use: string) => ({ certificate: `${use}.pem`, key: `${use}.key` });
  const servers = { test: `127.0.0.1:${await freePort()}` };
  const site = createSite(t, {
    node: {
      ...LOUD,
      apiAccess: files("api"),
      tls: { ...files("dns"), listen: [`127.0.0.1:${await freePort()}`] },
      cluster: { ...files("cluster"), servers, ca: "cluster.pem" },
    },
  });
  /** Such a certificate lasts ten years. */
  const renew = (use: string, daysLeft: number) => {
    const made = new Date(Date.now() + daysLeft * DAY_MS);
    made.setUTCFullYear(made.getUTCFullYear() - 10);
    const { certificate, key } = makeSelfSigned(["test"], made);
    site.replace(`${use}.key`, key);
    site.replace(`${use}.pem`, certificate);
  };
  const uses = { api: /the API/, dns: /DNS over TLS/, cluster: /the cluster/ };
  for (const use of Object.keys(uses)) renew(use, 100);
  await startProcess(site);
  // The cluster has no revision.
  await lists(site, "not-ready");
  for (const [use, words] of Object.entries(uses)) {
    renew(use, 5);
    const [, soon] = await lists(
      site,
      "not-ready",
      `certificate-expiring:${site.path(`${use}.pem`)}`,
    );
    assert.match(soon.details[0], words);
    renew(use, -2);
    await lists(site, "not-ready", `certificate-expired:${site.path(`${use}.pem`)}`);
    renew(use, 100);
    await lists(site, "not-ready");
  }
});

test("an expired secondary zone and a failing webhook raise troubles", async (t) => {
  const primary = await startSimplePrimary(t, { times: "1 1 10" });
  let status = 204;
  const receiver = await startReceiver(t, (response) => void response.writeHead(status).end());
  const site = createSite(t, {
    node: { webhooks: { chat: { url: `${receiver.url}/hunter2` } } },
    remotes: { main: { addresses: [`127.0.0.1:${primary.port}`] } },
    zones: { "example.org": { primaries: ["main"] } },
  });
  const server = await startTestDaemon(site);
  const rcode = async () =>
    (await askUdp(server.v4, { name: "example.org", type: "SOA" })).message.rcode;
  await until("it is served", async () => (await rcode()) === 0);
  await lists(site);
  [status, primary.manner] = [500, () => "closes"];
  const both = await lists(site, "zone-expired:example.org.", "not-ready", "webhooks");
  assert.doesNotMatch(JSON.stringify(both), /hunter2/);
  await until("it gets SERVFAIL", async () => (await rcode()) === 2);
  [status, primary.manner] = [204, () => "answers"];
  await lists(site);
});

test("a full or read-only state folder raises a trouble", async (t) => {
  const site = createSite(t, { node: LOUD, zones });
  const state = site.path("state");
  mkdirSync(state);
  if (spawnSync("mount", ["-t", "tmpfs", "-o", "size=4m,mode=700", "tmpfs", state]).status !== 0)
    return t.skip("needs the right to mount");
  site.atEnd(async () => execFileSync("umount", ["--lazy", state]));
  site.write("zone", zoneText(1));
  const server = await startProcess(site);
  const serves = async (serial: number): Promise<void> => {
    const lines = Array.from({ length: 300 * serial }, (_, i) => `h${i} A 192.0.2.${serial}`);
    site.replace("zone", zoneText(serial, ...lines));
    await until("it is served", async () =>
      String(await ask(server.v4, "h0.example.org")).endsWith(`.${serial}`),
    );
  };
  await until("the table is saved", () => existsSync(`${state}/table.azimuth`));
  const fill = () =>
    assert.throws(() => appendFileSync(`${state}/ballast`, new Uint8Array(5 << 20)), /ENOSPC/);
  const hasFailed = (name: string) => server.stderr().includes(`${name} could not be saved`);
  // Again and again, because saves that fail free the space of their files.
  await until("its own file is tried", async () => {
    fill();
    await api(site, "troubles");
    return hasFailed("troubles.json");
  });
  assert.match((await lists(site, "disk"))[0].details.join(), /no space left/);
  await serves(2);
  rmSync(`${state}/ballast`);
  await lists(site);

  // A file system with files that are open for writing cannot be mounted read-only.
  if (spawnSync("chattr", ["+i", state]).status === 0) {
    await lists(site, "disk");
    await serves(3);
    execFileSync("chattr", ["-i", state]);
    await lists(site);
  } else t.diagnostic("the folder cannot be made read-only");
  await until("there is traffic", () => hasTraffic(site, server.v4));
  fill();
  server.child.kill("SIGTERM");
  assert.equal(await server.ended, 0);
  assert.ok(hasFailed("traffic.json"));
  assert.doesNotMatch(server.stderr(), /"error".*(troubles|traffic)\.json/);
});

test("an overload raises a trouble", {
  skip: nativeForTests().reason || process.getuid?.() !== 0,
}, async (t) => {
  const site = createSite(t, { node: LOUD, zones });
  site.write("zone", zoneText(1));
  const { v4, child } = await startProcess(site);
  await lists(site);
  const socket = createSocket("udp4");
  t.after(() => socket.close());
  await freeze(child.pid!);
  for (let i = 0; i < 6000; i += 1) {
    const query = composeQuery({ name: `r${i}.example.org.`, type: "A" });
    await new Promise((done) => socket.send(query, v4.port, v4.host, done));
  }
  child.kill("SIGCONT");
  assert.match((await lists(site, "overload"))[0].details[0], /^\d+ queries were dropped/);
  await lists(site);
});

test("damaged trouble and traffic files are set aside", async (t) => {
  const port = await freePort();
  const site = createSite(t, { node: { listen: [`127.0.0.1:${port}`] }, zones });
  const names = ["state/troubles.json", "state/traffic.json"];
  mkdirSync(site.path("state"), { mode: 0o700 });
  for (const name of names) site.write(name, '{"version":1,"spans":[');
  site.write("zone", zoneText(1));
  const server = await startTestDaemon(site);
  await lists(site);
  assert.ok(names.every((name) => existsSync(site.path(`${name}.damaged`))));
  await until("there is traffic", () => hasTraffic(site, server.v4));
});
