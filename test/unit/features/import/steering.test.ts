// SPDX-License-Identifier: Apache-2.0
/** The one writer of imported steering. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parse } from "yaml";
import { draftToYaml } from "../../../../src/features/import/build-import.ts";
import { createDraft } from "../../../../src/features/import/draft.ts";
import { writeSteering } from "../../../../src/features/import/steering/write.ts";
import {
  type RecordSet,
  recordSetFromData,
  routeFromTiers,
  type SteeredName,
  type Tier,
} from "../../../../src/steering/translate/form.ts";

const set = (...lasts: number[]): RecordSet =>
  recordSetFromData(
    "A",
    lasts.map((last) => `192.0.2.${last}`),
  );
const rows = (all: Record<string, Tier[]>) => ({ rows: new Map(Object.entries(all)) });
const WEB = { name: "web", probe: { kind: "http", port: 80, path: "/", retries: 0 } };

function written(name: Pick<SteeredName, "route"> & Partial<SteeredName>) {
  const draft = createDraft();
  const usual = {
    at: { file: "f", line: 1 },
    owner: "www.example.org.",
    types: ["A"],
    ttlSecs: 300,
  };
  const steer = writeSteering(draft, "example.org", [{ ...usual, ...name }]);
  return { ...parse(draftToYaml(draft, "f")), steer, notes: draft.notes };
}

test("rows that equal their enclosing location are dropped, and defaults are not written", () => {
  const route = rows({
    default: [set(1)],
    EU: [set(2)],
    "EU/DE": [set(2)],
    "EU/FR": [set(1)],
    AS: [set(1)],
    AF: [],
  });
  const { policies, pools, maps, steer } = written({ route });
  assert.deepEqual(steer, { www: { types: "A", policy: "www" } });
  assert.deepEqual(maps, { world: { database: "builtin" } });
  const match = { default: "www", EU: "www-eu", "EU/FR": "www", AF: "no-answer" };
  assert.deepEqual(policies, {
    www: { map: "world", match, fence: true, negativeTtlSecs: 86_400 },
  });
  assert.deepEqual(pools["www-eu"], {
    endpoints: { "192.0.2.2": { pop: "anywhere", v4: "192.0.2.2" } },
  });
});

test("a standby comes after its set and before the next tier, and clients return at once", () => {
  const members = [1, 0].map((weight, i) => ({ v4: `192.0.2.${i}`, weight }));
  const { policies, probes } = written({
    route: routeFromTiers([{ members, choice: "random", checks: [WEB] }, set(9)]),
  });
  const pools = ["www", "www-standby", "www-backup"];
  assert.deepEqual(policies.www, {
    map: "everybody",
    pools,
    ttlDegradedSecs: 300,
    slowStartSecs: 0,
  });
  assert.deepEqual(probes, { web: { kind: "http", retries: 0 } });
});

test("sets that share the clients keep their own picker", () => {
  const branches = [set(1, 2), set(3)].map((one, i) => ({ weight: i + 1, tiers: [one] }));
  const { policies } = written({ route: routeFromTiers([{ branches, choice: "random" }]) });
  assert.deepEqual(
    [policies.www.shares, policies.www.picker],
    [{ "policy:www-1": 1, "www-2": 2 }, "random"],
  );
  assert.equal(policies["www-1"].picker, "all");
});

test("clients that a database lacks get the default row, also if each continent has its own", () => {
  const continents = ["AF", "AN", "AS", "EU", "NA", "OC", "SA"].map((one) => [one, [set(2)]]);
  const route = rows({ default: [set(1)], ...Object.fromEntries(continents) });
  const { maps, policies } = written({ route, geography: { country: "/c.mmdb" } });
  assert.equal(policies.www.match[maps.world.default], "www");
});

test("steering that cannot be converted exactly gets a note for its name", () => {
  const route = rows({ default: [set(1, 2, 3, 4, 5, 6, 7, 8, 9)], "net/host": [set(1)] });
  const { notes, policies } = written({
    route,
    geography: { networks: { host: ["2001:db8::1/128"] } },
  });
  assert.equal(policies.www.pool, "www");
  const effect = { kind: "approximated", zone: "example.org", name: "www.example.org" };
  assert.deepEqual(
    notes.map((one: { effect: object }) => one.effect),
    [effect, effect],
  );
});
