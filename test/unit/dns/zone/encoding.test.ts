// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import { decodeMasterFile, findZoneFileRefusal } from "../../../../src/dns/zone/encoding.ts";
import { encode } from "./zones.ts";

const TEXT = '$TTL 60\r\n@ TXT "ü"\r\n';

test("ASCII and UTF-8 are returned unchanged, whatever they contain", () => {
  for (const text of [TEXT, "\ufeff$TTL 60\n", "", "\n", "a", ";BIND"]) {
    const octets = encode(text);
    assert.equal(decodeMasterFile(octets), octets, text);
  }
});

test("UTF-16 is read in both byte orders, but only with a byte-order mark, and only if it is valid", () => {
  const little = Buffer.from(TEXT, "utf16le");
  const big = Buffer.from(little).swap16();
  for (const octets of [little, big])
    assert.match(String(decodeMasterFile(octets)), /cannot be decoded/);
  const broken = Buffer.from('\ufeff\na TXT "\ud800"\n', "utf16le");
  assert.match(String(decodeMasterFile(broken)), /^line 2 cannot be decoded/);
  const marked = Buffer.from(`\ufeff${TEXT}`, "utf16le");
  assert.deepEqual(decodeMasterFile(marked), encode(TEXT));
  assert.deepEqual(decodeMasterFile(Buffer.from(marked).swap16()), encode(TEXT));
});

test("a carriage return alone ends a line, if no line ends otherwise", () => {
  const old = encode(TEXT.replaceAll("\r\n", "\r"));
  const expected = encode(TEXT.replaceAll("\r\n", "\n"));
  assert.deepEqual(decodeMasterFile(old), expected);
  const utf16 = Buffer.from(`\ufeff${TEXT.replaceAll("\r\n", "\r")}`, "utf16le");
  assert.deepEqual(decodeMasterFile(utf16), expected);
  const mixed = encode("a\rb\n");
  assert.equal(decodeMasterFile(mixed), mixed);
});

test("a run of zero bytes from an incomplete write is reported with its position", () => {
  const text = encode("a A 192.0.2.1\n".repeat(100));
  const cut = (size: number, from: number): Uint8Array => {
    const octets = new Uint8Array(size);
    octets.set(text.subarray(0, from));
    return octets;
  };
  assert.match(decodeMasterFile(cut(100, 0)) as string, /^it has only zero bytes at position 0:/);
  assert.match(decodeMasterFile(cut(1400, 900)) as string, /position 1024:/);
  assert.match(findZoneFileRefusal(cut(1400, 900), 4096)!, /position 5120:/);
  const whole = encode(`x TXT "${"\0".repeat(200)}"\n`.repeat(9));
  assert.equal(decodeMasterFile(whole), whole, "strings may have some");
});

test("a binary format is reported with the program that converts it to text", () => {
  const raw = Uint8Array.of(0, 0, 0, 2, 0, 0, 0, 1, 0x6b, 0x25);
  assert.match(decodeMasterFile(raw) as string, /BIND's raw format: `named-compilezone -f raw/);
  assert.match(decodeMasterFile(Uint8Array.of(0, 0, 0, 3, 0)) as string, /map format/);
  assert.match(decodeMasterFile(encode(";BIND LOG V9.2\n")) as string, /journal of BIND/);
  assert.match(decodeMasterFile(Uint8Array.of(0x1f, 0x8b, 8)) as string, /gzip -d/);
});
