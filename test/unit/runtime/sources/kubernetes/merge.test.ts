// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createMerger } from "../../../../../src/runtime/sources/kubernetes/merge.ts";
import { buildSliceCollection } from "../../../../../src/runtime/sources/kubernetes/objects.ts";
import { kubernetesLookup, slice } from "../../../../support/steering/sources.ts";

function world(labels: readonly string[] = []) {
  const merger = createMerger(labels);
  const { fields, keep } = buildSliceCollection(kubernetesLookup({ labels }));
  const set = (name: string, pods: Parameters<typeof slice>[1]) => {
    merger.mentions.set(name, keep(fields.parse(slice(name, pods))));
    return Object.fromEntries(merger.takeTouched());
  };
  return { merger, set };
}

test("the slices of both families make one target, which goes with the last of them", () => {
  const { merger, set } = world();
  set("v4", { a: "192.0.2.1" });
  const v6 = { id: "a", v6: "2001:db8::1", port: 8080 };
  assert.deepEqual(set("v6", { a: "2001:db8::1" }), { a: { ...v6, v4: "192.0.2.1" } });
  assert.deepEqual(set("v4", {}), { a: v6 });
  assert.deepEqual(set("v6", {}), { a: null });
  assert.equal(merger.size(), 0);
});

test("a ready Pod wins over a terminating one of the same name", () => {
  const { set } = world();
  const conditions = { ready: false, serving: true, terminating: true };
  assert.equal(set("s1", { a: { addresses: ["192.0.2.1"], conditions } })["a"]!.phase, "leaving");
  assert.deepEqual(set("s2", { a: "192.0.2.2" }), { a: { id: "a", v4: "192.0.2.2", port: 8080 } });
});

test("a changed Node touches the targets on it, and no others", () => {
  const { merger, set } = world(["node:size"]);
  const nodes = merger.owner("node");
  const on = (nodeName: string) => ({ addresses: ["192.0.2.1"], nodeName });
  set("s", { a: on("n1"), b: on("n1") });
  assert.deepEqual(Object.keys(set("s", { a: on("n1"), b: on("n2") })), ["b"]);
  nodes.set("/n1", { "node:size": "9" });
  const touched = [...merger.takeTouched()].map(([id, target]) => [id, target!.labels]);
  assert.deepEqual(touched, [["a", { "node:size": "9" }]]);
});
