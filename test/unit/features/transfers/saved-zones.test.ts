// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { checkReceived } from "../../../../src/features/transfers/received.ts";
import { APPENDABLE_SIZE_MIN, SavedZones } from "../../../../src/features/transfers/saved-zones.ts";
import {
  createZoneVersion,
  PIECE_SIZE,
  readSavedPiece,
  readSavedStamp,
  readSavedVersion,
} from "../../../../src/state/store/saved-zones.ts";
import { closeSavedZones } from "../../../../src/state/store/saved-zones-file.ts";
import { createFolder } from "../../../support/control.ts";
import { savedPath } from "../../../support/zones/saved-zones.ts";
import { wantedZone } from "../../../support/zones/transfer-thread.ts";

const times = { refreshSecs: 2, retrySecs: 2, expireSecs: 15 };
const timers = (serial: number, at = 100) => ({
  serial,
  times,
  confirmedAt: at,
  expiresAt: at + 9,
});
const versionOf = (size: number) => createZoneVersion(new Uint8Array(size).map((_, i) => i % 251));

function create(t: TestContext, { folder, write } = createFolder(t)) {
  const events: string[] = [];
  const kept = new SavedZones({
    log: { warn: () => events.push("warning"), info() {} } as never,
    report: ({ kind, apex, apexes }) => events.push(`${kind} ${apex ?? apexes}`),
    expectsMore: () => true,
    onLost: (apex) => events.push(`lost ${apex}`),
  });
  t.after(() => kept.close());
  const [a, b] = ["a.", "b."].map((apex) => ({ apex, file: savedPath(folder, apex) }));
  return { folder, write, events, kept, a: a!, b: b! };
}

test("K2: zones that arrive together are saved and reported together", async (t) => {
  const { events, kept, a, b } = create(t);
  const version = versionOf(2 * PIECE_SIZE + 1);
  kept.save(a, timers(1), version);
  kept.save(b, timers(2), versionOf(10));
  kept.save(b, timers(2, 200));
  assert.deepEqual([events, kept.read(a.file)], [[], null]);

  kept.flush();
  assert.deepEqual([events, kept.read(b.file)], [["zones-saved a.,b."], timers(2, 200)]);
  assert.deepEqual(readSavedVersion(a.file), version);
  kept.forget([a.file]);
  assert.deepEqual([kept.read(a.file), readSavedPiece(a.file, version.id, 0)], [null, null]);
});

test("K1, K2: failed writes give one warning, are reported with their records, and are retried", (t) => {
  const { write, events, kept, a } = create(t);
  // A file in the place of the folder refuses root, too.
  const obstacle = write("zones", "");
  const version = versionOf(20);
  kept.save(a, timers(1), versionOf(10));
  kept.flush();
  kept.save(a, timers(2), version);
  kept.save(a, timers(2, 300));
  kept.retry();
  assert.deepEqual(events.splice(0), ["warning", "zone-unsaved a.", "zone-unsaved a."]);

  rmSync(obstacle);
  kept.close();
  assert.deepEqual([kept.read(a.file), readSavedVersion(a.file)], [timers(2, 300), version]);
  assert.deepEqual([kept.isUnsaved("a."), events], [false, ["zones-saved a."]]);
});

test("K3, own-version: differences are appended only to an unchanged zone, up to half its size", (t) => {
  const { kept: first, a, ...folder } = create(t);
  const difference = new Uint8Array(12_000);
  first.save(a, timers(1), versionOf(APPENDABLE_SIZE_MIN));
  first.flush();
  assert.equal(first.append(a.file, 2, difference), readSavedStamp(a.file));

  const second = create(t, folder).kept;
  assert.deepEqual(second.read(a.file), timers(2));
  assert.ok(second.append(a.file, 3, difference));
  assert.ok(!first.append(a.file, 3, difference), "another server has written");
  assert.ok(!second.append(a.file, 4, difference), "they would take too much");
  assert.equal(readSavedVersion(a.file)!.wire.length, APPENDABLE_SIZE_MIN + 24_000);
});

test("whole-version: pieces that are written ahead count only when their version is saved", async (t) => {
  const { kept, a } = create(t);
  const [old, refused, next] = [10, 2 * PIECE_SIZE, 17 * PIECE_SIZE].map(versionOf);
  await kept.writeAhead(a.file, refused!, async () => false);
  assert.equal(readSavedPiece(a.file, refused!.id, 0), null);

  await kept.writeAhead(a.file, refused!, async () => true);
  kept.forget([a.file]);
  assert.equal(readSavedPiece(a.file, refused!.id, 0), null);

  // The other version removes the first pieces.
  const ahead = kept.writeAhead(a.file, next!, async () => true);
  kept.save(a, timers(1), old);
  kept.flush();
  await ahead;
  assert.deepEqual(readSavedVersion(a.file), old);
  kept.save(a, timers(2), next);
  kept.flush();
  assert.deepEqual(readSavedVersion(a.file), next);
});

test("pieces of an aborted transfer or of a killed server are removed, and the version stays", async (t) => {
  const { folder, kept, a, b } = create(t);
  const [old, aborted, left, next] = [2, 2, 2, 2].map((count) => versionOf(count * PIECE_SIZE));
  const has = ({ file }, version) => readSavedPiece(file, version.id, 0) !== null;
  kept.save(a, timers(1), old);
  kept.flush();

  const abort = new AbortController();
  const context = { check: async () => [], memory: { table: { u8: [] } } };
  const checked = checkReceived(
    context,
    { zone: wantedZone("a.", a), kept },
    aborted,
    abort.signal,
  );
  abort.abort();
  await assert.rejects(checked);
  assert.ok(!has(a, aborted));

  for (const zone of [a, b]) await kept.writeAhead(zone.file, left!, async () => true);
  await kept.writeAhead(a.file, next!, async () => true);
  assert.deepEqual([has(a, left), has(a, next), has(b, left)], [false, true, true]);
  kept.purge(join(folder, "zones"), () => true);
  assert.deepEqual([has(a, next), has(b, left)], [false, false]);
  assert.deepEqual(readSavedVersion(a.file), old);
});

test("a damaged file is set aside, and its zones are reported as lost", async (t) => {
  const { folder, write, events, kept, a, b } = create(t);
  kept.save(a, timers(1), versionOf(10));
  kept.flush();
  closeSavedZones();
  write("zones/secondary.db", "damage".repeat(2000));
  assert.equal(kept.read(b.file), null);

  kept.save(a, timers(1, 200));
  kept.save(b, timers(2), versionOf(10));
  kept.flush();
  await nextTurn();
  assert.deepEqual(events.slice(1), ["warning", "zones-saved b.", "lost a."]);
  assert.ok(existsSync(join(folder, "zones/secondary.db.damaged")));
});

test("a file that is deleted while it is in use is made anew", (t) => {
  const { folder, kept, a, b } = create(t);
  kept.save(a, timers(1), versionOf(10));
  kept.flush();
  rmSync(join(folder, "zones"), { recursive: true });

  kept.save(b, timers(2), versionOf(10));
  kept.flush();
  closeSavedZones();
  assert.deepEqual(kept.read(b.file), timers(2));
});

test("a copy is purged when it is unused, and expired for 90 days", (t) => {
  const { folder, kept, a, b } = create(t);
  const daysAgo = (days: number) => timers(1, Date.now() - days * 86_400_000);
  const recent = { apex: "c.", file: savedPath(folder, "c.") };
  const old = versionOf(10);
  kept.save(a, daysAgo(91), old);
  kept.save(b, daysAgo(91), versionOf(10));
  kept.save(recent, daysAgo(89), versionOf(10));
  kept.flush();

  kept.purge(join(folder, "zones"), (file) => file === b.file);
  assert.deepEqual(
    [a, b, recent].map(({ file }) => kept.read(file) !== null),
    [false, true, true],
  );
  assert.equal(readSavedPiece(a.file, old.id, 0), null);
});
