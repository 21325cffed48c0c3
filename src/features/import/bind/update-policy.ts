// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the `update-policy` of a zone to the rules of each key.
 *
 * The first rule that matches decides, there as here. So a rule without an equivalent is left out if
 * it grants, and applies to more than it did if it denies.
 */
import { isMetaType, Type, typeNumber, typeText } from "../../../dns/protocol/iana.ts";
import { isSubdomain, nameFromText } from "../../../dns/protocol/names.ts";
import { type Draft, note, wireName } from "../draft.ts";
import { patternsOf, type Reach, withNames, type ZoneRule } from "../rights.ts";
import { blockOf, keyword, type Statement, wordOf } from "./text.ts";

/** Kinds of rules that are converted. */
const REACH = new Map<string, Reach>([
  ["name", "equal"],
  ["subdomain", "subOrEqual"],
  ["zonesub", "subOrEqual"],
  ["wildcard", "sub"],
  ["self", "equal"],
  ["selfsub", "subOrEqual"],
  ["selfwild", "sub"],
]);
/** Their identities are principals of Kerberos, which sign with GSS-TSIG and never with a shared key. */
const KERBEROS = /^(?:krb5|ms)-/;
/** BIND leaves these out of a rule without types. */
const NOT_BY_DEFAULT = ["SOA", "NS", "RRSIG"];

/** By the id of each key that is granted something. */
export function policyOf(
  draft: Draft,
  apex: string,
  policy: Statement,
): ReadonlyMap<string, readonly ZoneRule[]> {
  const byKey = new Map<string, ZoneRule[]>();
  if (wordOf(policy.parts[1]) !== "") {
    const text = "update-policy local is left out: BIND creates a new key at each start";
    note(draft, policy.at, `zone ${apex}: ${text}`);
  }
  for (const rule of blockOf(policy)) {
    const tell = (text: string): void =>
      note(draft, rule.at, `zone ${apex}: update-policy: ${text}`);
    for (const [id, made] of rulesOf(draft, apex, rule, tell)) {
      byKey.set(id, [...(byKey.get(id) ?? []), made]);
    }
  }
  return new Map([...byKey].filter(([, rules]) => rules.some(({ deny }) => !deny)));
}

function rulesOf(
  { keys }: Draft,
  apex: string,
  statement: Statement,
  tell: (text: string) => void,
): readonly (readonly [id: string, rule: ZoneRule])[] {
  const [, identity = "", written = "", ...rest] = statement.parts.map(wordOf);
  const kind = written.toLowerCase();
  const isGrant = keyword(statement) === "grant";
  const [name = "", ...typeWords] = kind === "zonesub" ? [apex, ...rest] : rest;
  const reach = REACH.get(kind);
  if (reach === undefined && (isGrant || KERBEROS.test(kind))) {
    tell(`a rule of the kind ${kind} is left out: only shared keys are supported`);
    return [];
  }
  const typed = typeRules(typeWords, isGrant, tell);
  if (reach === undefined) {
    tell(
      `a deny rule of the kind ${kind} is not supported, so it now applies to all keys and names`,
    );
    return [...keys.values()].flatMap(({ id }) => typed.map((rule) => [id, rule] as const));
  }
  const signers = signersOf(keys, identity);
  if (signers.length === 0) tell(`a rule is left out: no key matches ${identity}`);
  const base = kind === "wildcard" ? name.replace(/^\*\.?/, "") || "." : name;
  return signers.flatMap(([keyName, id]) => {
    const names = patternsOf(kind.startsWith("self") ? keyName : base, reach, apex);
    return typed.flatMap((rule) => withNames(rule, names) ?? []).map((rule) => [id, rule] as const);
  });
}

/** Names and ids. An identity may be a wildcard. */
function signersOf(keys: Draft["keys"], identity: string): readonly (readonly [string, string])[] {
  if (!/^\*(?:\.|$)/.test(identity)) {
    const key = keys.get(wireName(identity));
    return key === undefined ? [] : [[wireName(identity), key.id]];
  }
  const parent = nameFromText(identity.slice(2) || ".");
  return [...keys].flatMap(([name, { id }]) => {
    const wire = nameFromText(name);
    const isBelow = wire && parent && wire.length > parent.length && isSubdomain(wire, parent);
    return isBelow ? [[name, id] as const] : [];
  });
}

/** The types of one rule, as rules without names. */
function typeRules(
  words: readonly string[],
  isGrant: boolean,
  tell: (text: string) => void,
): readonly ZoneRule[] {
  const deny = isGrant ? {} : { deny: true };
  if (words.length === 0) return [{ exceptTypes: NOT_BY_DEFAULT, ...deny }];
  const plain: number[] = [];
  const counted: number[] = [];
  for (const word of words) {
    const [, name = "", most = "0"] = /^([^(]*)(?:\((\d+)\))?$/.exec(word) ?? [];
    const type = typeNumber(name);
    if (type < 0 || (type !== Type.ANY && isMetaType(type))) {
      tell(
        `the type ${word} is unknown, so ${isGrant ? "it is left out" : "all types are denied"}`,
      );
      if (!isGrant) plain.push(Type.ANY);
    } else if (isGrant && Number(most) > 0) {
      // Leaving it out is not enough: a later rule might grant it without the limit.
      tell(
        `${word} is denied instead of granted, because Azimuth cannot limit the number of records`,
      );
      counted.push(type);
    } else plain.push(type);
  }
  const ruleOf = (types: readonly number[], more: ZoneRule): readonly ZoneRule[] => {
    if (types.length === 0) return [];
    return [types.includes(Type.ANY) ? more : { types: types.map(typeText), ...more }];
  };
  const limited = ruleOf(counted, { deny: true });
  // The limit of a type that is named counts before that of ANY.
  const isNamedFirst = counted.includes(Type.ANY) && !plain.includes(Type.ANY);
  if (!isNamedFirst) return [...limited, ...ruleOf(plain, deny)];
  const unlimited = plain.filter((type) => !counted.includes(type));
  return [...ruleOf(unlimited, deny), ...limited];
}
