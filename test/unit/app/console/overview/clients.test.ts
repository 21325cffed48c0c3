// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  findClients,
  findFullPops,
  listClientRegions,
  shadeCountries,
} from "../../../../../src/app/console/overview/clients.ts";
import type { Destination } from "../../../../../src/steering/planning/report-shapes.ts";

function to(
  pop: string,
  why: Destination["why"],
  detail: string,
  rates: Record<string, number>,
): Destination {
  const regions = Object.entries(rates).map(([region, queriesPerSecond]) => ({
    region,
    queriesPerSecond,
    latitude: 1,
    longitude: 1,
  }));
  return { pops: [{ pop, part: 1, family: null }], why, detail, count: regions.length, regions };
}

const DESTINATIONS = [
  to("iad", "nearest", "", { "NA/US/NY": 90, "NA/CA": 5 }),
  to("fra", "wish", "latency", { "EU/AT": 20 }),
  {
    ...to("fra", "load", "sjc is full; gru is full", { "NA/US/CA": 1, "SA/BR": 7 }),
    causes: ["sjc", "gru"].map((id) => ({ kind: "pop", id, state: "full" }) as const),
  },
];
const all = listClientRegions(DESTINATIONS);

test("moved regions come first, then the busiest, and are found by name, code or POP", () => {
  const found = (text: string) =>
    findClients(all, text)
      .map(({ region }) => region)
      .join(" ");
  assert.equal(found(""), "SA/BR NA/US/CA NA/US/NY EU/AT NA/CA");
  assert.deepEqual(["BRAZ", "us/ny", "iad"].map(found), ["SA/BR", "NA/US/NY", "NA/US/NY NA/CA"]);
});

test("a country is shaded if much of its traffic has moved, or goes to the chosen POP", () => {
  assert.deepEqual([...shadeCountries(all, "")], [["BR", "warn"]]);
  assert.deepEqual(Object.fromEntries(shadeCountries(all, "fra")), { BR: "warn", AT: "own" });
  assert.deepEqual(
    [...shadeCountries(all, "gru")],
    [["BR", "warn"]],
    "also those that it has lost",
  );
});

test("a POP is full if a trouble or a reason says so", () => {
  const one = { kind: "pop-full", subject: { id: "gru" }, count: 1, examples: [] };
  assert.deepEqual([...findFullPops([one])], ["gru"]);
  assert.deepEqual([...findFullPops([], DESTINATIONS)], ["sjc", "gru"]);
});
