// SPDX-License-Identifier: Apache-2.0
/** Runs tests with Node's runner: `node test/runner/run.ts SUITE [--coverage] [FEATURE OR PATH]...`. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { run } from "node:test";
import { spec } from "node:test/reporters";
import { parseArgs } from "node:util";
import { buildConsole } from "../../scripts/build-console.mjs";
import { openBuildFolder } from "../support/build-once.ts";
import { ENGINE_FLAGS } from "../support/engine.ts";
import { planProcesses } from "./processes.ts";
import { Report } from "./report.ts";
import { type SUITES, selectFiles, TESTS } from "./suites.ts";

/** Of a file. The long tests boot emulated machines. */
const TIMEOUT_MS = { usual: 1_800_000, long: 7_200_000 };

const COVERAGE = {
  coverage: true,
  coverageIncludeGlobs: "{src,workers}/**",
  coverageExcludeGlobs: "**/gen/**",
  /** Percent. This floor may only rise. */
  lineCoverage: 93,
};

function readArguments() {
  try {
    const { values, positionals } = parseArgs({
      allowPositionals: true,
      options: { coverage: { type: "boolean" }, jobs: { type: "string", default: "4" } },
    });
    const [suite, ...words] = positionals as [keyof typeof SUITES, ...string[]];
    return { ...values, suite, files: selectFiles(suite, words) };
  } catch (error) {
    console.error((error as Error).message);
    process.exit(2);
  }
}

/** Ctrl-C does not reach the sessions of the files, and one in an endless loop handles no signal. */
function killSessions(): void {
  const children = readFileSync("/proc/thread-self/children", "latin1").match(/\d+/g) ?? [];
  for (const pid of children) {
    try {
      process.kill(-Number(pid), "SIGKILL");
    } catch {
      // It has ended, or has no session of its own yet.
    }
  }
}

const { suite, files, coverage, jobs } = readArguments();

const folder = mkdtempSync(join(tmpdir(), "azimuth-tests-"));
process.on("exit", () => rmSync(folder, { recursive: true }));
const timesFile = join(folder, "times.jsonl");
writeFileSync(timesFile, "");

// Tests that run the sources must not find an outdated console.
await buildConsole();
// Builds the addon and the program now. Otherwise each of the first processes would do so.
(await import("../support/native.ts")).nativeForTests();
await import("../support/program.ts");

openBuildFolder();
process.env["AZIMUTH_TEST_TIMES"] = timesFile;
if (suite === "long") process.env["LONG"] = "1";
// Coverage of cached code is imprecise.
if (!coverage) process.env["NODE_COMPILE_CACHE"] = join(TESTS, "../node_modules/.cache/tests");

const interruption = new AbortController();
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) {
  process.once(signal, () => {
    interruption.abort();
    killSessions();
  });
}

const events = run({
  files: planProcesses(files, folder),
  concurrency: Number(jobs),
  timeout: suite === "long" ? TIMEOUT_MS.long : TIMEOUT_MS.usual,
  signal: interruption.signal,
  execArgv: [...ENGINE_FLAGS, `--require=${join(import.meta.dirname, "preload.cjs")}`],
  ...(coverage && COVERAGE),
});

const report = new Report(timesFile, process.env["AZIMUTH_TEST_SKIPS"] === "listed");
await pipeline(report.annotate(events), new spec(), process.stdout, { end: false });
if (report.hasFailed) process.exitCode = 1;
