// SPDX-License-Identifier: Apache-2.0
/**
 * Estimates the network distance between two places. Within an *area*, such as Europe, it is the
 * great circle. Between areas, traffic passes *hubs*, the cities where cables land: so Riyadh is
 * nearer to London than to Mumbai, and Bogotá nearer to Miami than to São Paulo. The hubs by which
 * an area is left are its *gateways*.
 *
 * A country that no area names is an area by itself, with the gateways of its continent.
 * bench/steering/location.ts measures these rules.
 */

import { continentOf } from "../../base/common/countries.ts";
import { distanceKm } from "./distance.ts";
import { guessCountry } from "./landmarks.ts";
import type { Point } from "./regions.ts";

/** Country, latitude and longitude of each hub. */
const HUBS = {
  london: ["GB", 51.5, -0.1],
  frankfurt: ["DE", 50.1, 8.7],
  marseille: ["FR", 43.3, 5.4],
  moscow: ["RU", 55.8, 37.6],
  newYork: ["US", 40.7, -74],
  miami: ["US", 25.8, -80.2],
  dallas: ["US", 32.8, -96.8],
  losAngeles: ["US", 34.1, -118.2],
  seattle: ["US", 47.6, -122.3],
  saoPaulo: ["BR", -23.6, -46.6],
  fortaleza: ["BR", -3.7, -38.5],
  santiago: ["CL", -33.4, -70.7],
  tokyo: ["JP", 35.7, 139.7],
  hongKong: ["HK", 22.3, 114.2],
  singapore: ["SG", 1.3, 103.8],
  mumbai: ["IN", 19.1, 72.9],
  chennai: ["IN", 13.1, 80.3],
  sydney: ["AU", -33.9, 151.2],
  perth: ["AU/west", -32, 115.9],
  johannesburg: ["ZA", -26.2, 28],
} as const;
type Hub = keyof typeof HUBS;

/** Links between areas, with their usual round trip in milliseconds. */
const CABLES: readonly (readonly [Hub, Hub, number])[] = [
  ["london", "newYork", 70],
  ["london", "johannesburg", 160],
  ["marseille", "mumbai", 105],
  ["marseille", "singapore", 145],
  ["chennai", "singapore", 35],
  ["mumbai", "singapore", 58],
  ["tokyo", "seattle", 88],
  ["tokyo", "losAngeles", 102],
  ["sydney", "losAngeles", 140],
  ["sydney", "tokyo", 115],
  ["sydney", "singapore", 140],
  ["perth", "sydney", 48],
  ["perth", "singapore", 48],
  ["miami", "fortaleza", 68],
  ["miami", "saoPaulo", 115],
  ["newYork", "saoPaulo", 112],
  ["miami", "santiago", 112],
];
/** Kilometres of great circle that equal one millisecond of round trip on land. */
const KM_PER_MS = 60;
/** The few links that leave China add a delay worth about this distance. */
const CHINA_KM = 4000;

/**
 * The gateways of each area. The key is the id of the area, and lists its countries, or parts of
 * countries; `EU/` is all of Europe that no other key names.
 */
const AREAS: Readonly<Record<string, readonly Hub[]>> = {
  "EU/ TR GE AM AZ": ["london", "frankfurt", "marseille"],
  "US CA": ["newYork", "miami", "losAngeles", "seattle"],
  MX: ["dallas", "losAngeles"],
  "BR AR UY PY CL": ["saoPaulo", "fortaleza", "santiago"],
  "PE BO": ["miami", "santiago"],
  "JP HK MO SG MY": ["tokyo", "hongKong", "singapore"],
  CN: ["hongKong", "tokyo"],
  KR: ["tokyo", "hongKong"],
  TW: ["tokyo", "hongKong"],
  PH: ["hongKong", "tokyo"],
  VN: ["hongKong", "singapore"],
  "KH LA": ["hongKong", "singapore"],
  "TH MM": ["singapore"],
  "ID BN": ["singapore"],
  MN: ["hongKong", "moscow"],
  "RU/east": ["tokyo", "moscow"],
  "IN NP BT": ["mumbai", "chennai"],
  "BD LK MV": ["chennai", "singapore"],
  "AE OM QA BH KW SA": ["marseille"],
  "KZ UZ KG TJ TM": ["moscow"],
  "AU NZ": ["sydney"],
  "AU/west": ["perth"],
  "GU MP": ["tokyo"],
  "ZA NA BW ZW MZ LS SZ ZM": ["johannesburg"],
  "KE TZ UG RW": ["marseille", "johannesburg"],
};

/** The gateways of countries that are in no area, by continent. */
const CONTINENT_GATEWAYS: Readonly<Record<string, readonly Hub[]>> = {
  AF: ["marseille", "london"],
  AN: ["sydney"],
  AS: ["marseille", "frankfurt"],
  NA: ["miami"],
  OC: ["sydney", "losAngeles"],
  SA: ["miami"],
};

/** A place, and how it reaches other areas. */
export interface Routed extends Point {
  readonly area: string;
  /** The network distance to each hub in kilometres, in the order of HUBS. */
  readonly toHubs: Float64Array;
  /** Indexes of the hubs by which traffic leaves its area. */
  readonly gateways: readonly number[];
}

const HUB_NAMES = Object.keys(HUBS) as Hub[];
const AREA_BY_PLACE = new Map(
  Object.keys(AREAS).flatMap((area) => area.split(" ").map((place) => [place, area])),
);

/**
 * Returns the id of the area of `place`, which is a country or a part of one, as in AU/west. The
 * first of these that an area lists decides: the place, its country, its continent.
 */
function areaOf(place: string): string {
  const country = place.slice(0, 2);
  const keys = [place, country, `${continentOf(country)}/`];
  return keys.map((key) => AREA_BY_PLACE.get(key)).find((area) => area !== undefined) ?? country;
}

const kmTo = ({ latitude, longitude }: Point, hub: Hub): number =>
  distanceKm(latitude, longitude, HUBS[hub][1], HUBS[hub][2]);

/** The result of `computeHubDistances`, computed at its first use. */
let betweenHubs: readonly Float64Array[] | undefined;

/** Computes the shortest distance between every two hubs (Floyd-Warshall). */
function computeHubDistances(): Float64Array[] {
  // The direct links: a cable, or else the great circle between hubs of one area.
  const distances = HUB_NAMES.map((from) => {
    const [country, latitude, longitude] = HUBS[from];
    return Float64Array.from(HUB_NAMES, (to) => {
      const cable = CABLES.find((link) => from !== to && link.includes(from) && link.includes(to));
      if (cable !== undefined) return cable[2] * KM_PER_MS;
      return areaOf(country) === areaOf(HUBS[to][0]) ? kmTo({ latitude, longitude }, to) : Infinity;
    });
  });

  for (const via of HUB_NAMES.keys())
    for (const row of distances)
      for (const to of HUB_NAMES.keys())
        row[to] = Math.min(row[to]!, row[via]! + distances[via]![to]!);
  return distances;
}

/**
 * Returns the area of a point in a country. Western Australia and the south of Russia's Pacific
 * coast have their own cables. POPs name no state, so coordinates decide.
 */
export function findArea(country: string, { latitude, longitude }: Point): string {
  if (country === "AU" && longitude < 129) return "AU/west";
  if (country === "RU" && longitude > 125 && latitude < 58) return "RU/east";
  return areaOf(country);
}

/**
 * Prepares a place for `routeKm`. If its country is not known, that is guessed from the nearest
 * landmark.
 */
export function toRoutedPlace(point: Point, knownCountry = ""): Routed {
  const country = continentOf(knownCountry) === null ? guessCountry(point) : knownCountry;
  const area = findArea(country, point);
  const borderKm = country === "CN" ? CHINA_KM : 0;
  const gateways = (AREAS[area] ?? CONTINENT_GATEWAYS[continentOf(country)!]!).map((hub) =>
    HUB_NAMES.indexOf(hub),
  );

  const hubDistances = (betweenHubs ??= computeHubDistances());
  // A hub of the place's own area is reached directly, and any other through the best gateway.
  const toHubs = Float64Array.from(HUB_NAMES, (hub, to) =>
    areaOf(HUBS[hub][0]) === area
      ? kmTo(point, hub)
      : borderKm +
        Math.min(
          ...gateways.map(
            (gateway) => kmTo(point, HUB_NAMES[gateway]!) + hubDistances[gateway]![to]!,
          ),
        ),
  );

  return { latitude: point.latitude, longitude: point.longitude, area, toHubs, gateways };
}

/**
 * The network distance. It is never less than the great circle; the search for the nearest POPs
 * relies on that.
 */
export function routeKm(a: Routed, b: Routed): number {
  const direct = distanceKm(a.latitude, a.longitude, b.latitude, b.longitude);
  if (a.area === b.area) return direct;

  // Traffic between areas passes a gateway of one of them; the best one counts.
  let shortest = Infinity;
  for (const hub of [...a.gateways, ...b.gateways])
    shortest = Math.min(shortest, a.toHubs[hub]! + b.toHubs[hub]!);
  return Math.max(direct, shortest);
}
