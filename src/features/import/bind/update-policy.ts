// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the `update-policy` of a zone to the rules of each key.
 *
 * A rule reads `grant|deny IDENTITY KIND NAME TYPES`, where the identity names a key. The first
 * matching rule decides, in BIND as in Azimuth. No key may gain rights. So a `grant` without an
 * equivalent is left out, and a `deny` without one is widened.
 */
import { isMetaType, Type, typeNumber, typeText } from "../../../dns/protocol/iana.ts";
import { isSubdomain, nameFromText } from "../../../dns/protocol/names.ts";
import { type Draft, normalizeImportedName, noteZoneSetting } from "../draft.ts";
import { buildNamePatterns, type Reach, withNames, type ZoneRule } from "../rights.ts";
import { blockOf, keyword, type Statement, wordOf } from "./text.ts";

/**
 * The kinds of rule that are converted, and which names each covers: the rule's name (`equal`), the
 * names below it (`sub`), or both. For the `self` kinds, that name is the key's own.
 */
const REACH = new Map<string, Reach>([
  ["name", "equal"],
  ["subdomain", "subOrEqual"],
  ["zonesub", "subOrEqual"],
  ["wildcard", "sub"],
  ["self", "equal"],
  ["selfsub", "subOrEqual"],
  ["selfwild", "sub"],
]);
/**
 * The kinds of rule for Kerberos. Its clients sign with GSS-TSIG and never with a shared key, so
 * even a `deny` of these kinds can be left out.
 */
const KERBEROS = /^(?:krb5|ms)-/;
/** BIND leaves these out of a rule without types. */
const NOT_BY_DEFAULT = ["SOA", "NS", "RRSIG"];

/** Returns the rules of each key, by key id. A key that is granted nothing is omitted. */
export function convertUpdatePolicy(
  draft: Draft,
  apex: string,
  policy: Statement,
): ReadonlyMap<string, readonly ZoneRule[]> {
  const byKey = new Map<string, ZoneRule[]>();

  // A word instead of a block is `update-policy local;`.
  if (wordOf(policy.parts[1]) !== "") {
    const text = "update-policy local is left out: BIND creates a new key at each start";
    noteZoneSetting(draft, policy.at, apex, text);
  }

  for (const rule of blockOf(policy)) {
    const addNote = (text: string): void =>
      noteZoneSetting(draft, rule.at, apex, `update-policy: ${text}`);
    for (const [id, converted] of convertRule(draft, apex, rule, addNote)) {
      byKey.set(id, [...(byKey.get(id) ?? []), converted]);
    }
  }

  return new Map([...byKey].filter(([, rules]) => rules.some(({ deny }) => !deny)));
}

/** Converts one `grant` or `deny` to rules for each key that it applies to. */
function convertRule(
  { keys }: Draft,
  apex: string,
  statement: Statement,
  addNote: (text: string) => void,
): readonly (readonly [id: string, rule: ZoneRule])[] {
  const [, identity = "", writtenKind = "", ...rest] = statement.parts.map(wordOf);
  const kind = writtenKind.toLowerCase();
  const isGrant = keyword(statement) === "grant";
  // `zonesub` is written without a name: it applies to the zone.
  const [name = "", ...typeWords] = kind === "zonesub" ? [apex, ...rest] : rest;

  const reach = REACH.get(kind);
  if (reach === undefined && (isGrant || KERBEROS.test(kind))) {
    addNote(`a rule of the kind ${kind} is left out: only shared keys are supported`);
    return [];
  }

  const rulesByType = convertTypes(typeWords, isGrant, addNote);
  if (reach === undefined) {
    addNote(
      `a deny rule of the kind ${kind} is not supported, so it now applies to all keys and names`,
    );
    return [...keys.values()].flatMap(({ id }) => rulesByType.map((rule) => [id, rule] as const));
  }

  const matchingKeys = findMatchingKeys(keys, identity);
  if (matchingKeys.length === 0) addNote(`a rule is left out: no key matches ${identity}`);

  // `wildcard *.a.example` covers the names below a.example.
  const base = kind === "wildcard" ? name.replace(/^\*\.?/, "") || "." : name;
  return matchingKeys.flatMap(([keyName, id]) => {
    // If the rule covers no name of this zone, `names` is empty and `withNames` returns null.
    const names = buildNamePatterns(kind.startsWith("self") ? keyName : base, reach, apex);
    return rulesByType
      .flatMap((rule) => withNames(rule, names) ?? [])
      .map((rule) => [id, rule] as const);
  });
}

/**
 * Returns the name and id of each key that matches the identity of a rule, which may be a wildcard.
 */
function findMatchingKeys(
  keys: Draft["keys"],
  identity: string,
): readonly (readonly [string, string])[] {
  if (!/^\*(?:\.|$)/.test(identity)) {
    const key = keys.get(normalizeImportedName(identity));
    return key === undefined ? [] : [[normalizeImportedName(identity), key.id]];
  }

  const parent = nameFromText(identity.slice(2) || ".");
  return [...keys].flatMap(([name, { id }]) => {
    const wire = nameFromText(name);
    const isBelow = wire && parent && wire.length > parent.length && isSubdomain(wire, parent);
    return isBelow ? [[name, id] as const] : [];
  });
}

/**
 * Converts the type list of one rule to rules without names. A type may have a limit on its
 * records, as in `A(2)`.
 */
function convertTypes(
  words: readonly string[],
  isGrant: boolean,
  addNote: (text: string) => void,
): readonly ZoneRule[] {
  const deny = isGrant ? {} : { deny: true };
  if (words.length === 0) return [{ exceptTypes: NOT_BY_DEFAULT, ...deny }];

  // `plainTypes` are granted or denied as the rule says. `limitedTypes` were granted with a limit,
  // and are denied.
  const plainTypes: number[] = [];
  const limitedTypes: number[] = [];
  for (const word of words) {
    const [, name = "", recordLimit = "0"] = /^([^(]*)(?:\((\d+)\))?$/.exec(word) ?? [];
    const type = typeNumber(name);
    if (type < 0 || (type !== Type.ANY && isMetaType(type))) {
      addNote(
        `the type ${word} is unknown, so ${isGrant ? "it is left out" : "all types are denied"}`,
      );
      if (!isGrant) plainTypes.push(Type.ANY);
    } else if (isGrant && Number(recordLimit) > 0) {
      // Leaving it out is not enough: a later rule might grant it without the limit.
      addNote(
        `${word} is denied instead of granted, because Azimuth cannot limit the number of records`,
      );
      limitedTypes.push(type);
    } else plainTypes.push(type);
  }

  // Returns at most one rule. A rule without `types` applies to all types.
  const buildRules = (types: readonly number[], fields: ZoneRule): readonly ZoneRule[] => {
    if (types.length === 0) return [];
    return [types.includes(Type.ANY) ? fields : { types: types.map(typeText), ...fields }];
  };
  const limited = buildRules(limitedTypes, { deny: true });

  // Usually the denial of the limited types comes first. But a named type takes precedence over
  // ANY: `ANY(2) A` must grant A first, and then deny all types.
  const isNamedFirst = limitedTypes.includes(Type.ANY) && !plainTypes.includes(Type.ANY);
  if (!isNamedFirst) return [...limited, ...buildRules(plainTypes, deny)];
  const unlimited = plainTypes.filter((type) => !limitedTypes.includes(type));
  return [...buildRules(unlimited, deny), ...limited];
}
