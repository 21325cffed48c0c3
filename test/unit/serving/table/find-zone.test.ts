// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { nameToText } from "../../../../src/dns/protocol/names.ts";
import { createMemory } from "../../../../src/runtime/dataplane/memory.ts";
import { createPublisher, publish } from "../../../../src/runtime/dataplane/publisher.ts";
import { findZoneHeader, listChangedZones } from "../../../../src/serving/table/find-zone.ts";
import { currentRoot } from "../../../../src/serving/table/publish.ts";
import { findZone } from "../../../../src/serving/table/table-image.ts";
import { apexText, builtZone, name } from "../../../support/table/tables.ts";

test("every zone of every root is found where the image has it, and no other", () => {
  const memory = createMemory(64);
  const publisher = createPublisher(memory);
  assert.equal(findZoneHeader(memory.table, 0, name("example.org.")), 0);
  const apexes = Array.from({ length: 700 }, (_, i) => `z${i}.example.`);
  const put = apexes.map((apex) => builtZone(apex, apexText()));
  assert.ok("epoch" in publish(publisher, { revision: 1, put }));
  const root = currentRoot(memory.control);
  const refs = apexes.map((apex) => findZone(publisher.image, name(apex))!.header.ref);
  const found = (of: number): number[] =>
    apexes.map((apex) => findZoneHeader(memory.table, of, name(apex)));
  assert.deepEqual(found(root), refs);
  assert.equal(findZoneHeader(memory.table, root, name("z700.example.")), 0);
  assert.equal(findZoneHeader(memory.table, root, name("example.")), 0);
  // The old root goes on to show what it showed.
  assert.ok(
    "epoch" in publish(publisher, { revision: 2, put: [builtZone(apexes[3]!, apexText(2))] }),
  );
  assert.deepEqual(found(root), refs);
  const now = found(currentRoot(memory.control));
  assert.deepEqual(
    now.flatMap((ref, i) => (ref === refs[i] ? [] : [i])),
    [3],
  );
});

test("the zones that differ between two roots are found, also while the index grows", () => {
  const memory = createMemory(64);
  const publisher = createPublisher(memory);
  const changed = (apexes: readonly string[], serial: number, remove: readonly string[] = []) => {
    const before = currentRoot(memory.control);
    const put = apexes.map((apex) => builtZone(apex, apexText(serial)));
    assert.ok("epoch" in publish(publisher, { revision: serial, put, remove: remove.map(name) }));
    const found = listChangedZones(memory.table, before, currentRoot(memory.control));
    assert.deepEqual(found.map((apex) => nameToText(apex)).sort(), apexes.toSorted());
  };
  const apexes = Array.from({ length: 700 }, (_, i) => `z${i}.example.`);
  changed(apexes.slice(0, 10), 1);
  changed(apexes.slice(9), 2);
  assert.ok(publisher.image.index.length > 1);
  changed(["z3.example.", "new.example."], 3, ["z4.example."]);
});
