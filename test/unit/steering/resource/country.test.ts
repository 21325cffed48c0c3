// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { continentOf, countries } from "../../../../src/base/common/countries.ts";
import {
  describeUnknownCountry,
  findReplacementCountry,
  guessIntendedCountry,
} from "../../../../src/steering/resource/country.ts";

const LETTERS = [..."ABCDEFGHIJKLMNOPQRSTUVWXYZ"];
const tallinn = { latitude: 59.44, longitude: 24.75 };
const frankfurt = { latitude: 50.11, longitude: 8.68 };

test("withdrawn country codes map to the same successors as in the platform's list", () => {
  const codes = LETTERS.flatMap((a) => LETTERS.map((b) => a + b));
  let count = 0;
  for (const code of codes) {
    const known = new Intl.Locale(`und-${code}`).region!;
    if (countries.has(code) || known === code || !countries.has(known)) continue;
    assert.equal(findReplacementCountry(code), known, code);
    count += 1;
  }
  assert.ok(count > 20, `${count} codes`);
});

test("common unofficial codes map to a country, and other codes to none", () => {
  assert.equal(findReplacementCountry("UK"), "GB");
  assert.equal(findReplacementCountry("EL"), "GR");
  assert.equal(findReplacementCountry("GB"), null);
  assert.equal(findReplacementCountry("ZZ"), null);
});

test("a dissolved country maps to its nearest successor, or to the one on the continent", () => {
  assert.equal(findReplacementCountry("SU"), "RU");
  assert.equal(findReplacementCountry("SU", tallinn), "EE");
  assert.equal(continentOf(findReplacementCountry("SU", { continent: "AS" })!), "AS");
  assert.equal(findReplacementCountry("AN", { latitude: 18, longitude: -63 }), "SX");
});

test("a typo maps to a country only if one fits much better than all others", () => {
  const meant = (written: string, hint = {}) => guessIntendedCountry(written, hint);
  assert.equal(meant(" de"), "DE");
  assert.equal(meant("Germany"), "DE");
  assert.equal(meant("ED", frankfurt), "DE");
  assert.equal(meant("DR", frankfurt), "DE");
  assert.equal(meant("DEU", frankfurt), "DE");
  assert.equal(meant("CHN", { latitude: 31.2, longitude: 121.5 }), "CN");
  assert.equal(meant("FE", { latitude: 48.58, longitude: 7.75 }), null, "FR, DE or BE");
  for (const none of ["ZZ", "XX", "EU", "", "Atlantis"]) assert.equal(meant(none, frankfurt), null);
});

test("a refusal names the POP and the country that was meant", () => {
  assert.equal(
    describeUnknownCountry("lhr", "UK", {}),
    'pops.lhr.country: "UK" is not a country code; did you mean GB?',
  );
});
