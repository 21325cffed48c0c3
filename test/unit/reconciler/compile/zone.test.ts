// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { statSync, utimesSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { readFileStamp } from "../../../../src/base/system/file-stamp.ts";
import { HELPER_SIZE_MIN } from "../../../../src/reconciler/compile/pool.ts";
import { createWorkLinks, type WorkLink } from "../../../../src/reconciler/compile/shared-work.ts";
import { compileZone } from "../../../../src/reconciler/compile/zone.ts";
import type { ZoneJob } from "../../../../src/reconciler/compile/zone-job.ts";
import { createFolder } from "../../../support/control.ts";
import { zoneText } from "../../../support/daemon.ts";

const job = (file: string): ZoneJob => ({ apex: "example.org.", file, steered: [], known: null });

test("a zone with includes gives its segments and the list of its files", (t) => {
  const { folder, write } = createFolder(t);
  write("parts/b.inc", "b A 192.0.2.2\n");
  const file = write("example.org.zone", zoneText(5, "a A 192.0.2.1", "$INCLUDE parts/b.inc"));
  const result = compileZone(job(file));
  assert.deepEqual(result.faults, []);
  assert.equal(result.built!.serial, 5);
  assert.equal(result.recordCount, 5);
  assert.deepEqual(
    result.files.map((one) => one.file),
    [file, join(folder, "parts/b.inc")],
  );
  assert.ok(result.files.every((one) => one.stamp === readFileStamp(one.file) && one.stamp !== ""));
});

test("a zone too large for the table is refused before it is read, naming the files to fix", (t) => {
  const { folder, write } = createFolder(t);
  const big = write(
    "big",
    Array.from({ length: 30_000 }, (_, i) => `h${i} A 192.0.2.1\n`).join(""),
  );
  const included = Array.from({ length: 10 }, (_, i) => `$INCLUDE big s${i}.example.org.`);
  const generated = Array.from({ length: 10 }, (_, i) => `$GENERATE 0-65535 a$.s${i} A 192.0.2.1`);
  for (const [lines, detail, files] of [
    [included, /the file and its includes/, [join(folder, "large.zone"), big]],
    [generated, /655360 records/, [join(folder, "large.zone")]],
  ] as const) {
    const file = write("large.zone", zoneText(1, ...lines));
    const result = compileZone({ ...job(file), tableOctets: 1024 * 1024 });
    const [only, ...more] = result.faults;
    assert.deepEqual([only!.key, more.length, result.recordCount], ["ZONE_TOO_LARGE", 0, 0]);
    assert.match(only!.detail, detail);
    assert.deepEqual(
      result.files.map((one) => one.file),
      files,
    );
  }
});

test("two compilations give equal digests; known shards are left out", (t) => {
  const { folder } = createFolder(t);
  const file = join(folder, "example.org.zone");
  const one = compileZone(job(file)).built!;
  const two = compileZone(job(file)).built!;
  assert.deepEqual(one.shards.digests, two.shards.digests);
  const known = Uint8Array.from(one.shards.digests);
  const third = compileZone({ ...job(file), known }).built!;
  assert.ok(third.shards.at.at(-1)! < one.shards.at.at(-1)!);
});

test("a zone without NS is built with a warning, and refused if it is strict", (t) => {
  const { write } = createFolder(t);
  const file = write("x.zone", zoneText(1).replace(/^@ NS.*$/m, ""));
  const keys = (strict: boolean): readonly unknown[] => {
    const { built, faults } = compileZone({ ...job(file), strict });
    return [built !== null, ...faults.map((one) => one.key)];
  };
  assert.deepEqual(keys(false), [true, "ZONE_NO_NS"]);
  assert.deepEqual(keys(true), [false, "ZONE_NO_NS", "ZONE_STRICT"]);
});

test("an invalid zone gives faults with positions, and no segments", (t) => {
  const { write } = createFolder(t);
  const broken = compileZone(job(write("x.zone", zoneText(1, "a A 192.0.2.300"))));
  assert.equal(broken.built, null);
  assert.equal(broken.faults[0]!.place.line, 5);
  const gone = compileZone(job("/nowhere/x.zone"));
  assert.equal(gone.built, null);
  assert.equal(gone.faults[0]!.key, "FILE_UNREADABLE");
  const folder = compileZone(job(write("d/x", "").replace(/x$/, "")));
  assert.equal(folder.faults[0]!.key, "FILE_UNREADABLE");
  assert.equal(folder.faults[0]!.detail, "a folder, not a file");
  // Neither as a zone nor as an include is a device read to its end, or a pipe waited for.
  assert.equal(compileZone(job("/dev/zero")).faults[0]!.detail, "a pipe or device, not a file");
  const includes = compileZone(job(write("y.zone", zoneText(1, "$INCLUDE /dev/zero"))));
  assert.equal(includes.faults[0]!.key, "FILE_UNREADABLE");
});

test("UTF-16 is read, also in an include, and another encoding gives one error", (t) => {
  const { write } = createFolder(t);
  write("b.inc", Buffer.from("\ufeffb A 192.0.2.2\r\n", "utf16le"));
  const text = zoneText(5, "a A 192.0.2.1", "$INCLUDE b.inc");
  const result = compileZone(job(write("w.zone", Buffer.from(`\ufeff${text}`, "utf16le"))));
  assert.deepEqual([result.faults, result.recordCount], [[], 5]);
  const raw = write("r.zone", Uint8Array.of(0, 0, 0, 2, 0, 0, 0, 1, 9, 9, 9, 9));
  const { faults, built } = compileZone(job(raw));
  assert.deepEqual([faults.map((one) => one.key), built], [["ZONE_FORMAT"], null]);
});

test("the fault for a missing include states what its path is relative to", (t) => {
  const { folder, write } = createFolder(t);
  const { faults } = compileZone(job(write("d/x.zone", zoneText(1, "$INCLUDE d/b.inc"))));
  assert.equal(
    faults[0]!.detail,
    `no such file or folder; d/b.inc is relative to ${join(folder, "d")}`,
  );
});

test("a strict zone with a warning is refused, and the refusal is reported with the warning", (t) => {
  const { write } = createFolder(t);
  const mixed = write("m.zone", zoneText(1, "a 60 A 192.0.2.1", "a 300 A 192.0.2.2"));
  const lenient = compileZone(job(mixed));
  assert.deepEqual(
    lenient.faults.map((one) => one.key),
    ["ZONE_TTL_MIXED"],
  );
  assert.notEqual(lenient.built, null);
  const strict = compileZone({ ...job(mixed), strict: true });
  assert.equal(strict.built, null);
  assert.deepEqual(
    strict.faults.map((one) => one.key),
    ["ZONE_TTL_MIXED", "ZONE_STRICT"],
  );
  const clean = write("c.zone", zoneText(1, "a A 192.0.2.1"));
  assert.notEqual(compileZone({ ...job(clean), strict: true }).built, null);
});

test("a stamp changes with the file and is empty without one", (t) => {
  const { write } = createFolder(t);
  const file = write("f", "1");
  const before = readFileStamp(file);
  utimesSync(file, 1, 1);
  assert.notEqual(readFileStamp(file), before);
  assert.equal(readFileStamp(`${file}.not`), "");
});

/** As compileZone does it for a zone that is large, though nobody comes to help. */
function withSeat<T>(use: (link: WorkLink) => T): T {
  const { leader, helper } = createWorkLinks();
  try {
    return use(leader);
  } finally {
    leader.port.close();
    helper.port.close();
  }
}

/** Large in octets, with many records or with long comments, which cost less. */
function largeText(records = 14_000, ...more: string[]): string {
  const comment = records > 50_000 ? "" : ` ; ${"x".repeat(120)}`;
  const hosts = Array.from(
    { length: records },
    (_, i) => `host-number-${i}.sub${i % 9} A 192.0.2.${i % 250}${comment}`,
  );
  return zoneText(1, ...hosts, ...more);
}

test("a large zone compiled in parts equals the zone compiled in one pass", (t) => {
  const { write } = createFolder(t);
  const file = write("large.zone", largeText(70_000, "w CNAME host-number-1.sub1"));
  assert.ok(statSync(file).size > HELPER_SIZE_MIN);
  const place = { file, line: 1, column: 1 };
  const steered = [{ owner: "s.example.org.", types: ["A" as const], policy: "p", place }];
  const one = compileZone({ ...job(file), steered });
  const two = withSeat((link) => compileZone({ ...job(file), steered }, link));
  assert.ok(one.built !== null && two.built !== null);
  assert.ok(two.built.shards.parts.length > 1);
  assert.deepEqual(two.built.shards.digests, one.built.shards.digests);
  assert.deepEqual({ ...two.built, shards: null }, { ...one.built, shards: null });
  assert.deepEqual(two.faults, one.faults);
  assert.equal(two.source?.text.octets.length, one.source?.text.octets.length);
  const [base, other] = [null, 1].map((alone) => {
    const asked = { ...job(file), updatable: true };
    return alone === null ? compileZone(asked) : withSeat((link) => compileZone(asked, link));
  });
  assert.match(base!.basis!.file!, /^\S{16,}$/);
  assert.deepEqual(other!.basis, base!.basis);
  assert.equal(one.basis, undefined, "nobody asked");
  // Known shards are left out of both.
  const known = Uint8Array.from(one.built.shards.digests);
  const again = withSeat((link) => compileZone({ ...job(file), steered, known }, link));
  assert.equal(again.built!.shards.at.at(-1), 0);
});

test("an error in the middle of a large zone is reported as in a small one", (t) => {
  const { write } = createFolder(t);
  for (const wrong of [
    "x A 192.0.2.300",
    "x TXT (\n a",
    'x TXT "open',
    "host-number-5.sub5 CNAME x",
    "x",
  ]) {
    const lines = largeText().split("\n");
    const file = write("large.zone", lines.toSpliced(lines.length >> 1, 0, wrong).join("\n"));
    const one = compileZone(job(file));
    const two = withSeat((link) => compileZone(job(file), link));
    assert.ok(one.built === null && one.faults.length > 0, wrong);
    assert.deepEqual(two, one, wrong);
  }
});
