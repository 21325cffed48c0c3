// SPDX-License-Identifier: Apache-2.0
/** A map is as fine as its rows need, and no database is too large for it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createDraft } from "../../../../../src/features/import/draft.ts";
import {
  CITIES_MAX,
  chooseMapGranularity,
} from "../../../../../src/features/import/gdnsd/grain.ts";
import type { WalkedDatabase } from "../../../../../src/steering/geo/types.ts";
import { database } from "../../../../support/steering/geo.ts";

function grain(known: WalkedDatabase | null, rows: readonly string[], byDistance = false) {
  const draft = createDraft();
  const all = new Map(rows.map((path): [string, readonly string[]] => [path, ["a"]]));
  const networks: Record<string, { prefixes: readonly string[] }> = {
    own: { prefixes: ["11.0.1.0/24"] },
  };
  const at = { file: "/c", line: 1 };
  const request = { draft, at, map: "m", database: known, byDistance, rows: all, networks };
  const granularity = chooseMapGranularity(request);
  return {
    granularity,
    rows: [...all.keys()],
    networks,
    notes: draft.notes.map(({ text }) => text),
  };
}

const dallas = { continent: "NA", country: "US", subdivision: "TX", city: "Dallas" };
const few = database([["11.0.0.0/24", dallas]]);

test("the granularity of a map is that of its deepest row", () => {
  const of = (...rows: string[]) => grain(few, rows).granularity;
  assert.equal(of("default", "net/x/y/z"), "country");
  assert.equal(of("default", "EU"), "continent");
  assert.equal(of("EU", "EU/DE"), "country");
  assert.equal(of("NA/US/TX"), "subdivision");
  assert.equal(of("NA/US/TX/Dallas"), "city");
});

test("the granularity is city for distances, and region without a database", () => {
  assert.equal(grain(few, ["default"], true).granularity, "city");
  assert.equal(grain(null, ["default"], true).granularity, "subdivision");
});

test("with more cities than a map may have, a city is a list of its networks", () => {
  const others = Array.from({ length: CITIES_MAX }, (_, i) => {
    const prefix = `12.${i >> 8}.${i & 255}.0/24`;
    return [prefix, { continent: "EU", country: "DE", city: `c${i}` }] as const;
  });
  const many = database([
    ["11.0.0.0/24", dallas],
    ["11.0.1.0/25", dallas],
    ["2001:db8::/48", dallas],
    ...others,
  ]);
  const { granularity, rows, networks, notes } = grain(many, ["default", "NA/US/TX/Dallas"], true);
  assert.equal(granularity, "subdivision");
  assert.deepEqual(rows, ["default", "net/US-TX-Dallas"]);
  // Networks of the operator go before places.
  assert.deepEqual(networks["US-TX-Dallas"], { prefixes: ["11.0.0.0/24", "2001:db8::/48"] });
  assert.match(notes[0]!, /Dallas has a copy of networks from the database/);
  assert.match(
    notes[1]!,
    /clients are located by region, since the database has too many cities \(16384\)/,
  );
});
