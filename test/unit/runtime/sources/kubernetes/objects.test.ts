// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { buildBalancerCollection } from "../../../../../src/runtime/sources/kubernetes/balancers.ts";
import {
  buildOwnerCollection,
  buildSliceCollection,
} from "../../../../../src/runtime/sources/kubernetes/objects.ts";
import { kubernetesLookup, slice } from "../../../../support/steering/sources.ts";

function ofSlice(value: object, more = {}) {
  const { fields, keep } = buildSliceCollection(kubernetesLookup(more));
  return keep(fields.parse(value))!;
}

function ofService(ingress: readonly object[], type = "LoadBalancer") {
  const { fields, keep } = buildBalancerCollection(kubernetesLookup({ role: "loadBalancers" }));
  const metadata = {
    name: "lb",
    namespace: "edge",
    labels: { pop: "fra" },
    annotations: { weight: "3" },
  };
  return keep(fields.parse({ metadata, spec: { type }, status: { loadBalancer: { ingress } } }))!;
}

test("the conditions of an endpoint give its phase", () => {
  const phaseOf = (conditions: object) =>
    ofSlice(slice("s", { a: { addresses: ["192.0.2.1"], conditions } })).mentions[0]!.phase;
  assert.deepEqual([{}, { ready: true, serving: false }].map(phaseOf), ["ready", "ready"]);
  assert.deepEqual([{ ready: false }, { serving: false }].map(phaseOf), ["starting", "starting"]);
  const ending = [true, false].map((serving) => ({ ready: true, serving, terminating: true }));
  assert.deepEqual(ending.map(phaseOf), ["leaving", "gone"]);
});

test("a slice gives ids, names, the named port and labels", () => {
  const ports = [
    { name: "http", port: 80 },
    { name: "tls", port: 443 },
  ];
  const pods = {
    a: { addresses: ["192.0.2.1"], zone: "z1" },
    b: { addresses: ["LB.example"], targetRef: null },
    c: "no address",
  };
  const value = slice("s", pods, { ports });
  const { mentions, warning } = ofSlice(value, {
    namespace: "*",
    port: "tls",
    labels: ["zone", "service"],
  });
  assert.deepEqual(
    mentions.map(({ id, location, port, labels }) => [id, location, port, labels]),
    [
      ["a.edge", { v4: "192.0.2.1" }, 443, { zone: "z1", service: "cache" }],
      ["lb.example", { host: "lb.example." }, 443, { service: "cache" }],
    ],
  );
  assert.match(warning!, /edge\/s has endpoints without a valid address/);
  assert.equal(ofSlice(value).mentions[0]!.port, undefined);
  assert.deepEqual(ofSlice(value, { port: "x" }), {
    mentions: [],
    warning: "EndpointSlice edge/s has no port x",
  });
});

test("a balancer has a target for each address or name, and one for two families", () => {
  const places = (...ingress: object[]) => ofService(ingress).mentions.map((one) => one.location);
  assert.deepEqual(places({ ip: "2001:db8::1" }, { ip: "192.0.2.1" }), [
    { v4: "192.0.2.1", v6: "2001:db8::1" },
  ]);
  assert.deepEqual(places({ ip: "192.0.2.1", hostname: "a" }, { hostname: "b" }), [
    { v4: "192.0.2.1" },
    { host: "b." },
  ]);
  assert.deepEqual(ofService([{ hostname: "b" }]).mentions[0]!.labels, { pop: "fra", weight: "3" });
  assert.match(ofService([]).warning!, /has no address yet/);
  assert.match(ofService([], "ClusterIP").warning!, /not of the type LoadBalancer/);
});

test("Pods and Nodes are watched only if one of their labels is needed", () => {
  const lookup = kubernetesLookup({ labels: ["node:size", "pod"] });
  assert.deepEqual(
    [buildOwnerCollection("pod", lookup), buildOwnerCollection("node", lookup)?.resource],
    [null, "nodes"],
  );
});
