// SPDX-License-Identifier: Apache-2.0
/** Patterns of names: wildcards, escapes, and names relative to a zone. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { nameFromText } from "../../../../src/dns/protocol/names.ts";
import {
  createZoneTest,
  matchesInZone,
  type NamePattern,
  nameToLabels,
  parseNamePattern,
} from "../../../../src/steering/resource/name-pattern.ts";

const labels = (text: string) => nameToLabels(nameFromText(text)!);
const NAMES = ["@", "www", "a.www", "b.a.www", "*.www", "_acme", "_acme.a.b", "x._acme", "a\\.www"];

function matching(pattern: string, zone = "example.org", names = NAMES): readonly string[] {
  const apex = nameFromText(zone)!;
  const parsed = parseNamePattern(pattern) as NamePattern;
  return names.filter((name) =>
    matchesInZone(parsed, nameToLabels(nameFromText(name, apex)!), nameToLabels(apex)),
  );
}

test("* is one label, ** any number, and \\* the asterisk", () => {
  assert.deepEqual(matching("*.www"), ["a.www", "*.www"]);
  assert.deepEqual(matching("**.www"), ["www", "a.www", "b.a.www", "*.www"]);
  assert.deepEqual(matching("*.**.www"), ["a.www", "b.a.www", "*.www"]);
  assert.deepEqual(matching("\\*.www"), ["*.www"]);
  assert.deepEqual(matching("_ACME.**"), ["_acme", "_acme.a.b"]);
  assert.deepEqual(matching("**.a.**"), ["a.www", "b.a.www", "_acme.a.b"]);
  assert.deepEqual(matching("**"), NAMES);
  assert.deepEqual(matching("a\\.www"), ["a\\.www"]);
});

test("a name is relative unless it ends with a dot or with the zone", () => {
  assert.deepEqual(matching("@"), ["@"]);
  for (const form of ["www", "www.example.org", "WWW.example.org.", "www.*.org."]) {
    assert.deepEqual(matching(form), ["www"], form);
  }
  assert.deepEqual(matching("example.org"), ["@"]);
  assert.deepEqual(matching("www."), []);
  assert.deepEqual(matching("lan", "lan", ["@", "lan"]), ["lan"]);
  assert.deepEqual(matching("www", "."), ["www"]);
});

test("a wildcard inside a label is refused, and so is an invalid name", () => {
  for (const text of ["www*", "***", "a..b", "", "x".repeat(64)]) {
    assert.equal(typeof parseNamePattern(text), "string", text);
  }
});

test("many wildcards do not multiply the work", () => {
  const name = Array(100).fill("a").join(".");
  assert.deepEqual(matching(`${"**.a.".repeat(45)}b`, "org", [name]), []);
});

test("zones are matched by their whole name", () => {
  const has = createZoneTest(["Example.org", "*.example.net."]);
  const zones = ["example.org", "a.example.org", "example.net", "a.example.net", "b.a.example.net"];
  assert.deepEqual(
    zones.filter((zone) => has(labels(zone))),
    ["example.org", "a.example.net"],
  );
  assert.ok(createZoneTest(["**"])(labels(".")));
});
