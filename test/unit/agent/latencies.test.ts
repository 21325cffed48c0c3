// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import {
  CONNECTIONS_MAX,
  createReader,
  measureLatencies,
  NETWORKS_MAX,
  networkOf,
} from "../../../src/agent/latencies.ts";
import { skipWithout } from "../../support/steering/load-sources.ts";

const first = () => 0;
const read = (text: string) => {
  const reader = createReader();
  // In pieces, as a pipe delivers it.
  for (let at = 0; at < text.length; at += 50) reader.take(text.slice(at, at + 50));
  return reader.result(first);
};

/** As `ss -tin` of iproute2 6.1 prints it, without the fields between. */
const connection = (peer: string, times: string) =>
  `0      0      192.0.2.1:443 ${peer}\n\t cubic wscale:7,7 rto:204 ${times} snd_wnd:65536 \n`;

test("ss: the shortest round trip of each connection, by network the slow ones", () => {
  const text = [
    connection("198.51.100.7:50312", "rtt:52.3/20.1 ato:40 minrtt:11.5"),
    connection("198.51.100.9:50313", "rtt:9.25/1.2"),
    connection("[2001:db8:7::1]:50314", "rtt:30/9 minrtt:20"),
    connection("[::ffff:203.0.113.5]:50315", "rtt:41/9 minrtt:40"),
    // Nothing has come back yet.
    connection("203.0.113.6:50316", "backoff:1"),
    `ESTAB 0 0 [2001:db8::1]:443 [2001:db8:8:1::2]:5000 cubic rtt:8/2 minrtt:7.5`,
  ].join("");
  assert.deepEqual(read(text), {
    "198.51.100.0/24": 11.5,
    "2001:db8:7::/48": 20,
    "203.0.113.0/24": 40,
    "2001:db8:8::/48": 7.5,
  });
});

test("lists of the operator's own: an address or network and milliseconds", () => {
  const text =
    "client,ms\n198.51.100.7 12.5\n198.51.100.0/24, 30\n2001:db8:7::1;8\n\n192.0.2.1 -\n";
  assert.deepEqual(read(text), { "198.51.100.0/24": 30, "2001:db8:7::/48": 8 });
  assert.deepEqual(read("192.0.2.1 0\n192.0.2.1 60000\n192.0.2.1 1e9\n999 5\n"), {});
});

test("a network is never an address", () => {
  assert.equal(networkOf("192.0.2.7"), "192.0.2.0/24");
  assert.equal(networkOf("2001:db8::7"), "2001:db8:0::/48");
  assert.equal(networkOf("2001:db8:1:2:3:4:5:6"), "2001:db8:1::/48");
  assert.equal(networkOf("::1"), null);
});

test("work and report have a bound, and other networks come each time", () => {
  const reader = createReader();
  const line = (n: number) => `10.${n >> 8}.${n & 255}.1 5\n`;
  const lines = Array.from({ length: CONNECTIONS_MAX + 500 }, (_, n) => line(n));
  assert.equal(reader.take(lines.slice(0, 500).join("")), true);
  assert.equal(reader.take(lines.slice(500).join("")), false);
  const some = Object.keys(reader.result(first));
  assert.equal(some.length, NETWORKS_MAX);
  assert.notDeepEqual(Object.keys(reader.result(() => 0.7)), some);
});

test("files and commands; failed and stale sources are reported", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-unit-"));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  const file = join(folder, "rtt.log");
  writeFileSync(file, `${"198.51.100.7 900\n".repeat(20_000)}192.0.2.1 5\n`);
  const { ms, at } = await measureLatencies({ kind: "file", file }, []);
  assert.deepEqual(ms, { "198.51.100.0/24": 900, "192.0.2.0/24": 5 });
  assert.ok(Math.abs(at - Date.now()) < 60_000);
  utimesSync(file, 1, 1);
  await assert.rejects(measureLatencies({ kind: "file", file }, []), /ten minutes/);
  const run = (command: string) => measureLatencies({ kind: "command", command }, []);
  assert.deepEqual((await run("echo 192.0.2.1 7")).ms, { "192.0.2.0/24": 7 });
  await assert.rejects(run("exit 3"), /exited with 3/);
});

test("ss measures the connections to the ports, and no others", {
  skip: skipWithout("ss"),
}, async (t) => {
  const server = createServer((socket) => socket.pipe(socket));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  const client = connect({ port, host: "127.0.0.1", localAddress: "127.0.7.9" });
  t.after(() => {
    client.destroy();
    server.close();
  });
  await new Promise((resolve) => client.once("data", resolve).write("x"));
  const { ms } = await measureLatencies({ kind: "ss" }, [port]);
  assert.deepEqual(Object.keys(ms), ["127.0.7.0/24"]);
  assert.ok(ms["127.0.7.0/24"]! < 1000);
  assert.deepEqual((await measureLatencies({ kind: "ss" }, [1])).ms, {});
});
