// SPDX-License-Identifier: Apache-2.0
/** The npm packages as they are published carry the notices of third parties. No server is started. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";

const ROOT = join(import.meta.dirname, "../..");
const NOTICES = "THIRD-PARTY-NOTICES.txt";
const notices = readFileSync(join(ROOT, NOTICES), "utf8");
const folder = mkdtempSync(join(tmpdir(), "azimuth-notices-"));
after(() => rmSync(folder, { recursive: true }));

const run = (program: string, ...args: readonly string[]): string =>
  execFileSync(program, args, { cwd: ROOT, encoding: "utf8" });

test("the main package and those of the platforms carry the notices", () => {
  const artifacts = join(folder, "artifacts");
  mkdirSync(artifacts);
  // Packing does not look into an addon, and that of the other platform cannot be built here.
  for (const arch of ["x64", "arm64"]) {
    writeFileSync(join(artifacts, `azimuth.linux-${arch}-gnu.node`), arch);
  }
  const script = "scripts/package-native.ts";
  const printed = run(process.execPath, script, "pack", folder, "--artifacts", artifacts);
  const tarballs = printed.trim().split("\n");
  assert.equal(tarballs.length, 3);
  for (const tarball of tarballs) {
    assert.ok(run("tar", "-xOf", tarball, `package/${NOTICES}`) === notices, tarball);
  }
});
