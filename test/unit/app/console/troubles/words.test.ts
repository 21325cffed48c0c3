// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  announceNewTroubles,
  findSubjectPage,
  troubleAnnouncementKey,
} from "../../../../../src/app/console/troubles/words.ts";

test("a trouble counts as new when it appears or gets worse", () => {
  const [warning, critical] = ["warning", "critical"].map((severity) => ({
    id: "a",
    title: "A",
    severity,
  }));
  assert.equal(announceNewTroubles([warning], new Set()), "Warning: A.");
  assert.equal(
    announceNewTroubles(
      [{ ...warning, title: "A, at 91 %" }],
      new Set([troubleAnnouncementKey(warning)]),
    ),
    "",
  );
  assert.equal(
    announceNewTroubles([critical], new Set([troubleAnnouncementKey(warning)])),
    "Critical: A.",
  );
  assert.equal(announceNewTroubles([warning], new Set([troubleAnnouncementKey(critical)])), "");
});

test("a trouble links to the page where it can be fixed", () => {
  assert.deepEqual(findSubjectPage("signatures-expired", { kind: "zone", id: "a." })?.parts, [
    "zones",
    "a.",
    "dnssec",
  ]);
  assert.deepEqual(findSubjectPage("zone-stale", { kind: "zone", id: "" })?.query, {
    state: "stale",
  });
  assert.equal(findSubjectPage("disk", { kind: "server", id: "ns1" }), null);
});
