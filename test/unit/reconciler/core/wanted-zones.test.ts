// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { test } from "node:test";
import { compileZone } from "../../../../src/reconciler/compile/zone.ts";
import { createCore, step } from "../../../../src/reconciler/core/core.ts";
import type { DesiredState } from "../../../../src/steering/resource/types.ts";
import {
  CONFIG,
  createFolder,
  desiredState,
  drive,
  publications,
} from "../../../support/control.ts";
import { zoneText } from "../../../support/daemon.ts";

const configured = (state: ReturnType<typeof desiredState>, now = 0, more = {}) =>
  ({ kind: "configured", now, state, tableInForce: false, ...more }) as const;

test("a changed zone is published alone, and an unchanged configuration causes no work", (t) => {
  const { folder, write } = createFolder(t);
  const core = createCore();
  drive(core, configured(desiredState(folder)));
  assert.deepEqual(publications(drive(core, configured(desiredState(folder), 1))), []);
  write("plain.example.zone", zoneText(3, "a A 192.0.2.21"));
  const changed = { kind: "files-changed", now: 2, zones: ["plain.example."], maps: [] } as const;
  const [only] = publications(drive(core, changed));
  assert.equal(only!.put[0]!.serial, 3);
  assert.equal(only!.keep, null);
  assert.equal(only!.steering, null);
  assert.equal(core.zones.get("plain.example.")!.serial, 3);
});

test("a faulty zone is failed, or stale if an older version serves; the others are published", (t) => {
  const { folder, write } = createFolder(t);
  write("plain.example.zone", "broken\n");
  const cold = createCore();
  const [first] = publications(drive(cold, configured(desiredState(folder))));
  assert.equal(first!.put.length, 1);
  assert.equal(cold.zones.get("plain.example.")!.phase, "failed");

  const saved = createCore();
  const zonesInForce = new Map([["plain.example.", { serial: 7, owners: 3 }]]);
  drive(saved, configured(desiredState(folder), 0, { zonesInForce }));
  const { phase, serial, owners } = saved.zones.get("plain.example.")!;
  assert.deepEqual({ phase, serial, owners }, { phase: "stale", serial: 7, owners: 3 });

  write("plain.example.zone", zoneText(8));
  drive(cold, { kind: "files-changed", now: 1, zones: ["plain.example."], maps: [] });
  assert.equal(cold.zones.get("plain.example.")!.phase, "loaded");
});

test("placeholders: a zone without data has a placeholder, until it is good", (t) => {
  const { folder, write } = createFolder(t);
  write("plain.example.zone", "broken\n");
  const core = createCore();
  const [first] = publications(drive(core, configured(desiredState(folder))));
  assert.deepEqual(first!.hold, ["plain.example."]);
  assert.deepEqual(
    [core.zones.get("plain.example.")!.held, core.zones.get("plain.example.")!.inForce],
    [true, false],
  );
  const again = { kind: "files-changed", now: 1, zones: ["plain.example."], maps: [] } as const;
  assert.deepEqual(publications(drive(core, again)), [], "it is there already");
  write("plain.example.zone", zoneText(8));
  const [mended] = publications(drive(core, { ...again, now: 2 }));
  assert.deepEqual([mended!.put[0]!.serial, mended!.hold], [8, []]);
  assert.equal(core.zones.get("plain.example.")!.held, false);
});

test("placeholders: a new faulty zone is published alone as a placeholder", (t) => {
  const { folder, write } = createFolder(t);
  const less = CONFIG.replace(/ {2}plain\.example: .*\n/, "");
  const core = createCore();
  drive(core, configured(desiredState(folder, less)));
  write("plain.example.zone", "broken\n");
  const [only, ...more] = publications(drive(core, configured(desiredState(folder), 1)));
  assert.equal(more.length, 0);
  assert.deepEqual([only!.put, only!.hold], [[], ["plain.example."]]);
});

test("placeholders: a publication made while a new zone loads includes its placeholder", (t) => {
  const { folder, write } = createFolder(t);
  const less = CONFIG.replace(/ {2}plain\.example: .*\n/, "");
  const core = createCore();
  drive(core, configured(desiredState(folder, less)));
  // Compilation of the new zone is asked for and not reported yet.
  step(core, configured(desiredState(folder), 1));
  write("example.org.zone", zoneText(5, "a A 192.0.2.11"));
  const zone = core.zones.get("example.org.")!.zone;
  const compiled = { ...compileZone({ ...zone, known: null }), now: 100 };
  const [only] = publications(drive(core, { kind: "zone-compiled", ...compiled }));
  assert.deepEqual([only!.put.length, only!.hold], [1, ["plain.example."]]);
  assert.equal(core.zones.get("plain.example.")!.phase, "loading");
});

test("placeholders: the names of a new zone are answered as before, until it is compiled or its parent changes", (t) => {
  const { folder, write } = createFolder(t);
  const core = createCore();
  drive(core, configured(desiredState(folder)));
  write("child.zone", zoneText(1));
  step(
    core,
    configured(desiredState(folder, `${CONFIG}  a.example.org: { file: child.zone }\n`), 1),
  );

  const edit = (apex: string, now: number) => {
    write(`${apex}zone`, zoneText(now));
    const compiled = compileZone({ ...core.zones.get(apex)!.zone, known: null });
    return publications(drive(core, { kind: "zone-compiled", ...compiled, now }));
  };
  assert.deepEqual(edit("plain.example.", 100)[0]!.hold, []);
  // Its records may have moved to the new zone.
  assert.deepEqual(edit("example.org.", 200)[0]!.hold, ["a.example.org."]);
});

test("the note of a refused zone names the error, not a warning in front of it", (t) => {
  const { folder, write } = createFolder(t);
  const core = createCore();
  drive(core, configured(desiredState(folder)));
  const lines = ["a 60 A 192.0.2.1", "a 300 A 192.0.2.2", "b CNAME a", "b TXT x"];
  write("plain.example.zone", zoneText(8, ...lines));
  const { zone } = core.zones.get("plain.example.")!;
  const compiled = { ...compileZone({ ...zone, known: null }), now: 100 };
  assert.equal(compiled.faults[0]!.key, "ZONE_TTL_MIXED");
  const effects = step(core, { kind: "zone-compiled", ...compiled });
  const notes = effects.flatMap((one) => (one.kind === "note" ? one.notes : []));
  assert.match(notes[0]!.reason, /^b\.plain\.example\. has a CNAME/);
});

test("a zone that leaves the configuration leaves the table", (t) => {
  const { folder } = createFolder(t);
  const core = createCore();
  drive(core, configured(desiredState(folder)));
  const less = CONFIG.replace(/ {2}plain\.example: .*\n/, "");
  const [only] = publications(drive(core, configured(desiredState(folder, less), 1)));
  assert.deepEqual([only!.remove, only!.keep], [["plain.example."], null]);
  assert.equal(core.zones.has("plain.example."), false);
  assert.deepEqual(publications(drive(core, { kind: "tick", now: 2 })), []);
});

test("expired-has-no-data: an expired secondary that gets a file is served, and expires no more", (t) => {
  const { folder } = createFolder(t);
  const core = createCore();
  const apex = "plain.example.";
  drive(core, configured(withSecondary(desiredState(folder))));
  drive(core, { kind: "zone-expired", now: 1, apex, expired: true });
  drive(core, configured(desiredState(folder), 2));
  drive(core, { kind: "zone-expired", now: 3, apex, expired: true });
  const { phase, inForce } = core.zones.get(apex)!;
  assert.deepEqual([phase, inForce], ["loaded", true]);
});

test("expired-has-no-data: an expired zone stays a placeholder until it is valid again", (t) => {
  const { folder, write } = createFolder(t);
  const core = createCore();
  drive(core, configured(withSecondary(desiredState(folder))));
  const apex = "plain.example.";
  const gone = drive(core, { kind: "zone-expired", now: 1, apex, expired: true });
  const [only] = publications(gone);
  assert.deepEqual([only?.hold, only?.keep], [[apex], ["example.org."]]);
  assert.equal(core.zones.get(apex)!.phase, "expired");
  assert.deepEqual(drive(core, { kind: "zone-expired", now: 2, apex, expired: true }), []);
  write("plain.example.zone", zoneText(3));
  const changed = drive(core, { kind: "files-changed", now: 3, zones: [apex], maps: [] });
  assert.deepEqual(publications(changed), []);
  assert.equal(core.zones.get(apex)!.inForce, false);
  const back = drive(core, { kind: "zone-expired", now: 4, apex, expired: false });
  assert.equal(publications(back)[0]?.put.length, 1);
  assert.deepEqual([core.zones.get(apex)!.phase, core.zones.get(apex)!.serial], ["loaded", 3]);
});

/** plain.example is received, into the file that it had. */
function withSecondary(state: DesiredState): DesiredState {
  const zones = state.zones.map((zone) => {
    const transfer = { ...zone.transfer, primaries: ["p"] };
    return zone.apex === "plain.example." ? { ...zone, transfer } : zone;
  });
  return { ...state, zones };
}
