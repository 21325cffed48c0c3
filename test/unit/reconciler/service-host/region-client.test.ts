// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { matchRegions } from "../../../../src/reconciler/service-host/region-client.ts";

const NAMES = ["AS/KR", "EU", "EU/DE/BE/Berlin", "EU/DE/BY/Munich", "EU/GB", "SA/BR", "net/office"];
const BAVARIA = { name: "EU/DE/BY/Munich", alias: "EU/DE/Bavaria/Munich" };
const KNOWN = [{ ...BAVARIA, location: "", latitude: null, longitude: null }];

const meant = (text: string, names = NAMES): string =>
  matchRegions(names, text, KNOWN)
    .map((i) => names[i])
    .join(" ");

test("a region is found by its path, its code or its name", () => {
  for (const text of ["SA/BR", "sa/br", "BR", "br", "Brazil", "BRÁZIL", "South America"]) {
    assert.equal(meant(text), "SA/BR", text);
  }
  assert.deepEqual(
    ["UK", "South Korea", "Europe", "office"].map((text) => meant(text)),
    ["EU/GB", "AS/KR", "EU", "net/office"],
  );
  for (const text of ["berlin", "Germany, BE", "Germany, BE, Berlin"]) {
    assert.equal(meant(text), "EU/DE/BE/Berlin", text);
  }
  assert.equal(meant("Bavaria"), "EU/DE/BY/Munich");
});

test("a country resolves to its subdivisions in a finer map, and to its continent in a coarser one", () => {
  assert.equal(meant("Germany"), "EU/DE/BE/Berlin EU/DE/BY/Munich");
  assert.equal(meant("Germany", ["AS", "EU", "default"]), "EU");
});

test("a region that the map lacks is not replaced by another", () => {
  for (const text of ["France", "Berl", "Atlantis", "/", " ", ","])
    assert.equal(meant(text), "", text);
});
