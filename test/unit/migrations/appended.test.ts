// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { test } from "node:test";
import { DIFFERENCE_MARK, readAppendedDifferences } from "../../../src/migrations/appended.ts";

const recordOf = (serial: number): string => `www.example.org. 60 IN TXT "a;${serial}"`;

/** The text with a difference, as format 6 wrote it. */
function appended(text: string, from: number, at = text.length): string {
  const head = `${DIFFERENCE_MARK}${at} from ${from} to ${from + 1}\n`;
  const lines = `${head};= www.example.org.\n;+ ${recordOf(from + 1)}\n`;
  return `${text}${lines};;end ${hash("sha256", lines).slice(0, 16)}\n`;
}

function read(text: string, serial = 1): string {
  const result = readAppendedDifferences(Buffer.from(text), serial);
  return typeof result === "string" ? result : result.records.trim();
}

const SECOND = appended(`${recordOf(1)}\n`, 1);
const THIRD = appended(SECOND, 2);

test("A1: a file truncated anywhere in a difference gives the previous version", () => {
  for (let size = SECOND.length; size <= THIRD.length; size += 1)
    assert.equal(read(THIRD.slice(0, size)), recordOf(size < THIRD.length ? 2 : 3));
  assert.equal(read(appended(THIRD, 2, SECOND.length)), recordOf(3), "two writers at once");
});

test("A2: an edited text, and a damaged difference in front of a sound one, are refused", () => {
  assert.match(read(`new 60 TXT x\n${THIRD}`), /was edited/);
  assert.match(read(THIRD, 7), /was edited/);
  assert.match(read(`${THIRD}www 60 A 192.0.2.1\n`), /was edited/);
  assert.match(read(THIRD.replace("a;2", "b;2")), /from serial 1 is damaged/);
});
