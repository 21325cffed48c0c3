// SPDX-License-Identifier: Apache-2.0
/**
 * Validates POPs and maps: locations must be valid, and a network or AS may belong to only one
 * rule.
 *
 * Overlapping networks of different length are allowed: the longer prefix wins, which is how an
 * office inside a campus is written. Equal networks in two rules would have no winner.
 */
import { countries } from "../../../base/common/countries.ts";
import { describeUnknownCountry } from "../country.ts";
import { locationRefusal, parseLocation } from "../location.ts";
import { type Path, pathText, valueAt } from "../place.ts";
import { suggestionText } from "../suggest.ts";
import type { AsnRule, GeoMap, NetworkRule, Pop } from "../types.ts";
import { addFinding, addFindingAtKey, type CheckContext, checkReference } from "./check-context.ts";

const V6_LENGTH_MAX = 64;

/** A POP's id can be used in place of a location, so it must not look like one. */
export function checkPop(pop: Pop, context: CheckContext): void {
  checkCountry(pop, context);
  if (parseLocation(pop.id) === null) return;
  const detail = `POP ${pop.id} has the same name as a continent, which is ambiguous in a location: give the POP another id`;
  addFindingAtKey(context, "CONFIG_VALUE", ["pops", pop.id], detail);
}

/** Only a warning, because existing configurations have such codes and must still load. */
function checkCountry(pop: Pop, context: CheckContext): void {
  const path = ["pops", pop.id, "country"];
  const written = valueAt(context.raw, path);
  if (typeof written !== "string" || written === "" || countries.has(written)) return;
  addFinding(context, "CONFIG_COUNTRY_UNKNOWN", path, describeUnknownCountry(pop.id, written, pop));
}

export function checkMap(map: GeoMap, context: CheckContext): void {
  const path = ["maps", map.id];
  const isGiven = valueAt(context.raw, [...path, "default"]) !== undefined;
  const refusal =
    isGiven || map.defaultLocation !== "" ? locationRefusal(map.defaultLocation) : null;
  if (refusal !== null) {
    addFinding(
      context,
      "CONFIG_LOCATION",
      [...path, "default"],
      `${map.defaultLocation}: ${refusal}`,
    );
  }

  map.reachability?.pools?.forEach((pool, i) => {
    checkReference(context, "pools", pool, [...path, "reachability", "pools", i]);
  });

  const prefixes = new Map<string, string>();
  for (const rule of map.networks) {
    const rulePath = [...path, "networks", rule.name];
    rule.prefixes.forEach((prefix, i) => {
      const path = (): Path => [...rulePath, "prefixes", i];
      checkLength(prefix, path, context);
      claimForRule(prefixes, prefix, rule.name, path, context);
    });
    checkRuleLocation(rule, rulePath, context);
  }

  const asns = new Map<string, string>();
  for (const rule of map.asns) {
    const rulePath = [...path, "asns", rule.name];
    rule.asns.forEach((asn, i) => {
      claimForRule(asns, `AS${asn}`, rule.name, () => [...rulePath, "asns", i], context);
    });
    checkRuleLocation(rule, rulePath, context);
  }
}

/** Records that a network or an AS belongs to `rule`, or reports that it belongs to another. */
function claimForRule(
  owners: Map<string, string>,
  networkOrAsn: string,
  rule: string,
  path: () => Path,
  context: CheckContext,
): void {
  const owner = owners.get(networkOrAsn);
  if (owner === undefined) {
    owners.set(networkOrAsn, rule);
    return;
  }
  // Twice in the same rule is harmless.
  if (owner === rule) return;
  addFinding(
    context,
    "CONFIG_NETWORK_TWICE",
    path(),
    `${networkOrAsn} already belongs to ${owner}`,
  );
}

/** A map distinguishes IPv6 clients by the first 64 bits of their address (src/base/layout/table.ts). */
function checkLength(prefix: string, path: () => Path, context: CheckContext): void {
  const length = Number(prefix.slice(prefix.indexOf("/") + 1));
  if (length <= V6_LENGTH_MAX) return;
  addFinding(
    context,
    "CONFIG_PREFIX",
    path(),
    `${prefix} is longer than /${V6_LENGTH_MAX}, but a map distinguishes IPv6 clients only by their first ${V6_LENGTH_MAX} bits`,
  );
}

function checkRuleLocation(rule: NetworkRule | AsnRule, path: Path, context: CheckContext): void {
  const { location } = rule;
  if (location === null || context.ids.pops.has(location)) return;
  const refusal = locationRefusal(location);
  if (refusal === null) return;

  const locationPath = [...path, "location"];
  // A text with a slash, or of two capitals, was probably meant as a path; anything else as the id
  // of a POP.
  if (location.includes("/") || /^[A-Z]{2}$/.test(location)) {
    addFinding(context, "CONFIG_LOCATION", locationPath, `${location}: ${refusal}`);
    return;
  }

  const suggestion = suggestionText(location, context.ids.pops);
  const detail = `${pathText(locationPath)}: ${JSON.stringify(location)} is neither a location nor a POP${suggestion}`;
  addFinding(context, "CONFIG_REFERENCE", locationPath, detail);
}
