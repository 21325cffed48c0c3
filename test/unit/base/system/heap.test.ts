// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import { sizeHeap } from "../../../../src/base/system/heap.ts";
import { COMPILED, listScripts, readScript } from "../../../support/program.ts";
import { read, sources } from "../../../tidy/tree.ts";

test("a cgroup's limit makes heaps smaller, and live data may fill all of it", (t) => {
  const [tight, roomy, unknown] = [256 * 2 ** 20, 2 ** 64, 0].map((size) => {
    const { mock } = t.mock.method(process, "constrainedMemory", () => size);
    const limits = sizeHeap("control");
    mock.restore();
    return limits;
  });

  assert.ok(tight.maxYoungGenerationSizeMb < roomy.maxYoungGenerationSizeMb);
  assert.deepEqual(unknown, roomy);
  assert.equal(tight.maxOldGenerationSizeMb, 256);
});

test("every thread gets a size for its heap", () => {
  const count = (path: string, text: string): number => read(path).split(text).length;
  const program = sources().filter((path) => /^(src|workers)\//.test(path));
  const unsized = program.filter((path) => count(path, "new Worker(") > count(path, "sizeHeap("));
  assert.deepEqual(unsized, []);
});

test("threads that read no configuration do not build the configuration schemas", () => {
  const hasSchemas = (name: string): boolean =>
    listScripts(`workers-${name}`).some((script) => readScript(script).includes("ZodObject"));
  assert.deepEqual(["transfer-index", "failover", "databases-index"].filter(hasSchemas), [
    "databases-index",
  ]);
});

test("the API does not load the modules of servers that it has no use for", () => {
  const entry = readdirSync(`${COMPILED}/src/shared`)
    .filter((name) => name.startsWith("app-"))
    .find((name) => readScript(name).includes("createApp"));
  const script = `
    require("${COMPILED}/workers/loader.js").load("${entry}");
    console.log(process.moduleLoadList.filter((name) => /^NativeModule http2?$/.test(name)).join());`;
  assert.equal(String(execFileSync(process.execPath, ["-e", script])), "NativeModule http\n");
});

test("garbage stays in proportion to live data", () => {
  const script = `
    const { limitHeapGrowth } = await import("${import.meta.resolve("../../../../src/base/system/heap.ts")}");
    limitHeapGrowth();
    const live = Array.from({ length: 4000 }, () => new Array(1000).fill(0.5));
    gc();
    const before = process.memoryUsage().heapUsed;
    let most = 0;
    for (let i = 0; i < 40000; i += 1) {
      live[i % live.length] = new Array(1000).fill(0.5);
      if (i % 100 === 0) most = Math.max(most, process.memoryUsage().heapUsed);
    }
    console.log(String(most / before));`;
  // Marking in the background would make the result depend on the machine's load.
  const flags = ["--expose-gc", "--max-semi-space-size=1", "--single-threaded-gc"];
  const ratio = Number(execFileSync(process.execPath, [...flags, "-e", script]));
  assert.ok(ratio < 4, `${ratio}; without the limit it is above 5`);
});

test("a growth that is given on the command line stays, and so does cached code", () => {
  const script = `
    const { limitHeapGrowth } = await import("${import.meta.resolve("../../../../src/base/system/heap.ts")}");
    const before = v8.cachedDataVersionTag();
    limitHeapGrowth();
    console.log(String(v8.cachedDataVersionTag() === before));`;
  const keepsFlags = (...flags: string[]): string =>
    String(execFileSync(process.execPath, [...flags, "-e", script])).trim();
  assert.deepEqual([keepsFlags(), keepsFlags("--heap-growing-percent=0")], ["false", "true"]);
});
