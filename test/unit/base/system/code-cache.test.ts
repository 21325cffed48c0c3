// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { compileWithCache } from "../../../../src/base/system/code-cache.ts";
import { createFolder } from "../../../support/control.ts";

const locate = (name: string) => import.meta.resolve(`../../../../src/base/system/${name}.ts`);

/** Runs a script in a process that then limits its heaps, as a server does. */
function run(stem: string, word: string, callsOther = false): string {
  const text = `function other() { return "okapi"; } function say() { return "${word}"; } say();`;
  const program = `
    const { compileWithCache } = await import("${locate("code-cache")}");
    const script = compileWithCache(Buffer.from('${text}'), "a.js", "${stem}");
    console.log(script.runInThisContext(), script.cachedDataRejected === false ? "cached" : "compiled");
    if (${callsOther}) other();
    (await import("${locate("heap")}")).limitHeapGrowth();`;
  return String(execFileSync(process.execPath, ["-e", program])).trim();
}

test("a cache has the functions that ran, and is replaced if it is damaged or of another text", (t) => {
  const folder = join(createFolder(t).folder, "cache");
  const stem = join(folder, "a");
  assert.equal(run(stem, "zebra"), "zebra compiled");
  const [file, ...others] = readdirSync(folder).map((name) => join(folder, name));
  assert.deepEqual(others, []);
  assert.ok(readFileSync(file).includes("zebra"), "only the body of a function has this word");
  assert.equal(statSync(file).mode & 0o022, 0);
  assert.ok(!readFileSync(file).includes("okapi"));
  assert.equal(run(stem, "zebra", true), "zebra cached");
  assert.ok(["zebra", "okapi"].every((word) => readFileSync(file).includes(word)));

  // V8 compares only the lengths of the texts.
  assert.equal(run(stem, "tapir"), "tapir compiled");
  writeFileSync(file, readFileSync(file, "latin1").replace("tapir", "wrong"), "latin1");
  assert.equal(run(stem, "tapir"), "tapir compiled");
  assert.ok(!readFileSync(file).includes("wrong"));
});

test("a cache is saved only when the process is calm", (t) => {
  const folder = join(createFolder(t).folder, "cache");
  t.mock.timers.enable({ apis: ["setTimeout"] });
  let user = Number.POSITIVE_INFINITY;
  t.mock.method(process, "cpuUsage", () => ({ user, system: 0 }));
  const passMinute = (): void => {
    for (let i = 0; i < 60; i += 1) t.mock.timers.tick(1000);
  };

  compileWithCache(Buffer.from("1"), "a.js", join(folder, "a"));
  passMinute();
  assert.deepEqual(readdirSync(folder), []);
  user = 0;
  passMinute();
  assert.equal(readdirSync(folder).length, 1);
});

test("a script runs where no cache can be written", () => {
  assert.equal(run("/dev/null/cache/a", "zebra"), "zebra compiled");
});
