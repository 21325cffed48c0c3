// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { verifyTable } from "../../../../../src/serving/table/open/open.ts";
import { brokenTable, soundTable } from "../../../../support/table/broken.ts";
import { brokenRows } from "../../../../support/table/broken-rows.ts";
import { digest } from "../../../../support/table/tables.ts";

for (const base of ["plain", "steered"] as const) {
  test(`a sound table has no faults: ${base}`, () => {
    const { views, directory } = soundTable(base);
    assert.deepEqual(verifyTable(views, directory!.ref, { digest, planRowCount: 4 }), []);
  });
}

for (const row of brokenRows.filter((one) => one.opener === "open-zone")) {
  test(`${row.name} is ${row.key}`, () => {
    const { views, root } = brokenTable(row);
    const [first] = verifyTable(views, root, { planRowCount: 4 });
    assert.equal(first?.key, row.key, first?.detail);
  });
}
