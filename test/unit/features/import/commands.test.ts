// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { run } from "../../app/cli/fake.ts";

test("import prints the configuration separately from the notes on what it left out", async () => {
  const usual = await run("import bind named.conf");
  const note =
    "To check: clients or other servers may notice\n/etc/here/named.conf:3: view is not mapped\n\n";
  const advice =
    "azimuth: the import is not exact: resolve its differences, or add --accept-differences\n";
  assert.deepEqual(usual, { code: 1, out: "zones: {}\n", err: note + advice });
  assert.deepEqual(await run("import bind named.conf --strict"), usual);
  const accepted = await run("import bind named.conf --accept-differences");
  assert.deepEqual(accepted, { ...usual, code: 0, err: note });
  assert.equal((await run("import bind named.conf --accept-differences --strict")).code, 2);
  const broken = { importConfig: async () => ({ yaml: null, notes: [] }) };
  assert.deepEqual(await run("import nsd nsd.conf", broken), { code: 1, out: "", err: "" });
  const clean = { importConfig: async () => ({ yaml: "zones: {}\n", notes: [] }) };
  assert.equal((await run("import nsd nsd.conf --strict", clean)).code, 0);
  const written = {
    importConfig: async () => ({ yaml: "", notes: [], written: ["/z/a", "/z/b"] }),
  };
  const told = "azimuth: wrote 2 zone files to /z\n";
  assert.equal((await run("import gdnsd config --zones /z --strict", written)).err, told);
});
