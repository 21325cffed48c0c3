// SPDX-License-Identifier: Apache-2.0
/**
 * Lists where the records of each maker's geographic database keep the data that a map needs, the
 * preferred field first. It also reports a database that lacks such data. The reader of records
 * uses the same list.
 *
 *   MaxMind, DB-IP   country.iso_code, subdivisions, city.names, location, traits
 *   ip-location-db   country_code, state1, city, latitude, longitude, autonomous_system_number
 *   IPinfo           country_code or country, region_code, region, city, latitude and longitude or lat and
 *                    lng (as text), asn as "AS64496"
 */
import { isFineEnough } from "./regions.ts";
import { addMapFault, type Findings } from "./rules.ts";
import type { MapRules, WalkedDatabase } from "./types.ts";

export type FieldPath = readonly (string | number)[];

export const fieldPaths = {
  continent: [["continent", "code"], ["continent_code"], ["continent"]],
  country: [["country", "iso_code"], ["country_code"], ["country"]],
  subdivision: [
    ["subdivisions", 0, "iso_code"],
    ["region_code"],
    ["subdivisions", 0, "names", "en"],
    ["state1"],
    ["region"],
  ],
  city: [["city", "names", "en"], ["city"]],
  latitude: [["location", "latitude"], ["latitude"], ["lat"]],
  longitude: [["location", "longitude"], ["longitude"], ["lng"]],
  asn: [["autonomous_system_number"], ["traits", "autonomous_system_number"], ["asn"]],
} as const satisfies Record<string, readonly FieldPath[]>;

type FieldName = keyof typeof fieldPaths;

/**
 * Reports the fields that the map's granularity needs and that no record of the location database
 * has.
 */
export function reportMissingLocationFields(
  database: WalkedDatabase,
  granularity: MapRules["granularity"],
  findings: Findings,
): void {
  const { records, databaseType } = database;
  if (records.every(({ country, continent }) => country === "" && continent === "")) {
    reportMissingFields(database, ["country"], findings);
  } else if (!isFineEnough(database, granularity)) {
    const detail = `the database of type ${databaseType} has no data by ${granularity}`;
    addMapFault(findings, "MAP_DATABASE_COARSE", `${detail}${formatFieldPaths(granularity)}`);
  } else if (granularity === "subdivision" || granularity === "city") {
    // Coarser maps need no coordinates, because countries.ts has the centre of each country.
    if (records.every(({ latitude }) => latitude === null)) {
      reportMissingFields(database, ["latitude", "longitude"], findings);
    }
  }
}

/** Reports that no record has these fields, with the paths tried and the fields present. */
export function reportMissingFields(
  database: WalkedDatabase,
  names: readonly FieldName[],
  findings: Findings,
): void {
  const missing = names.map((name) => `${name}${formatFieldPaths(name)}`).join(" and no ");
  const { fields = [] } = database;
  const instead = fields.length === 0 ? "" : `; its fields are ${fields.join(", ")}`;
  const detail = `the database of type ${database.databaseType} has no ${missing}${instead}`;
  addMapFault(findings, "MAP_DATABASE_FIELDS", detail);
}

function formatFieldPaths(name: FieldName): string {
  return ` (${fieldPaths[name].map((path) => path.join(".")).join(", ")})`;
}
