// SPDX-License-Identifier: Apache-2.0
/** The tools have nothing to say: types, lint and format, generated files. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { delimiter, dirname, join } from "node:path";
import { test } from "node:test";
import { filesIn, isGenerated, ROOT, read } from "./tree.ts";

/** Runs a program of the tree with the Node that runs this test; gives its last lines on failure. */
function assertPasses(program: string, ...args: readonly string[]): void {
  const path = [dirname(process.execPath), process.env["PATH"] ?? ""].join(delimiter);
  const run = spawnSync(program, args, {
    cwd: ROOT,
    encoding: "utf8",
    // A child of the test runner would otherwise report to it in its own protocol.
    env: { ...process.env, PATH: path, NO_COLOR: "1", NODE_TEST_CONTEXT: undefined },
  });
  const said = `${run.stdout}${run.stderr}${run.error?.message ?? ""}`.trim().split("\n");
  const shown = said.length > 80 ? [...said.slice(0, 60), "…", ...said.slice(-20)] : said;
  assert.equal(run.status, 0, `${program} ${args.join(" ")}\n${shown.join("\n")}`);
}

const bin = (name: string) => join(ROOT, "node_modules/.bin", name);

test("generated files match their source rows", () => {
  assertPasses(process.execPath, "scripts/gen.ts", "--check");
});

test("types are those of the oldest Node that is supported", () => {
  // So that nothing is used which that Node lacks.
  const { engines, devDependencies } = JSON.parse(read("package.json")) as {
    engines: { node: string };
    devDependencies: Record<string, string>;
  };
  const [, oldest] = /^>=(\d+\.\d+)$/.exec(engines.node)!;
  assert.match(devDependencies["@types/node"]!, new RegExp(`^~${oldest}\\.\\d+$`));
});

test("the type check passes", () => {
  assertPasses(bin("tsc"), "-p", ".", "--noEmit");
  assertPasses(bin("tsc"), "-p", "src/app/console", "--noEmit");
});

test("the lint and format checks pass", () => {
  assertPasses(bin("biome"), "check", "--max-diagnostics=60", ".");
});

/** Other versions break some lines differently. */
const CLANG_FORMAT = "clang-format-14";

test("the C++ is formatted", {
  skip: spawnSync(CLANG_FORMAT, ["--version"]).status !== 0 && `${CLANG_FORMAT} is not installed`,
}, () => {
  const files = ["native", "bench"]
    .flatMap((folder) => filesIn(folder, ".cc", ".hh"))
    .filter((path) => !isGenerated(path));
  assertPasses(CLANG_FORMAT, "--dry-run", "--Werror", ...files);
});
