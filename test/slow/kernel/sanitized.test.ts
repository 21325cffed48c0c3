// SPDX-License-Identifier: Apache-2.0
/**
 * What is compiled for speed elsewhere, once more with the sanitizers: a read beside a memory ends
 * the process, even where the octet read would not have shown in an answer.
 *
 *   the addon      a short stream of parity, the vectors, its opener, and TCP, TLS and HTTPS, inside of Node
 *   the programs   kernel, pump, sockets and opener over the golden images, without Node
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { buildTargets, missingTool, ROOT } from "../../../scripts/native/cmake.ts";
import { buildAddon } from "../../support/kernel/parity.ts";
import { isLong } from "../../support/long.ts";
import { nativeForTests } from "../../support/native.ts";

const QUESTIONS = 20_000;
/** The runner does not see the tests of a child process. */
const UNLISTED_SKIP = /﹣.* # (?!runs with LONG=1)/;
const { reason } = nativeForTests();
const compiler = process.env["CXX"] ?? "c++";
const library = spawnSync(compiler, ["-print-file-name=libasan.so"], { encoding: "utf8" });
// A compiler that has none repeats the name.
const preload = library.status === 0 ? library.stdout.trim() : "";
const elsewhere = process.env["AZIMUTH_NATIVE"] !== undefined && "AZIMUTH_NATIVE chooses another";
const skip = reason || elsewhere || (!existsSync(preload) && "the compiler brings no libasan.so");

/** Runs a script of Node, or a file of tests, with the addon under the sanitizers. */
function runSanitized(...args: readonly string[]) {
  const env = {
    ...process.env,
    LD_PRELOAD: preload,
    AZIMUTH_NATIVE: buildAddon("azimuth_sanitized"),
    // What V8 never gives back is no finding.
    ASAN_OPTIONS: "detect_leaks=0",
  };
  delete (env as NodeJS.ProcessEnv)["NODE_TEST_CONTEXT"];
  return spawnSync(process.execPath, args, { env, encoding: "utf8" });
}

test("the parity tests pass under the sanitizers", { skip }, () => {
  const file = join(ROOT, "test/parity/stream.test.ts");
  const run = runSanitized(file, "--questions", String(QUESTIONS), "--seed", "11");
  assert.equal(run.status, 0, `${run.stdout}${run.stderr}`);
  assert.match(run.stdout, new RegExp(`parity of ${QUESTIONS} questions`));
  assert.doesNotMatch(run.stdout, UNLISTED_SKIP);
});

/** Its other tests change images at random, as the fuzzer of images does. */
const OPENER_TESTS = isLong ? [] : ["--test-skip-pattern=agree on mutat"];

/** CI has a fuzzer for each of these, which runs under the sanitizers too. */
const ALSO_FUZZED = [
  ["the cache of forwarded zones", "test/parity/forwarded.test.ts"],
  ["the compiler of small zones", "test/parity/small-zones.test.ts"],
  ["the records of transfers", "test/parity/record-runs.test.ts"],
  ["the pump for streams", "test/slow/kernel/streams.test.ts"],
] as const;

for (const [story, file, ...options] of [
  ["the vectors", "test/parity/vectors.test.ts"],
  ["the opener of the addon", "test/long/native-image.test.ts", ...OPENER_TESTS],
  ["ECDSA", "test/unit/runtime/keys/ecdsa.test.ts"],
  ["ICMP sockets", "test/slow/steering/probes-icmp.test.ts"],
  ...(isLong ? ALSO_FUZZED : []),
] as const) {
  test(`${story} passes under the sanitizers`, { skip }, () => {
    const run = runSanitized(...options, join(ROOT, file));
    assert.equal(run.status, 0, `${run.stdout}${run.stderr}`);
    assert.match(run.stdout, /pass [1-9]/);
    assert.doesNotMatch(run.stdout, UNLISTED_SKIP);
  });
}

const golden = join(ROOT, "test/golden");
const programs: Readonly<Record<string, readonly string[]>> = {
  kernel_test: [join(golden, "image"), join(ROOT, "test/fuzz/corpus/packet/known.hex")],
  image_test: [golden],
  cpus_test: [],
  pacer_test: [],
  pump_test: [],
  socket_test: [],
  stream_test: [join(golden, "image/steering.bin")],
  triage_test: [],
};

test("the native tests pass under the sanitizers", {
  skip: skip || (missingTool() ?? false),
}, async (t) => {
  const folder = buildTargets(...Object.keys(programs));
  for (const [program, args] of Object.entries(programs)) {
    await t.test(program, () => {
      const symbols = spawnSync("nm", ["--dynamic", "--undefined-only", join(folder, program)], {
        encoding: "utf8",
      });
      assert.match(symbols.stdout, /__asan_init/, "it was built with them");
      const run = spawnSync(join(folder, program), args, { encoding: "utf8" });
      assert.equal(run.status, 0, `${run.stdout}${run.stderr}`);
    });
  }
});
