// SPDX-License-Identifier: Apache-2.0
/** A secondary forwards the updates of nsupdate to Knot and BIND (RFC 2136 §6). */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { Opcode, Rcode } from "../../../src/dns/protocol/iana.ts";
import { FORWARDED_MAX } from "../../../src/features/transfers/update-forwarding.ts";
import { skipTls } from "../../support/certificates.ts";
import { makeSubscriber } from "../../support/cluster/follow.ts";
import { createCluster } from "../../support/cluster.ts";
import { createSite, type Site, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { ask, askUdp, frame, openStream } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";
import { missing, type SharedKey, startPrimary } from "../../support/peers/primaries.ts";
import { freePort } from "../../support/ports.ts";
import { runVerb } from "../../support/verbs.ts";

const skip = missing("bind") || missing("knot") || skipTls;
const host = "127.0.0.1";
const makeKey = (name: string): SharedKey => ({
  name,
  algorithm: "hmac-sha256",
  secret: btoa(name.repeat(16)),
});
const [XFR, DHCP] = [makeKey("xfr"), makeKey("dhcp")];

async function startUpdatable(site: Site, kind: "knot" | "bind", apex: string) {
  const primary = await startPrimary(kind, {
    folder: site.path(apex),
    apex: `${apex}.`,
    text: zoneText(1),
    notifyPort: null,
    key: XFR,
    updateKey: DHCP,
  });
  site.atEnd(primary.stop);

  const address = { host, port: primary.port };
  const has = async (name: string) => (await ask(address, `${name}.${apex}.`)).length > 0;
  await until(`${kind} has loaded its zone`, () => has("ns1"));
  return { remote: { addresses: [`${host}:${primary.port}`], key: "xfr" }, has };
}

/** Adds an address. Gives the complaint of nsupdate, which also checks the signature of the reply. */
function add(port: number, zone: string, name: string, key: SharedKey | null): Promise<string> {
  const flags = key ? ["-y", `${key.algorithm}:${key.name}:${key.secret}`] : ["-v"];
  return new Promise((resolve) => {
    const child = execFile("nsupdate", flags, (error, out, err) =>
      resolve(error ? out + err || error.message : ""),
    );
    const change = `update add ${name}.${zone}. 60 A 192.0.2.9`;
    child.stdin!.end(`server ${host} ${port}\nzone ${zone}.\n${change}\nsend\n`);
  });
}

/** It accepts connections, and never replies. */
async function startSilentServer(t: TestContext) {
  const updates = new Set<Socket>();
  const server = createServer((socket) => {
    socket.on("error", () => {}).unref();
    socket.once("data", (framed: Buffer) => {
      if (framed[4]! >> 3 === Opcode.UPDATE) updates.add(socket);
    });
  });
  await once(server.listen(0, host), "listening");
  t.after(() => void server.close());
  return { address: `${host}:${(server.address() as AddressInfo).port}`, updates };
}

test("a secondary forwards updates", { skip }, async (t) => {
  const site = createSite(t, {});
  const [knot, bind, known] = await Promise.all([
    startUpdatable(site, "knot", "knot.example"),
    startUpdatable(site, "bind", "bind.example"),
    startUpdatable(site, "bind", "any.example"),
  ]);
  const silent = await startSilentServer(t);
  const port = await freePort();
  const configure = (keys: object, rule: unknown) =>
    site.configure({
      node: { listen: [`${host}:${port}`] },
      keys: { xfr: XFR, ...keys },
      remotes: {
        knot: knot.remote,
        bind: bind.remote,
        known: known.remote,
        dead: { addresses: [`${host}:1`] },
        silent: { addresses: [silent.address] },
        self: { addresses: [`${host}:${port}`] },
      },
      zoneDefaults: { allowUpdateForwarding: [host] },
      zones: {
        "knot.example": { primaries: ["dead", "knot"] },
        "bind.example": { primaries: ["bind"] },
        "any.example": { primaries: ["known"], allowUpdateForwarding: [rule] },
        "off.example": { primaries: ["bind"], allowUpdateForwarding: [] },
        "silent.example": { primaries: ["silent"] },
        "loop.example": { primaries: ["self"] },
      },
    });
  configure({}, "any");
  const server = await startTestDaemon(site);
  const reload = async (keys: object, rule: unknown): Promise<void> => {
    configure(keys, rule);
    assert.equal((await server.api("/api/v1/reload", "POST")).status, 200);
  };

  await t.test("an update with an unknown key is forwarded, skipping a dead primary", async () => {
    assert.equal(await add(port, "knot.example", "a", DHCP), "");
    assert.equal(await add(port, "bind.example", "a", DHCP), "");
    assert.deepEqual([await knot.has("a"), await bind.has("a")], [true, true]);
  });

  await t.test("the client gets the primary's refusal", async () => {
    assert.match(await add(port, "knot.example", "b", { ...DHCP, secret: XFR.secret }), /BADSIG/);
    assert.match(await add(port, "knot.example", "b", null), /NOTAUTH|REFUSED/);
    assert.equal(await knot.has("b"), false);
  });

  await t.test("an unsigned update needs TCP, and a rule with its address", async () => {
    const query = { name: "bind.example.", type: "SOA", opcode: Opcode.UPDATE };
    assert.equal((await askUdp(server.v4, query)).message.rcode, Rcode.REFUSED);
    assert.equal(await add(port, "bind.example", "c", null), "");
    assert.equal(await bind.has("c"), true);

    assert.match(await add(port, "any.example", "c", null), /REFUSED/);
    assert.equal(await add(port, "any.example", "c", DHCP), "");
  });

  await t.test("clients that are not in the list are refused", async () => {
    assert.match(await add(port, "off.example", "d", null), /REFUSED/);
    assert.match(await add(port, "off.example", "d", DHCP), /BADKEY/);

    await reload({}, "192.0.2.0/24");
    assert.match(await add(port, "any.example", "d", DHCP), /BADKEY/);
    assert.equal(await known.has("d"), false);
  });

  await t.test("a rule can name a key, which is then checked twice", async () => {
    await reload({ dhcp: DHCP }, { key: "dhcp" });
    assert.equal(await add(port, "any.example", "e", DHCP), "");
    assert.match(await add(port, "any.example", "f", XFR), /REFUSED/);
    assert.deepEqual([await known.has("e"), await known.has("f")], [true, false]);
  });

  await t.test("a loop ends with SERVFAIL", async () => {
    assert.match(await add(port, "loop.example", "g", DHCP), /SERVFAIL/);
  });

  await t.test("the number of updates that wait for a silent primary is limited", async () => {
    // A connection may have only 16 requests under way.
    const streams = await Promise.all(Array.from({ length: 11 }, () => openStream(server.v4)));
    const send = (id: number) =>
      streams[Math.floor(id / (FORWARDED_MAX / 10))]!.socket.write(
        frame({ name: "silent.example.", type: "SOA", opcode: Opcode.UPDATE, id }),
      );
    for (let id = 0; id < FORWARDED_MAX; id += 1) send(id);
    await until("all are forwarded", () => silent.updates.size === FORWARDED_MAX);

    send(FORWARDED_MAX);
    assert.equal((await streams[10]!.got(1))[0]!.rcode, Rcode.SERVFAIL);
    assert.equal(silent.updates.size, FORWARDED_MAX);

    for (const socket of silent.updates) socket.destroy();
    assert.equal((await streams[0]!.got(10))[9]!.rcode, Rcode.SERVFAIL);
    for (const { socket } of streams) socket.destroy();
    assert.equal(await add(port, "bind.example", "h", DHCP), "");
  });
});

longTest("a follower forwards updates to the primary", { skip }, async (t) => {
  const site = createSite(t, {});
  const knot = await startUpdatable(site, "knot", "knot.example");
  const cluster = await createCluster({ folder: site.path("cluster"), names: ["ns1"] }, ["edge"]);
  site.atEnd(() => cluster.endAll());
  makeSubscriber(cluster, "edge", { follow: ["ns1"] });
  for (const name of ["ns1", "edge"]) cluster.start(name);
  await cluster.until("ns1", ({ trouble, members }) => trouble === "" && members.length === 1);

  site.configure({
    keys: { xfr: XFR },
    remotes: { knot: knot.remote },
    zones: { "knot.example": { primaries: ["knot"], allowUpdateForwarding: [host] } },
  });
  const applied = await runVerb(
    site,
    "apply",
    "azimuth.yaml",
    "--yes",
    "-c",
    cluster.config("ns1"),
  );
  assert.equal(applied.code, 0, applied.out + applied.err);

  const port = cluster.port("edge");
  await until("the follower has the zone", async () => {
    return (await ask({ host, port }, "ns1.knot.example.").catch(() => [])).length > 0;
  });
  assert.equal(await add(port, "knot.example", "a", DHCP), "");
  assert.equal(await knot.has("a"), true);
});
