// SPDX-License-Identifier: Apache-2.0
/** Measured round trips between cities, in the two files that WonderNetwork publishes. */
import { readFileSync } from "node:fs";
import { continentOf, countries } from "../../src/base/common/countries.ts";
import { distanceKm } from "../../src/steering/geo/distance.ts";
import { findStateCode } from "../../src/steering/geo/states.ts";

const THREE = "Washington Frankfurt Singapore";
export const SETS = {
  3: THREE,
  5: `${THREE} SanJose Tokyo`,
  7: "Washington Dallas SanFrancisco Amsterdam Lyon Singapore SaoPaulo",
  16: `${THREE} Seattle SanJose LosAngeles Dallas Chicago London Stockholm SaoPaulo Johannesburg Pune Tokyo Sydney HongKong`,
};

function rowsOf(file: string): Record<string, string>[] {
  const lines = readFileSync(file, "utf8").trim().split(/\r?\n/);
  const [head, ...rows] = lines.map((line) => line.replaceAll('"', "").split(","));
  return rows.map((row) => Object.fromEntries(head!.map((name, i) => [name, row[i] ?? ""])));
}

const english = new Intl.DisplayNames("en", { type: "region" });
const codes = new Map([
  ["Czech Republic", "CZ"],
  ["Turkey", "TR"],
  ...[...countries].flatMap(([code, { name }]) =>
    [
      code,
      name,
      english.of(code)!,
      new Intl.DisplayNames("en", { type: "region", style: "short" }).of(code)!,
    ].map((one) => [one, code] as const),
  ),
]);

export function readRoundTrips(placesFile: string, tripsFile: string) {
  const trips = new Map(
    rowsOf(tripsFile).map((row) => [`${row["source"]} ${row["destination"]}`, Number(row["avg"])]),
  );
  const listed = rowsOf(placesFile).map((row) => {
    const country = codes.get(row["country"]!);
    if (country === undefined) throw new Error(`${row["country"]} is no known country`);
    const home = `${continentOf(country)}/${country}`;
    const state = findStateCode(country, row["state_abbv"]!);
    const [latitude, longitude] = [Number(row["latitude"]), Number(row["longitude"])];
    return {
      id: row["id"]!,
      name: row["name"]!,
      country,
      home,
      location: state ? `${home}/${state}` : home,
      latitude,
      longitude,
    };
  });
  type Place = (typeof listed)[number];

  const msOf = (a: Place, b: Place) => trips.get(`${a.id} ${b.id}`) ?? trips.get(`${b.id} ${a.id}`);
  /** A machine that others reach faster than light is not where it is listed. */
  const isMisplaced = (a: Place): boolean =>
    listed.filter(
      (b) =>
        100 * (msOf(a, b) ?? Infinity) <
        distanceKm(a.latitude, a.longitude, b.latitude, b.longitude) - 300,
    ).length > 10;
  const places = listed.filter((one) => !isMisplaced(one));
  return { listed, places, msOf };
}

export type RoundTrips = ReturnType<typeof readRoundTrips>;
export type Place = RoundTrips["places"][number];
