// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth zone refresh`, `retransfer` and `notify` move zones, and nothing else does: the primary
 * tells nobody and has two hours of refresh; what Azimuth tells unasked never reaches the secondary.
 */
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { mkdirSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { type TestContext, test } from "node:test";
import {
  createSite,
  type Site,
  startTestDaemon,
  type TestDaemon,
  until,
  zoneText,
} from "../../support/daemon.ts";
import { askUdp } from "../../support/daemon-client.ts";
import {
  missing,
  PRIMARY_KINDS,
  type Primary,
  type PrimaryKind,
  startPrimary,
} from "../../support/peers/primaries.ts";
import { startSecondary } from "../../support/peers/secondaries.ts";
import { freePort } from "../../support/ports.ts";
import { runVerb } from "../../support/verbs.ts";

const key = {
  name: "xfr.example",
  algorithm: "hmac-sha256",
  secret: Buffer.from("a secret that is long enough").toString("base64"),
};

async function zoneVerb(site: Site, verb: string, zone: string): Promise<string> {
  const done = await runVerb(site, "zone", verb, zone, "--socket", site.socket);
  assert.equal(done.code, 0, done.err);
  return done.out;
}

/** `1 192.0.2.1`: the serial of a zone and the address of `a` in it; null while there is none. */
async function version(port: number, zone: string): Promise<string | null> {
  const at = { host: "127.0.0.1", port, transport: "udp" as const };
  const { message: soa } = await askUdp(at, { name: `${zone}.`, type: "SOA" });
  const { message: a } = await askUdp(at, { name: `a.${zone}.`, type: "A" });
  const [record] = soa.answers;
  if (record === undefined || a.answers.length !== 1) return null;
  const serial = Buffer.from(record.rdata).readUInt32BE(record.rdata.length - 20);
  return `${serial} ${a.answers[0]!.rdata.join(".")}`;
}

const serves = (port: number, zone: string, wanted: string): Promise<unknown> =>
  until(`port ${port} serves ${wanted}`, async () => (await version(port, zone)) === wanted);

const HOUR_MS = 3_600_000;

/**
 * Waits until a primary has confirmed the zone, later than `after`, and nothing is due for an hour;
 * gives the time of that.
 */
function restingState(server: TestDaemon, zone: string, after: string): Promise<string> {
  return until("the zone rests", async () => {
    const { secondary } = (await server.api(`/api/v1/zones/${zone}`)).body;
    const { busy, confirmedAt, nextAt } = secondary;
    const rests = busy === "nothing" && Date.parse(nextAt) > Date.now() + HOUR_MS;
    return rests && confirmedAt > after ? confirmedAt : null;
  });
}

interface Gate {
  readonly port: number;
  isOpen: boolean;
  /** Messages that it answered, and that it let through. */
  answered: number;
  passed: number;
}

/** A way to a secondary that answers in its place until it is opened. */
async function startGate(t: TestContext, to: number): Promise<Gate> {
  const socket = createSocket("udp4");
  await new Promise<void>((resolve) => socket.bind(0, "127.0.0.1", resolve));
  t.after(() => socket.close());
  const gate: Gate = {
    port: (socket.address() as AddressInfo).port,
    isOpen: false,
    answered: 0,
    passed: 0,
  };
  let asker = 0;
  socket.on("message", (octets, from) => {
    if (from.port === to) socket.send(octets, asker, "127.0.0.1");
    else if (gate.isOpen) {
      gate.passed += 1;
      asker = from.port;
      socket.send(octets, to, "127.0.0.1");
    } else {
      // RFC 1996 §3.7: the request with QR set. Whoever has it asks no further.
      gate.answered += 1;
      octets[2]! |= 0x80;
      socket.send(octets, from.port, "127.0.0.1");
    }
  });
  return gate;
}

test("zone refresh, retransfer and notify trigger transfers as configured", async (t) => {
  const ours = await freePort();
  const here = PRIMARY_KINDS.filter((kind) => missing(kind) === false);
  const peers = new Map<PrimaryKind, { above: number; below: number; gate: Gate }>();
  for (const kind of PRIMARY_KINDS) {
    const [above, below] = [await freePort(), await freePort()];
    peers.set(kind, { above, below, gate: await startGate(t, below) });
  }
  const perKind = (make: (kind: PrimaryKind) => Record<string, unknown>) =>
    Object.assign({}, ...PRIMARY_KINDS.map(make));
  const site = createSite(t, {
    node: { listen: [`127.0.0.1:${ours}`] },
    keys: { "xfr.example": { algorithm: key.algorithm, secret: key.secret } },
    remotes: perKind((kind) => ({
      [`above-${kind}`]: {
        addresses: [`127.0.0.1:${peers.get(kind)!.above}`],
        key: "xfr.example",
      },
      [`below-${kind}`]: { addresses: [`127.0.0.1:${peers.get(kind)!.gate.port}`] },
    })),
    zones: perKind((kind) => ({
      [`from-${kind}.example`]: { primaries: [`above-${kind}`] },
      [`to-${kind}.example`]: {
        ...{ file: `to-${kind}`, notify: [`below-${kind}`], allowTransfer: ["127.0.0.1"] },
      },
    })),
  });
  for (const kind of PRIMARY_KINDS) site.write(`to-${kind}`, zoneText(1, "a A 192.0.2.1"));
  const text = (zone: string, serial: number, address: string) =>
    `$ORIGIN ${zone}.\n${zoneText(serial, `a A ${address}`)}`;
  const start = (kind: PrimaryKind, folder: string, serial: number, address: string) => {
    const zone = `from-${kind}.example`;
    return startPrimary(kind, {
      ...{ folder: site.path(`${folder}-${kind}`), apex: `${zone}.`, notifyPort: null, key },
      ...{ port: peers.get(kind)!.above, text: text(zone, serial, address) },
    });
  };
  const first = new Map<PrimaryKind, Primary>();
  for (const kind of here) {
    const primary = await start(kind, "first", 1, "192.0.2.1");
    first.set(kind, primary);
    site.atEnd(() => primary.stop());
  }
  const server = await startTestDaemon(site);

  for (const kind of PRIMARY_KINDS) {
    await t.test(
      `${kind}: refresh fetches a new serial, and retransfer fetches new data with the same serial`,
      {
        skip: missing(kind),
      },
      async () => {
        const zone = `from-${kind}.example`;
        const port = peers.get(kind)!.above;
        await serves(ours, zone, "1 192.0.2.1");

        first.get(kind)!.update(text(zone, 2, "192.0.2.2"));
        await serves(port, zone, "2 192.0.2.2");
        const begun = await restingState(server, zone, "");
        assert.equal(await version(ours, zone), "1 192.0.2.1");
        assert.equal(
          await zoneVerb(site, "refresh", zone),
          "The primaries are being asked for their serial.\n",
        );
        await serves(ours, zone, "2 192.0.2.2");
        const fetched = await restingState(server, zone, begun);

        // The same serial with other data: of a primary that starts anew, since none would take it up.
        await first.get(kind)!.stop();
        const second = await start(kind, "second", 2, "192.0.2.3");
        site.atEnd(() => second.stop());
        await serves(port, zone, "2 192.0.2.3");
        await zoneVerb(site, "refresh", zone);
        await restingState(server, zone, fetched);
        assert.equal(await version(ours, zone), "2 192.0.2.2", "to a refresh it is the same zone");
        assert.equal(
          await zoneVerb(site, "retransfer", zone),
          "The whole zone is being fetched.\n",
        );
        await serves(ours, zone, "2 192.0.2.3");
      },
    );
  }

  const heard = (): number =>
    [...peers.values()].reduce((sum, { gate }) => sum + gate.answered + gate.passed, 0);
  for (const kind of PRIMARY_KINDS) {
    await t.test(
      `${kind} as secondary: notify makes it fetch`,
      {
        skip: missing(kind),
      },
      async () => {
        const zone = `to-${kind}.example`;
        const { below: port, gate } = peers.get(kind)!;
        const folder = site.path(`peer-${kind}`);
        mkdirSync(folder, { recursive: true });
        const peer = { folder, apex: `${zone}.`, port, primaryPort: ours, key: null };
        site.atEnd(startSecondary(kind, peer));
        await serves(port, zone, "1 192.0.2.1");

        const before = gate.answered;
        site.replace(`to-${kind}`, zoneText(2, "a A 192.0.2.2"));
        await serves(ours, zone, "2 192.0.2.2");
        await until("the change is announced", () => gate.answered > before);
        await until("nobody waits for an answer", async () => {
          const metrics = await server.metrics();
          const count = (event: string) =>
            metrics.get(`azimuth_notify_out_total{event="${event}"}`);
          return count("sent") === heard() && count("acknowledged") === heard();
        });
        gate.isOpen = true;
        assert.equal(await version(port, zone), "1 192.0.2.1", "the announcement did not reach it");
        assert.equal(gate.passed, 0);
        assert.equal(
          await zoneVerb(site, "notify", zone),
          "NOTIFY is being sent to the secondaries.\n",
        );
        await serves(port, zone, "2 192.0.2.2");
        assert.ok(gate.passed > 0);
      },
    );
  }
});
