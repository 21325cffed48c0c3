// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import * as at from "../../../../../src/base/layout/gen/table.ts";
import { liveExtents } from "../../../../../src/serving/table/live-memory.ts";
import { verifySegment, verifyTable } from "../../../../../src/serving/table/open/open.ts";
import { brokenTable, soundTable } from "../../../../support/table/broken.ts";
import { brokenRows } from "../../../../support/table/broken-rows.ts";
import { applied, builtMap, digest, newImage } from "../../../../support/table/tables.ts";

for (const base of ["plain", "steered"] as const) {
  test(`a sound table has no faults: ${base}`, () => {
    const { views, directory } = soundTable(base);
    assert.deepEqual(verifyTable(views, directory!.ref, { digest, planRowCount: 4 }), []);
  });
}

for (const row of brokenRows.filter((one) => one.opener === "open")) {
  test(`${row.name} is ${row.key}`, () => {
    const { views, root } = brokenTable(row);
    const [first] = verifyTable(views, root, { planRowCount: 4 });
    assert.equal(first?.key, row.key, first?.detail);
  });
}

test("a flipped bit anywhere in a segment is detected by the digests", () => {
  const image = soundTable("plain");
  const root = image.directory!.ref;
  for (const { ref, size } of liveExtents(image)) {
    for (let bit = 0; bit < size * 8; bit += 97) {
      const octet = ref + (bit >> 3);
      image.views.u8[octet]! ^= 1 << (bit & 7);
      assert.notEqual(verifyTable(image.views, root, { digest }).length, 0, `octet ${octet}`);
      image.views.u8[octet]! ^= 1 << (bit & 7);
    }
  }
});

test("well-formed octets that do not match the digest give TABLE_DIGEST", () => {
  const image = soundTable("plain");
  const root = image.directory!.ref;
  // Its own octets are free to be anything, so only the comparison can tell.
  image.views.u8[root + at.SEGMENT_DIGEST]! ^= 1;
  assert.deepEqual(verifyTable(image.views, root), []);
  assert.deepEqual(
    verifyTable(image.views, root, { digest }).map((one) => one.key),
    ["TABLE_DIGEST"],
  );
});

test("a segment that is reached twice is refused, and so is one that overlaps another", () => {
  const image = newImage();
  applied(image, { revision: 1, maps: [builtMap("a"), builtMap("b")] });
  const { u32 } = image.views;
  const root = image.directory!.ref;
  const list = (root + u32[(root + at.SEGMENT_SIZE + at.DIRECTORY_MAPS) >> 2]!) >> 2;
  const [first, second] = u32.subarray(list, list + 2);
  u32[list + 1] = first!;
  assert.equal(verifyTable(image.views, root)[0]?.key, "TABLE_DIRECTORY");
  u32[list + 1] = second!;
  // The first map claims the room of the second too.
  u32[(first! + at.SEGMENT_LENGTH) >> 2] = second! + 16 - first!;
  assert.match(verifyTable(image.views, root)[0]!.detail, /overlap/);
});

test("maps in another order than that of their ids are refused", () => {
  const image = newImage();
  applied(image, { revision: 1, maps: [builtMap("a"), builtMap("b")] });
  const { u32 } = image.views;
  const root = image.directory!.ref;
  const list = (root + u32[(root + at.SEGMENT_SIZE + at.DIRECTORY_MAPS) >> 2]!) >> 2;
  u32.subarray(list, list + 2).reverse();
  assert.match(verifyTable(image.views, root)[0]!.detail, /sorted/);
});

test("each segment can be opened alone, and garbage cannot", () => {
  const image = soundTable("steered");
  for (const { ref } of liveExtents(image)) assert.equal(verifySegment(image.views, ref), null);
  const inside = image.directory!.ref + 16;
  for (const ref of [0, 8, inside, image.views.u8.length, 0x7ffffff0]) {
    assert.equal(verifySegment(image.views, ref)?.key, "TABLE_SEGMENT");
  }
});
