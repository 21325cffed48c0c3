// SPDX-License-Identifier: Apache-2.0
/** The property of all edits stands in edit-zone.test.ts; here is what the tree knows of children. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  countChildren,
  updateChildCounts,
} from "../../../../../src/serving/table/edit/edit-tree.ts";
import { apexKey, findZone, readZoneHeader } from "../../../../../src/serving/table/table-image.ts";
import { apexText, applied, builtZone, name, newImage } from "../../../../support/table/tables.ts";

test("children are counted by their parents, empty non-terminals among them", () => {
  const image = newImage();
  const text = `${apexText(1)}a.b A 192.0.2.1\nc.b A 192.0.2.1\n*.d.b A 192.0.2.1\n`;
  applied(image, { revision: 1, put: [builtZone("example.org.", text)] });
  const header = readZoneHeader(image.views, findZone(image, name("example.org."))!.header.ref);
  const counts = countChildren(image.views, header);
  const of = (owner: string): number | undefined => counts.get(apexKey(name(owner)));
  assert.deepEqual([of("b.example.org."), of("d.b.example.org.")], [3, 1]);
  assert.equal(of("a.b.example.org."), undefined);
  updateChildCounts({ counts }, new Map([[apexKey(name("d.b.example.org.")), -1]]));
  assert.equal(of("d.b.example.org."), undefined);
  updateChildCounts({ counts: null }, new Map());
});
