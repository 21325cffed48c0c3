// SPDX-License-Identifier: Apache-2.0
/**
 * Decides what a token, a client certificate or a TSIG key with `rights` may do in a zone.
 *
 * Invariants
 *   R1  The first rule that matches zone, name and type decides. Without one the change is refused.
 *   R2  Managing a zone includes all its records, so an earlier rule that denies any of them prevents it.
 *   R3  The deletion of all records of a name needs the right for each type that the name has, as in
 *       BIND. A rule that denies the type ANY refuses it in any case, as Knot does with `update-type`.
 */
import { Type, typeNumber, typeText } from "../../dns/protocol/iana.ts";
import { lowerName, nameToText } from "../../dns/protocol/names.ts";
import {
  createZoneTest,
  type Labels,
  matchesInZone,
  type NamePattern,
  nameToLabels,
  parseNamePattern,
} from "./name-pattern.ts";
import type { Rights, RightsRule } from "./types.ts";

export interface Target {
  readonly owner: Uint8Array;
  readonly type: number;
}

export interface ZoneRights {
  /** Whether it may see the zone and its records. */
  readonly mayRead: boolean;
  /** Whether it may create and delete the zone, and change its settings. */
  readonly mayManage: boolean;
  /** Returns the first target that it may not change, as `name TYPE`; null if all are allowed. */
  firstDenied(targets: Iterable<Target>, typesOf?: TypesOf): string | null;
}

/**
 * Lists the types that a name currently has. Without it, a target of the type ANY needs the right
 * for all types.
 */
type TypesOf = (owner: Uint8Array) => readonly number[];

/** Evaluates `rights` for one zone. `apex` and the names of targets may be in any case. */
export function evaluateZoneRights(rights: Rights, apex: Uint8Array): ZoneRights {
  const zone = nameToLabels(apex);
  const rules = rights.filter(({ zones }) => createZoneTest(zones)(zone));
  const coversWholeZone = (rule: RightsRule): boolean =>
    rule.names === undefined && isUntyped(rule);
  // Any allowing rule permits reading, unless an earlier rule denies the whole zone.
  const readRule = rules.find((rule) => !rule.deny || coversWholeZone(rule));

  return {
    mayRead: readRule !== undefined && !readRule.deny,
    mayManage: rules.find(({ deny, manage }) => deny || manage)?.manage === true,
    firstDenied(targets, typesOf) {
      for (const target of targets) {
        const owner = lowerName(target.owner);
        const labels = nameToLabels(owner);
        const matchingRules = rules.filter((rule) => hasName(rule, labels, zone));
        const denied = findDeniedType(
          matchingRules,
          target.type,
          typesOf && (() => typesOf(owner)),
        );
        if (denied !== undefined) return `${nameToText(owner)} ${typeText(denied)}`;
      }
      return null;
    },
  };
}

/**
 * Returns the type that the rules do not allow, or undefined. For ANY, that may be any type that
 * the name has (R3).
 */
function findDeniedType(
  rules: readonly RightsRule[],
  type: number,
  listPresentTypes: (() => readonly number[]) | undefined,
): number | undefined {
  const ruleFor = (candidate: number) => rules.find((rule) => hasType(rule, candidate));
  const isDenied = (candidate: number): boolean => {
    const rule = ruleFor(candidate);
    return rule === undefined || rule.deny === true;
  };

  if (type !== Type.ANY) return isDenied(type) ? type : undefined;
  if (listPresentTypes === undefined) {
    const first = rules.find((rule) => rule.deny || isUntyped(rule));
    return first === undefined || first.deny ? type : undefined;
  }

  // Only a denying rule can list ANY, and it refuses the deletion in any case (R3).
  return ruleFor(type)?.types === undefined ? listPresentTypes().find(isDenied) : type;
}

const isUntyped = ({ types, exceptTypes }: RightsRule): boolean =>
  types === undefined && exceptTypes === undefined;

const patterns = new WeakMap<readonly string[], readonly NamePattern[]>();

function hasName({ names }: RightsRule, labels: Labels, zone: Labels): boolean {
  if (names === undefined) return true;
  const parsed = patterns.get(names) ?? names.map((text) => parseNamePattern(text) as NamePattern);
  patterns.set(names, parsed);
  return parsed.some((pattern) => matchesInZone(pattern, labels, zone));
}

function hasType({ types, exceptTypes }: RightsRule, type: number): boolean {
  const isThisType = (text: string): boolean => typeNumber(text) === type;
  return (types?.some(isThisType) ?? true) && !exceptTypes?.some(isThisType);
}
