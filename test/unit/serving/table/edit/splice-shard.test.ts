// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { nameHash } from "../../../../../src/base/common/hash.ts";
import { shardOctets } from "../../../../../src/serving/table/build/build-zone.ts";
import { spliceShard } from "../../../../../src/serving/table/edit/splice-shard.ts";
import { viewsOf } from "../../../../../src/serving/table/reader.ts";
import { apexText, builtZone, digest, name } from "../../../../support/table/tables.ts";

const APEX = "example.org.";

function shardOf(lines: readonly string[]): Uint8Array {
  return shardOctets(builtZone(APEX, `${apexText()}${lines.join("\n")}\n`).shards, 0).slice();
}

/** The shard of `added` has the apex too. */
function spliced(before: readonly string[], dropped: readonly string[], added: readonly string[]) {
  // Ref 0 stands for none.
  const views = viewsOf(Uint8Array.from([...new Uint8Array(64), ...shardOf(before)]));
  const names = [APEX, ...dropped.map((label) => `${label}.${APEX}`)].map((one) => name(one));
  const input = { views, ref: 64, apex: name(APEX), dropped: names, digest };
  return spliceShard({ ...input, added: shardOf(added) })?.octets ?? null;
}

test("P1: adding, removing and resizing nodes gives the same shard as a fresh build", () => {
  const kept = Array.from({ length: 40 }, (_, i) => `h${i} MX ${i} h${i + 1}`);
  const added = ["new A 192.0.2.1", "grown TXT longer than before", "grown AAAA 2001:db8::1"];
  assert.deepEqual(
    spliced([...kept, "gone A 192.0.2.2", "grown TXT x"], ["new", "gone", "grown"], added),
    shardOf([...kept, ...added]),
  );
});

test("a new name with the hash of another one is left to the builder, which orders them", () => {
  const labels = ["fy947hk", "f6zwu7o"];
  const [a, b] = labels.map((label) => name(`${label}.${APEX}`));
  assert.equal(nameHash(a, 0, a.length), nameHash(b, 0, b.length));
  const lines = labels.map((label) => `${label} A 192.0.2.1`);
  assert.equal(spliced([lines[0]], [labels[1]], [lines[1]]), null);
  assert.deepEqual(spliced(lines, [], []), shardOf(lines));
});
