// SPDX-License-Identifier: Apache-2.0
/** Changes of steering resources: their rows, and their refusals. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { ChangeOptions, ResourceChange } from "../../../../src/reconciler/resources/types.ts";
import { createStore } from "../../state/store/support.ts";
import { changeOf, createWorld } from "../../steering/resource/overlay/support.ts";

function refusalOf(
  world: ReturnType<typeof createWorld>,
  change: ResourceChange,
  options?: ChangeOptions,
) {
  const prepared = world.prepare([change], options);
  return "refusal" in prepared
    ? `${prepared.refusal.status} ${prepared.refusal.errors[0]?.field}`
    : "";
}

test("bad input is refused with its field", () => {
  const world = createWorld();
  const endpoint = { pop: "fra", v4: "192.0.2.9" };
  const rows: readonly (readonly [string, Partial<ResourceChange>, string])[] = [
    ["endpoints edge __proto__", { value: endpoint }, "400 pools.edge.endpoints.__proto__"],
    ["endpoints none a", { value: endpoint }, "404 pools.none"],
    ["endpoints edge a", { set: { wieght: 1 } }, "400 pools.edge.endpoints.a.wieght"],
    ["endpoints edge a", { set: { pop: "ams" } }, "422 pools.edge.endpoints.a.pop"],
    ["pools  new", { value: [] }, "400 pools.new"],
    ["pools  new", { value: { endpoints: { "a b": endpoint } } }, '400 pools.new.endpoints."a b"'],
    ["pools  edge", { set: { load: "none" } }, "400 pools.edge.load"],
    ["pools  none", { set: { drain: true } }, "404 pools.none"],
    ["pools  edge", { value: { endpoints: { a: endpoint } }, ifNoneMatch: "*" }, "412 undefined"],
    ["pools  edge", { set: { drain: true } }, "422 force"],
    ["policies  web", { set: { client: "site" } }, "422 policies.web.client"],
    ["policies  web", { set: { strategy: "any" } }, "403 policies.web.strategy"],
    ["policies  web", { value: null }, '422 zones."example.org.".steer."www.example.org."'],
    [
      "names example.org. a.example.org.",
      { value: 7 },
      '400 zones."example.org.".steer."a.example.org."',
    ],
  ];
  for (const [key, change, refusal] of rows) {
    assert.equal(refusalOf(world, changeOf(key, change)), refusal);
  }
  assert.equal(
    refusalOf(world, changeOf("pools  edge", { set: { drain: true } }), { force: true }),
    "",
  );
});

test("a change may not exceed the signature budget, but may reduce an excess", () => {
  const world = createWorld({ zones: { "example.org": { dnssec: "on" } } });
  world.variantsMax = 4;
  const added = changeOf("endpoints edge z", { value: { pop: "fra", v4: "192.0.2.9" } });
  const name = changeOf("names example.org. a.example.org.", { value: "web" });
  assert.equal(refusalOf(world, added), "422 policies.web");
  assert.equal(refusalOf(world, name), "422 policies.web");
  assert.equal(
    refusalOf(world, changeOf("policies  web", { set: { answers: 2 } })),
    "422 policies.web",
  );
  world.variantsMax = 1;
  assert.equal(refusalOf(world, changeOf("endpoints edge a", { value: null })), "");
});

test("only an admin may have the token of a load request sent to another address", () => {
  const loads = { agent: { load: "cpu", port: 9, tokenFile: "token" } };
  const world = createWorld({ loads, pools: { edge: { load: "agent" } } });
  const moved = changeOf("endpoints edge a", { set: { v4: "192.0.2.9" } });
  assert.equal(refusalOf(world, moved), "403 pools.edge.endpoints.a");
  assert.equal(refusalOf(world, moved, { role: "admin" }), "");
  assert.equal(refusalOf(world, changeOf("endpoints edge a", { set: { weight: 1 } })), "");
  const added = changeOf("pools  spare", { set: { load: "agent" } });
  assert.equal(refusalOf(world, added), "403 pools.spare.endpoints.c");
});

test("a replaced pool gets rows only for what differs, and a reset removes them", () => {
  const world = createWorld();
  const endpoints = { a: { v4: "192.0.2.1", pop: "fra" }, z: { pop: "fra", v4: "192.0.2.9" } };
  const replace = changeOf("pools  edge", { value: { endpoints } });
  world.change(replace);
  assert.deepEqual([...world.overrides.rows.keys()].sort(), [
    "endpoints edge b",
    "endpoints edge z",
  ]);
  assert.deepEqual(world.change(replace).writes, []);
  world.change(changeOf("pools  edge", { reset: true }));
  assert.deepEqual([world.overrides.rows.size, world.overrides.copies.size], [0, 0]);
});

test("a name may have a policy for each type, in a zone that is created with it", () => {
  const value = [
    { policy: "web", types: "A" },
    { policy: "web", types: ["AAAA"] },
  ];
  const changes = [changeOf("names new.example. new.example.", { value })];
  const prepared = createWorld().prepare(changes, { newZones: ["new.example."] });
  assert.ok("steered" in prepared);
  const types = prepared.steered.get("new.example.")!.map((one) => one.types);
  assert.deepEqual(types, [["A"], ["AAAA"]]);
});

test("of two changes that are valid only by themselves, the second one conflicts", (t) => {
  const world = createWorld();
  const transactions = [
    changeOf("pools  spare", { value: null }),
    changeOf("policies  web", { set: { pool: "spare" } }),
  ].map((change) => {
    const prepared = world.prepare([change]);
    assert.ok("writes" in prepared);
    return { base: 0, reads: prepared.reads, writes: prepared.writes };
  });
  const kinds = createStore(t)
    .writer.apply(transactions)
    .map(({ kind }) => kind);
  assert.deepEqual(kinds, ["done", "conflict"]);
});

test("the deletion of a resource in use names its users", () => {
  const refuse = (key: string): string => {
    const prepared = createWorld().prepare([changeOf(key, { value: null })]);
    return "refusal" in prepared ? prepared.refusal.detail : "";
  };
  assert.match(refuse("pops  fra"), /^Cannot delete the POP fra: it is used by endpoint edge\/a\b/);
  assert.match(refuse("pools  edge"), /^Cannot delete the pool edge: it is used by policy web\./);
  assert.match(refuse("policies  web"), /it is used by steered name www\.example\.org\./);
});
