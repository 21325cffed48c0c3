// SPDX-License-Identifier: Apache-2.0
/** Places of a gdnsd map as locations, with the database and without. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { continentOf } from "../../../../../src/base/common/countries.ts";
import { createDraft } from "../../../../../src/features/import/draft.ts";
import { convertGdnsdPlaces } from "../../../../../src/features/import/gdnsd/places.ts";
import { expectTexts, parseGdnsdConfig } from "../../../../../src/features/import/gdnsd/text.ts";
import type { WalkedDatabase } from "../../../../../src/steering/geo/types.ts";
import { database } from "../../../../support/steering/geo.ts";

function places(text: string, known: WalkedDatabase | null = null) {
  const draft = createDraft();
  const map = parseGdnsdConfig("/map", text, () => ({ error: "" }));
  const listOf = (value: Parameters<typeof expectTexts>[0]) => expectTexts(value, "row");
  const rows = convertGdnsdPlaces({ draft, database: known, listOf }, map, ["a", "b"]);
  const kinds = draft.notes.map(({ effect }) => effect?.kind);
  return { rows: Object.fromEntries(rows), notes: draft.notes.map((one) => one.text), kinds };
}

const france = database([
  ["11.0.0.0/16", { continent: "EU", country: "FR", subdivision: "IDF", city: "Paris" }],
  ["11.1.0.0/16", { continent: "EU", country: "FR", subdivision: "BRE", city: "Rennes" }],
  ["11.2.0.0/16", { continent: "EU", country: "FR", subdivision: "BRE", city: "Brest" }],
  ["11.3.0.0/16", { continent: "AS", country: "CY" }],
]);
const cyprus = `${continentOf("CY")}/CY`;

test("keys are case-insensitive", () => {
  const text = "na => b, Eu => { fr => { bre => b, PARIS => b } }, as => { cy => a }";
  const { rows, notes } = places(text, france);
  const b = ["b"];
  const inFrance = { "EU/FR/BRE": b, "EU/FR/IDF/Paris": b };
  assert.deepEqual(rows, { default: ["a", "b"], NA: b, ...inFrance, [cyprus]: ["a"] });
  assert.deepEqual(notes, []);
  assert.deepEqual(places("na => { us => { tx => b } }").rows["NA/US/TX"], b);
});

test("continents and countries are converted with their defaults", () => {
  const text = "default => b, EU => { default => a, DE => [ b, a ] }, NA => { US => a }, AF => []";
  assert.deepEqual(places(text).rows, {
    default: ["b"],
    EU: ["a"],
    "EU/DE": ["b", "a"],
    "NA/US": ["a"],
    AF: [],
  });
  assert.deepEqual(places("").rows, { default: ["a", "b"] });
});

test("a key below a country is found at any depth, and a region takes precedence", () => {
  const city = places("EU => { FR => { Paris => b } }", france);
  assert.deepEqual(city.rows, { default: ["a", "b"], "EU/FR/IDF/Paris": ["b"] });
  const both = places("EU => { FR => { IDF => a, Paris => b } }", france);
  assert.deepEqual(both.rows, { default: ["a", "b"], "EU/FR/IDF": ["a"] });
  assert.match(both.notes.join(), /^map: Paris is left out/);
  const nested = places("EU => { FR => { BRE => { default => a, Brest => b } } }", france);
  assert.deepEqual(nested.rows, {
    default: ["a", "b"],
    "EU/FR/BRE": ["a"],
    "EU/FR/BRE/Brest": ["b"],
  });
});

test("a country that the database has on another continent keeps its datacenters", () => {
  assert.deepEqual(places("AS => b", france).rows, {
    default: ["a", "b"],
    AS: ["b"],
    "EU/CY": ["b"],
  });
});

test("without records a short key is a region, and others are reported", () => {
  const { rows, notes } = places(
    "NA => { US => { TX => { default => a, Dallas => b }, Boston => b } }",
  );
  assert.deepEqual(rows, { default: ["a", "b"], "NA/US/TX": ["a"], "NA/US/TX/Dallas": ["b"] });
  assert.deepEqual(notes, [
    "map: Boston is left out, since its region is not known: write `NA/US/<region>/Boston` in `match`",
  ]);
});

test("a city name becomes a valid location, whatever spaces it had", () => {
  const { rows } = places('NA => { US => { CA => { "San  Jose " => b, " " => a } } }');
  assert.deepEqual(rows, { default: ["a", "b"], "NA/US/CA/San Jose": ["b"] });
});

test("an unknown continent or country is reported", () => {
  const { rows, notes } = places("XX => a, EU => { UK => b }");
  assert.deepEqual(rows, { default: ["a", "b"] });
  assert.match(notes[0]!, /^map: XX is left out: it is not a continent \(AF, /);
  assert.match(notes[1]!, /^map: UK is left out: it is not a country/);
});

test("a country below another continent than the database has is never found", () => {
  const { rows, kinds } = places("EU => { default => a, CY => b }, AS => [ b, a ]", france);
  assert.deepEqual([rows[cyprus], kinds], [["b", "a"], ["none"]]);
  assert.deepEqual(places("AS => { default => b, CY => { Limassol => a } }", france).rows[cyprus], [
    "b",
  ]);
});

test("a country on two continents is reported if these have different datacenters", () => {
  const both = database([
    ["11.0.0.0/16", { continent: "EU", country: "TR" }],
    ["11.1.0.0/16", { continent: "AS", country: "TR" }],
  ]);
  assert.match(places("EU => { TR => b }", both).notes.join(), /has TR in EU and AS/);
  assert.deepEqual(places("EU => b, AS => b", both).notes, []);
});

test("a key that no record has changes no answer", () => {
  const text = "AS => { AP => b }, EU => { EU => b }";
  assert.deepEqual(places(text, france).kinds, ["none", "none"]);
  const old = database([["11.0.0.0/16", { continent: "AS", country: "AP" }]]);
  assert.deepEqual(places(text, old).kinds, [undefined, "none"]);
  assert.deepEqual(places(text).kinds, [undefined, undefined]);
});
