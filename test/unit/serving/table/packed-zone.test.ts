// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { packZones } from "../../../../src/reconciler/compile/pack-zones.ts";
import { arenaUse, reclaimExtents } from "../../../../src/serving/table/arena.ts";
import { liveExtents } from "../../../../src/serving/table/live-memory.ts";
import { verifyTable } from "../../../../src/serving/table/open/open.ts";
import { PackedZone, shardDigestsOf } from "../../../../src/serving/table/packed-zone.ts";
import { applyChange, retireAll } from "../../../../src/serving/table/patch.ts";
import { OFFLINE } from "../../../../src/serving/table/publish.ts";
import { viewsOf } from "../../../../src/serving/table/reader.ts";
import { createFolder } from "../../../support/control.ts";
import {
  apexText,
  applied,
  builtZone,
  digest,
  name,
  newImage,
} from "../../../support/table/tables.ts";

/** Three versions of three zones, each in both forms. The last version has several shards. */
function versions(t) {
  const { write } = createFolder(t);
  const hosts = Array.from({ length: 600 }, (_, i) => `h${i} 60 A 192.0.2.1\n`).join("");
  const texts = [apexText(1), apexText(2), apexText(3) + hosts];
  const files = texts.map((text, i) => write(`${i}.zone`, text));
  return ["a.test.", "b.test.", "c.d.example."].flatMap((apex) => {
    const { octets, at } = packZones({ apexes: files.map(() => apex), files });
    return texts.map((text, i) => {
      const packed = new PackedZone(viewsOf(octets), at[i]!, at[i + 1]!);
      return { apex, packed, built: builtZone(apex, text) };
    });
  });
}

test("a packed zone has the same metadata as the built one", (t) => {
  for (const { packed, built } of versions(t)) {
    assert.deepEqual(
      [packed.serial, packed.ownerCount, packed.policies, shardDigestsOf(packed)],
      [built.serial, built.ownerCount, built.policies, shardDigestsOf(built)],
    );
  }
});

test("C2, C3: any changes give the same table with packed zones as with built ones, and leak no space", (t) => {
  const all = versions(t);
  const zones = fc.uniqueArray(fc.tuple(fc.constantFrom(...all), fc.boolean()), {
    selector: ([{ apex }]) => apex,
  });
  const changes = fc.array(fc.tuple(zones, fc.subarray(["a.test.", "b.test."])), { maxLength: 6 });
  const property = fc.property(changes, (list) => {
    const [image, plain] = [newImage(1 << 19), newImage(1 << 19)];
    for (const [revision, [put, apexes]] of list.entries()) {
      const change = { revision, remove: apexes.map(name) };
      const mixed = put.map(([one, isPacked]) => (isPacked ? one.packed : one.built));
      const patch = applied(image, { ...change, put: mixed });
      const expected = applied(plain, { ...change, put: put.map(([one]) => one.built) });
      for (const [one, { retired }] of [
        [image, patch],
        [plain, expected],
      ]) {
        retireAll(one, retired, revision);
        reclaimExtents(one.arena, OFFLINE);
      }
      assert.deepEqual(patch.digest, expected.digest);
      assert.deepEqual(verifyTable(image.views, patch.root, { digest }), []);
      const { total, free } = arenaUse(image.arena);
      const sizes = [...liveExtents(image)].map(({ size }) => Math.ceil(size / 16) * 16);
      assert.equal(
        total - free,
        sizes.reduce((sum, size) => sum + size),
      );
    }
  });
  fc.assert(property, { seed: 1, numRuns: 25 });
});

test("C1: packed zones that do not fit leave the table as it was", (t) => {
  const image = newImage(8192);
  const before = arenaUse(image.arena);
  const put = versions(t)
    .slice(2, 4)
    .reverse()
    .map(({ packed }) => packed);
  assert.equal(applyChange(image, { revision: 1, put, digest }).faults[0]?.key, "TABLE_FULL");
  assert.deepEqual([arenaUse(image.arena), image.zoneCount], [before, 0]);
});
