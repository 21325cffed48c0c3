// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { relative } from "node:path";
import { test } from "node:test";
import { findReplacedRows } from "../../../../src/reconciler/compile/replaced-rows.ts";
import { rrsetText } from "../../../../src/state/merge/records/zone-file.ts";
import { APEX, createSharedStore, startServer } from "../../../support/zones/record-servers.ts";

test("RRsets are taken or left out, challenges are joined, and the zone stays valid", async (t) => {
  const [own, theirs] = [createSharedStore(t), createSharedStore(t)];
  const lines = ["a A 192.0.2.1", "b A 192.0.2.1", "d A 192.0.2.1"];
  const [single, member] = [
    await startServer(t, own, { lines }),
    await startServer(t, theirs, { lines }),
  ];
  await single.put("a A 192.0.2.2", "b A 192.0.2.2", "both TXT x", "c CNAME a", "same TXT s");
  await member.put("b A 192.0.2.3", "both TXT y", "c TXT t", "same TXT s");
  await single.put("_acme-challenge TXT x", "d A 192.0.2.2");
  await member.put("_acme-challenge TXT y", "d 60 A 192.0.2.1");
  const { owners, lost } = findReplacedRows({
    stateFolder: theirs.folder,
    name: relative(theirs.folder, `${own.folder}/store.db`),
    zone: member.loop.core.zones.get(APEX)!.zone,
    revision: 1,
  });
  assert.deepEqual(
    owners.flat().map((row) => `${rrsetText(row)} ${row.rdatas.length}`),
    ["_acme-challenge.example.org. TXT 2", "a.example.org. A 1", "d.example.org. A 1"],
  );
  assert.deepEqual(lost.map(rrsetText), [
    "b.example.org. A",
    "both.example.org. TXT",
    "c.example.org. CNAME",
  ]);
});
