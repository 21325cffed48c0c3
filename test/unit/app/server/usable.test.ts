// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { refuseSystem } from "../../../../src/app/server/usable.ts";

test("systems without shared ports are refused in one sentence", () => {
  assert.throws(() => refuseSystem("darwin"), /does not run on macOS/);
  assert.throws(() => refuseSystem("win32"), /does not run on Windows/);
  assert.throws(() => refuseSystem("linux", false), /little-endian/);
  for (const platform of ["linux", "freebsd"] as const) refuseSystem(platform);
});
