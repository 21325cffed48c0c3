// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import fs, { appendFileSync, mkdirSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { describe, type TestContext, test } from "node:test";
import { watchFiles } from "../../../../src/runtime/sources/file.ts";
import { newFolder, record } from "../../../support/steering/sources.ts";

const json = (...targets: readonly string[]) => JSON.stringify([{ targets }]);

/** With the default interval only events lead to a look. */
const watch = (t: TestContext, path: string, intervalMs = 3_600_000) =>
  record(t, watchFiles, { kind: "file", key: "test", paths: [path], labels: ["pop"], intervalMs });

describe("files with targets", { concurrency: true }, () => {
  test("F1: an invalid file keeps its previous targets, and other files still count", async (t) => {
    const file = newFolder(t);
    file("a.json", json("a"));
    file("b.json", json("b"));
    file("other.txt", json("x"));
    const seen = watch(t, file("*.json"));
    await seen.has("a", "b");
    file("a.json", '[{"targets": ["secret');
    await seen.fails(/a\.json: not valid JSON in line 1, column \d+$/);
    file("c.json", json("c"));
    rmSync(file("b.json"));
    await seen.until(() => [...seen.targets.keys()].join() === "a,c");
    assert.notEqual(seen.failure, null);
    file("a.json", "[]");
    await seen.has("c");
  });

  test("F2: YAML that is being written does not count", async (t) => {
    const file = newFolder(t);
    const seen = watch(t, file("t.yaml", "- targets:\n  - 192.0.2.1"));
    appendFileSync(file("t.yaml"), "7\n  labels: { pop: fra }\n");
    await seen.has("192.0.2.17");
    assert.deepEqual(seen.history, ["192.0.2.17"]);
    assert.deepEqual(seen.targets.get("192.0.2.17")!.labels, { pop: "fra" });
  });

  test("an empty, wrong or missing file is a failure that does not quote it", async (t) => {
    const file = newFolder(t);
    const seen = watch(t, file("t.yml", json("a")));
    file("t.yml", "");
    await seen.fails(/the file is empty; write \[\]/);
    file("t.yml", "- targets:\n  - a\n  - secret word\n");
    await seen.fails(
      /t\.yml:3: \[0\]\.targets\[1\]: expected an address or name, with or without :port$/,
    );
    file("t.yml", "- targets:\n\t- secret\n");
    await seen.fails(/t\.yml:2: not valid YAML; the line has a tab or a no-break space$/);
    rmSync(file("t.yml"));
    await seen.fails(/no such file/);
    assert.deepEqual([...seen.targets.keys()], ["a"]);
  });

  test("the swap of a ConfigMap's link is noticed, each time", async (t) => {
    const file = newFolder(t);
    const publish = (name: string): void => {
      mkdirSync(file(`..${name}`));
      file(`..${name}/t.json`, json(name));
      symlinkSync(`..${name}`, file("..data_tmp"));
      renameSync(file("..data_tmp"), file("..data"));
    };
    publish("a");
    symlinkSync("..data/t.json", file("t.json"));
    const seen = watch(t, file("*"));
    for (const [old, name] of ["ab", "bc"]) {
      publish(name!);
      rmSync(file(`..${old}`), { recursive: true });
      await seen.has(name!);
    }
    assert.deepEqual(seen.history, ["a", "b", "c"]);
  });

  test("a new folder is found by polling, and a vanished one removes no targets", async (t) => {
    const file = newFolder(t);
    const seen = watch(t, file("d/*.json"), 100);
    await seen.fails(/d: no such file or folder/);
    mkdirSync(file("e"));
    file("e/t.json", json("a"));
    renameSync(file("e"), file("d"));
    await seen.has("a");
    renameSync(file("d"), file("e"));
    await seen.fails(/d: no such file or folder/);
    assert.deepEqual([...seen.targets.keys()], ["a"]);
  });
});

test("a file that met a lack of descriptors is read again, although it has not changed", async (t) => {
  const path = newFolder(t)("a.json", json("a"));
  const failing = t.mock.method(fs, "openSync", () => {
    throw Object.assign(new Error("it failed"), { code: "EMFILE" });
  });
  syncBuiltinESMExports();
  const seen = watch(t, path, 50);
  try {
    await seen.fails(/too many files are open/);
  } finally {
    failing.mock.restore();
    syncBuiltinESMExports();
  }
  await seen.has("a");
});
