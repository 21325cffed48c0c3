// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { removeFormerCopies } from "../../../../src/reconciler/desired/former-copies.ts";
import type { Zone } from "../../../../src/steering/resource/types.ts";
import { NO_TRANSFER } from "../../../support/zones/no-transfer.ts";

test("only the copy of a zone that was served from another file is removed", (t) => {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-unit-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const copy = join(folder, "a.zone");
  const row = (file: string, ...primaries: string[]): Zone => {
    return { apex: "a.", file, steered: [], transfer: { ...NO_TRANSFER, primaries } };
  };
  const filesAfter = (before: Zone, after: Zone, isLoaded = true): number => {
    for (const name of ["a.zone", "a.json"]) writeFileSync(join(folder, name), "");
    removeFormerCopies({ zones: [before] }, { zones: [after] }, () => isLoaded);
    return readdirSync(folder).length;
  };
  const secondary = row(copy, "p");
  assert.equal(filesAfter(row("own"), secondary), 0);
  assert.equal(filesAfter(row("own"), secondary, false), 2, "its file was never good");
  assert.equal(filesAfter(row(copy), secondary), 2, "the copy was its file");
  assert.equal(filesAfter(row(copy, "q"), secondary), 2, "other primaries");
  assert.equal(filesAfter(secondary, row("own")), 2, "it gets a file");
  assert.equal(filesAfter({ ...row("own"), apex: "b." }, secondary), 2, "a new zone");
});
