// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseTargetGroups } from "../../../../src/runtime/sources/target-groups.ts";

const one = (text: string) => parseTargetGroups([{ targets: [text] }], [])[0];

test("a target is an address or a name, with or without a port", () => {
  assert.deepEqual(one("192.0.2.1:80"), { id: "192.0.2.1:80", v4: "192.0.2.1", port: 80 });
  assert.deepEqual(one(" 192.0.2.1 "), { id: "192.0.2.1", v4: "192.0.2.1" });
  assert.deepEqual(one("[2001:DB8:0::1]:443"), {
    id: "[2001:db8::1]:443",
    v6: "2001:db8::1",
    port: 443,
  });
  for (const text of ["2001:db8::1:80", "[2001:db8::1:80]"]) {
    assert.deepEqual(one(text), { id: "2001:db8::1:80", v6: "2001:db8::1:80" });
  }
  assert.deepEqual(one("LB.Example.:80"), { id: "lb.example:80", host: "lb.example.", port: 80 });
  assert.equal(one("bücher.example")!.host, "xn--bcher-kva.example.");
});

test("an invalid target is reported by its position, and not quoted", () => {
  const wrong = [
    "",
    "192.0.2",
    "192.0.2.256",
    "a:0",
    "a:65536",
    "a:",
    "[a]",
    "http://a/",
    "a b",
    "*.a",
  ];
  for (const text of wrong) {
    assert.throws(
      () => one(text),
      { message: /^\[0\]\.targets\[0\]: expected an address or name,/ },
      text,
    );
  }
});

test("only the wanted labels are kept, from the first group of a target", () => {
  const groups = [
    { targets: ["a"], labels: { pop: "fra", weight: 5, capacity: "", job: "x" } },
    { targets: null },
    { targets: ["a", "b"], labels: null },
  ];
  assert.deepEqual(parseTargetGroups(groups, ["pop", "weight", "capacity", "constructor"]), [
    { id: "a", host: "a.", labels: { pop: "fra", weight: "5" } },
    { id: "b", host: "b." },
  ]);
});

test("another shape is an error, never an empty list", () => {
  for (const value of [
    null,
    {},
    [null],
    [{ target: ["a"] }],
    [{ targets: "a" }],
    [{ labels: [] }],
  ]) {
    assert.throws(
      () => parseTargetGroups(value, []),
      /expected|only the keys/,
      JSON.stringify(value),
    );
  }
});
