// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { SEGMENT_ALIGN } from "../../../../src/base/layout/limits.ts";
import { sha256 } from "../../../../src/base/system/digest.ts";
import { readFileStamp } from "../../../../src/base/system/file-stamp.ts";
import { type PackedZones, packZones } from "../../../../src/reconciler/compile/pack-zones.ts";
import { compileZone } from "../../../../src/reconciler/compile/zone.ts";
import { QUICK_SIZE_MAX } from "../../../../src/reconciler/compile/zone-job.ts";
import { buildZoneHeader } from "../../../../src/serving/table/build/build-directory.ts";
import { shardOctets } from "../../../../src/serving/table/build/build-zone.ts";
import { segmentLength, viewsOf } from "../../../../src/serving/table/reader.ts";
import { readZoneHeader, segmentRefs } from "../../../../src/serving/table/table-image.ts";
import { createFolder } from "../../../support/control.ts";
import { zoneText } from "../../../support/daemon.ts";

const APEX = "example.org.";
const pack = (files: string[]): PackedZones => packZones({ apexes: files.map(() => APEX), files });
const signature = (type: string): string =>
  `@ RRSIG ${type} 13 2 300 20400101000000 20200101000000 1 example.org. AAAA`;

test("P1: a packed zone has the segments and the warnings of the zone compiled alone", (t) => {
  const { write } = createFolder(t);
  const hosts = Array.from({ length: 1500 }, (_, i) => `h${i} A 192.0.2.1`);
  const chain = ["@ NSEC ns1 SOA NS RRSIG NSEC", "ns1 NSEC @ A NSEC", signature("SOA")];
  const files = [
    write("plain", zoneText(1, "www A 192.0.2.1")),
    write("sharded", zoneText(2, ...hosts)),
    write("warned", zoneText(3).replace(/^@ NS.*$/m, "")),
    write("signed", zoneText(4, ...chain)),
    write("open", zoneText(5).trimEnd()),
  ];
  const packed = pack(files);
  assert.deepEqual(packZones({ apexes: files.map(() => APEX), files }, null), packed);
  const { octets, at, stamps, endsLine, more } = packed;
  assert.equal(at[0], SEGMENT_ALIGN);
  assert.deepEqual(stamps, files.map(readFileStamp));
  assert.deepEqual([...endsLine], [1, 1, 1, 1, 0]);
  const views = viewsOf(octets);
  const segment = (ref: number) => octets.subarray(ref, ref + segmentLength(views, ref));
  const counts = files.map((file, i) => {
    const { built, faults } = compileZone({ apex: APEX, file, steered: [], known: null });
    const { shards, denial } = built!;
    const header = readZoneHeader(views, at[i]!);
    const leaves = [
      ...Array.from(header.shardRefs, (_, k) => shardOctets(shards, k)),
      ...denial.segments.map((one) => one.octets),
    ];
    assert.deepEqual(segmentRefs(header).map(segment), leaves);
    const expected = buildZoneHeader({ ...header, ...built!, policies: [] }, sha256);
    assert.deepEqual(segment(at[i]!), expected.octets);
    assert.ok(segmentRefs(header).every((ref) => ref % SEGMENT_ALIGN === 0 && ref < at[i + 1]!));
    assert.deepEqual(more.get(i), faults.length === 0 ? undefined : { faults });
    return [header.shardRefs.length > 1, header.denialRefs.length];
  });
  assert.deepEqual([counts[1], counts[3], more.has(2)], [[true, 0], [false, 1], true]);
});

test("P3: a zone with ALIAS records is returned separately from the pack", (t) => {
  const file = createFolder(t).write("zone", zoneText(1, "@ ALIAS x.example."));
  const { at, more, stamps } = packZones({ apexes: ["a.test."], files: [file] });
  assert.equal(at[0], at[1]);
  assert.equal(more.get(0)?.built?.policies.length, 2);
  assert.notEqual(stamps[0], "");
});

test("P2: zones with an error, with other files or with much to do are not packed", (t) => {
  const { folder, write } = createFolder(t);
  execFileSync("mkfifo", [join(folder, "pipe")]);
  write("empty", "");
  const files = [
    write("error", zoneText(1, "www A 192.0.2")),
    write("includes", zoneText(1, "$INCLUDE empty")),
    write("generates", zoneText(1, "$GENERATE 1-2 h$ A 192.0.2.$")),
    write("large", zoneText(1, `;${"-".repeat(QUICK_SIZE_MAX)}`)),
    join(folder, "pipe"),
    join(folder, "none"),
    folder,
    write("good", zoneText(1)),
  ];
  const { at, more } = pack(files);
  assert.deepEqual(
    files.filter((_, i) => at[i + 1]! > at[i]!),
    files.slice(-1),
  );
  assert.equal(more.size, 0);
});
