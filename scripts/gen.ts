// SPDX-License-Identifier: Apache-2.0
/**
 * Writes every generated file from its rows; with --check fails if one would change.
 *
 * A generated file is checked in, so that a reader of the tree and the C++ compiler need no run of
 * this script, and verified by `npm run gen:check`, so that nobody edits it. The bundle of the
 * console is the exception: it is not checked in, so it is built in both cases.
 */
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { benchmarkFiles } from "../bench/manual/page.ts";
import { layoutFiles } from "./gen/layout.ts";

type Files = Record<string, string>;

const root = join(import.meta.dirname, "..");
const check = process.argv.includes("--check");

/** Each gives path → content, from the top of the tree. Later ones import what earlier ones wrote. */
const generators = [
  "probes",
  "policies",
  "node-defaults",
  "features",
  "config",
  "faults",
  "log2",
  "landmarks",
  "cli",
  "command-files",
  "agent",
  "metrics",
  "notices",
  "proto",
  "routes",
  "api",
];

let stale = 0;
write(layoutFiles());
for (const name of generators) {
  const module = (await import(`./gen/${name}.ts`)) as { files: () => Files | Promise<Files> };
  write(await module.files());
}
write(benchmarkFiles());
execFileSync(process.execPath, ["scripts/build-console.mjs"], { cwd: root, stdio: "inherit" });
if (check && stale > 0) process.exit(1);

function write(files: Files): void {
  for (const [path, content] of Object.entries(files)) {
    const file = join(root, path);
    let before = "";
    try {
      before = readFileSync(file, "utf8");
    } catch {
      // A file that is not there yet is a file that would change.
    }
    if (before === content) continue;
    stale += 1;
    if (check) {
      console.error(`${path} is not what its rows say: run npm run gen`);
    } else {
      mkdirSync(dirname(file), { recursive: true });
      writeFileSync(file, content);
      console.log(`wrote ${path}`);
    }
  }
}
