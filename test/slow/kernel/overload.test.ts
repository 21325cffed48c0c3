// SPDX-License-Identifier: Apache-2.0
/**
 * Regular resolvers in an overload of a real process. It is stopped while its socket fills, so the order
 * of its answers does not depend on time.
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { promisify } from "node:util";
import type { BoundAddress } from "../../../src/base/system/address.ts";
import { composeQuery } from "../../../src/dns/protocol/compose.ts";
import {
  createSite,
  httpRequest,
  parseMetrics,
  runAzimuth,
  type Site,
  startProcess,
  until,
  zoneText,
} from "../../support/daemon.ts";
import { askUdp } from "../../support/daemon-client.ts";
import { freeze } from "../../support/freeze.ts";
import { serverCookie } from "../../support/kernel/server-cookie.ts";
import { xdpReason } from "../../support/kernel/xdp.ts";
import { nativeForTests } from "../../support/native.ts";
import { createNet, netnsReason } from "../../support/netns.ts";

const { addon, reason } = nativeForTests();
const hasBuffers = (): boolean =>
  process.getuid?.() === 0 ||
  Number(readFileSync("/proc/sys/net/core/rmem_max", "utf8")) >= 4 << 20;
const skip = reason || (!hasBuffers() && "net.core.rmem_max is below 4 MiB");

const SECRET = "000102030405060708090a0b0c0d0e0f";
const WWW = { name: "www.example.org.", type: "A" };
const zones = { "example.org": { file: "zone" } };
const EACH = 40;

const ask = (site: Site, path: string) => httpRequest(`http://x${path}`, "GET", site.socket);
const statusOf = async (site: Site) => (await ask(site, "/api/v1/status")).body;

async function openClient(t: TestContext, host: string, server: () => BoundAddress) {
  const socket = createSocket("udp4");
  t.after(() => socket.close());
  socket.bind(0, host);
  await once(socket, "listening");
  const client = {
    /** Ids. */
    answered: new Set<number>(),
    send: (octets: Uint8Array) =>
      new Promise((done) => socket.send(octets, server().port, server().host, done)),
  };
  socket.on("message", (octets) => client.answered.add(octets.readUInt16BE(0)));
  return client;
}

/** Overloads the server once. Gives how many queries of each kind of client were answered. */
async function overload(t: TestContext, site: Site, server: BoundAddress) {
  const open = (host: string) => openClient(t, host, () => server);
  const [flood, last] = [await open("127.66.0.1"), await open("127.66.0.2")];
  const clients = {
    regular: await open("127.1.1.200"),
    cookie: await open("127.2.2.2"),
    forged: await open("127.3.3.3"),
  };
  const secret = Buffer.from(SECRET, "hex");
  const now = Math.floor(Date.now() / 1000);
  const data = serverCookie(secret, new Uint8Array(8), Uint8Array.of(127, 2, 2, 2), now);
  const edns = { options: [{ code: 10, data }] };
  const sendRandom = async (count: number): Promise<void> => {
    for (let i = 0; i < count; i += 1) {
      await flood.send(composeQuery({ name: `r${i}.example.org.`, type: "A" }));
    }
  };
  const { pid } = await statusOf(site);
  try {
    await freeze(pid);
    await sendRandom(1000);
    // Too late to be answered in turn, and too early to be among the newest.
    for (let id = 0; id < EACH; id += 1) {
      await clients.regular.send(composeQuery({ ...WWW, id }));
      await clients.cookie.send(composeQuery({ ...WWW, id, edns }));
      await clients.forged.send(composeQuery({ ...WWW, id, edns }));
    }
    await sendRandom(4500);
    await last.send(composeQuery(WWW));
  } finally {
    process.kill(pid, "SIGCONT");
  }
  await until("the newest unknown client is answered", () => last.answered.size === 1);
  await until("the overload is reported", async () => (await statusOf(site)).overload.last);
  return Object.fromEntries(
    Object.entries(clients).map(([kind, one]) => [kind, one.answered.size]),
  );
}

test("learned resolvers and cookies come first, after an upgrade and a restart too", {
  skip,
}, async (t) => {
  const sections = (priority: boolean) => ({
    node: {
      listen: ["127.0.0.1:0"],
      log: { level: "info" },
      cookies: { secrets: [SECRET] },
      overload: { priority, learnSecs: 1 },
    },
    zones,
  });
  const site = createSite(t, sections(true));
  site.write("zone", zoneText(1, "www A 192.0.2.1"));
  let server = await startProcess(site);
  const resolver = await openClient(t, "127.1.1.1", () => server.v4);
  await until("the resolver is learned", async () => {
    await resolver.send(composeQuery(WWW));
    return (await statusOf(site)).overload.regularNetworks === 1;
  });
  const preferred = { regular: EACH, cookie: EACH, forged: 0 };
  assert.deepEqual(await overload(t, site, server.v4), preferred);
  const metrics = parseMetrics((await ask(site, "/metrics")).text);
  assert.equal(metrics.get('azimuth_overload_priority_total{reason="regular"}'), EACH);
  assert.equal(metrics.get('azimuth_overload_priority_total{reason="cookie"}'), EACH);

  await until("the causes are known", async () => {
    await overload(t, site, server.v4);
    const { zones, networks } = (await statusOf(site)).overload.last;
    return zones[0]?.name === "example.org." && networks[0]?.name === "127.66.0.0/24";
  });
  const shown = runAzimuth(site, ["status"]);
  await shown.ended;
  assert.match(shown.stdout(), /^priority +1 regular network, .*\noverload .*\n +zones +example/m);

  const upgrade = runAzimuth(site, ["upgrade"]);
  assert.equal(await upgrade.ended, 0, upgrade.stderr());
  const { pid } = await statusOf(site);
  try {
    await until("the old program has ended", () => server.child.exitCode !== null);
    assert.deepEqual(await overload(t, site, server.v4), preferred);
  } finally {
    process.kill(pid, "SIGTERM");
  }
  // The new program has the pipes of the old one.
  await server.ended;

  server = await startProcess(site);
  await until("it serves", async () => (await statusOf(site)).ready.ok);
  assert.deepEqual(await overload(t, site, server.v4), preferred);
  site.configure(sections(false));
  await until("priority is off", async () => (await statusOf(site)).overload.refusal !== null);
  assert.deepEqual(await overload(t, site, server.v4), { regular: 0, cookie: 0, forged: 0 });
});

test("without the native pump the server answers, and priority is not in force", async (t) => {
  const site = createSite(t, { node: { pump: "dgram", log: { level: "info" } }, zones });
  site.write("zone", zoneText(1, "www A 192.0.2.1"));
  const { v4 } = await startProcess(site);
  await until("it serves", async () => (await askUdp(v4, WWW)).message.answers.length === 1);
  assert.equal((await statusOf(site)).overload.refusal, "it needs the native pump");
});

/** Sends `count` copies of a query to port 53, and ends. */
const SENDER = `
const [host, hex, count] = process.argv.slice(1);
const socket = require("node:dgram").createSocket("udp4");
const send = (left) => {
  if (left === 0) socket.close();
  else socket.send(Buffer.from(hex, "hex"), 53, host, () => send(left - 1));
};
send(Number(count));`;

test("at XDP a resolver is learned, and is not dropped over the configured rate", {
  skip: xdpReason(addon, reason) || netnsReason(),
}, async (t) => {
  const net = createNet(t);
  const sections = (options: object) => ({
    node: {
      listen: [`${net.server.v4}:53`],
      api: "off",
      xdp: { interfaces: [net.server.interfaceName], mode: "generic" },
      limits: { tableMiB: 16 },
      overload: { learnSecs: 8, ...options },
    },
    zones,
  });
  const site = createSite(t, sections({}));
  site.write("zone", zoneText(1, "www A 192.0.2.1"));
  const under = net.inside(net.server).flat();
  runAzimuth(site, ["serve", site.configFile], site.folder, "ignore", under);
  const hex = Buffer.from(composeQuery(WWW)).toString("hex");
  const send = (count: number) =>
    promisify(execFile)(
      ...net.inside(net.client, process.execPath, "-e", SENDER, net.server.v4, hex, `${count}`),
    );
  await until("it serves", async () => {
    const { ready, xdp } = await statusOf(site);
    return ready.ok && xdp.interfaces[0].refusal === null;
  });
  const sendUntil = (what: string, count: number, isDone: () => Promise<boolean>) =>
    until(what, async () => {
      await send(count);
      await pause(300);
      return isDone();
    });
  await sendUntil("the resolver is learned", 1, async () => {
    return (await statusOf(site)).overload.regularNetworks === 1;
  });
  site.configure(sections({ xdpQueriesPerSecond: 1 }));
  await sendUntil("it is preferred", 300, async () => {
    const metrics = parseMetrics((await ask(site, "/metrics")).text);
    return metrics.get('azimuth_overload_priority_total{reason="regular"}')! > 0;
  });
  assert.equal((await statusOf(site)).overload.last, null);
  site.configure(sections({ xdpQueriesPerSecond: 1, networksMax: 0 }));
  await sendUntil("it is dropped as an unknown client", 300, async () => {
    return (await statusOf(site)).overload.last?.networks[0]?.name === "192.0.2.0/24";
  });
});
