// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { statSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { pathToFileURL } from "node:url";
import { MessageChannel } from "node:worker_threads";
import { Piscina } from "piscina";
import { HELPER_SIZE_MIN, THREADS } from "../../../../src/reconciler/compile/pool.ts";
import { compileZone, type ZoneResult } from "../../../../src/reconciler/compile/zone.ts";
import { shardDigestsOf } from "../../../../src/serving/table/packed-zone.ts";
import { openCompilers } from "../../../support/compilers.ts";
import { createFolder, desiredState } from "../../../support/control.ts";
import { until, zoneText } from "../../../support/daemon.ts";
import { workerEntry } from "../../../support/program.ts";

const REAL = workerEntry("compiler");

test("the pool returns compiled zones and maps, and only the latest job of a map counts", async (t) => {
  const { zones, maps, pops } = desiredState(createFolder(t).folder);
  const { compilers, build } = openCompilers(t, REAL);
  const zone = zones.find((one) => one.apex === "plain.example.")!;
  assert.equal((await build(zone)).built!.serial, 2);
  const both = await Promise.all([0, 1].map(() => compilers.map({ map: maps[0]!, pops })));
  assert.deepEqual([both[0], both[1]!.id], [null, "world"]);
  const bad = await build({ ...zone, file: "/dev/null/no.zone" });
  assert.equal(bad.faults[0]!.key, "FILE_UNREADABLE");
});

test("two-threads: two threads compile a large zone to the same result as one", async (t) => {
  const { folder, write } = createFolder(t);
  const [zone] = desiredState(folder).zones;
  const comment = `; ${"x".repeat(120)}`;
  const hosts = Array.from(
    { length: 20_000 },
    (_, i) => `host-${i} A 192.0.2.${i % 250} ${comment}`,
  );
  const file = write("large.zone", zoneText(3, ...hosts));
  assert.ok(statSync(file).size > HELPER_SIZE_MIN);
  const large = { ...zone!, apex: "plain.example.", file, steered: [] };
  const expected = compileZone({ ...large, known: null });
  const { build } = openCompilers(t, REAL);
  const got = await build(large);
  assert.deepEqual(got.faults, []);
  assert.deepEqual(got.built!.shards.digests, expected.built!.shards.digests);
  assert.equal(got.recordCount, expected.recordCount);
  // Nobody waits for a thread that is gone: the next job is done, too.
  assert.deepEqual((await build(large)).faults, []);
});

/** Does what each file says. */
const FAKE = `import { readFileSync } from "node:fs";
export function zones({ jobs, port }) {
  port.postMessage([]);
  for (const { apex, file } of jobs) {
    const text = readFileSync(file, "utf8");
    if (text === "die") process.exit(3);
    if (text.startsWith("hang")) for (;;);
    port.postMessage([{ apex, built: null, faults: [], files: [], recordCount: 7, source: null }]);
  }
  port.close();
}
export function helper() { for (;;); }
export function map() { throw new Error("no map today"); }
`;

test("small-at-once: small jobs run without a thread, and jobs that may take long do not", async (t) => {
  const { folder, write } = createFolder(t);
  const entry = pathToFileURL(write("fake.mjs", FAKE));
  const [zone] = desiredState(folder).zones;
  const small = {
    ...zone!,
    apex: "small.example.",
    file: write("small", zoneText(1)),
    steered: [],
  };
  const lines = ["$GENERATE 1-9 h$ A 192.0.2.$"];
  const generated = { ...small, apex: "more.example.", file: write("more", zoneText(1, ...lines)) };
  const opened = openCompilers(t, entry);
  const build = (one) => opened.build(one, { ownSizeMax: 1000 });
  const here = compileZone({ ...small, known: null });
  const own = await build(small);
  assert.deepEqual([own.faults, shardDigestsOf(own.built!)], [[], here.built!.shards.digests]);
  // The compiler of this pool says seven records of whatever it is given.
  assert.equal((await build(generated)).recordCount, 7);
  // An urgent build would be done here if the thread's slow start made its first job count as long.
  const later = await opened.build(small, { ownSizeMax: 1000, isUrgent: false });
  assert.equal(later.recordCount, 7, "a thread that is up does it");
});

test("a crashed compiler fails its job, and the next job succeeds", async (t) => {
  const { folder, write } = createFolder(t);
  const entry = write("dies.mjs", FAKE);
  const { compilers, build } = openCompilers(t, pathToFileURL(entry));
  const { zones, maps } = desiredState(folder);
  assert.equal(
    (await build({ ...zones[0]!, apex: "dies.", file: write("dies", "die") })).faults[0]!.key,
    "COMPILER_FAILED",
  );
  assert.equal((await build(zones[0]!)).recordCount, 7);
  const failed = await compilers.map({ map: maps[0]!, pops: [] });
  assert.equal(failed.faults[0]!.key, "COMPILER_FAILED");
  assert.match(failed.faults[0]!.detail, /no map today/);
});

test("a compiler of another program version compiles nothing, and reports why", async (t) => {
  const other = new Piscina({
    filename: REAL.href,
    workerData: { fingerprint: 1, control: null },
    minThreads: 0,
    maxThreads: 1,
  });
  t.after(() => other.destroy());
  const { port1, port2 } = new MessageChannel();
  t.after(() => port1.close());
  const got: ZoneResult[] = [];
  port1.on("message", (results: ZoneResult[]) => got.push(...results));
  const jobs = [{ apex: "a.", file: "/none", steered: [], known: null }];
  await other.run({ jobs, port: port2, link: null }, { name: "zones", transferList: [port2] });
  await until("the zone has a fault", () => got.length === 1);
  assert.match(got[0]!.faults[0]!.detail, /restart the server/);
  await assert.rejects(other.run(null, { name: "map" }), /restart the server/);
});

/** Zones whose files have these texts, for the compiler that does what they say. */
function fakeZones(t: TestContext, texts: readonly string[], jobMs?: number) {
  const { folder, write } = createFolder(t);
  const zone = desiredState(folder).zones[0]!;
  const zones = texts.map((text, i) => ({ ...zone, apex: `z${i}.`, file: write(`z${i}`, text) }));
  return { zones, ...openCompilers(t, pathToFileURL(write("fake.mjs", FAKE)), jobMs) };
}

test("deadlines, lost-thread: a zone whose build hangs or crashes affects no other zone", async (t) => {
  const { zones, buildAll } = fakeZones(t, ["a", "hang", "b", "die", "c"], 300);
  const results = await buildAll(zones);
  assert.deepEqual(
    results.map(({ faults }) => faults[0]?.key ?? ""),
    ["", "COMPILER_FAILED", "", "COMPILER_FAILED", ""],
  );
  assert.match(results[1]!.faults[0]!.detail, /longer than 301 ms/);
});

test("an interrupted build has no result, and the rest of its batch goes on", async (t) => {
  const { zones, compilers, buildAll } = fakeZones(t, ["hang", "b"]);
  const results = buildAll(zones);
  compilers.interrupt("z0.", 100);
  assert.deepEqual(
    (await results).map((one) => one?.recordCount),
    [undefined, 7],
  );
});

test("spare-thread: an urgent zone is built while large ones hold all threads", async (t) => {
  const large = Array(THREADS).fill("hang".padEnd(HELPER_SIZE_MIN));
  const { zones, build, buildAll } = fakeZones(t, ["small", ...large]);
  void buildAll(zones.slice(1));
  assert.equal((await build(zones[0]!)).recordCount, 7);
});
