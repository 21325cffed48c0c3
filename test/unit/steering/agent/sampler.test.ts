// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import { parseOptions } from "../../../../src/steering/agent/parse-options.ts";
import {
  computeCounterRates,
  computeSamplePauseMs,
  createSampler,
} from "../../../../src/steering/agent/sampler.ts";

/** A machine as it shows itself in files. */
function machine(t: TestContext) {
  const root = mkdtempSync(join(tmpdir(), "azimuth-unit-"));
  t.after(() => rmSync(root, { recursive: true, force: true }));
  const write = (path: string, text: string) => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  };
  return { root, write };
}

const options = (text: string, root = "") => {
  const found = parseOptions(text, (path) => join(root, path));
  assert.ok("listen" in found);
  return found;
};

test("rates are the growth between two measurements", () => {
  const at = (atMs: number, busy: number, received: number, sent: number, requests: number) => ({
    ...{ atMs, cpu: { busy, total: atMs / 10 }, traffic: { received, sent }, requests },
  });
  const before = at(0, 0, 1000, 5000, 100);
  assert.deepEqual(computeCounterRates(before, at(5000, 100, 2000, 130_000, 1100)), {
    ...{ cpu: 0.2, requests: 200, bandwidth: 200_000 },
  });
  // A counter that has begun again is no load of zero.
  assert.equal(computeCounterRates(before, at(5000, 100, 2000, 6000, 7))["requests"], null);
  assert.deepEqual(computeCounterRates(before, before), {
    cpu: null,
    requests: null,
    bandwidth: null,
  });
});

test("values that cannot be measured are omitted from the report", async (t) => {
  const { root, write } = machine(t);
  const troubles: string[] = [];
  const own = options("number.queue: file queue\nnumber.gone: file gone\ncapacity.queue: 50", root);
  const trouble = (what: string, reason: string | null) => {
    if (reason !== null) troubles.push(`${what}: ${reason}`);
  };
  const sampler = createSampler({ options: own, trouble, root });
  assert.equal(sampler.last(), null);
  write("queue", "12\n");
  await sampler.sample();
  const { load, capacity, at } = sampler.last()!;
  assert.deepEqual(load, { queue: 12 });
  assert.deepEqual(capacity, { cpu: 1, memory: 1, queue: 50 });
  assert.ok(Math.abs(at - Date.now()) < 60_000);
  assert.deepEqual(troubles, ["number.gone: no such file or folder"]);
});

test("a machine with two interfaces and a bridge is measured correctly", async (t) => {
  const { root, write } = machine(t);
  const traffic = (sent: number) =>
    ["lo", "eth0", "eth1", "br0"].map((name) => `${name}: 0 0 0 0 0 0 0 0 ${sent} 0\n`).join("");
  write("proc/net/dev", traffic(0));
  write("proc/meminfo", "MemTotal: 1000 kB\nMemAvailable: 400 kB\n");
  write("proc/net/tcp", "   0: 0100007F:0050 0100007F:C350 01 0:0\n");
  for (const name of ["eth0", "eth1"]) {
    write(`sys/class/net/${name}/device/uevent`, "");
    write(`sys/class/net/${name}/speed`, "10000\n");
  }
  const sampler = createSampler({ options: options(""), trouble: () => {}, root });
  await sampler.sample();
  assert.deepEqual(sampler.last()!.load, { memory: 0.6, connections: 1 });
  assert.equal(sampler.last()!.capacity["bandwidth"], 20e9);
  write("proc/net/dev", traffic(1_000_000));
  await sampler.sample();
  assert.ok(sampler.last()!.load["bandwidth"]! > 0);
});

test("S1: measurements take at most a hundredth of the time", () => {
  assert.equal(computeSamplePauseMs(3, 5000), 5000);
  assert.equal(computeSamplePauseMs(120, 5000), 12_000);
});

test("latencies of clients are measured once a minute, and are missing after an error", async (t) => {
  const { root, write } = machine(t);
  write("rtt", "192.0.2.1 5\n");
  const sampler = createSampler({
    options: options("latencies: file rtt", root),
    trouble() {},
    root,
  });
  await sampler.sample();
  write("rtt", "192.0.2.1 9\n");
  await sampler.sample();
  assert.deepEqual(sampler.last()!.latencies!.ms, { "192.0.2.0/24": 5 });
  const heard: string[] = [];
  const trouble = (what: string, reason: string | null) => heard.push(`${what}: ${reason}`);
  const other = createSampler({ options: options("latencies: file gone", root), trouble, root });
  await other.sample();
  assert.equal("latencies" in other.last()!, false);
  assert.equal(heard.at(-1), `latencies: ${root}/gone: no such file or folder`);
  assert.match(other.last()!.latencyProblem!.reason, /gone: no such file/);
});

test("a port without a link adds no capacity, and failed measurements are logged", async (t) => {
  const { root, write } = machine(t);
  write("proc/net/dev", "eth0: 0 0 0 0 0 0 0 0 0 0\neth1: 0 0 0 0 0 0 0 0 0 0\n");
  write("sys/class/net/eth0/speed", "10000\n");
  write("sys/class/net/eth0/operstate", "up\n");
  write("sys/class/net/eth1/speed", "-1\n");
  write("sys/class/net/eth1/operstate", "down\n");
  const troubles = new Map<string, string | null>();
  const own = options("interfaces: [eth0, eth1, eth2]");
  const sampler = createSampler({ options: own, trouble: troubles.set.bind(troubles), root });
  await sampler.sample();
  assert.equal(sampler.last()!.capacity["bandwidth"], 10e9);
  assert.equal(troubles.get("interfaces"), "there is no interface eth2");
  write("sys/class/net/eth1/operstate", "up\n");
  await sampler.sample();
  assert.equal(sampler.last()!.capacity["bandwidth"], undefined);
  assert.equal(troubles.get("capacity.bandwidth"), "the speed of eth1 is unknown");
});
