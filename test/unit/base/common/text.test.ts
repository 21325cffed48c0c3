// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import { encodingOf, isBase64, textOf } from "../../../../src/base/common/text.ts";

const TEXT = "grün: 1\n";

test("UTF-8 and UTF-16 are decoded, with and without a byte-order mark", () => {
  const little = Buffer.from(TEXT, "utf16le");
  const big = Buffer.from(little).swap16();
  const utf8 = Buffer.from(TEXT);
  const files = [
    ...[utf8, little, big, Buffer.concat([Buffer.of(0xef, 0xbb, 0xbf), utf8])],
    ...[
      Buffer.concat([Buffer.of(0xff, 0xfe), little]),
      Buffer.concat([Buffer.of(0xfe, 0xff), big]),
    ],
  ];
  for (const file of files) assert.equal(textOf(file), TEXT);
  assert.equal(textOf(new Uint8Array(0)), "");
  assert.equal(encodingOf(Uint8Array.of(0x61)), "utf-8");
  assert.equal(encodingOf(Uint8Array.of(0, 0)), "utf-8");
  assert.equal(encodingOf(Uint8Array.of(0x61, 0)), "utf-16le");
  assert.equal(encodingOf(Uint8Array.of(0x61, 0, 0x62, 0x63)), "utf-8", "one stray zero");
});

test("a carriage return alone ends a line", () => {
  assert.equal(textOf(Buffer.from("a\rb\r\rc\r\nd")), "a\nb\n\nc\r\nd");
});

test("base64 is distinguished from other text", () => {
  for (const text of ["QUJD", "QUI=", "QQ=="]) assert.ok(isBase64(text), text);
  for (const text of ["QUJ", "QU=I", "QUJD=", "QU JD", "QUJ-"]) assert.ok(!isBase64(text), text);
});
