// SPDX-License-Identifier: Apache-2.0
/**
 * Starts from the saved table. A zone of some million generated records stands for one that takes
 * long: whoever scans it is ended when the file changes.
 */
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import {
  existsSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  watch,
  writeFileSync,
} from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { basename } from "node:path";
import { type TestContext, test } from "node:test";
import { DIRECTORY_ZONE_COUNT, SEGMENT_SIZE } from "../../src/base/layout/gen/table.ts";
import { sha256 } from "../../src/base/system/digest.ts";
import {
  buildImageHeader,
  IMAGE_HEADER_SIZE,
  readImageHeader,
} from "../../src/serving/table/image.ts";
import type { EarlierTarget } from "../../src/steering/planning/earlier.ts";
import {
  createSite,
  runAzimuth,
  type Site,
  startProcess,
  startTestDaemon,
  until,
  zoneText,
} from "../support/daemon.ts";
import { ask, askUdp, frame, openStream } from "../support/daemon-client.ts";
import { longTest, rounds } from "../support/long.ts";
import { nativeForTests } from "../support/native.ts";
import { receiveNotices, skipSystemd } from "../support/packages/systemd.ts";
import { freePort } from "../support/ports.ts";
import { runVerb } from "../support/verbs.ts";

const SAVED = "state/table.azimuth";
/** Kills during a save. */
const ROUNDS = rounds(2, 6);

/** A site with a saved table of all its zones. */
async function savedSite(t: TestContext, node: object = {}, sections: object = {}): Promise<Site> {
  const site = createSite(t, {
    node: { watch: false, ...node },
    zones: {
      "example.org": { file: "example.org.zone" },
      "example.net": { file: "example.net.zone" },
    },
    ...sections,
  });
  site.write("example.org.zone", zoneText(1, "a A 192.0.2.10"));
  site.write("example.net.zone", zoneText(8, "a A 192.0.2.20"));
  const made = await runVerb(site, "compile", "azimuth.yaml");
  assert.equal(made.code, 0, made.out + made.err);
  assert.ok(existsSync(site.path(SAVED)));
  return site;
}

test("answers come from the saved table before any zone is scanned, or if it is faulty", async (t) => {
  const alive = createServer((socket) => socket.on("error", () => {}));
  t.after(() => alive.close());
  await new Promise<void>((resolve) => alive.listen(0, "127.0.0.1", resolve));
  const { port } = alive.address() as AddressInfo;
  const endpoints = {
    near: { pop: "fra", v4: "127.0.0.2" },
    far: { pop: "iad", v4: "127.0.0.1" },
  };
  const steering = {
    pops: { fra: { latitude: 50, longitude: 8 }, iad: { latitude: 39, longitude: -77 } },
    probes: { web: { kind: "tcp", port, intervalMs: 1000, timeoutMs: 500 } },
    pools: { web: { probes: ["web"], endpoints } },
    maps: { world: { granularity: "continent", default: "EU" } },
    policies: { nearest: { map: "world", pool: "web", order: "nearest" } },
    zones: {
      "example.org": { file: "example.org.zone" },
      "example.net": { file: "example.net.zone", steer: { www: "nearest" } },
    },
  };
  // The long zone would be refused at once if it could not fit.
  const site = await savedSite(t, { limits: { tableMiB: 1024 } }, steering);
  const long = Array.from({ length: 100 }, (_, i) => `$GENERATE 0-65535 x${i}-$ A 192.0.2.1`);
  site.replace("example.org.zone", zoneText(9, ...long));
  site.write("example.net.zone", "broken\n");
  const server = await startTestDaemon(site);

  assert.deepEqual(await ask(server.v4, "a.example.org."), ["192.0.2.10"]);
  assert.deepEqual(await ask(server.v6, "a.example.net."), ["192.0.2.20"]);
  await until("the nearest endpoint, which is down, has left the answers", async () => {
    return (await ask(server.v4, "www.example.net."))[0] === endpoints.far.v4;
  });
  const { body } = await server.api("/api/v1/status");
  assert.match(body.source, /^saved table of \d{4}-/);
  assert.equal((await server.api("/readyz")).status, 200);
  const metrics = await server.metrics();
  assert.ok(metrics.get("azimuth_table_stale_since_seconds")! > 0);

  site.replace("example.org.zone", zoneText(2, "a A 192.0.2.11"));
  // One of the zones is faulty.
  assert.equal((await server.api("/api/v1/reload", "POST")).status, 422);
  await until("the new version is served", async () => {
    return (await ask(server.v4, "a.example.org."))[0] === "192.0.2.11";
  });
  assert.equal((await server.api("/api/v1/status")).body.source, "live");

  await t.test("a zone that is faulty at the start is served as it was saved", async () => {
    const zone = await until("the fault is found", async () => {
      const { body } = await server.api("/api/v1/zones/example.net");
      return body.faults.length > 0 ? body : null;
    });
    assert.equal(zone.state, "stale");
    assert.equal(zone.serial, 8);
    assert.ok(zone.owners > 0);
    assert.deepEqual(await ask(server.v4, "a.example.net."), ["192.0.2.20"]);
  });
});

longTest(
  "an endpoint that recovered while the server was stopped gets its clients gradually",
  async (t) => {
    const machine = createServer((socket) => socket.on("error", () => {}));
    t.after(() => machine.close());
    const port = await freePort();
    const site = createSite(t, {
      pops: { fra: { latitude: 50, longitude: 8 } },
      probes: { web: { kind: "tcp", port, intervalMs: 1000, timeoutMs: 500 } },
      pools: { web: { probes: ["web"], endpoints: { one: { pop: "fra", v4: "127.0.0.1" } } } },
      maps: { world: { granularity: "continent", default: "EU" } },
      policies: { www: { map: "world", pool: "web" } },
      zones: { "example.org": { file: "example.org.zone", steer: { www: "www" } } },
    });
    site.write("example.org.zone", zoneText(1));
    const remembers = (down: boolean): Promise<EarlierTarget> =>
      until(`it is remembered as ${down ? "down" : "returning"}`, () => {
        const { targets } = JSON.parse(readFileSync(site.path("state/health.json"), "utf8"));
        return targets[0].down === down ? targets[0] : null;
      });
    const first = await startTestDaemon(site);
    await remembers(true);
    await first.stop();
    await new Promise<void>((resolve) => machine.listen(port, "127.0.0.1", resolve));
    await startTestDaemon(site);
    assert.ok((await remembers(false)).recoveredAt !== null);
  },
);

test("an incomplete saved table is refused, and the zones are served", async (t) => {
  const site = await savedSite(t, { log: { level: "info" } });
  const sound = readFileSync(site.path(SAVED));
  const spoilt: Readonly<Record<string, Uint8Array>> = {
    flipped: Uint8Array.from(sound, (octet, i) => (i === sound.length >> 1 ? octet ^ 1 : octet)),
    cut: sound.subarray(0, sound.length - 100),
  };
  for (const [name, octets] of Object.entries(spoilt)) {
    await t.test(name, async () => {
      writeFileSync(site.path(SAVED), octets);
      // What a power cut in the middle of saving leaves behind.
      writeFileSync(site.path(`${SAVED}.tmp`), sound.subarray(0, 50));
      const process = await startProcess(site);
      assert.match(process.stderr(), /the saved table is not used: /);
      await until("it serves", async () => (await ask(process.v4, "a.example.org.")).length === 1);
      process.child.kill("SIGTERM");
      assert.equal(await process.ended, 0);
      const left = readdirSync(site.path("state")).filter((file) => file.endsWith(".tmp"));
      assert.deepEqual(left, []);
    });
  }
});

test("an invalid table with a correct digest is withdrawn, and the zones are served", async (t) => {
  const site = await savedSite(t, { log: { level: "info" } });
  const file = readFileSync(site.path(SAVED));
  writeFileSync(site.path(SAVED), withWrongZoneCount(file));
  const process = await startProcess(site);
  assert.match(process.stderr(), /the saved table is not used: .*zones are reached/);
  assert.doesNotMatch(process.stderr(), /serving the saved table/);
  await until("it serves", async () => (await ask(process.v4, "a.example.org.")).length === 1);
  process.child.kill("SIGTERM");
  assert.equal(await process.ended, 0);
});

/** A file that only a faulty writer would write: its digest is right. */
function withWrongZoneCount(saved: Uint8Array): Uint8Array {
  const file = Uint8Array.from(saved);
  const header = readImageHeader(file, file.length).value!;
  const table = file.slice(IMAGE_HEADER_SIZE, IMAGE_HEADER_SIZE + header.used);
  const rows = file.slice(IMAGE_HEADER_SIZE + header.used);
  new Uint32Array(table.buffer)[(header.root + SEGMENT_SIZE + DIRECTORY_ZONE_COUNT) >> 2]! += 1;
  const digests = [sha256(table), sha256(rows)] as const;
  const head = buildImageHeader(header, header.savedAtSecs, ...digests, sha256);
  return Buffer.concat([head, table, rows]);
}

test("a server that is killed while saving restarts from a complete table", async (t) => {
  const hosts = Array.from({ length: 20_000 }, (_, i) => `h${i} A 10.0.${(i >> 8) & 255}.1`);
  const version = (n: number): string => zoneText(n, `v A 192.0.2.${n}`, ...hosts);
  const site = createSite(t, {
    node: { log: { level: "info" } },
    zones: { "example.org": { file: "example.org.zone" } },
  });
  site.write("example.org.zone", version(1));
  let newest = 1;
  let cutOff = 0;
  // Who is late, as on a busy machine, meets none.
  for (let round = 0; round < ROUNDS || cutOff === 0; round += 1) {
    assert.ok(round < 30, "no save was met");
    const server = await startProcess(site);
    const served = async () => Number((await ask(server.v4, "v.example.org."))[0]?.split(".")[3]);
    await until("it serves", async () => (await served()) > 0);
    if (round > 0) {
      assert.match(server.stderr(), /serving the saved table/);
      assert.doesNotMatch(server.stderr(), /saved table is not used/);
    }
    await until("a table is saved", () => existsSync(site.path(SAVED)));
    newest += 1;
    // Another moment each time: when it is opened, and a little later.
    const watcher = watch(site.path("state"), (_event, name) => {
      if (!name?.startsWith(basename(SAVED))) return;
      watcher.close();
      setTimeout(() => server.child.kill("SIGKILL"), (round % 3) * 7);
    });
    site.replace("example.org.zone", version(newest));
    assert.equal(await server.ended, "SIGKILL");
    if (existsSync(site.path(`${SAVED}.tmp`))) cutOff += 1;
  }
  rmSync(site.path("example.org.zone"));
  const last = await startProcess(site);
  assert.match(last.stderr(), /serving the saved table/);
  const [address] = await ask(last.v4, "v.example.org.");
  const found = Number(address!.split(".")[3]);
  assert.ok(found >= 1 && found <= newest, address);
});

test("an edit is appended to the saved table; it outlasts a kill, and its time is kept", async (t) => {
  const site = createSite(t, {
    node: { log: { level: "info" } },
    zones: { "example.org": { file: "example.org.zone" } },
  });
  const edit = (n: number) => site.replace("example.org.zone", zoneText(n, `v A 192.0.2.${n}`));
  const saved = () => statSync(site.path(SAVED));
  edit(1);
  const server = await startProcess(site);
  const first = await until("the table is saved", saved);
  const times: string[] = [];
  for (const n of [2, 3]) {
    const { size, mtimeMs } = saved();
    // The history counts in seconds.
    const before = Math.ceil(mtimeMs / 1000) * 1000;
    times.push(new Date(before).toISOString());
    await until("a later second has begun", () => Date.now() > before + 1000);
    edit(n);
    await until("the edit is saved", () => saved().size > size);
  }
  assert.equal(saved().ino, first.ino);
  server.child.kill("SIGKILL");
  await server.ended;
  for (const [i, time] of times.entries()) {
    const { out, err } = await runVerb(site, "explain", "v.example.org", "--at", time);
    assert.match(out + err, new RegExp(`192\\.0\\.2\\.${i + 1}`));
  }
  rmSync(site.path("example.org.zone"));
  assert.deepEqual(await ask((await startProcess(site)).v4, "v.example.org."), ["192.0.2.3"]);
});

test("SIGTERM: the last answers are given, the table is saved, the exit code is 0", async (t) => {
  const site = createSite(t, {
    node: { log: { level: "info" } },
    zones: { "example.org": { file: "example.org.zone" } },
  });
  site.write("example.org.zone", zoneText(1, "a A 192.0.2.10"));
  const notices = skipSystemd ? null : await receiveNotices(t);
  const under = notices === null ? [] : ["env", `NOTIFY_SOCKET=${notices.path}`];
  // The server starts and answers while the queue of systemd is full.
  const { addon } = nativeForTests();
  const resume = addon === null ? null : await notices?.clog(addon);
  const first = await startProcess(site, 3, under);
  await until("it serves", async () => (await ask(first.v4, "a.example.org.")).length === 1);

  await t.test("a second server binds nothing, names the first, and exits with 1", async () => {
    const second = runAzimuth(site, ["serve", site.configFile]);
    assert.equal(await second.ended, 1);
    assert.match(second.stderr(), new RegExp(`state folder .*: process ${first.child.pid}\n$`));
    assert.doesNotMatch(second.stderr(), /listening/);
    assert.equal(first.child.exitCode, null);
  });

  resume?.();
  site.replace("example.org.zone", zoneText(2, "a A 192.0.2.11"));
  await until("it serves", async () => (await ask(first.v4, "a.example.org."))[0] === "192.0.2.11");
  first.child.kill("SIGTERM");
  assert.equal(await first.ended, 0);
  await t.test("systemd is notified of the start and the stop", { skip: skipSystemd }, () => {
    const words = notices!.said().map((line) => line.split(" ")[0]);
    assert.deepEqual(words, ["READY=1", "STOPPING=1"]);
  });

  rmSync(site.path("example.org.zone"));
  const second = await startProcess(site);
  const { message } = await askUdp(second.v4, { name: "a.example.org.", type: "A" });
  assert.equal(message.rcode, 0);
  assert.deepEqual(await ask(second.v4, "a.example.org."), ["192.0.2.11"]);

  await t.test("the lock of a killed server does not block the next start", async () => {
    second.child.kill("SIGKILL");
    await second.ended;
    const third = await startProcess(site);
    assert.notEqual(third.child.pid, second.child.pid);
    third.child.kill("SIGINT");
    assert.equal(await third.ended, 0);
  });
});

longTest(
  "a saved table with a zone without data is served, and that zone does not count as loaded",
  async (t) => {
    const zones = {
      "example.org": { file: "example.org.zone" },
      "sub.example.org": { file: "sub.zone" },
    };
    const site = createSite(t, { node: { watch: false }, zones });
    site.write("example.org.zone", zoneText(1, "a A 192.0.2.10"));
    site.write("sub.zone", "broken\n");
    const first = await startTestDaemon(site);
    await until("it serves", async () => (await ask(first.v4, "a.example.org.")).length === 1);
    await first.stop();

    const second = await startTestDaemon(site);
    const rcode = async (name: string): Promise<number> =>
      (await askUdp(second.v4, { name, type: "A" })).message.rcode;
    assert.deepEqual(await ask(second.v4, "a.example.org."), ["192.0.2.10"]);
    assert.equal(await rcode("www.sub.example.org."), 2);
    const zone = async () => (await second.api("/api/v1/zones/sub.example.org")).body;
    await until("the fault is found", async () => (await zone()).state === "failed");
    assert.equal(await rcode("www.sub.example.org."), 2);
    site.write("sub.zone", zoneText(4, "www A 192.0.2.40"));
    assert.equal((await second.api("/api/v1/reload", "POST")).status, 200);
    assert.deepEqual(await ask(second.v4, "www.sub.example.org."), ["192.0.2.40"]);
  },
);

longTest("SIGTERM during compilation is not reported as a fault of the zones", async (t) => {
  const site = createSite(t, {
    node: { log: { level: "info" } },
    zones: { "example.org": { file: "a.zone" }, "example.net": { file: "b.zone" } },
  });
  const hosts = Array.from(
    { length: 60_000 },
    (_, i) => `h${i} A 10.0.${(i >> 8) & 255}.${i & 255}`,
  );
  site.write("a.zone", zoneText(1, ...hosts));
  site.write("b.zone", zoneText(1, ...hosts));
  const server = await startProcess(site);
  server.child.kill("SIGTERM");
  assert.equal(await server.ended, 0);
  assert.doesNotMatch(server.stderr(), /COMPILER_FAILED|"to":"(?:failed|stale)|"level":"error"/);
});

longTest(
  "after a restart a zone edit is served at once, while steering waits for the probes",
  async (t) => {
    const silent = createServer((socket) => socket.on("error", () => {}));
    t.after(() => silent.close());
    await new Promise<void>((resolve) => silent.listen(0, "127.0.0.1", resolve));
    const { port } = silent.address() as AddressInfo;
    const sections = {
      pops: { fra: { latitude: 50, longitude: 8 } },
      // It never says a word, and it takes long until that is known.
      probes: { web: { kind: "http", port, intervalMs: 60_000, timeoutMs: 20_000, retries: 2 } },
      pools: { web: { probes: ["web"], endpoints: { fra1: { pop: "fra", v4: "127.0.0.1" } } } },
      maps: { world: { granularity: "continent", default: "EU" } },
      policies: { nearest: { map: "world", pool: "web", order: "nearest" } },
      zones: { "example.org": { file: "example.org.zone", steer: { www: "nearest" } } },
    };
    // Other tests would keep lowered threads from compiling until the wait for probes is over.
    const site = await savedSite(t, { log: { level: "info" }, keepPriorities: true }, sections);
    site.write("example.org.zone", zoneText(2, "a A 192.0.2.11"));
    const second = await startProcess(site);
    await until(
      "it serves",
      async () => (await ask(second.v4, "a.example.org."))[0] === "192.0.2.11",
    );
    const published = () =>
      second
        .stderr()
        .split("\n")
        .filter((line) => line.includes('"table published"'))
        .map((line) => JSON.parse(line).changed);
    // The steering comes in a publication of its own. That is after the zone, unless the machine is so
    // slow that the wait for probes ends before the compilation.
    await until("its steering is in force", () => published().length === 2);
    assert.deepEqual(published().toSorted(), [0, 1]);
  },
);

longTest("TCP is accepted as soon as UDP answers, with a saved table and without", async (t) => {
  const address = { host: "127.0.0.1", port: await freePort() };
  const site = createSite(t, {
    node: { listen: [`${address.host}:${address.port}`] },
    zones: { "example.org": { file: "example.org.zone" } },
  });
  site.write("example.org.zone", zoneText(1));
  const client = createSocket("udp4");
  t.after(() => client.close());
  const query = frame({ name: "example.org", type: "SOA" }).subarray(2);
  for (let starts = 0; starts < 2; starts += 1) {
    const asking = setInterval(() => client.send(query, address.port, address.host), 2);
    const connected = once(client, "message")
      .finally(() => clearInterval(asking))
      .then(() => openStream(address));
    t.after(() => clearInterval(asking));
    const [server, stream] = await Promise.all([startTestDaemon(site), connected]);
    stream.socket.destroy();
    await server.stop();
  }
});
