// SPDX-License-Identifier: Apache-2.0
/**
 * Collects what keys may change in each zone, and writes it as the `rights` of these keys.
 *
 * BIND and Knot have the update rules in the zone, whereas Azimuth has them in the key. Names are
 * made relative, so that zones with the same policy share their rules.
 */
import { isSubdomain, nameFromText, nameToText } from "../../dns/protocol/names.ts";
import {
  endsWithZone,
  type NamePattern,
  nameToLabels,
  parseNamePattern,
} from "../../steering/resource/name-pattern.ts";
import type { Rights, RightsRule } from "../../steering/resource/types.ts";

export type ZoneRule = Omit<RightsRule, "zones" | "manage">;

/** The name itself, the name and all below it, or only those below it. */
export type Reach = "equal" | "subOrEqual" | "sub";
const WILDCARDS: Readonly<Record<Reach, string>> = { equal: "", subOrEqual: "**.", sub: "*.**." };

/** Writes an absolute name as a pattern, with its asterisks escaped. */
const toLiteralPattern = (name: Uint8Array): string =>
  nameToText(name).toLowerCase().replaceAll("*", "\\*");

/**
 * Converts a name and its reach to a pattern, relative to the zone if that is unambiguous. The list
 * is empty if nothing in the zone matches.
 */
export function buildNamePatterns(name: string, reach: Reach, zone: string): readonly string[] {
  const base = nameFromText(name);
  const apex = nameFromText(zone)!;
  if (base === null) return [];
  if (!isSubdomain(base, apex)) return reach !== "equal" && isSubdomain(apex, base) ? ["**"] : [];

  const [baseText, apexText] = [base, apex].map((wire) =>
    wire.length === 1 ? "" : toLiteralPattern(wire),
  );
  const absolute = `${WILDCARDS[reach]}${baseText}`;
  const relative = absolute.slice(0, absolute.length - apexText!.length).replace(/\.$/, "") || "@";
  const isAmbiguous = endsWithZone(parseNamePattern(relative) as NamePattern, nameToLabels(apex));
  return [isAmbiguous && apexText !== "" ? absolute : relative];
}

/**
 * Limits a rule to these name patterns. If they match every name, the rule is unchanged. Returns
 * null if there are none.
 */
export function withNames(rule: ZoneRule, names: readonly string[]): ZoneRule | null {
  if (names.length === 0) return null;
  return names.includes("**") ? rule : { names: [...new Set(names)], ...rule };
}

const UNLIMITED_RULES = JSON.stringify([{}]);

/**
 * Builds the `rights` of one key from its rules in each zone that admits it. Returns undefined if
 * no zone limits it.
 */
export function buildKeyRights(
  zones: ReadonlyMap<string, readonly ZoneRule[]>,
): Rights | undefined {
  const zonesByRules = Map.groupBy(zones.keys(), (zone) => JSON.stringify(zones.get(zone)));
  if ([...zonesByRules.keys()].every((rules) => rules === UNLIMITED_RULES)) return undefined;

  return [...zonesByRules.values()].flatMap((apexes) => {
    const names = apexes.map((apex) =>
      toLiteralPattern(nameFromText(apex)!).replace(/(?<=.)\.$/, ""),
    );
    return zones.get(apexes[0]!)!.map((rule) => ({ zones: names, ...rule }));
  });
}
