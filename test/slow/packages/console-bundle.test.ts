// SPDX-License-Identifier: Apache-2.0
/** The bundle of the console is not checked in: a checkout builds it, and works without it. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { appendFileSync, cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { buildConsole } from "../../../scripts/build-console.mjs";

const ROOT = join(import.meta.dirname, "../../..");
const BUNDLE = "src/app/api/gen/page.ts";

/** A fresh checkout without packages. */
function copyCheckout(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-console-"));
  t.after(() => rmSync(folder, { recursive: true }));
  for (const path of ["package.json", "tsconfig.json", "CMakeLists.txt", "scripts", "src"]) {
    cpSync(join(ROOT, path), join(folder, path), { recursive: true });
  }
  rmSync(join(folder, BUNDLE), { force: true });
  return folder;
}

function runNode(cwd: string, ...args: readonly string[]): string {
  const env = { AZIMUTH_NATIVE: "off" };
  const run = spawnSync(process.execPath, args, { cwd, env, encoding: "utf8" });
  assert.equal(run.status, 0, run.stderr);
  return `${run.stdout}${run.stderr}`;
}

const readBundle = (folder: string): string => readFileSync(join(folder, BUNDLE), "utf8");

test("an install builds the same bundle anywhere, also on a Node without type stripping", async (t) => {
  const folder = copyCheckout(t);
  const prepare = () => runNode(folder, "--no-experimental-strip-types", "scripts/prepare.mjs");
  symlinkSync(join(ROOT, "node_modules"), join(folder, "node_modules"));

  assert.doesNotMatch(prepare(), /the console/);
  await buildConsole();
  assert.ok(readBundle(folder) === readBundle(ROOT), "the bundles differ");

  appendFileSync(join(folder, "src/app/console/page.css"), ".added-later { color: red; }\n");
  prepare();
  assert.ok(readBundle(folder).includes(".added-later"), "the bundle is outdated");

  rmSync(join(folder, "node_modules"));
  assert.match(prepare(), /the console is not built again, and may be outdated/);
});

test("without development dependencies the install succeeds, and a message replaces the console", (t) => {
  const folder = copyCheckout(t);
  assert.match(
    runNode(folder, "scripts/prepare.mjs"),
    /the console is not built, .*: the development dependencies are missing/,
  );

  const ask = `import { pageReply, pageRows } from "./src/app/api/page.ts";
    const { status, body } = await pageReply(pageRows[0], {});
    console.log(String(status), String(body));`;
  assert.match(
    runNode(folder, "--input-type=module", "--eval", ask),
    /^503 The console is not built.*run "npm ci"/s,
  );
});
