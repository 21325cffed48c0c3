// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { createLoop } from "../../../../src/reconciler/jobs/loop.ts";
import { checkConfig } from "../../../../src/reconciler/offline/check-config.ts";
import { compileConfig } from "../../../../src/reconciler/offline/compile-config.ts";
import { explainConfig, explainPast } from "../../../../src/reconciler/offline/explain-config.ts";
import { createExplainer } from "../../../../src/reconciler/service-host/explainer.ts";
import { createMemory } from "../../../../src/runtime/dataplane/memory.ts";
import { createPublisher } from "../../../../src/runtime/dataplane/publisher.ts";
import { keepTable } from "../../../../src/runtime/dataplane/saved/history.ts";
import { readTable } from "../../../../src/runtime/dataplane/saved/read-table.ts";
import { verifyTable } from "../../../../src/runtime/dataplane/saved/verify-table.ts";
import { createLog } from "../../../../src/runtime/telemetry/log.ts";
import { createTransitionRing } from "../../../../src/runtime/telemetry/transitions.ts";
import { CONFIG, createFolder, desiredState } from "../../../support/control.ts";
import { countryMmdb, until, zoneText } from "../../../support/daemon.ts";
import { savedPath, saveZone, versionOfText } from "../../../support/zones/saved-zones.ts";

const QUERY = {
  name: "www.example.org",
  type: "A",
  client: "44.1.2.3",
  subnet: "",
  transport: "udp",
} as const;

test("check counts the valid resources, and finds the faults of all files at once", async (t) => {
  const { write } = createFolder(t);
  const config = write("azimuth.yaml", CONFIG);
  const good = await checkConfig(config);
  assert.deepEqual(good.faults, []);
  assert.deepEqual(good.summary, { zones: 2, pools: 1, endpoints: 2, maps: 1, policies: 1 });
  write("example.org.zone", zoneText(1, "a A 192.0.2.300"));
  write("plain.example.zone", zoneText(1, "a AAAA 1"));
  const files = (await checkConfig(config)).faults.map((one) => one.place.file);
  assert.equal(new Set(files).size, 2);
  write("azimuth.yaml", CONFIG.replace("pool: web,", "strategy: own, pool: web,"));
  const details = (await checkConfig(config)).faults.map(({ detail }) => detail);
  assert.ok(
    details.some((one) => /strategy own cannot run, because node\.strategies is not set/.test(one)),
  );
  write("azimuth.yaml", "zones: [\n");
  assert.ok((await checkConfig(config)).faults.length > 0);
});

test("check refuses a country code that a server tolerates, and gives advice", async (t) => {
  const { folder, write } = createFolder(t);
  const text = CONFIG.replace("longitude: 8 }", "longitude: 8, country: EL }").replace(
    "pool: web, order: nearest",
    "fence: true, match: { NA/US: [here], default: [web] }",
  );
  const here = "  here: { endpoints: { fra2: { pop: fra, v4: 192.0.2.2 } } }\nmaps:";
  const config = write("azimuth.yaml", text.replace("maps:", here));
  write("country.mmdb", countryMmdb({ "44.0.0.0/9": "US" }));
  assert.equal(desiredState(folder, text.replace("maps:", here)).pops[0]!.country, "GR");
  const { faults } = await checkConfig(config);
  assert.deepEqual(
    faults.map(({ key, place }) => `${key} ${place.line}:${place.column}`),
    [
      "CONFIG_COUNTRY 3:47",
      "MAP_DATABASE_NO_IPV6 15:3",
      "STEER_POP_PASSED 17:3",
      "STEER_ONE_POP 17:48",
    ],
  );
});

test("a secondary that was never fetched is no fault, but one with a broken saved file is", async (t) => {
  const { write } = createFolder(t);
  const config = write(
    "azimuth.yaml",
    `node: { state: . }
remotes: { hidden: { addresses: [192.0.2.1] } }
zones: { example.org: { primaries: [hidden] } }
`,
  );
  assert.deepEqual((await checkConfig(config)).faults, []);
  saveZone(savedPath(dirname(config)), versionOfText("a 60 TXT without-soa"));
  assert.ok((await checkConfig(config)).faults.length > 0);
});

test("explain answers for a past time from the table that was in force", async (t) => {
  const { folder, write } = createFolder(t);
  const config = write("azimuth.yaml", `node: { state: . }\n${CONFIG}`);
  const secs = 1_700_000_000;
  const keep = async (at: number): Promise<void> => {
    await compileConfig(config, join(folder, "table.azimuth"));
    keepTable(folder, join(folder, "table.azimuth"), at, 1e9);
  };
  const addressAt = async (at: number): Promise<string> => {
    const told = await explainPast(config, QUERY, at * 1000);
    return "error" in told ? told.error : /IN\s+A\s+(\d\S+)/.exec(told.replyText)![1]!;
  };
  await keep(secs);
  write("azimuth.yaml", `node: { state: . }\n${CONFIG.replace("198.51.100.1", "198.51.100.9")}`);
  await keep(secs + 100);
  assert.equal(await addressAt(secs + 99), "198.51.100.1");
  assert.equal(await addressAt(secs + 100), "198.51.100.9");
  assert.match(await addressAt(secs - 1), /the oldest is from 2023-11-14T22:13:20/);
});

test("explain answers for a future time as the configuration has planned it", async (t) => {
  const { write } = createFolder(t);
  const planned = CONFIG.replace("iad1: {", "iad1: { active: { until: 2100-01-01 },");
  const config = write("azimuth.yaml", planned);
  const addressAt = async (time: string): Promise<string> => {
    const told = await explainPast(config, QUERY, Date.parse(time));
    return "error" in told ? told.error : /IN\s+A\s+(\d\S+)/.exec(told.replyText)![1]!;
  };
  assert.equal(await addressAt("2099-12-31T23:59:59Z"), "198.51.100.1");
  assert.equal(await addressAt("2100-01-01T00:00:00Z"), "192.0.2.1");
});

test("compile writes a table that a server starts from, or nothing", async (t) => {
  const { folder, write } = createFolder(t);
  const config = write("azimuth.yaml", CONFIG);
  const report = await compileConfig(config, join(folder, "table.azimuth"));
  assert.match(report.written!.digest, /^[0-9a-f]{32}$/);
  const memory = createMemory(64);
  const read = readTable(memory, folder);
  assert.ok(read.header !== null);
  assert.deepEqual(verifyTable(memory, read.header), []);
  write("example.org.zone", "broken\n");
  const none = await compileConfig(config, join(folder, "other"));
  assert.equal(none.written, null);
  assert.equal(existsSync(join(folder, "other")), false);
});

test("explain gives the answer of a server that has not probed yet", async (t) => {
  const { write } = createFolder(t);
  const config = write("azimuth.yaml", CONFIG);
  const told = await explainConfig(config, QUERY);
  assert.ok("steering" in told && told.steering !== null);
  assert.equal(told.steering.region, "NA/US");
  assert.match(told.replyText, /198\.51\.100\.1/);
  write("azimuth.yaml", "zones: [\n");
  assert.ok("error" in (await explainConfig(config, QUERY)));
});

test("a server that has just started gives the same explanation as the files alone", async (t) => {
  const { folder, write } = createFolder(t);
  const config = write("azimuth.yaml", CONFIG);
  const offline = await explainConfig(config, QUERY);
  const memory = createMemory(64);
  const loop = createLoop({
    publisher: createPublisher(memory),
    compilerEntry: new URL("../../../../workers/compiler.ts", import.meta.url),
    log: createLog({ thread: "test", level: "silent" }),
    transitions: createTransitionRing({}),
    now: () => performance.now(),
    onTableChanged: () => {},
    onFiles: () => {},
  });
  t.after(() => loop.close());
  const state = desiredState(folder);
  loop.feed({ kind: "configured", now: performance.now(), state, tableInForce: false });
  await until("it serves", () => loop.publisher.image.zoneCount === 2);
  loop.feed({ kind: "tick", now: performance.now() });
  const live = createExplainer(memory, loop.core, 1232).explain(QUERY);
  assert.ok("steering" in live && "steering" in offline);
  assert.deepEqual(live.steering, offline.steering);
  assert.equal(live.replyText, offline.replyText);
  // What docs/changes.md says of it.
  const { ttlSecs, candidates } = offline.steering!;
  assert.equal(ttlSecs, state.policies[0]!.ttlDegradedSecs);
  assert.match(candidates[0]!.notes.join(), /^unknown/);
});
