// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { removeFormerCopies } from "../../../../src/reconciler/desired/former-copies.ts";
import type { Zone } from "../../../../src/steering/resource/types.ts";
import { NO_TRANSFER } from "../../../support/zones/no-transfer.ts";
import {
  findSavedZone,
  savedPath,
  saveZone,
  versionOfText,
} from "../../../support/zones/saved-zones.ts";

test("only the copy of a zone that was served from another file is removed", (t) => {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-unit-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const copy = savedPath(folder, "a.");
  const row = (file: string, ...primaries: string[]): Zone => {
    return { apex: "a.", file, steered: [], transfer: { ...NO_TRANSFER, primaries } };
  };
  const isKeptAfter = (before: Zone, after: Zone, isLoaded = true): boolean => {
    saveZone(copy, versionOfText("a 60 TXT a"));
    removeFormerCopies({ zones: [before] }, { zones: [after] }, () => isLoaded);
    return findSavedZone(copy) !== null;
  };
  const secondary = row(copy, "p");
  assert.equal(isKeptAfter(row("own"), secondary), false);
  assert.equal(isKeptAfter(row("own"), secondary, false), true, "its file was never good");
  assert.equal(isKeptAfter(row(copy, "q"), secondary), true, "other primaries");
  assert.equal(isKeptAfter(secondary, row("own")), true, "it gets a file");
  assert.equal(isKeptAfter({ ...row("own"), apex: "b." }, secondary), true, "a new zone");
});
