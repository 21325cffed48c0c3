// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { parse, stringify } from "yaml";
import { indexById } from "../../../../src/base/common/remembered.ts";
import { tryConfig } from "../../../../src/reconciler/what-if/trial.ts";
import { createFlattenedChoice } from "../../../../src/steering/rules/flatten.ts";
import { createFolder, desiredState } from "../../../support/control.ts";
import "../../../support/seeded.ts";

const POOLS = parse(`
main:    { endpoints: { a: { pop: fra, v4: 192.0.2.1, target: main.example.net }, spare: { pop: fra, v4: 192.0.2.2, weight: 0 } } }
backup:  { endpoints: { a: { pop: iad, v4: 192.0.2.3, v6: "2001:db8::3", target: sorry.example.net } } }
europe:  { endpoints: { a: { pop: fra, v4: 192.0.2.4, target: eu.example.net } } }
staging: { endpoints: { a: { pop: fra, v4: 10.20.0.99, v6: "fd00::99", target: staging.example.net } } }
`);

/** The function gives the values of a type that secondaries get for the policy `www`. */
function flatten(t, policies: object, written = POOLS) {
  const text = stringify({
    pops: { fra: { latitude: 50, longitude: 8 }, iad: { latitude: 39, longitude: -77 } },
    maps: {
      world: {
        country: "country.mmdb",
        default: "EU",
        networks: { office: { prefixes: ["10.0.0.0/8"] } },
      },
    },
    pools: written,
    policies,
    zones: {},
  });
  const { pools, policies: decoded } = desiredState(createFolder(t).folder, text);

  return (type: "A" | "AAAA" | "CNAME", orders = {}): string => {
    const choice = createFlattenedChoice(
      { pools, orders: new Map(Object.entries(orders)) },
      indexById(decoded),
      "www",
    );
    const field = ({ A: "v4", AAAA: "v6", CNAME: "target" } as const)[type];
    const values = choice.listSent(type).map((endpoint) => endpoint[field]);
    return type === "CNAME" ? values[0] : values.sort().join(" ");
  };
}

test("secondaries get the first pool of each public rule, without standby or office", (t) => {
  const match = {
    "net/office": ["staging", "main"],
    EU: ["europe", "backup"],
    default: ["main", "backup"],
  };
  const sent = flatten(t, { www: { match } });
  assert.equal(sent("A"), "192.0.2.1 192.0.2.4");
  assert.equal(sent("CNAME"), "main.example.net.");
  assert.equal(sent("AAAA"), "", "the backup gets nobody in either family");
});

test("a type that only the office has is not sent", (t) => {
  assert.equal(
    flatten(t, { www: { match: { "net/office": "staging", default: "main" } } })("AAAA"),
    "",
  );
});

test("with families apart, a backup or a canary gives the family that only it has", (t) => {
  for (const rule of [["main", "backup"], { main: 95, backup: 5 }]) {
    const send = (families?) => flatten(t, { www: { match: { default: rule }, families } })("AAAA");
    assert.deepEqual([send(), send("together"), send("apart")], ["", "", "2001:db8::3"]);
  }
});

test("small shares are not sent, and the largest gives the CNAME", (t) => {
  const sent = flatten(t, { www: { shares: { backup: 5, europe: 35, main: 60 } } });
  assert.deepEqual([sent("A"), sent("CNAME")], ["192.0.2.1 192.0.2.4", "main.example.net."]);
  assert.equal(sent("A", { "pop:fra": "draining" }), "192.0.2.3");
});

test("small weights are not sent, among the endpoints that share clients", (t) => {
  const endpoints = {
    big: { pop: "fra", v4: "192.0.2.1", weight: 100 },
    canary: { pop: "fra", v4: "192.0.2.2", weight: 5 },
    alone: { pop: "iad", v4: "192.0.2.3", weight: 5 },
  };
  const send = (options) =>
    flatten(t, { www: { pool: "p", ...options } }, { p: { endpoints } })("A");
  assert.equal(send({}), "192.0.2.1 192.0.2.3");
  assert.equal(send({ order: "weight" }), "192.0.2.1");
  assert.equal(send({ picker: "all" }), "192.0.2.1 192.0.2.2 192.0.2.3");
});

test("a named policy is asked only for the clients that reach it", (t) => {
  const inner = { match: { "net/office": "staging", NA: "backup", default: "europe" } };
  const sent = flatten(t, { inner, www: { match: { EU: "policy:inner", default: "main" } } });
  assert.equal(sent("A"), "192.0.2.1 192.0.2.4");
});

test("operator orders move secondaries along the failover order", (t) => {
  const sent = flatten(t, { www: { pools: ["main", "backup"] } });
  assert.equal(sent("A", { "main/a": "draining" }), "192.0.2.3");
  assert.equal(sent("A", { "main/a": "draining", "pop:iad": "down" }), "192.0.2.2");
  assert.equal(sent("A", { "pop:fra": "draining", "main/a": "up" }), "192.0.2.1");
  assert.equal(sent("A", { "pool:main": "down", "pool:backup": "draining" }), "192.0.2.3");
  assert.equal(sent("A", { "pool:main": "down", "pool:backup": "down" }), "");
});

const poolIds = fc.shuffledSubarray(Object.keys(POOLS), { minLength: 1, maxLength: 3 });
const rules = poolIds.chain((ids) =>
  fc.constantFrom<unknown>(ids, Object.fromEntries(ids.map((id, i) => [id, [60, 0, 40][i]]))),
);
const matches = (rule: fc.Arbitrary<unknown>) =>
  fc.record(
    { "net/office": rule, NA: rule, "NA/US": rule, default: rule },
    { requiredKeys: ["default"], noNullPrototype: true },
  );

test("each address that secondaries get is one that some public client gets", (t) => {
  const { folder, write } = createFolder(t);
  const networks = {
    office: { prefixes: ["10.0.0.0/8"] },
    canada: { prefixes: ["45.0.0.0/8"], location: "NA/CA" },
  };
  // In the United States, in Canada, and at no known place.
  const clients = [44, 45, 46].flatMap((first) =>
    Array.from({ length: 40 }, (_, i) => Uint8Array.of(first, i, i, 1)),
  );

  const outer = matches(fc.oneof(rules, fc.constant("policy:inner")));
  const families = fc.constantFrom({}, { families: "together" }, { families: "apart" });
  const property = fc.property(outer, matches(rules), families, (match, inner, options) => {
    const text = stringify({
      pops: { fra: { latitude: 50, longitude: 8 }, iad: { latitude: 39, longitude: -77 } },
      maps: { world: { country: "country.mmdb", default: "EU", networks } },
      pools: POOLS,
      policies: { inner: { match: inner, ...options }, www: { match, ...options } },
      zones: { "example.org": { file: "example.org.zone", steer: { www: "www" } } },
    });
    const { trial } = tryConfig(write("azimuth.yaml", text));
    const { pools, policies } = desiredState(folder, text);
    const choice = createFlattenedChoice({ pools }, indexById(policies), "www");

    for (const type of ["A", "AAAA"]) {
      const answered = clients.flatMap((one) => trial.select(trial.names[0], one, type).endpoints);
      const sent = choice.listSent(type).map((endpoint) => {
        const pool = pools.find(({ endpoints }) => endpoints.includes(endpoint));
        return `${pool.id}/${endpoint.id}`;
      });
      assert.deepEqual(new Set(sent).difference(new Set(answered)), new Set(), type);
      assert.equal(sent.length > 0, answered.length > 0, type);
    }
  });
  fc.assert(property, { numRuns: 25 });
});
