// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { openGazetteer } from "../../../../src/features/resources/gazetteer.ts";
import {
  buildSteeredNameChanges,
  resolveAddressRequest,
} from "../../../../src/features/resources/name-plan.ts";
import { ID_PATTERN } from "../../../../src/steering/resource/decode/sections.ts";
import { NO_SECTIONS, withValues } from "../../../../src/steering/resource/overlay/view.ts";

const gazetteer = await openGazetteer();
const titlesOf = (text: string) => gazetteer.named(text).map(({ title }) => title);

function planOf(name: string, probe?: string, sections = NO_SECTIONS) {
  const addresses = [{ address: "2001:DB8:0::1", place: "São Paulo" }];
  const wish = resolveAddressRequest(
    { name, addresses, ...(probe && { probe }) },
    name,
    sections,
    gazetteer,
  );
  assert.ok(!("refusal" in wish));
  const key = { kind: "names", parent: ".", id: `${name}.` } as const;
  const { changes } = buildSteeredNameChanges(key, wish, sections, () => false);
  return new Map(changes.map((one) => [one.kind, one]));
}

test("cities are found by their usual names, and airports by their codes", () => {
  const cases = {
    Frankfurt: "Frankfurt am Main, DE",
    münchen: "Munich, DE",
    "Sao Paulo": "São Paulo, BR",
    "Portland,me": "Portland, ME, US",
    Falkenstein: "Falkenstein, DE",
    Virginia: "Virginia, VA, US",
    sin: "Singapore, SG",
    LON: "London, GB",
    Ulm: "Ulm, DE",
    "London,UK": "London, GB",
    "Paris, France": "Paris, FR",
    "Dallas, Texas, USA": "Dallas, TX, US",
    "Richmond, CA": "Richmond, CA",
  };
  for (const [text, title] of Object.entries(cases)) assert.deepEqual(titlesOf(text), [title]);
  for (const text of ["", ",", "|", "東京", "Paris,DE"]) assert.deepEqual(titlesOf(text), [], text);
});

test("cities with the same name each have a title that finds only that city", () => {
  for (const name of ["San Jose", "Ashburn", "Hanover", "Springfield", "Valencia", "Columbus"]) {
    const titles = titlesOf(name);
    assert.ok(titles.length > 1, name);
    for (const title of titles) assert.deepEqual(titlesOf(title), [title]);
  }
});

test("a probe has the scheme, port and host of its URL", () => {
  const cases = [
    ["a.test", "/up?x=1", "http  a.test /up?x=1"],
    ["*.a.test", "https://:8443", "https 8443 www.a.test /"],
    ["a.test", "https://origin.test/up", "https  origin.test /up"],
    ["a.test", "tcp://:443", "tcp 443  "],
  ] as const;
  for (const [name, url, wanted] of cases) {
    const value = planOf(name, url).get("probes")!.value as Record<string, unknown>;
    assert.equal(["kind", "port", "host", "path"].map((key) => value[key]).join(" "), wanted);
  }
});

test("any name gives valid ids", () => {
  for (const name of ["_x.a.test", "*.a.test", "a\\032b.test", `${"a".repeat(63)}.test`, ""]) {
    for (const { kind, id } of planOf(name).values())
      if (kind !== "names") assert.match(id, ID_PATTERN);
  }
});

test("a map that locates clients is used, and one that does not is skipped", () => {
  const sections = withValues(NO_SECTIONS, [
    { kind: "maps", id: "a", value: { default: "EU" } },
    { kind: "maps", id: "b", value: { country: "default" } },
  ]);
  const plan = planOf("a.test", undefined, sections);
  assert.deepEqual(plan.get("policies")!.value, { map: "b", pool: "a.test", picker: "random" });
  assert.equal(plan.has("maps"), false);
});
