// SPDX-License-Identifier: Apache-2.0
/**
 * Finds a location and coordinates for the regions that have none from a database: those of the
 * operator's network and ASN rules, and the region `default`.
 *
 * A rule's own coordinates win over those of its location. Without a location, the place with most
 * of the rule's addresses is used. IPv4 addresses decide if any of them has a place, since a single
 * IPv6 network has more addresses than all of IPv4, but shows less about where clients are.
 */
import { continentOf } from "../../base/common/countries.ts";
import { parseLocation } from "./location.ts";
import { type Steps, sweepSteps } from "./partition.ts";
import { type Means, type Point, pointOfPath } from "./regions.ts";
import { addMapFault, type Findings } from "./rules.ts";
import type { MapRules, PlacedPop, PlacedRule, Region } from "./types.ts";

export interface Placement {
  /** A location path such as `EU/DE`; "" if unknown. */
  readonly location: string;
  readonly point: Point | null;
}

export interface PlaceInput {
  readonly map: MapRules;
  readonly pops: readonly PlacedPop[];
  /** The mean coordinates of subdivisions and cities, by path. */
  readonly means: Means;
  /**
   * The partition of geography alone, and that of all layers. Their values are slots (see
   * build.ts).
   */
  readonly v4: { readonly geo: Steps; readonly folded: Steps };
  readonly v6: { readonly geo: Steps; readonly folded: Steps };
  /** By slot: the region's name, which for geography is a path; "" for `default`. */
  readonly slotPaths: readonly string[];
  /** Collects the faults. */
  readonly findings: Findings;
}

/** The regions of all rules and `default`, by name. Unknown places become faults. */
export function placeRules(input: PlaceInput): ReadonlyMap<string, Region> {
  const { map, means, findings, slotPaths } = input;
  const placed = new Map<string, Region>();
  const setPlacement = (
    name: string,
    place: Placement,
    marks?: Pick<Region, "isUnplaced">,
  ): void => {
    const latitude = place.point?.latitude ?? null;
    const longitude = place.point?.longitude ?? null;
    placed.set(name, { name, location: place.location, latitude, longitude, ...marks });
  };

  // The placement of `default`, and of rules for which no place is found.
  let fallback: Placement = { location: "", point: null };
  if (map.defaultLocation !== "") {
    if (parseLocation(map.defaultLocation) === null) {
      addMapFault(
        findings,
        "MAP_LOCATION_UNKNOWN",
        `the default location ${map.defaultLocation} is not valid`,
      );
    } else {
      const point = pointOfPath(map.defaultLocation, means);
      fallback = { location: map.defaultLocation, point };
    }
  }
  setPlacement("default", fallback);

  const rules = [
    ...map.asns.map((rule) => ({ name: `asn/${rule.name}`, rule })),
    ...map.networks.map((rule) => ({ name: `net/${rule.name}`, rule })),
  ];
  const needsGeography = rules.some(({ rule }) => rule.location === null);
  // IPv4 comes first, so it wins if it has a place for the rule.
  const byGeography = needsGeography
    ? [findMainPlaces(input.v4, slotPaths), findMainPlaces(input.v6, slotPaths)]
    : [];

  for (const { name, rule } of rules) {
    const location = byGeography.map((places) => places.get(name)).find((p) => p !== undefined);
    const inferred =
      location === undefined ? fallback : { location, point: pointOfPath(location, means) };
    const place = placeRule(name, rule, inferred, input);
    setPlacement(name, place, place === fallback ? { isUnplaced: true } : {});
  }
  return placed;
}

/**
 * Places one rule. Its `location`, the id of a POP or a path, replaces `inferred`. Its own
 * coordinates then replace the point, but not the location.
 */
function placeRule(
  name: string,
  rule: PlacedRule,
  inferred: Placement,
  input: PlaceInput,
): Placement {
  const { pops, means, findings } = input;
  let place = inferred;
  if (rule.location !== null) {
    const pop = pops.find((p) => p.id === rule.location);
    if (pop !== undefined) {
      place = placeOfPop(pop);
    } else if (parseLocation(rule.location) !== null) {
      place = { location: rule.location, point: pointOfPath(rule.location, means) };
    } else {
      addMapFault(
        findings,
        "MAP_LOCATION_UNKNOWN",
        `${name} has the unknown location ${rule.location}`,
      );
    }
  }

  const { latitude, longitude } = rule;
  if (latitude === null && longitude === null) return place;
  const isValidPoint =
    latitude !== null &&
    longitude !== null &&
    Math.abs(latitude) <= 90 &&
    Math.abs(longitude) <= 180;
  if (!isValidPoint) {
    addMapFault(
      findings,
      "MAP_COORDINATES_INVALID",
      `${name} has the invalid coordinates ${latitude}, ${longitude}`,
    );
    return place;
  }
  return { location: place.location, point: { latitude, longitude } };
}

export function placeOfPop({ country = "", latitude, longitude }: PlacedPop) {
  const continent = continentOf(country);
  const location = continent === null ? "" : `${continent}/${country}`;
  return { location, point: { latitude, longitude } };
}

/**
 * Finds for each rule the location that has most of its addresses. Ties go to the path that sorts
 * first.
 */
function findMainPlaces(
  family: PlaceInput["v4"],
  slotPaths: readonly string[],
): ReadonlyMap<string, string> {
  // By the name of a rule and by path: how much of the address space they share.
  const sizes = new Map<string, Map<string, number>>();
  const add = (ruleSlot: number, geoSlot: number, size: number): void => {
    const name = slotPaths[ruleSlot]!;
    const path = slotPaths[geoSlot]!;
    // Skips addresses that have no place, or that belong to no rule.
    if (path === "" || !/^(net|asn)\//.test(name)) return;
    const byPath = sizes.get(name) ?? new Map<string, number>();
    sizes.set(name, byPath.set(path, (byPath.get(path) ?? 0) + size));
  };

  let lastRule = 0;
  let lastGeo = 0;
  let lastKey = 0;
  // The size of a piece is known only when the next one starts, so each call adds the previous
  // piece. A key is the start address as one float, in units of a /32. Its lost last digits do not
  // change which place is largest.
  sweepSteps(family.folded, family.geo, (high, low, rule, geo) => {
    const key = high + low / 2 ** 32;
    add(lastRule, lastGeo, key - lastKey);
    [lastRule, lastGeo, lastKey] = [rule, geo, key];
  });
  add(lastRule, lastGeo, 2 ** 32 - lastKey);

  const main = new Map<string, string>();
  for (const [name, byPath] of sizes) {
    const ranked = [...byPath].toSorted((a, b) => b[1] - a[1] || (a[0] < b[0] ? -1 : 1));
    main.set(name, ranked[0]![0]);
  }
  return main;
}
