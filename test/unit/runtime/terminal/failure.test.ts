// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { Breach } from "../../../../src/base/common/assert.ts";
import { makeFolder } from "../../../../src/base/system/folder.ts";
import { reportFailure } from "../../../../src/runtime/terminal/failure.ts";

function report(error: unknown): readonly [number, string] {
  let text = "";
  const code = reportFailure(error, { err: (more) => void (text += more) });
  return [code, text];
}

test("an error of the system is one line with its path", () => {
  try {
    readFileSync("/none/a");
    assert.fail("the file exists");
  } catch (error) {
    const [code, text] = report(error);
    assert.equal(code, 1);
    assert.match(text, /^azimuth: \/none\/a: [^\n]+\n$/);
  }
});

test("a bug is printed with its stack", () => {
  for (const error of [new TypeError("x is not a function"), new Breach("no row")]) {
    const [code, text] = report(error);
    assert.equal(code, 70);
    assert.match(
      text,
      /^azimuth: internal error; please report this\n.*(no row|not a function)\n +at /,
    );
  }
});

test("an error that wraps a system error is one line too", () => {
  const line = "azimuth: cannot create the folder /proc/nobody: no such file or folder\n";
  assert.throws(
    () => makeFolder("/proc/nobody"),
    (error) => {
      assert.deepEqual(report(error), [1, line]);
      return true;
    },
  );
});
