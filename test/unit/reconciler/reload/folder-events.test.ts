// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createFolderEvents, RECHECK_MS } from "../../../../src/reconciler/reload/folder-events.ts";

/** The members of a report of /zones, after these events. */
function report(events, notes: readonly (string | null | undefined)[], now = 0, isSame = true) {
  for (const one of notes) events.note(one);
  events.changed("/zones", isSame, now);
  const members = events.take(false);
  return members && [...members];
}

test("changed names are reported once, or repeatedly while their folder is held back", () => {
  const events = createFolderEvents();
  events.note("/zones/a");
  assert.ok(events.isNamed("/zones"));
  assert.deepEqual(events.take(true), new Set(["/zones/a"]));
  assert.deepEqual(report(events, ["/zones/b", undefined]), ["/zones/a", "/zones/b"]);
  assert.deepEqual([events.isNamed("/zones"), events.take(false)], [false, new Set()]);
});

test("M1, M2: whenever events may be missing, no names are given", () => {
  const events = createFolderEvents();
  assert.equal(report(events, ["/zones/a", null]), null);
  assert.equal(report(events, ["/zones/a", ...Array(1000)]), null);
  assert.equal(report(events, ["/other/a"]), null);
  assert.equal(report(events, ["/zones/a"], 0, false), null);
  assert.deepEqual(report(events, ["/zones/a"]), ["/zones/a"]);
});

test("M3: a folder is listed once after reports with names, however many follow", () => {
  const events = createFolderEvents();
  report(events, ["/zones/a"], 0);
  assert.deepEqual(report(events, ["/zones/b"], RECHECK_MS - 1), ["/zones/b"]);
  assert.ok(events.isRecheck("/zones", RECHECK_MS));
  assert.equal(report(events, ["/zones/c"], RECHECK_MS), null);
  assert.ok(!events.isRecheck("/zones", 10 * RECHECK_MS));
});
