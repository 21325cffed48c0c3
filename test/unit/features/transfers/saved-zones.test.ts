// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync } from "node:fs";
import { test } from "node:test";
import { APPENDABLE_SIZE_MIN } from "../../../../src/dns/zone/appended.ts";
import { createSavedZones } from "../../../../src/features/transfers/saved-zones.ts";
import { createFolder } from "../../../support/control.ts";

const times = { refreshSecs: 2, retrySecs: 2, expireSecs: 15 };
const timers = (serial: number, at: number) => ({
  serial,
  times,
  confirmedAt: at,
  expiresAt: at + 9,
});

test("K1, K2: failed writes give one warning and are retried later, the zone text first", (t) => {
  const file = createFolder(t).write("a.zone", "old");
  const zone = { apex: "a.", file };
  const said: string[] = [];
  const log = { warn: () => said.push("warning"), info: () => {} };
  const kept = createSavedZones(log as never, (apex) => said.push(`saved ${apex}`));
  kept.save(zone, timers(1, 100));
  // A folder in the place of the new file refuses root, too.
  mkdirSync(`${file}.new`);
  kept.save(zone, timers(2, 200), Buffer.from("new"));
  kept.save(zone, timers(2, 300));
  kept.retry();
  assert.deepEqual([kept.read(file), said], [timers(1, 100), ["warning"]]);
  rmSync(`${file}.new`, { recursive: true });
  kept.retry(true);
  assert.deepEqual([kept.read(file), readFileSync(file, "utf8")], [timers(2, 300), "new"]);
  assert.deepEqual([kept.unsavedText("a."), said], [null, ["warning", "saved a."]]);
});

test("K3: differences are appended only to an unchanged file, up to half its size", (t) => {
  const file = createFolder(t).write("a.zone", "\n".repeat(APPENDABLE_SIZE_MIN));
  const zone = { apex: "a.", file };
  const open = () => createSavedZones({} as never, () => {});
  const owner = Uint8Array.of(1, 0x61, 0);
  const after = [{ owner, type: 65_280, ttl: 0, rdatas: [new Uint8Array(6000)] }];
  const difference = { from: 1, to: 2, changes: [{ owner, after }] };
  const first = open();
  first.save(zone, timers(1, 100), null);
  assert.ok(first.append(file, difference));
  first.save(zone, timers(2, 200));

  const second = open();
  assert.deepEqual(second.read(file), timers(2, 200));
  assert.ok(second.append(file, difference));
  assert.ok(!first.append(file, difference), "another server has written");
  assert.ok(!second.append(file, difference), "they would take too much");
});
