// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { newsKey, newsText, placeOf } from "../../../../../src/app/console/troubles/words.ts";

test("a trouble counts as new when it appears or gets worse", () => {
  const [warning, critical] = ["warning", "critical"].map((severity) => ({
    id: "a",
    title: "A",
    severity,
  }));
  assert.equal(newsText([warning], new Set()), "Warning: A.");
  assert.equal(newsText([{ ...warning, title: "A, at 91 %" }], new Set([newsKey(warning)])), "");
  assert.equal(newsText([critical], new Set([newsKey(warning)])), "Critical: A.");
  assert.equal(newsText([warning], new Set([newsKey(critical)])), "");
});

test("a trouble links to the page where it can be fixed", () => {
  assert.deepEqual(placeOf("signatures-expired", { kind: "zone", id: "a." })?.parts, [
    "zones",
    "a.",
    "dnssec",
  ]);
  assert.deepEqual(placeOf("zone-stale", { kind: "zone", id: "" })?.query, { state: "stale" });
  assert.equal(placeOf("disk", { kind: "server", id: "ns1" }), null);
});
