// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Ref } from "../../../../../src/base/common/units.ts";
import { SEGMENT_DIGEST } from "../../../../../src/base/layout/gen/table.ts";
import {
  buildDirectory,
  buildIndexShard,
  buildZoneHeader,
  type PlacedSegment,
} from "../../../../../src/serving/table/build/build-directory.ts";
import { viewsOf } from "../../../../../src/serving/table/reader.ts";
import { nameHashOf } from "../../../../../src/serving/table/table-image.ts";
import { apexText, builtZone, digest, name } from "../../../../support/table/tables.ts";

const zone = builtZone("example.org.", apexText());
const shardDigests = zone.shards.digests;
const header = {
  ...{ ...zone, shardRefs: [160], shardDigests, policies: [4] },
  ...{ denialFlag: 0, denialRefs: [], denialDigests: new Uint8Array(0), nsec3: zone.denial },
};

function placed(ref: number, fill: number): PlacedSegment {
  return { ref: ref as Ref, size: 32, digest: new Uint8Array(16).fill(fill) };
}

test("I1: a zone header's digest depends on the content of the shards, not their location", () => {
  const one = buildZoneHeader(header, digest);
  assert.deepEqual(buildZoneHeader({ ...header, shardRefs: [320] }, digest).digest, one.digest);
  const others = [
    { ...header, shardDigests: new Uint8Array(16) },
    { ...header, policies: [5] },
    { ...header, serial: 2 },
    { ...header, apex: name("example.net.") },
  ];
  for (const other of others) {
    assert.notDeepEqual(buildZoneHeader(other, digest).digest, one.digest);
  }
});

test("I1 and K1: an index shard's digest ignores the locations and the order of its zones", () => {
  const views = viewsOf(new Uint8Array(8192));
  const hashes = Array.from({ length: 50 }, (_, i) => nameHashOf(name(`z${i}.`)));
  const headersAt = (first: number) =>
    hashes.map((_, i) => {
      views.u8[first + 32 * i + SEGMENT_DIGEST] = i;
      return first + 32 * i;
    });
  const headers = headersAt(32);
  const one = buildIndexShard(views, { hashes, headers }, digest)!;
  const moved = { hashes: hashes.toReversed(), headers: headersAt(4096).reverse() };
  assert.deepEqual(buildIndexShard(views, moved, digest)!.digest, one.digest);
  views.u8[headers[7]! + SEGMENT_DIGEST] = 99;
  assert.notDeepEqual(buildIndexShard(views, { hashes, headers }, digest)!.digest, one.digest);
  assert.notEqual(buildIndexShard(views, { hashes: [], headers: [] }, digest), null);
});

test("D2: a directory's digest covers everything but plan rows and revision", () => {
  const input = {
    revision: 7,
    zoneCount: 1,
    apexDepths: [4, 0, 0, 0],
    indexBits: 0,
    indexShards: [placed(16, 1)],
    maps: [placed(32, 2), placed(64, 3)],
    steering: placed(96, 4),
    planRows: [10, 20],
  };
  const one = buildDirectory(input, digest);
  const alike = { ...input, revision: 8 + 2 ** 32, planRows: [0, 5], steering: placed(128, 4) };
  assert.deepEqual(buildDirectory(alike, digest).digest, one.digest);
  const others = [
    { ...input, zoneCount: 2 },
    { ...input, apexDepths: [8, 0, 0, 0] },
    { ...input, maps: [placed(64, 3), placed(32, 2)] },
    { ...input, steering: placed(96, 5) },
    { ...input, steering: null, planRows: [] },
  ];
  for (const other of others) {
    assert.notDeepEqual(buildDirectory(other, digest).digest, one.digest);
  }
});
