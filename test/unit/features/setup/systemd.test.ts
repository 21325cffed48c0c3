// SPDX-License-Identifier: Apache-2.0
/** The units that `azimuth init` writes where no package has brought them. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { basename, join, relative } from "node:path";
import { test } from "node:test";
import { addDropIn, planUnits } from "../../../../src/features/setup/systemd.ts";

const ROOT = join(import.meta.dirname, "../../../..");
const skip = spawnSync("systemd-analyze", ["--version"]).status !== 0 && "needs systemd-analyze";

test("systemd accepts the units, also for a path with a space", { skip }, (t) => {
  const folder = mkdtempSync("/var/tmp/azimuth 100% ");
  t.after(() => rmSync(folder, { recursive: true }));
  for (const path of ["bin", "deploy"])
    cpSync(join(ROOT, path), join(folder, path), { recursive: true });
  const script = join(folder, "bin/azimuth.mjs");

  const units = planUnits({ node: script, script }).filter(({ path }) => path.endsWith(".service"));
  const files = units.map(({ path, text }) => {
    assert.match(text, path.includes("agent") ? /^DynamicUser=yes$/m : /^Group=azimuth$/m);
    // A group that does not exist would keep a unit from starting.
    assert.doesNotMatch(text, /SupplementaryGroups|\/opt\/azimuth/);
    writeFileSync(join(folder, basename(path)), text);
    return `./${basename(path)}`;
  });

  const { status, stderr } = spawnSync("systemd-analyze", ["verify", ...files], {
    cwd: folder,
  });
  assert.deepEqual([status, String(stderr)], [0, ""]);
  assert.throws(() => planUnits({ node: "/home/ann/node", script }), /cannot read \/home\/ann/);
});

test("a drop-in that the operator has linked is not new, so a failed start leaves it", (t) => {
  const folder = mkdtempSync("/var/tmp/azimuth-");
  t.after(() => rmSync(folder, { recursive: true }));
  const link = join(folder, "xdp.conf");
  symlinkSync("/dev/null", link);

  assert.equal(addDropIn({ path: relative("/etc/systemd", link), text: "", mode: 0o644 }), false);
});
