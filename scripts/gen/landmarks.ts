// SPDX-License-Identifier: Apache-2.0
/**
 * Chooses the landmarks of src/steering/geo/landmarks.ts from data/places.tsv.gz. A place becomes one if those chosen so far put it
 * into a wrong area (Hart's condensed nearest neighbours).
 */
import { readFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { addLandmark, guessCountry, type Landmarks } from "../../src/steering/geo/landmarks.ts";
import { findArea } from "../../src/steering/geo/routes.ts";

/** Smaller towns would add many landmarks along borders, and rarely have a POP. */
const THOUSANDS_MIN = 20;

export function files(): Record<string, string> {
  const byCountry = Map.groupBy(chooseLandmarks(), ({ country }) => country);
  const lines = Array.from(byCountry, ([country, places]) =>
    [country, ...places.map(({ latitude, longitude }) => `${latitude},${longitude}`)].join(" "),
  );
  const text = [
    "// SPDX-License-Identifier: Apache-2.0",
    "// Generated from data/places.tsv.gz by scripts/gen.ts. Not edited.",
    "/** A line for each country, with the latitudes and longitudes of its landmarks. */",
    "export const LANDMARKS: string = `",
    ...lines.sort(),
    "`;\n",
  ];
  return { "src/steering/geo/gen/landmarks.ts": text.join("\n") };
}

function chooseLandmarks() {
  const large = readPlaces().filter(({ isAirport, thousands }) => isAirport || thousands >= THOUSANDS_MIN);
  // The list has a few points twice, in different countries.
  const byPoint = Map.groupBy(large, ({ latitude, longitude }) => `${latitude},${longitude}`);
  const places = Array.from(byPoint.values(), ([largest]) => largest!);
  const landmarks: Landmarks = { countries: [], vectors: [] };
  const chosen = new Set<(typeof places)[number]>();

  // A new landmark can mislead places that were right before.
  for (let before = -1; before < chosen.size; ) {
    before = chosen.size;
    for (const place of places) {
      if (chosen.has(place)) continue;
      const guessed = guessCountry(place, landmarks);
      if (guessed === place.country) continue;
      if (findArea(guessed, place) === findArea(place.country, place)) continue;

      chosen.add(place);
      addLandmark(landmarks, place.country, place);
    }
  }
  return chosen;
}

/** The largest first. */
export function readPlaces() {
  const packed = readFileSync(new URL("../../data/places.tsv.gz", import.meta.url));
  const lines = gunzipSync(packed).toString().trim().split("\n");
  const places = lines.map((line) => {
    const [keys = "", name = "", , country = "", ...numbers] = line.split("\t");
    const [latitude = 0, longitude = 0, thousands = 0] = numbers.map(Number);
    return { name, country, latitude, longitude, thousands, isAirport: /[A-Z]/.test(keys) };
  });
  return places.sort((a, b) => b.thousands - a.thousands);
}
