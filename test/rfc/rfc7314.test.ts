// SPDX-License-Identifier: Apache-2.0
/**
 * RFC 7314: EXPIRE. What both kernels say is in the script; here are a secondary and those behind it.
 */
import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { type BoundAddress } from "../../src/base/system/address.ts";
import { type Message } from "../../src/dns/protocol/message.ts";
import {
  createSite,
  type Site,
  startTestDaemon,
  type TestDaemon,
  until,
  zoneText,
} from "../support/daemon.ts";
import { ask, askUdp, framed, openStream } from "../support/daemon-client.ts";
import { missing } from "../support/peers/primaries.ts";
import { startSecondary } from "../support/peers/secondaries.ts";
import { freePort } from "../support/ports.ts";
import { runScript } from "../support/script.ts";
import { findSavedZone, savedPath, saveZone } from "../support/zones/saved-zones.ts";
import { transferQuery } from "../support/zones/transfer-thread.ts";

runScript("rfc7314");

/** Of the SOA of zoneText. */
const EXPIRE_SECS = 1_209_600;
/** What is left of it in these tests, seconds, and how long one may take. */
const LEFT_SECS = 5000;
const TEST_SECS_MAX = 300;

const options = [{ code: 9, data: new Uint8Array(0) }];

function expireOf({ edns }: Message): number | null {
  const data = edns?.options.find(({ code }) => code === 9)?.data;
  if (data === undefined) return null;
  return new DataView(data.buffer, data.byteOffset).getUint32(0);
}

async function soaExpire(server: BoundAddress, name = "example.org."): Promise<number | null> {
  return expireOf((await askUdp(server, { name, type: "SOA", edns: { options } })).message);
}

async function transferExpire(server: BoundAddress, serial: number | null) {
  const { socket, got } = await openStream(server);
  socket.write(framed(transferQuery("example.org.", serial, { options })));
  const [first] = await got(1);
  socket.destroy();
  return expireOf(first!);
}

function isLeft(secs: number | null): void {
  assert.ok(secs !== null && secs <= LEFT_SECS && secs > LEFT_SECS - TEST_SECS_MAX, `${secs}`);
}

function secondarySite(t: TestContext, port: number): Site {
  return createSite(t, {
    node: { watch: false, listen: ["127.0.0.1:0", "[::1]:0"] },
    remotes: { up: { addresses: [`127.0.0.1:${port}`] } },
    zones: {
      "example.org": { primaries: ["up"], allowTransfer: [{ prefix: "127.0.0.0/8" }] },
      "example.net": { file: "example.net.zone" },
    },
  });
}

const serves = (server: TestDaemon): Promise<true> =>
  until("the zone is served", async () =>
    (await ask(server.v4, "a.example.org.")).length === 1 ? true : null,
  );

/** A secondary that trusts what it has for LEFT_SECS, and whose primary is gone. */
async function lateSecondary(t: TestContext): Promise<TestDaemon> {
  const primarySite = createSite(t, {
    zones: {
      "example.org": { file: "zone", allowTransfer: [{ prefix: "127.0.0.0/8" }] },
    },
  });
  primarySite.write("zone", zoneText(7, "a A 192.0.2.1"));
  const primary = await startTestDaemon(primarySite);
  await serves(primary);
  // §3.1: of a primary the field of the SOA.
  assert.equal(await soaExpire(primary.v4), EXPIRE_SECS);
  assert.equal(await transferExpire(primary.v4, null), EXPIRE_SECS);
  const site = secondarySite(t, primary.v4.port);
  site.write("example.net.zone", zoneText(1).replaceAll("example.org", "example.net"));
  const first = await startTestDaemon(site);
  await serves(first);
  await first.stop();
  await primary.stop();
  const kept = savedPath(site.path("state"));
  saveZone(kept, null, {
    ...findSavedZone(kept)!.timers,
    expiresAt: Date.now() + LEFT_SECS * 1000,
  });
  const server = await startTestDaemon(site);
  await serves(server);
  return server;
}

test("a secondary counts down its expire time while its primary is down", async (t) => {
  const between = await lateSecondary(t);

  await t.test(
    "§3.2: a secondary returns its remaining expire time, to SOA, AXFR and IXFR",
    async () => {
      const server = between;
      isLeft(await soaExpire(server.v4));
      isLeft(await transferExpire(server.v4, null));
      isLeft(await transferExpire(server.v4, 7));
      const { message } = await askUdp(server.v4, { name: "example.org.", type: "SOA", edns: {} });
      assert.equal(expireOf(message), null, "unasked it is not told");
      // Of a zone beside it that is a primary's: the field of the SOA, on the same way.
      assert.equal(await soaExpire(server.v4, "example.net."), EXPIRE_SECS);
    },
  );

  await t.test(
    "§4: a zone transferred from a secondary expires no later than it does there",
    async () => {
      const site = secondarySite(t, between.v4.port);
      site.write("example.net.zone", zoneText(1).replaceAll("example.org", "example.net"));
      const server = await startTestDaemon(site);
      await serves(server);
      const leftOf = async (): Promise<number> => {
        const { body } = await server.api("/api/v1/zones/example.org");
        return Math.floor((Date.parse(body.secondary.expiresAt) - Date.now()) / 1000);
      };
      isLeft(
        await until("it is told", async () => {
          const left = await leftOf();
          return Number.isNaN(left) ? null : left;
        }),
      );
      const expiry = 'azimuth_zone_expiry_timestamp_seconds{zone="example.org."}';
      isLeft((await server.metrics()).get(expiry)! - Math.ceil(Date.now() / 1000));
      isLeft(await soaExpire(server.v4));
      // A refresh by SOA asks again, and the kept file has it for a restart.
      const before = (await server.api("/api/v1/zones/example.org")).body.secondary.confirmedAt;
      await server.api("/api/v1/zones/example.org/refresh", "POST");
      await until("it is confirmed", async () => {
        const { body } = await server.api("/api/v1/zones/example.org");
        return body.secondary.confirmedAt > before ? true : null;
      });
      isLeft(await leftOf());
      const kept = findSavedZone(savedPath(site.path("state")))!.timers;
      isLeft(Math.floor((kept.expiresAt - Date.now()) / 1000));
    },
  );

  await t.test(
    "§4: Knot takes its expire time from a secondary of ours",
    { skip: missing("knot") },
    async () => {
      const port = await freePort();
      const peer = createSite(t, {});
      const folder = peer.path("peer");
      mkdirSync(folder, { recursive: true });
      const primaryPort = between.v4.port;
      const stop = startSecondary("knot", {
        ...{ folder, apex: "example.org.", port, primaryPort, key: null },
      });
      peer.atEnd(stop);
      const address = { host: "127.0.0.1", port } as BoundAddress;
      const told = await until("Knot serves it", async () => soaExpire(address));
      isLeft(told);
    },
  );
});
