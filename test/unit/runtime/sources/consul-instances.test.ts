// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { readInstances } from "../../../../src/runtime/sources/consul-instances.ts";
import { buildSourceMembers } from "../../../../src/steering/discovery/members.ts";
import { listOf, stateOf } from "../../../support/steering/discovery.ts";
import { consulLookup } from "../../../support/steering/sources.ts";

const NODE = { Node: "n", Address: "10.0.0.1", Datacenter: "eu", Meta: { rack: "r1" } };
const instance = (service: object, statuses: readonly string[] = [], node = {}) => ({
  Node: { ...NODE, ...node },
  Service: {
    ID: "web",
    Address: "",
    Port: 80,
    Tags: null,
    Weights: { Passing: 1, Warning: 1 },
    ...service,
  },
  Checks: statuses.map((Status) => ({ Status })),
});
const read = (list: unknown, more = {}) => readInstances(list, consulLookup("", more));

test("critical instances are not ready, and those with a warning have their other weight", () => {
  const states = [["passing"], ["passing", "warning"], ["warning", "critical"], ["maintenance"]];
  const list = states.map((checks) => instance({ Weights: { Passing: 10, Warning: 2 } }, checks));
  const shown = (more: object) =>
    read(list, more).targets.map((one) => one.phase ?? one.labels!["weight"]);
  assert.deepEqual(shown({}), ["10", "2", "starting", "starting"]);
  assert.deepEqual(shown({ onlyPassing: true }), ["10", "starting", "starting", "starting"]);
});

test("labels come from meta, tags and the node, and Consul's default weight counts as unset", () => {
  const labels = ["pop", "tier", "node:rack", "datacenter", "weight"];
  const list = [instance({ Meta: { pop: "fra" }, Tags: ["pop=ams", "tier=a=b", "weight"] })];
  assert.deepEqual(read(list, { labels }).targets, [
    {
      id: "web.n",
      v4: "10.0.0.1",
      port: 80,
      labels: { pop: "fra", tier: "a=b", "node:rack": "r1", datacenter: "eu" },
    },
  ]);
});

test("a tagged address is that of the service or of its node, and never the usual one", () => {
  const ofNode = { TaggedAddresses: { wan: "192.0.2.1", wan_ipv6: "2001:db8::1" } };
  const list = [
    instance(
      { ID: "a", TaggedAddresses: { wan: { Address: "lb.example", Port: 443 } } },
      [],
      ofNode,
    ),
    instance({ ID: "b" }, [], ofNode),
    instance({ ID: "c", Address: "10.9.0.1" }, [], ofNode),
    instance({ ID: "d" }),
  ];
  assert.deepEqual(read(list, { taggedAddress: "wan" }), {
    count: 4,
    targets: [
      { id: "a.n", host: "lb.example.", port: 443 },
      { id: "b.n", v4: "192.0.2.1", v6: "2001:db8::1", port: 80 },
    ],
    warning: "instances without a wan address are left out: 2, such as c.n",
  });
});

test("a reply of another shape is an error", () => {
  assert.throws(() => read(null), /not a list/);
  assert.throws(() => read([instance({ ID: 5 })]), { message: "[0].Service.ID: expected a text" });
});

test("beside instances with Consul's default weight, small weights multiply the source's weight", () => {
  const { sources, pops } = stateOf();
  const weightsOf = (weights: readonly number[], Warning = 1) => {
    const list = weights.map((Passing, i) =>
      instance({ ID: `i${i}`, Weights: { Passing, Warning } }),
    );
    return buildSourceMembers(sources![0]!, listOf(read(list).targets), pops).endpoints.map(
      ({ weight }) => weight,
    );
  };
  assert.deepEqual(weightsOf([1, 1, 2]), [100, 100, 200]);
  assert.deepEqual(weightsOf([1, 1], 0), [100, 100]);
  assert.deepEqual(weightsOf([10, 20]), [10, 20]);
  assert.deepEqual(weightsOf([1, 100]), [1, 100]);
});
