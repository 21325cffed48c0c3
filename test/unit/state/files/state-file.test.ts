// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { defineStateFile, parseRows } from "../../../../src/state/files/state-file.ts";
import { createFolder } from "../../../support/control.ts";

const file = defineStateFile("a.json", {
  sizeMax: 100,
  parse: (document) => parseRows(document, "rows", ({ n }) => (typeof n === "number" ? n : null)),
});
const PARTLY_VALID = '{"later":true,"rows":[{"n":1,"later":2},null,{"n":"two"}]}';

function folderWith(t: TestContext, text: string) {
  const { folder, write } = createFolder(t);
  write("a.json", text);
  const names = () => readdirSync(folder).filter((name) => name.startsWith("a.json"));
  return { folder, names, textOf: (name: string) => readFileSync(join(folder, name), "utf8") };
}

test("a missing file is no problem, and a written one is read", (t) => {
  const { folder } = createFolder(t);
  assert.deepEqual(file.read(folder), { value: null, problem: null, isDamaged: false });
  file.write(folder, { rows: [{ n: 1, note: "Zürich, 東京" }] });
  assert.deepEqual(file.read(folder), { value: [1], problem: null, isDamaged: false });
  assert.match(readFileSync(join(folder, "a.json"), "utf8"), /Zürich, 東京/);
});

test("S1, S2: a damaged file is set aside by its owner, and not by other readers", (t) => {
  for (const [text, reason] of [
    ["", "the file is not complete JSON"],
    ['{"rows":[', "the file is not complete JSON"],
    ["null", "the file has no list of rows"],
    ['{"rows":[]}'.padEnd(101), "it has 101 bytes, but the maximum is 100"],
  ] as const) {
    const { folder, names, textOf } = folderWith(t, text);
    assert.equal(file.peek(folder), null);
    const problem = `${reason}; the file was renamed to a.json.damaged`;
    assert.deepEqual(file.read(folder), { value: null, problem, isDamaged: true });
    assert.deepEqual([names(), textOf("a.json.damaged")], [["a.json.damaged"], text]);
  }
});

test("S1: a schema that throws makes the file damaged", (t) => {
  const strict = defineStateFile("a.json", { sizeMax: 100, parse: () => assert.fail() });
  assert.match(
    strict.read(folderWith(t, "{}").folder).problem!,
    /^the file has an unknown format; /,
  );
});

test("S2: valid rows also survive the next start, with their unknown keys", (t) => {
  const { folder, textOf } = folderWith(t, PARTLY_VALID);
  const first = file.read(folder);
  assert.deepEqual(first.value, [1]);
  assert.match(first.problem!, /^2 of 3 rows are not valid; the file was renamed/);
  assert.equal(textOf("a.json.damaged"), PARTLY_VALID);
  assert.equal(textOf("a.json"), '{"later":true,"rows":[{"n":1,"later":2}]}\n');
});

test("S2: the file stays if its valid rows cannot be written", (t) => {
  const { folder, textOf } = folderWith(t, PARTLY_VALID);
  mkdirSync(join(folder, "a.json.new"));
  const { value, problem } = file.read(folder);
  assert.deepEqual([value, textOf("a.json")], [[1], PARTLY_VALID]);
  assert.match(problem!, /could not be renamed/);
});

test("S3: a file that cannot be opened for lack of descriptors is not lost", (t) => {
  const { folder, names, textOf } = folderWith(t, '"old"');
  const script = `
    import { closeSync, openSync } from "node:fs";
    import { defineStateFile } from "${import.meta.resolve("../../../../src/state/files/state-file.ts")}";
    const folder = process.argv[1];
    const file = defineStateFile("a.json", { sizeMax: 100, parse: (value) => ({ value, problem: null }) });
    const held = [];
    try { for (;;) held.push(openSync(folder, "r")); } catch {}
    const read = file.read(folder);
    for (const fd of held) closeSync(fd);
    console.log(JSON.stringify([read, file.peek(folder)]));
    file.write(folder, [1]);
    file.write(folder, [2]);`;
  const limited = ["-c", 'ulimit -n 128 && exec "$@"', "sh", process.execPath];
  const out = execFileSync("sh", [...limited, "--input-type=module", "-e", script, folder]);
  const read = { value: null, problem: "too many files are open", isDamaged: false };
  assert.deepEqual(JSON.parse(String(out)), [read, "old"]);
  assert.deepEqual(names().map(textOf), ["[2]\n", '"old"']);
  assert.deepEqual(names(), ["a.json", "a.json.unread"]);
});
