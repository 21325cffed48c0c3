// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { isUpToDate } from "../../../../src/reconciler/core/zone-key.ts";
import { NO_TRANSFER } from "../../../support/zones/no-transfer.ts";

const settings = { apex: "a.", file: "a", steered: [], transfer: NO_TRANSFER };
const served = { settings, files: [{ file: "a", stamp: "1" }], rows: { resets: 1, version: 7 } };
const withSettings = (more) => ({ settings: { ...settings, ...more } });
const withTransfer = (more) => withSettings({ transfer: { ...NO_TRANSFER, ...more } });

test("work is due after a change of any input of a zone", () => {
  for (const change of [
    withSettings({ file: "b" }),
    withSettings({ strict: true }),
    withSettings({ forward: {} }),
    withSettings({ aliases: { "@": ["EU"] } }),
    withSettings({ steered: [{ owner: "www.a.", types: ["A"], policy: "web" }] }),
    withTransfer({ zonemd: "verify" }),
    withTransfer({ primaries: [{}] }),
    { files: [{ file: "a", stamp: "2" }] },
    { files: [...served.files, { file: "included", stamp: "1" }] },
    { rows: { resets: 1, version: 8 } },
    { rows: { resets: 2, version: 1 } },
  ])
    assert.equal(isUpToDate(served, { ...served, ...change }), false, JSON.stringify(change));
});

test("other settings, and rows that are served already, cause none", () => {
  for (const change of [
    withSettings({ strict: false }),
    withTransfer({ allowTransfer: [{}] }),
    { rows: { resets: 1, version: 6 } },
  ])
    assert.equal(isUpToDate(served, { ...served, ...change }), true, JSON.stringify(change));
});
