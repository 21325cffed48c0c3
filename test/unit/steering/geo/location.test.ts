// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import {
  cleanPathPart,
  listPathAncestors,
  listRegionMatchNames,
  matchLocation,
  parseLocation,
} from "../../../../src/steering/geo/location.ts";

test("paths of each depth are read", () => {
  for (const path of ["EU", "EU/DE", "EU/DE/BE", "EU/DE/BE/Berlin", "AS/SG/-/Singapore"]) {
    assert.deepEqual(parseLocation(path), path.split("/"));
  }
});

test("invalid paths are refused", () => {
  const wrong = [
    "",
    "XX",
    "eu",
    "DE",
    "EU/US",
    "EU/de",
    "EU/",
    "/EU",
    "EU/DE//Berlin",
    "EU/DE/BE/Berlin/Mitte",
    "EU/DE/-",
    "EU/DE/BE/-",
    "EU/DE/ BE",
    "EU/DE/BE/A\nB",
    "net/office",
    "default",
  ];
  for (const path of wrong) assert.equal(parseLocation(path), null, JSON.stringify(path));
});

test("ancestors come most specific first, without the placeholder", () => {
  assert.deepEqual(listPathAncestors("EU/DE/BE/Berlin"), [
    "EU/DE/BE/Berlin",
    "EU/DE/BE",
    "EU/DE",
    "EU",
  ]);
  assert.deepEqual(listPathAncestors("AS/SG/-/Singapore"), ["AS/SG/-/Singapore", "AS/SG", "AS"]);
  assert.deepEqual(listPathAncestors(""), []);
});

test("the most specific row wins, a rule's own name first", () => {
  const rows = ["default", "EU", "EU/DE/BE", "net/office", "asn/cdn"].map((location) => ({
    location,
  }));
  const match = (name: string, location: string) =>
    rows[matchLocation({ name, location }, rows)]?.location;
  assert.equal(match("EU/DE/BE/Berlin", "EU/DE/BE/Berlin"), "EU/DE/BE");
  assert.equal(match("EU/DE", "EU/DE"), "EU");
  assert.equal(match("NA/US", "NA/US"), "default");
  assert.equal(match("net/office", "EU/DE"), "net/office");
  assert.equal(match("net/other", "EU/DE"), "EU");
  assert.equal(match("net/other", ""), "default");
  assert.equal(match("asn/cdn", "EU/DE/BE"), "asn/cdn");
});

test("clients that no layer knows are at the default location", () => {
  assert.deepEqual(listRegionMatchNames({ name: "default", location: "EU/DE" }), [
    "EU/DE",
    "EU",
    "default",
  ]);
  assert.deepEqual(listRegionMatchNames({ name: "default", location: "" }), ["default"]);
  assert.equal(matchLocation({ name: "EU", location: "EU" }, [{ location: "AS" }]), -1);
});

test("a sanitized path part is valid", () => {
  assert.equal(cleanPathPart(" Ville/Marie\t\u0000 x "), "Ville Marie x");
  fc.assert(
    fc.property(fc.string({ unit: fc.nat(0xff).map((c) => String.fromCharCode(c)) }), (text) => {
      const part = cleanPathPart(text);
      assert.equal(cleanPathPart(part), part);
      assert.ok(!part.includes("/"));
    }),
  );
});

test("a region with a code and a name matches either, at each depth", () => {
  const region = {
    name: "NA/US/CA/Fresno",
    location: "NA/US/CA/Fresno",
    alias: "NA/US/California/Fresno",
  };
  assert.deepEqual(listRegionMatchNames(region), [
    ...["NA/US/CA/Fresno", "NA/US/California/Fresno", "NA/US/CA", "NA/US/California"],
    ...["NA/US", "NA", "default"],
  ]);
});
