// SPDX-License-Identifier: Apache-2.0
/** The unit that `azimuth init` writes where no package has brought one. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { unitText } from "../../../../src/features/setup/systemd.ts";

const ROOT = join(import.meta.dirname, "../../../..");
const skip = spawnSync("systemd-analyze", ["--version"]).status !== 0 && "needs systemd-analyze";

test("systemd accepts the unit, also for a path with a blank", { skip }, (t) => {
  const folder = mkdtempSync("/var/tmp/azimuth 100% ");
  t.after(() => rmSync(folder, { recursive: true }));
  for (const path of ["bin", "deploy/azimuth.service"])
    cpSync(join(ROOT, path), join(folder, path), { recursive: true });
  const script = join(folder, "bin/azimuth.mjs");
  const text = unitText({ node: script, script });
  assert.match(text, /^User=azimuth$/m);
  assert.doesNotMatch(text, /DynamicUser|\/opt\/azimuth/);
  writeFileSync(join(folder, "azimuth.service"), text);
  const { status, stderr } = spawnSync("systemd-analyze", ["verify", "./azimuth.service"], {
    cwd: folder,
  });
  assert.deepEqual([status, String(stderr)], [0, ""]);
  assert.throws(() => unitText({ node: "/home/ann/node", script }), /cannot read \/home\/ann/);
});
