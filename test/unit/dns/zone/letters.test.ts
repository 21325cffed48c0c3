// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import { createTokenList } from "../../../../src/dns/protocol/tokens.ts";
import { hasNonAsciiToken } from "../../../../src/dns/zone/letters.ts";
import { scanZone } from "../../../../src/dns/zone/scan.ts";
import { APEX, faultTexts, HEAD } from "./zones.ts";

/** The findings about lines behind HEAD, as an editor of Latin-1 or of UTF-8 writes them. */
function told(lines: string, encoding: "latin1" | "utf8"): string[] {
  const text = Buffer.from(`${HEAD}${lines}\n`, encoding);
  return faultTexts(scanZone(text, { apex: APEX, file: "zone" }).faults);
}

test("ZONE_TEXT_LETTERS: text that is not UTF-8 is reported once for each record", () => {
  const detail = "the text is not valid UTF-8: save the file as UTF-8, or write bytes as \\DDD";
  assert.deepEqual(told('a TXT "x" "grün" "grün" ; grün', "latin1"), [
    `zone:5:11 ~ZONE_TEXT_LETTERS ${detail}`,
  ]);
  assert.deepEqual(told('a TXT "grün"', "utf8"), []);
  assert.deepEqual(told('a TXT "gr\\252n" ; grün', "latin1"), [], "it is meant, and a comment");
});

test("ZONE_TEXT_QUOTES: curly quotes instead of straight ones are reported", () => {
  const detail = 'the curly quotes become a part of the text: write " instead';
  assert.deepEqual(told("a TXT “v=spf1 -all”", "utf8"), [`zone:5:7 ~ZONE_TEXT_QUOTES ${detail}`]);
  assert.deepEqual(told("a CAA 0 issue “ca.example”", "utf8"), [
    `zone:5:15 ~ZONE_TEXT_QUOTES ${detail}`,
  ]);
  assert.deepEqual(told('a TXT "“Hello”, they said"', "utf8"), []);
});

test("hasLetters finds non-ASCII octets from a given token onwards", () => {
  const list = createTokenList(Buffer.from("ü a"));
  list.start.set([0, 3]);
  list.end.set([2, 4]);
  list.count = 2;
  assert.equal(hasNonAsciiToken(list, 0), true);
  assert.equal(hasNonAsciiToken(list, 1), false);
});
