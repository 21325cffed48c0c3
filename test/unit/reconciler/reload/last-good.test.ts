// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { deserialize, serialize } from "node:v8";
import { defaultCountryFile } from "../../../../src/base/system/default-country.ts";
import { findLastGood } from "../../../../src/reconciler/reload/find-last-good.ts";
import {
  LAST_BASE_NAME,
  LAST_GOOD_NAME,
  openLastGood,
  readLastGood,
  readUnchangedConfiguration,
} from "../../../../src/reconciler/reload/last-good.ts";
import {
  createLastGoodWriter,
  createPacker,
  packLastGood,
  writeLastGood,
} from "../../../../src/reconciler/reload/last-good-packer.ts";
import { loadConfig } from "../../../../src/state/config/load.ts";
import { writeFormat } from "../../../../src/state/files/format.ts";
import { decodePortable, encodePortable } from "../../../../src/state/files/portable-value.ts";
import { changeState } from "../../../../src/steering/resource/changes.ts";
import { CONFIG, createFolder } from "../../../support/control.ts";
import { createSite, startTestDaemon, until, zoneText } from "../../../support/daemon.ts";
import { ask } from "../../../support/daemon-client.ts";

test("a saved configuration is restored unchanged, and only for its own configuration file", (t) => {
  const { folder, write } = createFolder(t);
  const config = write("azimuth.yaml", CONFIG);
  const { placeOf: _, zoneFiles, ...good } = loadConfig(config, { defaultCountryFile: "" }).value!;
  assert.equal(readLastGood(folder, config), null);
  writeLastGood(folder, packLastGood(config, good));
  assert.deepEqual(readLastGood(folder, config), { ...good, faults: [] });
  assert.equal(statSync(join(folder, LAST_GOOD_NAME)).mode & 0o777, 0o600);
  assert.equal(readLastGood(folder, `${config}.other`), null);
  write(LAST_GOOD_NAME, "damaged");
  assert.equal(readLastGood(folder, config), null);
});

test("an edit repacks only its rows, and the whole configuration is restored", (t) => {
  const config = createFolder(t).write("azimuth.yaml", CONFIG);
  const { placeOf: _, zoneFiles, ...good } = loadConfig(config, { defaultCountryFile: "" }).value!;
  const pack = createPacker(config);
  const [whole] = pack(good);
  let { state } = good;
  const packEdit = (changes: Parameters<typeof changeState>[1]) => {
    state = changeState(state, changes);
    const edited = { ...good, state, digest: "another", faults: [] };
    const pieces = pack(edited);
    const octets = Buffer.concat(pieces);
    assert.deepEqual(openLastGood(octets, config), edited);
    assert.equal(openLastGood(octets, `${config}.other`), null);
    return pieces.includes(whole!);
  };
  const zones = (length: number) =>
    Array.from({ length }, (_, i) => ({ ...state.zones[0]!, apex: `z${i}.example.` }));
  assert.ok(packEdit({ policies: { removed: [], put: [{ ...state.policies[0]!, ttlSecs: 7 }] } }));
  assert.ok(packEdit({ zones: { removed: ["plain.example."], put: zones(2) } }));
  assert.ok(!packEdit({ zones: { removed: [], put: zones(300) } }));
});

test("an edit writes only its rows, which are never applied to another configuration", (t) => {
  const { folder, write } = createFolder(t);
  const config = write("azimuth.yaml", CONFIG);
  const { placeOf: _, zoneFiles, ...good } = loadConfig(config, { defaultCountryFile: "" }).value!;
  const [pack, keep] = [createPacker(config), createLastGoodWriter(folder)];
  const keepTtl = (ttlSecs: number) => {
    const policies = { removed: [], put: [{ ...good.state.policies[0]!, ttlSecs }] };
    keep(pack({ ...good, state: changeState(good.state, { policies }) }));
  };
  const keptTtl = () => readLastGood(folder, config)?.state.policies[0]?.ttlSecs;
  const [main, base] = [join(folder, LAST_GOOD_NAME), join(folder, LAST_BASE_NAME)];
  keepTtl(5);
  keepTtl(6);
  const { ino, mode } = statSync(base);
  keepTtl(7);
  assert.deepEqual([keptTtl(), statSync(base).ino, mode & 0o777], [7, ino, 0o600]);
  assert.ok(statSync(main).size < statSync(base).size / 2);
  // Without the right other file there is none, and not an older one.
  rmSync(base);
  assert.equal(keptTtl(), undefined);
  writeFileSync(base, encodePortable(deserialize(packLastGood(config, good))));
  assert.equal(keptTtl(), undefined);
  rmSync(base);
  keepTtl(8);
  assert.equal(keptTtl(), 8);
});

test("an unchanged configuration is not read again", (t) => {
  const { folder, write } = createFolder(t);
  const text = `node: { state: ${folder} }\nzones: {}\n`;
  const config = write("azimuth.yaml", text);
  const keep = () => {
    const {
      placeOf: _,
      zoneFiles,
      ...good
    } = loadConfig(config, { defaultCountryFile: "" }).value!;
    writeLastGood(folder, packLastGood(config, good));
    return good;
  };
  assert.equal(readUnchangedConfiguration(folder, config), null);
  const good = keep();
  assert.deepEqual(readUnchangedConfiguration(folder, config), { ...good, faults: [] });
  assert.equal(readUnchangedConfiguration(folder, `${config}.other`), null);
  write("azimuth.yaml", `${text}# another\n`);
  assert.equal(readUnchangedConfiguration(folder, config), null);
  write("azimuth.yaml", text);
  assert.notEqual(readUnchangedConfiguration(folder, config), null);
  // Zone files come and go in a folder without a change of the text.
  write("azimuth.yaml", `node: { state: ${folder} }\nzoneFolders: [.]\n`);
  keep();
  assert.equal(readUnchangedConfiguration(folder, config), null);
  // Another machine, or another release, may read the same text in another way.
  write("azimuth.yaml", text);
  keep();
  const kept = decodePortable(readFileSync(join(folder, LAST_GOOD_NAME), "utf8"));
  writeLastGood(folder, serialize({ ...kept, reader: "another" }));
  assert.equal(readUnchangedConfiguration(folder, config), null);
});

test("another version uses the saved configuration, but not the result of checking its text", (t) => {
  const { folder, write } = createFolder(t);
  const config = write("azimuth.yaml", CONFIG);
  const { placeOf: _, zoneFiles, ...good } = loadConfig(config, { defaultCountryFile: "" }).value!;
  const removed = defaultCountryFile().replace(/.*(?=\/node_modules\/)/, join(folder, "removed"));
  const withDatabase = (countryFile: string) => ({
    ...good,
    state: { ...good.state, maps: good.state.maps.map((map) => ({ ...map, countryFile })) },
    files: [countryFile],
  });
  const kept = deserialize(packLastGood(config, withDatabase(removed)));
  writeLastGood(folder, serialize({ ...kept, reader: "another" }));
  writeFormat(folder);
  write("azimuth.yaml", `node: { state: ${folder}, wrokers: 1 }\n`);
  assert.ok(good.state.maps.length > 0);
  const expected = { ...withDatabase(defaultCountryFile()), digest: "", faults: [] };
  assert.deepEqual(findLastGood(config), expected);
});

test("a start with a faulty configuration serves the last good one, and reports this", async (t) => {
  const site = createSite(t, { zones: { "example.org": { file: "example.org.zone" } } });
  site.write("example.org.zone", zoneText(1, "a A 192.0.2.10"));
  const first = await startTestDaemon(site);
  await until("it serves", async () => (await ask(first.v4, "a.example.org.")).length === 1);
  await first.stop();
  site.write("azimuth.yaml", "node: { state: ./state }\nzonse: [\n");
  const server = await startTestDaemon(site);
  assert.deepEqual(await ask(server.v4, "a.example.org."), ["192.0.2.10"]);
  const ready = await server.api("/readyz");
  assert.equal(ready.status, 200);
  assert.match(ready.body.warnings.join(), /configuration was refused/);
  assert.equal((await server.metrics()).get("azimuth_configuration_refused"), 1);
  assert.match((await server.api("/api/v1/status")).body.faults.join(), /azimuth\.yaml:/);
  // Zones go on as ever, and so does the configuration once it is mended.
  site.replace("example.org.zone", zoneText(2, "a A 192.0.2.11"));
  await until("the edit is served", async () => {
    return (await ask(server.v4, "a.example.org."))[0] === "192.0.2.11";
  });
  site.configure({ zones: { "example.org": { file: "example.org.zone" } } });
  await until("it is mended", async () => {
    return (await server.metrics()).get("azimuth_configuration_refused") === 0;
  });
});
