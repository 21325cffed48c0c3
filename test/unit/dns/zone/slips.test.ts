// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import { createTokeniser, nextEntry } from "../../../../src/dns/protocol/tokens.ts";
import { explainLikelyCause } from "../../../../src/dns/zone/slips.ts";
import { encode, faultTexts, HEAD, scan } from "./zones.ts";

/** The findings about one line behind HEAD. */
const told = (line: string) => faultTexts(scan(`${HEAD}${line}\n`).faults);

test("comment syntax of other languages is reported as the cause of an error", () => {
  const cause = (sign: string) => `; a comment begins with ";", not with "${sign}"`;
  assert.deepEqual(told("# zone of example"), [
    `zone:5:3 ZONE_TYPE zone is not a type${cause("#")}`,
  ]);
  assert.deepEqual(told("// mail"), [`zone:5:4 ZONE_TYPE mail is not a type${cause("//")}`]);
  assert.deepEqual(told("# see (1"), [
    `zone:5:7 ZONE_PARENTHESES this ( is not closed${cause("#")}`,
  ]);
});

test("a no-break space in place of a space is reported as the cause of an error", () => {
  const cause = "; the line has a no-break space (U+00A0): type an ordinary space";
  assert.deepEqual(told("@ MX\u00a010 mail"), [
    `zone:5:3 ZONE_TYPE MX\u00a010 is not a type${cause}`,
  ]);
  assert.equal(told("a A 192.0.2.1\u00a0")[0]?.endsWith(cause), true);
  assert.equal(told('a A "\u00a0"')[0]?.includes("no-break"), false, "in quotes it is meant");
});

test("other errors, and warnings, get no hint about a typing mistake", () => {
  const t = createTokeniser();
  assert.equal(explainLikelyCause(t.list), "");
  nextEntry(t, encode("a B c\n"), 6, true);
  assert.equal(explainLikelyCause(t.list), "");
  assert.equal(told("#a.example.net. A 192.0.2.1")[0]?.includes("comment"), false);
});
