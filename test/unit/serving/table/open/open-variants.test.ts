// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { verifyTable } from "../../../../../src/serving/table/open/open.ts";
import { viewsOf } from "../../../../../src/serving/table/reader.ts";
import { sitesOf, soundTable } from "../../../../support/table/broken.ts";
import { variantRows } from "../../../../support/table/broken-variants.ts";

const image = soundTable("variants");
const root = image.directory!.ref;

test("the sound table opens", () => {
  assert.deepEqual(verifyTable(image.views, root, { planRowCount: 4 }), []);
});

for (const row of variantRows) {
  test(`${row.name} is ${row.key}: ${row.reason}`, () => {
    const views = viewsOf(image.views.u8.slice());
    row.break(sitesOf(views, root));
    const [first] = verifyTable(views, root, { planRowCount: 4 });
    assert.deepEqual([first?.key, first?.detail.replace(/ \(.*/, "")], [row.key, row.reason]);
  });
}
