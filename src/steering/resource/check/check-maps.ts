// SPDX-License-Identifier: Apache-2.0
/**
 * Checks of POPs and maps: locations are valid, and a network belongs to one rule.
 *
 * Overlapping networks of different length are no fault: the longer one wins, which is how an office
 * inside a campus is written. Equal networks in two rules have no winner.
 */
import { countries } from "../../../base/common/countries.ts";
import { countryRefusal } from "../country.ts";
import { locationRefusal, parseLocation } from "../location.ts";
import { type Path, pathText, valueAt } from "../place.ts";
import { suggestionText } from "../suggest.ts";
import type { AsnRule, GeoMap, NetworkRule, Pop } from "../types.ts";
import { add, addAtKey, type CheckContext, refer } from "./check-context.ts";

const V6_LENGTH_MAX = 64;

/** A POP's id may stand where a location may; the id must not look like one. */
export function checkPop(pop: Pop, context: CheckContext): void {
  checkCountry(pop, context);
  if (parseLocation(pop.id) === null) return;
  const detail = `POP ${pop.id} has the same name as a continent, which is ambiguous in a location: give the POP another id`;
  addAtKey(context, "CONFIG_VALUE", ["pops", pop.id], detail);
}

/** Only a warning, because servers were started with such codes before they were checked. */
function checkCountry(pop: Pop, context: CheckContext): void {
  const path = ["pops", pop.id, "country"];
  const written = valueAt(context.raw, path);
  if (typeof written !== "string" || written === "" || countries.has(written)) return;
  add(context, "CONFIG_COUNTRY_UNKNOWN", path, countryRefusal(pop.id, written, pop));
}

export function checkMap(map: GeoMap, context: CheckContext): void {
  const path = ["maps", map.id];
  const isGiven = valueAt(context.raw, [...path, "default"]) !== undefined;
  const refusal =
    isGiven || map.defaultLocation !== "" ? locationRefusal(map.defaultLocation) : null;
  if (refusal !== null) {
    add(context, "CONFIG_LOCATION", [...path, "default"], `${map.defaultLocation}: ${refusal}`);
  }
  map.reachability?.pools?.forEach((pool, i) => {
    refer(context, "pools", pool, [...path, "reachability", "pools", i]);
  });
  const prefixes = new Map<string, string>();
  for (const rule of map.networks) {
    const at = [...path, "networks", rule.name];
    rule.prefixes.forEach((prefix, i) => {
      const path = (): Path => [...at, "prefixes", i];
      checkLength(prefix, path, context);
      claim(prefixes, prefix, rule.name, path, context);
    });
    checkWhere(rule, at, context);
  }
  const asns = new Map<string, string>();
  for (const rule of map.asns) {
    const at = [...path, "asns", rule.name];
    rule.asns.forEach((asn, i) => {
      claim(asns, `AS${asn}`, rule.name, () => [...at, "asns", i], context);
    });
    checkWhere(rule, at, context);
  }
}

function claim(
  owners: Map<string, string>,
  thing: string,
  rule: string,
  path: () => Path,
  context: CheckContext,
): void {
  const owner = owners.get(thing);
  if (owner === undefined) {
    owners.set(thing, rule);
    return;
  }
  // Twice in one rule says nothing new and harms nobody.
  if (owner === rule) return;
  add(context, "CONFIG_NETWORK_TWICE", path(), `${thing} already belongs to ${owner}`);
}

/** A map distinguishes IPv6 clients by the first 64 bits of their address (src/base/layout/table.ts). */
function checkLength(prefix: string, path: () => Path, context: CheckContext): void {
  const length = Number(prefix.slice(prefix.indexOf("/") + 1));
  if (length <= V6_LENGTH_MAX) return;
  add(
    context,
    "CONFIG_PREFIX",
    path(),
    `${prefix} is longer than /${V6_LENGTH_MAX}, but a map distinguishes IPv6 clients only by their first ${V6_LENGTH_MAX} bits`,
  );
}

function checkWhere(rule: NetworkRule | AsnRule, path: Path, context: CheckContext): void {
  const { location } = rule;
  if (location === null || context.ids.pops.has(location)) return;
  const refusal = locationRefusal(location);
  if (refusal === null) return;
  const at = [...path, "location"];
  // Something with a slash or in capitals was meant as a path; anything else as the id of a POP.
  if (location.includes("/") || /^[A-Z]{2}$/.test(location)) {
    add(context, "CONFIG_LOCATION", at, `${location}: ${refusal}`);
    return;
  }
  const meant = suggestionText(location, context.ids.pops);
  const detail = `${pathText(at)}: ${JSON.stringify(location)} is neither a location nor a POP${meant}`;
  add(context, "CONFIG_REFERENCE", at, detail);
}
