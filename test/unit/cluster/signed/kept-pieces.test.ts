// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createKeptPieces } from "../../../../src/cluster/signed/kept-pieces.ts";
import { createMemory } from "../../../../src/runtime/dataplane/memory.ts";
import {
  createPublisher,
  publish,
  reclaimAll,
  tableUse,
} from "../../../../src/runtime/dataplane/publisher.ts";
import { shardOctets } from "../../../../src/serving/table/build/build-zone.ts";
import { pieceKey } from "../../../../src/serving/table/zone-pieces.ts";
import { apexText, builtZone } from "../../../support/table/tables.ts";

const APEX = "example.org.";
const facts = {
  step: 1,
  spec: "",
  windows: [],
  serialOffset: 0,
  versions: {},
  largestTtl: 0,
  variants: 0,
};

test("an offer in use stays available after the table replaces it, without pinning the table", () => {
  const publisher = createPublisher(createMemory(1));
  let ms = 0;
  const kept = createKeptPieces(publisher, () => ms);
  const versions = Array.from({ length: 30 }, (_, i) => builtZone(APEX, apexText(i + 1)));
  const find = (i: number) => kept.find(APEX, i + 1, pieceKey(versions[i]!.shards.digests));
  const uses = versions.map((source, i) => {
    publish(publisher, { revision: i, put: [{ ...source, signing: { source, facts } }] });
    kept.offer(APEX, i + 1);
    ms += 1000;
    kept.tick();
    reclaimAll(publisher);
    assert.deepEqual(find(0), shardOctets(versions[0]!.shards, 0));
    return tableUse(publisher);
  });
  assert.deepEqual(uses.at(-1), uses.at(-3));
  assert.deepEqual([find(1), find(28)], [null, shardOctets(versions[28]!.shards, 0)]);
  ms += 31_000;
  kept.tick();
  assert.equal(publisher.holds.size, 0);
  assert.equal(find(0), null);
});
