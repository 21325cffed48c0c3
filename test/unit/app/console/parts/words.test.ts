// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  fieldErrorToSentence,
  microsText,
  rateText,
  regionText,
  shorten,
  siteHealthText,
  siteNoteText,
  summariseEndpointHealth,
  whyText,
} from "../../../../../src/app/console/parts/words.ts";

const counts = (total: number, some: object) => ({
  ...{ total, up: 0, degraded: 0, down: 0, unknown: 0, draining: 0, forced: 0 },
  ...some,
});

test("regions are shown with their common names", () => {
  const names = ["EU/DE", "EU", "EU/DE/BE", "net/office", "asn/cdn", "default"].map(regionText);
  const wanted = ["Germany", "Europe", "Germany, BE", "network office", "AS cdn", "all others"];
  assert.deepEqual(names, wanted);
  assert.equal(regionText("EU/ZZ9"), "ZZ9");
  assert.equal(regionText("site"), "resolvers near this server");
});

test("the health of a POP has a symbol as well as a colour", () => {
  const signOf = (total: number, some: object) => summariseEndpointHealth(counts(total, some)).mark;
  assert.equal(signOf(2, { up: 2 }), "");
  assert.equal(signOf(2, { up: 1, down: 1 }), "!");
  assert.equal(signOf(2, { draining: 1, down: 1 }), "–");
  assert.equal(signOf(2, { unknown: 2 }), "?");
  assert.equal(signOf(2, { down: 2 }), "×");
  assert.equal(summariseEndpointHealth(counts(3, { up: 2, down: 1 })).text, "2 of 3 up, 1 down");
  assert.equal(summariseEndpointHealth(counts(0, {})).text, "no endpoints");
});

test("rates, reasons and long names are formatted for display", () => {
  assert.deepEqual([null, 0.25, 1234.5, 1_234_567].map(rateText), [
    "–",
    "0.3/s",
    "1,234.5/s",
    "1.2M/s",
  ]);
  assert.deepEqual([80, 1500].map(microsText), ["80 µs", "1.5 ms"]);
  assert.equal(whyText({ why: "failover", detail: "fra is down" }), "next POP: fra is down");
  assert.equal(
    whyText({ why: "weight", detail: "shares: a 100 %", byShares: true }),
    "shares: a 100 %",
  );
  const causes = [{ kind: "pool", id: "a", state: "passed-over" } as const];
  assert.equal(
    whyText({ why: "failover", detail: "pool a is down", causes }),
    "next pool: pool a is down",
  );
  assert.equal(whyText({ why: "wish", detail: "strategy cheap" }), "shared by strategy cheap");
  assert.equal(shorten("🚀🚀🚀🚀", 3), "🚀🚀…");
  assert.equal(shorten("fra", 3), "fra");
});

test("an explanation says why a POP does not serve", () => {
  assert.equal(siteHealthText({ living: 3, endpoints: 3, status: "draining" }), "3 of 3 draining");
  assert.equal(siteHealthText({ living: 0, endpoints: 3, status: null }), "0 of 3 up");
  assert.equal(siteNoteText({ downHere: true, standby: false }), "down for this region");
});

test("a provider is named after its region", () => {
  assert.equal(regionText("EU/DE AS3320"), "Germany, AS3320");
});

test("a rate above zero is not shown as zero", () => {
  assert.deepEqual([0, 0.03, 0.06].map(rateText), ["0/s", "< 0.1/s", "0.1/s"]);
});

test("an error at a field is a sentence, and ids keep their case", () => {
  assert.deepEqual(
    ["is not a name", "there is no key k", "an.example is in use", "Too long."].map(
      fieldErrorToSentence,
    ),
    ["This is not a name.", "There is no key k.", "an.example is in use.", "Too long."],
  );
});
