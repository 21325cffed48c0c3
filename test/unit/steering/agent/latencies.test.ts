// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import {
  addressToClientNetwork,
  CONNECTIONS_MAX,
  createReader,
  measureLatencies,
  NETWORKS_MAX,
} from "../../../../src/steering/agent/latencies.ts";
import { skipWithout } from "../../../support/steering/load-sources.ts";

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

test("ss: each connection gives its minimum RTT, and each network its slow ones", () => {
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

test("an operator's own list has an address or network and milliseconds on each line", () => {
  const text =
    "client,ms\n198.51.100.7 12.5\n198.51.100.0/24, 30\n2001:db8:7::1;8\n\n192.0.2.1 -\n";
  assert.deepEqual(read(text), { "198.51.100.0/24": 30, "2001:db8:7::/48": 8 });
  assert.deepEqual(read("192.0.2.1 0\n192.0.2.1 60000\n192.0.2.1 1e9\n999 5\n"), {});
});

test("a client is reported by its /24 or /48 network, never by its address", () => {
  assert.equal(addressToClientNetwork("192.0.2.7"), "192.0.2.0/24");
  assert.equal(addressToClientNetwork("2001:db8::7"), "2001:db8:0::/48");
  assert.equal(addressToClientNetwork("2001:db8:1:2:3:4:5:6"), "2001:db8:1::/48");
  assert.equal(addressToClientNetwork("::1"), null);
});

test("work and report size are bounded, and each report covers different networks", () => {
  const reader = createReader();
  const line = (n: number) => `10.${n >> 8}.${n & 255}.1 5\n`;
  const lines = Array.from({ length: CONNECTIONS_MAX + 500 }, (_, n) => line(n));
  assert.equal(reader.take(lines.slice(0, 500).join("")), true);
  assert.equal(reader.take(lines.slice(500).join("")), false);
  const some = Object.keys(reader.result(first));
  assert.equal(some.length, NETWORKS_MAX);
  assert.notDeepEqual(Object.keys(reader.result(() => 0.7)), some);
});

function createTemporaryFolder(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-unit-"));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

const run = (command: string) => measureLatencies({ kind: "command", command }, []);

test("a file gives its last lines, unless it is stale or missing", async (t) => {
  const file = join(createTemporaryFolder(t), "rtt.log");
  const measure = () => measureLatencies({ kind: "file", file }, []);
  const { latencyProblem: missing } = await measure();
  assert.deepEqual([missing.reason, missing.mayBeIdle], [`${file}: no such file or folder`, false]);

  writeFileSync(file, `${"198.51.100.7 900\n".repeat(20_000)}192.0.2.1 5\n`);
  const { latencies, latencyProblem } = await measure();
  assert.deepEqual(latencies.ms, { "198.51.100.0/24": 900, "192.0.2.0/24": 5 });
  assert.ok(Math.abs(latencies.at - Date.now()) < 60_000);
  assert.equal(latencyProblem, undefined);

  utimesSync(file, 1, 1);
  const stale = await measure();
  assert.deepEqual([stale.latencies, stale.latencyProblem.mayBeIdle], [undefined, true]);
  assert.match(stale.latencyProblem.reason, /ten minutes/);
});

test("a command's measurements are used even if it also prints errors", async () => {
  const { latencies, latencyProblem } = await run("echo 192.0.2.1 7; echo truncated >&2");
  assert.deepEqual([latencies.ms, latencyProblem], [{ "192.0.2.0/24": 7 }, undefined]);
});

for (const [name, command, reason, mayBeIdle, list] of [
  ["fails", "echo broken >&2; exit 3", /the command exited with 3: broken$/, false, undefined],
  ["fails in a pipe", "tail /no/rtt.log | awk '{ print $1 }'", /tail: .*rtt.log/, false, {}],
  ["prints microseconds", "yes 192.0.2.1 25000 | head -n 9", /format and the unit/, false, {}],
  ["prints another format", "yes GET / 200 | head -n 9", /format and the unit/, false, {}],
  ["prints nothing", "true", /has no measurements/, true, {}],
  ["prints only a heading", "echo client,ms", /has no measurements/, true, {}],
  ["has only local clients", "yes ::1 0.1 | head -n 9", /has no measurements/, true, {}],
  ["complains at length", "printf %0100000d 0 >&2", /^.{1,300}$/, false, {}],
] as const) {
  test(`T3: a command that ${name} has a reason`, async () => {
    const { latencies, latencyProblem } = await run(command);
    assert.match(latencyProblem.reason, reason);
    assert.deepEqual([latencyProblem.mayBeIdle, latencies?.ms], [mayBeIdle, list]);
  });
}

test("a missing ss is named, and many IPv4 connections do not hide IPv6", async (t) => {
  const folder = createTemporaryFolder(t);
  const { PATH } = process.env;
  t.after(() => Object.assign(process.env, { PATH }));
  process.env["PATH"] = folder;
  const { latencyProblem } = await measureLatencies({ kind: "ss" }, [443]);
  assert.equal(latencyProblem.reason, "ss cannot be run: install iproute2");

  writeFileSync(join(folder, "4"), connection("192.0.2.9:5", "minrtt:5").repeat(CONNECTIONS_MAX));
  writeFileSync(join(folder, "6"), connection("[2001:db8:7::1]:5", "minrtt:6"));
  const script = `#!/bin/sh
cd ${folder}
case $1 in -4) cat 4;; -6) cat 6;; *) cat 4 6;; esac`;
  writeFileSync(join(folder, "ss"), script, { mode: 0o755 });
  process.env["PATH"] = `${folder}:${PATH}`;
  const { latencies } = await measureLatencies({ kind: "ss" }, [443]);
  assert.deepEqual(latencies.ms, { "192.0.2.0/24": 5, "2001:db8:7::/48": 6 });
});

test("ss measures the connections to the ports, and no others", {
  skip: skipWithout("ss"),
}, async (t) => {
  const server = createServer((socket) => socket.pipe(socket));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  const idle = await measureLatencies({ kind: "ss" }, [port]);
  const client = connect({ port, host: "127.0.0.1", localAddress: "127.0.7.9" });
  t.after(() => {
    client.destroy();
    server.close();
  });
  await new Promise((resolve) => client.once("data", resolve).write("x"));
  const { ms } = (await measureLatencies({ kind: "ss" }, [port])).latencies;
  assert.deepEqual(Object.keys(ms), ["127.0.7.0/24"]);
  assert.ok(ms["127.0.7.0/24"]! < 1000);
  assert.deepEqual([idle.latencies.ms, idle.latencyProblem.mayBeIdle], [{}, true]);

  const { latencies, latencyProblem } = await measureLatencies({ kind: "ss" }, [1]);
  assert.deepEqual([latencies.ms, latencyProblem.mayBeIdle], [{}, false]);
  assert.match(latencyProblem.reason, /nothing listens on port 1 /);
});
