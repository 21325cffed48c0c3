// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { compileMap } from "../../../../src/reconciler/compile/map.ts";
import { CONFIG, createFolder, desiredState } from "../../../support/control.ts";

test("a database becomes a segment and its regions", (t) => {
  const { folder } = createFolder(t);
  const { maps, pops } = desiredState(folder);
  const result = compileMap({ map: maps[0]!, pops });
  assert.deepEqual(result.faults, []);
  assert.equal(result.built!.id, "world");
  assert.ok(result.regions.some((one) => one.name === "NA/US"));
  assert.equal(result.regions.length, result.built!.regionCount);
  assert.deepEqual(
    result.files.map((one) => one.file),
    [join(folder, "country.mmdb")],
  );
  assert.ok(result.networkCount > 2);
  // The same input gives the same digest.
  assert.deepEqual(compileMap({ map: maps[0]!, pops }).built!.digest, result.built!.digest);
});

test("a database that is missing or broken gives faults and no segment", (t) => {
  const { folder, write } = createFolder(t);
  write("country.mmdb", "this is no database");
  const [map] = desiredState(folder).maps;
  const broken = compileMap({ map: map!, pops: [] });
  assert.equal(broken.built, null);
  assert.equal(broken.faults[0]!.key, "MAP_DATABASE_CORRUPT");
  const [gone] = desiredState(folder, CONFIG.replace("country.mmdb", "gone.mmdb")).maps;
  const missing = compileMap({ map: gone!, pops: [] });
  assert.equal(missing.built, null);
  assert.equal(missing.files[0]!.stamp, "");
});

test("a list of resolvers relocates their networks, and unusable lines are a warning", (t) => {
  const { folder, write } = createFolder(t);
  const text = CONFIG.replace("world: {", "world: { resolvers: resolvers.csv,");
  const { maps, pops } = desiredState(folder, text);
  write("resolvers.csv", "44.1.2.3,OC/AU\n44.1.2.4,Sydney\n");
  const { regions, faults, files } = compileMap({ map: maps[0]!, pops });
  assert.ok(regions.some(({ name }) => name === "OC/AU"));
  assert.deepEqual([faults[0]!.key, faults[0]!.place.line], ["MAP_RESOLVERS", 2]);
  assert.match(faults[0]!.detail, /left out: 1; the first is line 2: Sydney is not a location/);
  assert.equal(files.at(-1)!.file, join(folder, "resolvers.csv"));
});

test("placing the users of resolvers without a database gives a warning", (t) => {
  const { folder, write } = createFolder(t);
  const text = CONFIG.replace("country: country.mmdb, granularity: country", "resolvers: seen.csv");
  write("seen.csv", "44.1.2.3,44.1.2.4\n");
  const { maps, pops } = desiredState(folder, text);
  const { built, faults } = compileMap({ map: maps[0]!, pops });
  assert.ok(built !== null);
  const [warning, ...more] = faults.filter(({ key }) => key === "MAP_RESOLVERS");
  assert.match(warning!.detail, /no effect without a country or city database/);
  assert.deepEqual(more, []);
  write("seen.csv", "44.1.2.3,NA/US\n");
  assert.deepEqual(compileMap({ map: maps[0]!, pops }).faults, []);
});

test("measured latencies are compiled by region, and a bad list loses only the latencies", (t) => {
  const { folder, write } = createFolder(t);
  const text = CONFIG.replace("world: {", "world: { latency: rum.csv,");
  const { maps, pops } = desiredState(folder, text);
  const lines = Array.from({ length: 30 }, (_, i) => `44.1.2.${i},iad,${10 + i}`);
  write("rum.csv", ["client,pop,ms", ...lines, "44.1.2.3,nowhere,1"].join("\r\n"));
  const result = compileMap({ map: maps[0]!, pops });
  const region = result.regions.findIndex(({ name }) => name === "NA/US");
  assert.deepEqual(result.latencies, [{ region, pop: "iad", ms: 38 }]);
  const [warning] = result.faults;
  assert.deepEqual([warning!.key, warning!.place.line], ["MAP_LATENCY", 32]);
  write("rum.csv", new Uint8Array());
  assert.deepEqual(compileMap({ map: maps[0]!, pops }).latencies, []);
});
