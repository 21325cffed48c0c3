// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createFieldReader, listRecordFieldNames } from "../../../../src/steering/mmdb/fields.ts";
import { double, encode, type MmdbValue, uint16 } from "../../../support/steering/mmdb-writer.ts";

const PATHS = [["city", "names", "en"], ["city"], ["parts", 1, "code"], ["size"], ["point", "lat"]];

/** What is read of a record behind `before`, with pointers or without. */
function read(value: MmdbValue, strings: Map<string, number> | null, before: MmdbValue = "x") {
  const octets: number[] = [];
  encode(before, octets, strings);
  const at = octets.length;
  encode(value, octets, strings);
  return createFieldReader(Buffer.from(octets), 0, PATHS)(at);
}

test("only the wanted fields of a record are decoded, whatever surrounds them", () => {
  const record: MmdbValue = {
    flag: true,
    blob: new Uint8Array(400),
    big: 7n,
    long: "ä".repeat(300),
    city: { id: 1, names: { de: "Köln", en: "Cologne", ja: "ケルン" } },
    parts: [{ code: "A" }, { code: "B", more: [1, [2, { x: 3 }]] }],
    size: uint16(513),
    point: { lat: double(50.9), lon: double(6.9) },
  };
  const wanted = {
    city: { names: { en: "Cologne" } },
    parts: { 1: { code: "B" } },
    size: 513,
    point: { lat: 50.9 },
  };
  assert.deepEqual(read(record, null), wanted);
  // The second record has pointers to the strings of the first.
  assert.deepEqual(read(record, new Map(), record), wanted);
});

test("a value of another kind is given as it is; its parts are not", () => {
  assert.deepEqual(read({ city: "Cologne", size: { a: 1 } }, null), { city: "Cologne", size: {} });
  assert.equal(read("text", null), "text");
  assert.deepEqual(read({ size: { type: "int32", number: -5 } }, null), { size: -5 });
});

test("the names of fields are the keys at the top of a record, with pointers or without", () => {
  const record = { city: { names: { en: "city" } }, größe: uint16(1), names: ["x"], last: "" };
  for (const strings of [null, new Map<string, number>()]) {
    const octets: number[] = [];
    encode("größe", octets, strings);
    const at = octets.length;
    encode(record, octets, strings);
    assert.deepEqual(listRecordFieldNames(Buffer.from(octets), at, 0), Object.keys(record));
    assert.deepEqual(listRecordFieldNames(Buffer.from(octets), 0, 0), []);
  }
});
