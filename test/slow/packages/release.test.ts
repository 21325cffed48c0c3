// SPDX-License-Identifier: Apache-2.0
/** The checks of `npm run release`, its bill of materials, and the workflow that calls it. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import { listShippedPackages } from "../../../scripts/gen/notices.ts";
import { missingTool, ROOT } from "../../../scripts/native/cmake.ts";
import { makeBillOfMaterials } from "../../../scripts/release/bill.ts";
import { assertPortable, listDebianLibraries } from "../../../scripts/release/libraries.ts";
import { run } from "../../../scripts/release/run.ts";
import { checkCommit, checkVersion } from "../../../scripts/release/version.ts";

function writeFolder(t: TestContext, files: Readonly<Record<string, string>>): string {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-release-test-"));
  t.after(() => rmSync(folder, { recursive: true }));
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), text);
  }
  return folder;
}

test("lock file, chart and changelog must have the version", (t) => {
  const files = {
    "package-lock.json": '{ "version": "1.2.3" }',
    "deploy/helm/Chart.yaml": "version: 1.2.3\nappVersion: 1.2.3\n",
    "CHANGELOG.md": "# Changelog\n\n## 1.2.3 (4 January 2027)\n\n- New.\n",
  };
  assert.deepEqual(checkVersion(writeFolder(t, files), "1.2.3"), []);
  assert.equal(checkVersion(writeFolder(t, files), "1.2.4").length, 4);

  const unfinished = {
    ...files,
    "CHANGELOG.md": "## Next\n\n### Highlights\n\n## 1.2.3\n\n- Old.\n",
  };
  assert.deepEqual(checkVersion(writeFolder(t, unfinished), "1.2.3"), [
    'the first section of CHANGELOG.md is "Next", but package.json has 1.2.3',
    "the first section of CHANGELOG.md is empty",
  ]);
});

test("a release is one commit, and agrees with its tag", (t) => {
  const folder = writeFolder(t, { file: "" });
  const git = (...args: string[]) =>
    run("git", ["-c", "user.name=test", "-c", "user.email=test@example.org", ...args], folder);
  git("init");
  git("commit", "--allow-empty", "-m", "first");
  assert.deepEqual(checkCommit(folder, "1.2.3"), ["some changes are not committed"]);

  rmSync(join(folder, "file"));
  git("tag", "v1.2.3");
  assert.deepEqual(checkCommit(folder, "1.2.3"), []);
  assert.match(checkCommit(folder, "1.2.4").join(), /has the tag v1\.2\.3, but/);

  git("commit", "--allow-empty", "-m", "second");
  assert.match(checkCommit(folder, "1.2.3").join(), /raise the version/);
  assert.deepEqual(checkCommit(folder, "1.2.4"), []);
});

test("a binary that needs a newer C library is found", { skip: missingTool() ?? false }, (t) => {
  const folder = writeFolder(t, {
    "old.cc": "int f() { return 0; }",
    "new.cc": "#include <unistd.h>\nint f() { return gettid(); }",
  });
  const compile = (name: string, ...options: string[]): string => {
    run("c++", ["-shared", "-fPIC", `${name}.cc`, "-o", name, ...options], folder);
    return join(folder, name);
  };

  assertPortable(compile("old"));
  assert.throws(() => assertPortable(compile("old", "-Wl,-rpath,/opt")), /looks for libraries/);
  assert.throws(() => assertPortable(compile("new")), /needs GLIBC_2\.30/);
  assert.equal(listDebianLibraries([join(folder, "new")]), "libc6 (>= 2.30), libstdc++6 (>= 8)");
});

test("the bill of materials lists the shipped packages, and no development tools", () => {
  const { metadata, components } = makeBillOfMaterials();
  const names = new Set(components.map(({ name }) => name));

  assert.equal(metadata.component.name, "azimuth-dns");
  for (const { name } of listShippedPackages()) assert.ok(names.has(name), name);
  for (const name of ["fastify", "preact", "Node.js", "GeoNames"]) assert.ok(names.has(name), name);
  assert.ok(!names.has("typescript"));
});

const skip = spawnSync("actionlint", ["--version"]).status !== 0 && "actionlint is not installed";

test("the workflow is valid, and calls the scripts of this tree", { skip }, () => {
  const file = ".github/workflows/ci.yml";
  run("actionlint", [file]);
  assert.match(
    readFileSync(join(ROOT, file), "utf8"),
    /fetch-depth: 0.*run: \.ci\/run.*npm run release/s,
  );
});
