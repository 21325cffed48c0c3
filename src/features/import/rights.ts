// SPDX-License-Identifier: Apache-2.0
/**
 * Collects what keys may change in each zone, and writes it as the `rights` of these keys.
 *
 * BIND and Knot have the rules in the zone; here they are in the key. Names are made relative, so that
 * zones with the same policy share their rules.
 */
import { isSubdomain, nameFromText, nameToText } from "../../dns/protocol/names.ts";
import {
  endsWithZone,
  labelsOf,
  type NamePattern,
  parsePattern,
} from "../../steering/resource/name-pattern.ts";
import type { Rights, RightsRule } from "../../steering/resource/types.ts";

export type ZoneRule = Omit<RightsRule, "zones" | "manage">;

/** The name itself, the name and all below it, or only those below it. */
export type Reach = "equal" | "subOrEqual" | "sub";
const WILDCARDS: Readonly<Record<Reach, string>> = { equal: "", subOrEqual: "**.", sub: "*.**." };

/** Absolute, with asterisks that are no wildcards. */
const literal = (name: Uint8Array): string => nameToText(name).toLowerCase().replaceAll("*", "\\*");

/** The pattern for a name of the other server; none if it matches nothing in the zone. */
export function patternsOf(name: string, reach: Reach, zone: string): readonly string[] {
  const base = nameFromText(name);
  const apex = nameFromText(zone)!;
  if (base === null) return [];
  if (!isSubdomain(base, apex)) return reach !== "equal" && isSubdomain(apex, base) ? ["**"] : [];
  const [start, end] = [base, apex].map((one) => (one.length === 1 ? "" : literal(one)));
  const whole = `${WILDCARDS[reach]}${start}`;
  const relative = whole.slice(0, whole.length - end!.length).replace(/\.$/, "") || "@";
  const isAmbiguous = endsWithZone(parsePattern(relative) as NamePattern, labelsOf(apex));
  return [isAmbiguous && end !== "" ? whole : relative];
}

/** Leaves out a list of names that matches all. Null if it matches none. */
export function withNames(rule: ZoneRule, names: readonly string[]): ZoneRule | null {
  if (names.length === 0) return null;
  return names.includes("**") ? rule : { names: [...new Set(names)], ...rule };
}

const EVERYTHING = JSON.stringify([{}]);

/** `zones`: the rules of one key in each zone that admits it. Undefined if none of them limits it. */
export function rightsOf(zones: ReadonlyMap<string, readonly ZoneRule[]>): Rights | undefined {
  const alike = Map.groupBy(zones.keys(), (zone) => JSON.stringify(zones.get(zone)));
  if ([...alike.keys()].every((rules) => rules === EVERYTHING)) return undefined;
  return [...alike.values()].flatMap((apexes) => {
    const names = apexes.map((apex) => literal(nameFromText(apex)!).replace(/(?<=.)\.$/, ""));
    return zones.get(apexes[0]!)!.map((rule) => ({ zones: names, ...rule }));
  });
}
