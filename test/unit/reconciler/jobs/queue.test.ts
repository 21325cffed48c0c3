// SPDX-License-Identifier: Apache-2.0
/** The order of jobs, with compilers whose jobs end when the test says so. */

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { fault } from "../../../../src/base/common/faults.ts";
import { PACK_ZONES_MAX } from "../../../../src/reconciler/compile/batches.ts";
import { THREADS } from "../../../../src/reconciler/compile/pool.ts";
import { PackBuilder } from "../../../../src/reconciler/compile/secondary-zone.ts";
import { compileZone } from "../../../../src/reconciler/compile/zone.ts";
import { stampOfVersion } from "../../../../src/state/store/saved-zones.ts";
import { createChangeWorld } from "../../../support/change-world.ts";
import { CONFIG, createFolder } from "../../../support/control.ts";
import { until, zoneText } from "../../../support/daemon.ts";
import { longTest } from "../../../support/long.ts";
import { nativeForTests } from "../../../support/native.ts";
import { saveZone, versionOfText } from "../../../support/zones/saved-zones.ts";

const APEX = "plain.example.";
const configOf = (settings = {}, others = {}): string =>
  JSON.stringify({ zones: { [APEX]: { file: `${APEX}zone`, ...settings }, ...others } });

async function start(t: TestContext) {
  const { folder, write } = createFolder(t);
  const world = createChangeWorld(t, folder);
  world.configure(configOf());
  await world.drain();
  const { zone } = world.loop.core.zones.get(APEX)!;
  return {
    ...world,
    write,
    zone,
    serial: (apex = APEX) => world.zoneOf(apex)?.header.serial,
    edit(text: string) {
      write(`${APEX}zone`, text);
      world.touch(APEX);
      return turn();
    },
  };
}

const secondaryOf = (settings = {}): string =>
  JSON.stringify({
    node: { state: "state" },
    remotes: { main: { addresses: ["192.0.2.1"] } },
    zones: { [APEX]: { primaries: ["main"], ...settings } },
  });

const versionOf = (serial: number, ...lines: string[]) =>
  versionOfText(zoneText(serial, ...lines), APEX);
const BESIDE_CNAME = ["www CNAME ns1", "www A 192.0.2.1"];

/** A secondary that serves the serial 2. */
async function startSecondary(t: TestContext) {
  const world = createChangeWorld(t, createFolder(t).folder);
  world.configure(secondaryOf());
  const { zone } = world.loop.core.zones.get(APEX)!;
  const save = (version) => {
    saveZone(zone.file, version);
    world.touch(APEX);
    return turn();
  };
  await save(versionOf(2));
  await world.drain();
  return {
    ...world,
    zone,
    save,
    serial: () => world.zoneOf(APEX)?.header.serial,
    async check(version) {
      const [faults] = await Promise.all([world.loop.check(zone, version), world.drain()]);
      return faults;
    },
  };
}

test("one-job-per-zone: changes during a job share the next one", async (t) => {
  const { loop, edit, drain, serial } = await start(t);
  const before = loop.last.compilations;
  for (const one of [3, 4, 5, 6]) await edit(zoneText(one));
  await drain();
  assert.deepEqual([serial(), loop.last.compilations - before], [6, 2]);
});

for (const [key, detail, attempts] of [
  ["COMPILER_FAILED", "its thread was lost", 1],
  // The store may have come back during the first job.
  ["ZONE_STORE_UNREADABLE", "it is damaged", 2],
  ["FILE_UNREADABLE", "EMFILE", 4],
] as const) {
  test(`fail-once: after ${key} ${attempts} of four attempts are made`, async (t) => {
    const { loop, edit, end, jobs, pass, drain, serial } = await start(t);
    await edit(zoneText(3));
    let count = 0;
    for (; count < 4 && jobs.has(APEX); count += 1) {
      end(APEX, fault(key, { file: "", line: 0, column: 0 }, detail));
      pass(10_000);
      await drain(APEX);
    }
    assert.equal(count, attempts);
    loop.rows.changed(null);
    await drain();
    assert.equal(serial(), attempts === 1 ? 2 : 3);
  });
}

longTest("a map of one file is read again after a lack of descriptors", async (t) => {
  const { loop, configure, drain, end, jobs } = await start(t);
  configure(CONFIG);
  await drain();
  assert.equal(loop.filesRead.maps.get("world")!.length, 1);
  loop.feed({ kind: "files-changed", now: 0, zones: [], maps: ["world"] });
  end("map world", fault("FILE_UNREADABLE", { file: "", line: 0, column: 0 }, "EMFILE"));
  await until("it has another job", () => jobs.has("map world"));
});

test("repair-passes: a change interrupts the build, after a longer wait each time", async (t) => {
  const { edit, end, drain, serial, patience } = await start(t);
  await edit(zoneText(3));
  for (const expected of [3000, 6000]) {
    await edit(zoneText(expected));
    assert.equal(patience.get(APEX), expected);
    end(APEX, "interrupted");
    await turn();
  }
  await drain();
  assert.equal(serial(), 6000);
});

test("the job of a removed zone does not cause omissions in the build of its successor", async (t) => {
  const { loop, touch, configure, drain, serial } = await start(t);
  touch(APEX);
  await turn();
  configure("zones: {}");
  await drain(APEX);
  assert.equal(serial(), undefined);
  configure(configOf());
  await drain();
  assert.deepEqual([serial(), loop.last.refused], [2, 0]);
});

test("steering waits for the zone that was changed with it, not for an earlier job of that zone", async (t) => {
  const { loop, configure, touch, end, drain } = await start(t);
  configure(CONFIG);
  await drain();
  touch(APEX);
  await turn();
  configure(
    CONFIG.replace("192.0.2.1 ", "192.0.2.9 ").replace(
      "example.zone",
      "$&, steer: { www: nearest }",
    ),
  );
  end(APEX);
  await drain(APEX);
  assert.equal(loop.serving.ofSteering().kind, "pending");
  await drain();
  assert.equal(loop.serving.ofSteering().kind, "served");
});

test("edit-if-possible: an edit of a large zone needs no build, unless it is refused", async (t) => {
  const { edit, jobs, drain, serial } = await start(t);
  const hosts = Array.from({ length: 2200 }, (_, i) => `h${i} A 192.0.2.1 ; ${"x".repeat(120)}`);
  await edit(zoneText(3, ...hosts));
  await drain();
  await edit(zoneText(4, "more A 192.0.2.2", ...hosts));
  await drain(APEX);
  assert.deepEqual([serial(), jobs.size], [4, 0]);
  await edit(zoneText(5, "h1 CNAME h2", ...hosts));
  assert.deepEqual([...jobs.keys()], [APEX]);
});

test("the result of a check is served once its version is saved, and only once", async (t) => {
  const { check, save, drain, serial, jobs } = await startSecondary(t);
  const version = versionOf(5);
  assert.deepEqual([await check(version), serial()], [[], 2]);
  for (const builds of [0, 1]) {
    await save(version);
    await drain(APEX);
    assert.deepEqual([serial(), jobs.size], [5, builds]);
  }
});

test("the result of a check is not used for another version, or for other settings", async (t) => {
  const { check, touch, configure, drain, serial, jobs, zone } = await startSecondary(t);
  const version = versionOf(7);
  await check(version);
  touch(APEX);
  await drain();
  assert.equal(serial(), 2);
  await check(version);
  saveZone(zone.file, version);
  configure(secondaryOf({ strict: true }));
  await drain(APEX);
  assert.deepEqual([serial(), jobs.size], [2, 1]);
});

test("edit-if-possible: steered names of a large secondary are edited, unless records are covered", async (t) => {
  const steering = (...names: string[]): string =>
    JSON.stringify({
      ...JSON.parse(secondaryOf({ steer: Object.fromEntries(names.map((name) => [name, "p"])) })),
      pops: { fra: { latitude: 50, longitude: 8 } },
      pools: { edge: { endpoints: { a: { pop: "fra", v4: "192.0.2.2" } } } },
      policies: { p: { pool: "edge", order: "weight" } },
    });
  const { loop, configure, save, touch, drain, jobs, zoneOf, zone } = await startSecondary(t);
  const digests = () => [...zoneOf(APEX)!.header.shardDigests];
  const isEdited = async (...names: string[]): Promise<boolean> => {
    configure(steering(...names));
    await drain(APEX);
    const isBuilt = jobs.has(APEX);
    await drain();
    return !isBuilt;
  };
  const hosts = "$GENERATE 1-1200 a$ A 192.0.2.1\nh1 TXT text";
  await save(versionOf(3, hosts));
  await drain();
  assert.deepEqual([await isEdited("one"), await isEdited("one", "x.y")], [false, true]);
  assert.ok(await isEdited("x.y", "h1"));
  const edited = digests();
  touch(APEX);
  await drain();
  assert.deepEqual(digests(), edited);

  // The record of a1 is covered, and has to come back.
  assert.deepEqual([await isEdited("x.y", "a1"), await isEdited("x.y", "h1")], [false, false]);
  assert.deepEqual(digests(), edited);

  // An incremental transfer has saved and edited the zone.
  const { header, policies } = zoneOf(APEX)!;
  const next = versionOf(4, hosts);
  saveZone(zone.file, next);
  const { built } = compileZone({
    ...loop.core.zones.get(APEX)!.zone,
    isSecondary: true,
    known: null,
  });
  loop.put(APEX, { before: header, built: { ...built!, policies }, stamp: stampOfVersion(next) });
  await drain();
  assert.ok(await isEdited("x.y"));

  saveZone(zone.file, versionOf(5, hosts));
  assert.deepEqual([await isEdited("one"), zoneOf(APEX)!.header.serial], [false, 5]);
});

test("a batch of received zones needs no job and one publication, unless a zone is busy", {
  skip: nativeForTests().reason,
}, async (t) => {
  const { loop, configure, touch, drain, jobs, zoneOf } = await startSecondary(t);
  const apexes = [APEX, ...Array.from({ length: 1000 }, (_, i) => `z${i}.example.`)];
  const zones = Object.fromEntries(apexes.map((apex) => [apex, { primaries: ["main"] }]));
  configure(JSON.stringify({ ...JSON.parse(secondaryOf()), zones }));
  await drain();

  const builder = new PackBuilder();
  const versions = apexes.map((apex) => {
    const version = versionOfText(zoneText(3), apex);
    const { file, transfer } = loop.core.zones.get(apex)!.zone;
    assert.ok(builder.add({ apex, file, transfer }, version, 2 ** 24));
    return version;
  });
  touch(APEX);
  await turn();
  saveZone(loop.core.zones.get(APEX)!.zone.file, versionOf(4));

  const before = loop.last.publications;
  loop.loadSaved(apexes, builder.take(versions));
  await drain(APEX);
  assert.deepEqual([[...jobs.keys()], loop.last.publications - before], [[APEX], 1]);
  await drain();
  assert.deepEqual(
    apexes.map((apex) => zoneOf(apex)!.header.serial),
    [4, ...Array(1000).fill(3)],
  );
});

test("checks wait for the builds of their zone, and each gets its own result", async (t) => {
  const { loop, zone, save, drain, serial } = await startSecondary(t);
  await save(versionOf(3));
  const checks = [versionOf(8), versionOf(9, ...BESIDE_CNAME)].map((one) => loop.check(zone, one));
  await save(versionOf(4));
  await drain();
  const areSound = (await Promise.all(checks)).map(({ length }) => length === 0);
  assert.deepEqual([areSound, serial()], [[true, false], 4]);
});

test("few-before-many, bounded-backlog: single zones overtake thousands of unfinished jobs", async (t) => {
  const { configure, edit, touch, end, jobs, serial } = await start(t);
  const length = (THREADS + 1) * PACK_ZONES_MAX + 10;
  const apexes = Array.from({ length }, (_, i) => `z${10_000 + i}.example.`);
  configure(
    configOf({}, Object.fromEntries(apexes.map((one) => [one, { file: "example.org.zone" }]))),
  );
  await until("the pool is full", () => jobs.size > THREADS * PACK_ZONES_MAX);
  const last = apexes.at(-1)!;
  assert.equal(jobs.has(last), false);
  touch(last);
  await edit(zoneText(3));
  for (const apex of [APEX, last]) end(apex);
  await until("both are served", () => serial() === 3 && serial(last) === 1);
});
