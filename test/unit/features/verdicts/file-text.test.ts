// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseVerdicts } from "../../../../src/features/verdicts/file-text.ts";

function read(text: string, encoding: BufferEncoding = "utf8") {
  const found = parseVerdicts(Buffer.from(text, encoding));
  return typeof found === "string"
    ? found
    : [...found].map(([key, { state }]) => `${key} ${state}`);
}

test("all formats give the same verdicts", () => {
  const wanted = ["192.0.2.1 down", "2001:db8::1 up", "lb.example down"];
  for (const text of [
    '# a = b\n192.0.2.1 => DOWN/242 ; why\n2001:DB8:0::1=UP,\n"LB.example." => "down"\n# end',
    "192.0.2.1: down\n2001:db8::1: Up\nlb.example: { state: down, reason: a = b }\n",
    '{"192.0.2.1": "down", "2001:db8::1": {"state": "up"}, "lb.example.": "DOWN"}',
  ]) {
    assert.deepEqual(read(text), wanted);
    assert.deepEqual(read(`\ufeff${text.replaceAll("\n", "\r\n")}`, "utf16le"), wanted);
  }
  for (const text of ["", "# none\n", "{}", "---\n"]) assert.deepEqual(read(text), []);
});

test("a file with one invalid entry is refused, and the entry is named", () => {
  for (const [text, why] of [
    ["a => UP\n192.0.2.1 => DO", /192.0.2.1 must be up or down, not "DO"/],
    ["a => UP\n\n192.0.2.1 =>", /^line 3 /],
    ["a => UP\n$include{other}", /^line 2 /],
    ['{"a": "up", "b', /line 1/],
    ["a: up\nb:", /b must be up or down/],
    ["192.0.2: down", /"192.0.2" is not a pool\/endpoint/],
    ["192.0.2.0/24: down", /is not a pool\/endpoint/],
    ["password: 5ec2e75ec2e75ec2e7", /must be up or down, not \(not shown\)/],
    ["- a\n", /must be a mapping/],
    ["192.0.2.1 down", /must be a mapping/],
  ] as const) {
    assert.match(String(read(text)), why, text);
  }
});
