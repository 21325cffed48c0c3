// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import { decodeText, ENCODING_HELP, isBase64, textOf } from "../../../../src/base/common/text.ts";

const TEXT = "grün: 1\n";

test("UTF-8 is decoded with and without a byte-order mark, and UTF-16 with one", () => {
  const little = Buffer.from(`\ufeff${TEXT}`, "utf16le");
  const files = [
    Buffer.from(TEXT),
    Buffer.from(`\ufeff${TEXT}`),
    little,
    Buffer.from(little).swap16(),
  ];
  for (const file of files) assert.deepEqual([decodeText(file), textOf(file)], [TEXT, TEXT]);
  assert.equal(decodeText(new Uint8Array(0)), "");
});

test("any other encoding is refused, with the place and what to do", () => {
  const text = `a: 1\r${TEXT}`;
  const unmarked = Buffer.from(text, "utf16le");
  const utf32 = Buffer.from([...`\ufeff${text}`].map((char) => `${char}\0`).join(""), "utf16le");
  for (const [file, line, column] of [
    [Buffer.from(text, "latin1"), 2, 3],
    [Buffer.from(text).subarray(0, 8), 2, 3],
    [unmarked, 1, 2],
    [Buffer.from(unmarked).swap16(), 1, 1],
    [Buffer.from("a: 1\n", "utf16le"), 1, 2],
    [Buffer.from("\ufeffa\n\ud800", "utf16le"), 2, 1],
    [utf32, 1, 1],
  ] as const) {
    const reason = `line ${line} cannot be decoded: ${ENCODING_HELP}`;
    assert.deepEqual(decodeText(file), { reason, line, column });
  }
});

test("a carriage return alone ends a line", () => {
  assert.equal(textOf(Buffer.from("a\rb\r\rc\r\nd")), "a\nb\n\nc\r\nd");
});

test("base64 is distinguished from other text", () => {
  for (const text of ["QUJD", "QUI=", "QQ=="]) assert.ok(isBase64(text), text);
  for (const text of ["QUJ", "QU=I", "QUJD=", "QU JD", "QUJ-"]) assert.ok(!isBase64(text), text);
});
