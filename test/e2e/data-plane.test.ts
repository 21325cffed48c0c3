// SPDX-License-Identifier: Apache-2.0
/**
 * Which kernel and which pump serve: as the configuration and the environment say, in every
 * combination, with the same answers; and TypeScript where the addon is not to be had.
 */
import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { networkInterfaces, release } from "node:os";
import { type TestContext, test } from "node:test";
import { NICE_COMPILE, NICE_CONTROL, NICE_TRANSFER } from "../../src/base/system/priority.ts";
import { createSite, startProcess, startTestDaemon, until, zoneText } from "../support/daemon.ts";
import { ask, frame, openStream, rdataOf, startLoad } from "../support/daemon-client.ts";
import { longTest } from "../support/long.ts";
import { nativeForTests } from "../support/native.ts";

const { reason: skip } = nativeForTests();
const ZONES = { zones: { "example.org": { file: "example.org.zone" } } };
const zone = (serial: number) => zoneText(serial, "www A 192.0.2.80", `s TXT "${serial}"`);

/** Sets a variable of the environment for one test. */
function withEnv(t: TestContext, name: string, value: string): void {
  const before = process.env[name];
  process.env[name] = value;
  t.after(() => {
    if (before === undefined) delete process.env[name];
    else process.env[name] = before;
  });
}

async function serve(t: TestContext, node: Readonly<Record<string, unknown>>) {
  const site = createSite(t, { ...ZONES, node });
  site.write("example.org.zone", zone(1));
  const server = await startTestDaemon(site);
  const { kernel, pump } = (await server.api("/api/v1/status")).body;
  return { site, server, runs: `${kernel} ${pump}` };
}

/** Of this process, by name. */
function readThreads() {
  const threads = new Map();
  for (const task of readdirSync("/proc/self/task")) {
    const stat = readFileSync(`/proc/self/task/${task}/stat`, "utf8");
    const end = stat.lastIndexOf(")");
    const nice = Number(stat.slice(end + 2).split(" ")[16]);
    threads.set(stat.slice(stat.indexOf("(") + 1, end), { task, nice });
  }
  return threads;
}

/** Threads that prepare answers are nicer than those that answer, whose turns are short. */
function assertGivesWay(isNative: boolean): void {
  const threads = readThreads();
  const nice = threads.get("udp-0").nice;
  // There is no transfer thread until a zone needs it.
  for (const name of ["control", "transfer"].filter((one) => threads.has(one))) {
    assert.equal(
      threads.get(name).nice,
      nice + { control: NICE_CONTROL, transfer: NICE_TRANSFER }[name],
      name,
    );
  }
  if (threads.has("V8Worker")) assert.equal(threads.get("V8Worker").nice, nice + NICE_COMPILE);
  const sliceOf = (name: string) =>
    /se\.slice *: *(\d+)/.exec(schedOf(threads.get(name).task))?.[1] ?? null;
  const usual = sliceOf("control");
  // Systems before Linux 6.12 do not show it, and have one for all.
  if (usual === null || !hasShortTurns()) return;
  assert.equal(Number(sliceOf("udp-0")), isNative ? 100_000 : Number(usual));
}

function schedOf(task: string): string {
  const file = `/proc/self/task/${task}/sched`;
  return existsSync(file) ? readFileSync(file, "utf8") : "";
}

function hasShortTurns(): boolean {
  const [major = 0, minor = 0] = release().split(".").map(Number);
  return major > 6 || (major === 6 && minor >= 12);
}

for (const kernel of ["native", "ts"]) {
  for (const pump of ["native", "dgram"]) {
    const isMixed = (kernel === "native") !== (pump === "native");
    (isMixed ? longTest : test)(
      `the server answers with kernel ${kernel} and pump ${pump}`,
      { skip },
      async (t) => {
        const { server, runs } = await serve(t, { kernel, pump });
        assert.equal(runs, `${kernel} ${pump}`);
        for (const at of [server.v4, server.v6]) {
          assert.deepEqual(await ask(at, "www.example.org."), ["192.0.2.80"]);
          const stream = await openStream(at);
          stream.socket.write(frame({ name: "www.example.org.", type: "A", id: 7 }));
          const [reply] = await stream.got(1);
          assert.deepEqual(rdataOf(reply!.answers), ["192.0.2.80"]);
          stream.socket.destroy();
        }
        const metrics = await server.api("/metrics");
        assert.match(metrics.text, new RegExp(`build_info{.*kernel="${kernel}",pump="${pump}"`));
        if (process.platform === "linux") assertGivesWay(pump === "native");
        const samples = await server.metrics();
        assert.equal(samples.get('azimuth_queries_total{transport="udp"}'), 2);
        assert.equal(samples.get('azimuth_queries_total{transport="tcp"}'), 2);
      },
    );
  }
}

longTest("the server answers and serves edits with every socket option", { skip }, async (t) => {
  const udp = { pin: true, spread: "program", spinMicros: 50, bufferKiB: 256 };
  for (const given of [udp, { ...udp, spread: "incoming-cpu", bufferKiB: 0, spinMicros: 0 }]) {
    const { site, server } = await serve(t, { udp: given, pump: "native", workers: 2 });
    const load = startLoad(server.v4, {
      clients: 4,
      query: { name: "www.example.org.", type: "A" },
      check: ({ answers }) => assert.deepEqual(rdataOf(answers), ["192.0.2.80"]),
    });
    site.replace("example.org.zone", zone(2));
    await until("the edit is served", async () => {
      const [said] = await ask(server.v6, "s.example.org.", "TXT");
      return said === '"2"';
    });
    await load.stop();
    assert.equal(load.lost(), 0);
    assert.ok(load.answered() > 0);
    await server.stop();
  }
});

longTest("the environment wins over the configuration", { skip }, async (t) => {
  withEnv(t, "AZIMUTH_KERNEL", "ts");
  withEnv(t, "AZIMUTH_PUMP", "dgram");
  const { runs } = await serve(t, { kernel: "native", pump: "native" });
  assert.equal(runs, "ts dgram");
});

test("an addon with another layout is refused and logged once, and the TypeScript kernel answers", async (t) => {
  const site = createSite(t, {
    ...ZONES,
    node: { kernel: "native", workers: 2, log: { level: "info" }, listen: ["127.0.0.1:0"] },
  });
  site.write("example.org.zone", zone(1));
  site.write(
    "other.cjs",
    `module.exports = { layoutFingerprint: () => 1, cpuAt() {}, pinThread() {}, slabSize: 0,
      slowAt: 0, slowMax: 0, Pump: class {}, StreamPump: class {}, Sessions: class {}, Kernel: class {}, Xdp: class {}, layMemory() {},
      waitForRuns() {}, trimMemory() {}, packShard() {}, sendNotice() {}, sendDatagram() {}, stampFiles() {},
      readRecords() {}, verifyImage() {},
      createMemoryFile() {}, detachLink() {}, emptyLink() {},
      ZoneCompiler: class {}, IcmpSocket: class {}, QuerySockets: class {}, startProgram() {}, signEcdsa() {} };`,
  );
  withEnv(t, "AZIMUTH_NATIVE", site.path("other.cjs"));
  const running = await startProcess(site);
  await until("a table is in force", async () => {
    const [address] = await ask(running.v4, "www.example.org.");
    return address === "192.0.2.80";
  });
  const told = running
    .stderr()
    .match(/only the slower TypeScript code: .*other\.cjs was built for another version/g);
  assert.equal(told?.length, 1);
});

longTest(
  "with keepPriorities the control thread has the same priority as the answering threads",
  async (t) => {
    await serve(t, { keepPriorities: true });
    const threads = readThreads();
    assert.equal(threads.get("control").nice, threads.get("udp-0").nice);
  },
);

test("the machine's link-local addresses are served beside those of the usual pump", async (t) => {
  const hosts = Object.entries(networkInterfaces()).flatMap(([name, addresses = []]) =>
    addresses.filter(({ scopeid }) => scopeid).map(({ address }) => `${address}%${name}`),
  );
  const listen = [...hosts.slice(0, 1).map((host) => `[${host}]:0`), "127.0.0.1:0"];
  const { server } = await serve(t, { listen });

  const bound: string[] = (await server.api("/api/v1/status")).body.listen;
  assert.equal(bound.length, listen.length);
  for (const text of bound) {
    const [, host, port] = /^\[?(.*?)\]?:(\d+)$/.exec(text)!;
    const answers = await ask({ host: host!, port: Number(port) }, "www.example.org.");
    assert.equal(answers.length, 1, text);
  }
});
