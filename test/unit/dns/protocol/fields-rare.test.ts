// SPDX-License-Identifier: Apache-2.0
/** Wire forms, as BIND 9.18 makes them of the same text. */
import assert from "node:assert/strict";
import test from "node:test";
import { Type } from "../../../../src/dns/protocol/iana.ts";
import { nameFromText } from "../../../../src/dns/protocol/names.ts";
import { rdataToText, validRdata } from "../../../../src/dns/protocol/rdata.ts";
import { rdataFromText } from "../../../../src/dns/protocol/rdata-text.ts";

const origin = nameFromText("example.")!;

function wire(type: number, text: string): string {
  const got = rdataFromText(type, text, origin);
  return "error" in got ? got.error : Buffer.from(got.rdata).toString("hex");
}

test("sizes, bitmaps and prefixes are encoded as the RFCs specify", () => {
  assert.equal(wire(Type.HIP, "2 2001 AQI= rvs."), "02020002200101020372767300");
  assert.equal(wire(Type.WKS, "192.0.2.1 tcp smtp"), "c00002010600000040");
  assert.equal(wire(Type.NXT, ". A MX NXT"), "0040010002");
  assert.equal(wire(Type.A6, "64 ::1:2:3:4 ."), "40000100020003000400");
  assert.equal(wire(Type.A6, "61 ::f:0:0:0:0 ."), "3d07000000000000000000");
  assert.equal(wire(Type.ATMA, "+61200"), "013631323030");
  assert.equal(wire(Type.ATMA, "39.246f"), "0039246f");
});

test("octets without a text form are printed in the form of RFC 3597", () => {
  const octets = (hex: string) => Uint8Array.from(Buffer.from(hex, "hex"));
  for (const [type, hex] of [
    [Type.WKS, "c0000201060000004000"],
    [Type.NXT, "0080"],
    [Type.A6, "3dff000000000000000000"],
    [Type.HIP, "00020000"],
    [Type.ATMA, "0161"],
  ] as const) {
    assert.ok(!validRdata(type, octets(hex)), hex);
    assert.match(rdataToText(type, octets(hex)), /^\\# /);
  }
});
