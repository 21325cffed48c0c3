// SPDX-License-Identifier: Apache-2.0
/** The native pump for TCP beside its twin in TypeScript: equal streams give equal octets, however they are cut. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { connect } from "node:net";
import { type TestContext, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import fc from "fast-check";
import { createSite, startTestDaemon, until, zoneText } from "../support/daemon.ts";
import { frame, framed, openStream } from "../support/daemon-client.ts";
import { nativeForTests } from "../support/native.ts";

const { reason: skip } = nativeForTests();
const SEED = Number(process.env["SEED"] ?? 20_261_226);
const LARGE = Array.from({ length: 200 }, (_, i) => `large TXT "${i} ${"x".repeat(240)}"`);
const WWW = frame({ name: "www.example.org.", type: "A" });
const AXFR = frame({ name: "example.org.", type: "AXFR", id: 99 });

async function start(t: TestContext, pump: string, limits = {}) {
  const node = { pump, kernel: "native", limits: { tableMiB: 64, ...limits } };
  const site = createSite(t, { node, zones: { "example.org": { file: "zone" } } });
  site.write("zone", zoneText(1, "www A 192.0.2.80", ...LARGE));
  return startTestDaemon(site);
}

/** All that comes until the server closes, after the client has shut its own side. */
async function converse(port: number, stream: Buffer, cuts: readonly number[]): Promise<Buffer> {
  const socket = connect({ host: "127.0.0.1", port, noDelay: true, allowHalfOpen: true });
  const chunks: Buffer[] = [];
  socket.on("data", (chunk) => chunks.push(chunk));
  const ended = once(socket, "end");
  const places = [0, ...cuts.map((cut) => cut % (stream.length + 1)), stream.length];
  for (const [i, at] of places.sort((a, b) => a - b).entries()) {
    socket.write(stream.subarray(at, places[i + 1] ?? at));
    await pause(1);
  }
  socket.end();
  await ended;
  return Buffer.concat(chunks);
}

const query = fc
  .record({
    name: fc.constantFrom("www.example.org.", "none.example.org.", "example.net."),
    type: fc.constantFrom("A", "TXT", "SOA"),
    id: fc.nat(65_535),
  })
  .map(frame);
const noise = fc.uint8Array({ minLength: 12, maxLength: 700, size: "max" }).map((octets) => {
  // Only queries: other opcodes are slow requests, whose answers have no fixed place.
  octets[2]! &= 0x87;
  return framed(octets);
});
const ending = fc.constantFrom(
  Buffer.alloc(0),
  Buffer.of(0),
  Buffer.of(0, 3, 1, 2, 3),
  WWW.subarray(0, 9),
);

test("random streams cut at random places give equal octets", { skip }, async (t) => {
  const servers = [await start(t, "native"), await start(t, "dgram")];
  const frames = fc.array(fc.oneof(query, query, query, noise), { maxLength: 12 });
  await fc.assert(
    fc.asyncProperty(
      frames,
      ending,
      fc.array(fc.nat(), { maxLength: 6 }),
      async (all, end, cuts) => {
        const stream = Buffer.concat([WWW, ...all, end]);
        const [own, twin] = await Promise.all(
          servers.map(({ v4 }) => converse(v4.port, stream, cuts)),
        );
        assert.ok(own!.length > WWW.length);
        assert.deepEqual(own, twin);
      },
    ),
    { seed: SEED, numRuns: 150 },
  );
});

test("a connection that leaves the pump loses and repeats nothing", { skip }, async (t) => {
  const server = await start(t, "native", { tcpConnectionsPerClient: 2 });
  const count = async (event: string) =>
    (await server.metrics()).get(`azimuth_tcp_connections_total{event="${event}"}`);
  const slowReader = await openStream(server.v4);
  const transferring = await openStream(server.v4);
  await t.test("a client that does not read gets every answer, in order", async () => {
    const ids = Array.from({ length: 300 }, (_, id) => id);
    slowReader.socket.pause();
    slowReader.socket.write(
      Buffer.concat(ids.map((id) => frame({ name: "large.example.org.", type: "TXT", id }))),
    );
    await pause(200);
    slowReader.socket.resume();
    assert.deepEqual(
      (await slowReader.got(ids.length)).map(({ id }) => id),
      ids,
    );
  });
  await t.test("queries before and after a slow request are answered once", async () => {
    transferring.socket.write(Buffer.concat([WWW, AXFR, WWW]));
    assert.deepEqual((await transferring.got(3)).map(({ id }) => id).sort(), [0, 0, 99]);
  });
  await t.test(
    "connections that have left the pump count towards their client's limit until they close",
    async () => {
      await (await openStream(server.v4)).closed;
      assert.equal(await count("refused"), 1);
      slowReader.socket.resetAndDestroy();
      await until("there is room again", async () => {
        const next = await openStream(server.v4);
        next.socket.write(WWW);
        await next.got(1).finally(() => next.socket.destroy());
        return true;
      });
      transferring.socket.destroy();
    },
  );
});

test("only the native pump holds its connections in an epoll of its own", { skip }, async (t) => {
  // The mark of a listener in native/src/stream/stream_pump.cc. A descriptor may be closed meanwhile.
  const watched = async (): Promise<number> => {
    const infos = readdirSync("/proc/self/fdinfo").map((fd) =>
      readFile(`/proc/self/fdinfo/${fd}`, "utf8").catch(() => ""),
    );
    return (await Promise.all(infos)).filter((text) => /data: +1[0-9a-f]{8} /.test(text)).length;
  };
  await start(t, "dgram");
  assert.equal(await watched(), 0);
  await start(t, "native");
  assert.equal(await watched(), 1);
});
