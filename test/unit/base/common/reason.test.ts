// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { isTransient, isTransientCode, reasonOf } from "../../../../src/base/common/reason.ts";
import { createFolder } from "../../../support/control.ts";

function reasonFor(act: () => unknown): string {
  try {
    act();
  } catch (error) {
    return reasonOf(error);
  }
  return "it worked";
}

test("a system error is given in words, without call and code", (t) => {
  const { folder, write } = createFolder(t);
  const file = write("a", "");
  mkdirSync(join(folder, "b"));
  assert.equal(
    reasonFor(() => readFileSync(join(folder, "none"))),
    "no such file or folder",
  );
  assert.equal(
    reasonFor(() => readFileSync(folder)),
    "a folder, not a file",
  );
  assert.equal(
    reasonFor(() => renameSync(file, join(folder, "b"))),
    "a folder, not a file",
  );
  assert.equal(
    reasonFor(() => mkdirSync(file)),
    "a file or folder of that name already exists",
  );
  assert.equal(
    reasonFor(() => writeFileSync(join(file, "x"), "")),
    "not a folder",
  );
});

test("an unknown error keeps its own message, and nothing throws", () => {
  assert.equal(reasonOf(new Error("odd")), "odd");
  assert.equal(reasonOf("text"), "text");
  assert.equal(reasonOf(null), "null");
});

test("a transient failure is recognised by its message as well as by its code", () => {
  const transient = ["EMFILE", "ENFILE", "ENOMEM", "EIO"];
  for (const code of [...transient, "ENOENT", "EACCES"]) {
    const detail = `a.zone: ${reasonOf({ code, message: `${code}: open` })}`;
    const expected = transient.includes(code);
    assert.deepEqual([isTransientCode(code), isTransient(detail)], [expected, expected], code);
  }
});

test("if all addresses of a host name fail, each reason is given", () => {
  const error = new AggregateError([new Error("no route"), new Error("refused")]);
  assert.equal(reasonOf(error), "no route, refused");
});
