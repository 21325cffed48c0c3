// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { test } from "node:test";
import { buildMap } from "../../../../src/serving/table/build/build-map.ts";
import { readMapRegions } from "../../../../src/serving/table/map-regions.ts";
import { viewsOf } from "../../../../src/serving/table/reader.ts";
import { foldMap } from "../../../../src/steering/geo/build.ts";
import { readLatencies } from "../../../../src/steering/geo/latency.ts";
import { listRegionMatchNames } from "../../../../src/steering/geo/location.ts";
import { PROVIDERS_MAX } from "../../../../src/steering/geo/providers.ts";
import { addRegionSizes } from "../../../../src/steering/geo/sizes.ts";
import { browsersPlace } from "../../../../src/steering/health/verdict.ts";
import { editPolicies } from "../../../../src/steering/resource/edit.ts";
import { findAbsentGroups } from "../../../../src/steering/rules/absent.ts";
import { CONFIG, createFolder, desiredState } from "../../../support/control.ts";
import {
  asnRule,
  database,
  keyOf,
  mapRules,
  networksOf,
  prefix,
} from "../../../support/steering/geo.ts";
import { digest } from "../../../support/table/tables.ts";
import { createWorld } from "../resource/overlay/support.ts";

const geo = database([
  ["20.0.0.0/8", { country: "DE" }],
  ["2003::/16", { country: "DE" }],
  ["21.0.0.0/8", { country: "US", subdivision: "California", latitude: 37, longitude: -120 }],
  ["22.0.0.0/8", { country: "FR" }],
  ["23.0.0.0/16", { country: "LU" }],
]);
const asn = database([
  ["20.0.0.0/10", { asn: 3320 }],
  ["2003::/19", { asn: 3320 }],
  ["20.64.0.0/16", { asn: 2 }],
  ["20.128.0.0/10", { asn: 3 }],
  ["21.0.0.0/9", { asn: 7922 }],
  ["22.0.0.0/8", { asn: 4 }],
  ["23.0.0.0/17", { asn: 5 }],
  ["24.0.0.0/8", { asn: 6 }],
]);
const rules = mapRules({ granularity: "subdivision", asns: [asnRule("own", [3])] });
const input = { map: { ...rules, splitsProviders: true as const }, geo, asn, pops: [] };
const map = foldMap(input).value!;
const findRegion = (wanted: string) => map.regions.find(({ name }) => name === wanted)!;
const listProviders = ({ regions }: typeof map) =>
  regions.flatMap(({ name, parent }) => (parent ? name : []));

test("only large providers that share a place with others get a region, in both families", () => {
  assert.deepEqual(listProviders(map), ["EU/DE AS3320", "NA/US/California AS7922"]);
  assert.deepEqual(listProviders(foldMap({ ...input, map: rules }).value!), []);

  for (const network of ["20.0.0.0/10", "2003::/19"].map(prefix)) {
    const own = networksOf(map, network.family).filter(({ region }) => region === "EU/DE AS3320");
    assert.deepEqual(
      own.map(({ start, length }) => [start, length]),
      [[keyOf(network), network.length]],
    );
  }
});

test("a provider has the place, the rules and the outages of its parent", () => {
  const [name, parent] = ["NA/US/California AS7922", "NA/US/California"];
  assert.deepEqual(findRegion(name), { ...findRegion(parent), name, parent });
  assert.ok(listRegionMatchNames(findRegion(name)).includes("NA/US/CA"));

  for (const place of [parent, browsersPlace(parent)])
    assert.deepEqual(
      findAbsentGroups(findRegion(name), [{ absent: { [place]: 1 } }]),
      new Map([[0, 1]]),
    );
});

test("a saved table gives providers back with their parents", () => {
  assert.deepEqual(
    readMapRegions(viewsOf(buildMap("m", map, digest).octets), 0),
    addRegionSizes(map),
  );
});

test("providers are bounded in number, and independent of the order of records", () => {
  const start = (i: number) => `${32 + (i >> 8)}.${i & 255}.0.0`;
  const states = Array.from(
    { length: 200 },
    (_, i) => [`${start(8 * i)}/13`, { country: "DE", subdivision: `S${i}` }] as const,
  );
  const numbers = Array.from(
    { length: 1600 },
    (_, i) => [`${start(i)}/16`, { asn: 10 + i }] as const,
  );
  const fold = (places: typeof states, asns: typeof numbers) =>
    foldMap({ ...input, geo: database(places), asn: database(asns) }).value!;

  assert.equal(listProviders(fold(states, numbers)).length, PROVIDERS_MAX);
  assert.equal(listProviders(fold(states.slice(0, 1), numbers)).length, 4);
  assert.deepEqual(fold(states.toReversed(), numbers.toReversed()), fold(states, numbers));
});

test("a provider has its own latencies from a file only if it has measured all POPs", () => {
  const read = (own: string) => {
    const text = `20.64.0.1,fra,30\n20.64.0.1,lhr,40\n${own}\n`.repeat(20);
    const { rows } = readLatencies(text, new Set(["fra", "lhr"]), map);
    return ["EU/DE", "EU/DE AS3320"].map((name) =>
      rows.flatMap(({ region, ms }) => (map.regions[region]!.name === name ? ms : [])).join(),
    );
  };
  assert.deepEqual(read("20.0.0.1,fra,10"), ["30,40", "30,40"]);
  assert.deepEqual(read("20.0.0.1,fra,90\n20.0.0.1,lhr,20"), ["90,40", "90,20"]);
});

test("learn marks a map with AS numbers, also when only the policy is edited", (t) => {
  const { folder } = createFolder(t);
  const load = (learn: string, asn = "asn: asn.mmdb,") =>
    desiredState(
      folder,
      CONFIG.replace("world: {", `world: { ${asn}`).replace("order: nearest", `learn: ${learn}`),
    );
  const marks = [load("on"), load("preview"), load("off"), load("on", "")].map(
    ({ maps }) => maps[0]!.splitsProviders,
  );
  assert.deepEqual(marks, [true, true, undefined, undefined]);

  const [before, after] = ["off", "on"].map((learn) => ({ nearest: { pool: "web", learn } }));
  assert.equal(
    editPolicies(load("off"), before, after, { resolvePath: String, zonesFolder: "" }),
    null,
  );
});

test("a change of learn by API marks or unmarks the map of the files", () => {
  for (const [written, learn] of [
    ["off", "on"],
    ["on", "off"],
  ]) {
    const world = createWorld({
      maps: { world: { asn: "asn.mmdb" } },
      policies: { web: { learn: written } },
    });
    world.change({ kind: "policies", parent: "", id: "web", set: { learn } });

    const { maps } = world.merged().parts;
    assert.equal(maps[0]!.splitsProviders ?? false, learn === "on");
    assert.equal(world.merged().parts.maps, maps);
  }
});
