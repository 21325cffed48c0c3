// SPDX-License-Identifier: Apache-2.0
/** The aliases and routing policies in a zone file of `cli53 export`, by the rules for Route 53's own list. */
import { type Entry, nameOf } from "./entries.ts";
import { type PlainRecords, Unreadable } from "./records.ts";
import { ALIAS_TTL_SECS, type Route53Set, type Routing } from "./route53.ts";
import { plainRecords } from "./route53-plain.ts";

export const isOfCli53 = (entry: Entry): boolean => isAlias(entry) || isRouted(entry);

const isAlias = ({ words, type }: Entry): boolean => type === "ALIAS" && words.includes("AWS");
const isRouted = ({ comment }: Entry): boolean => /^;\s?AWS routing=/.test(comment);

/** Both address families count as one, since an ALIAS replaces both. */
const keyOf = ({ name, type }: { name: string; type: string }): string =>
  ["A", "AAAA", "ALIAS"].includes(type) ? name : `${name} ${type}`;

/** The records that take the place of the entries in `replaced`. */
export function cli53Records(entries: readonly Entry[]): PlainRecords & { replaced: Entry[] } {
  const sets = entries.map(setOf);
  const keys = new Set(sets.filter(({ alias, routing }) => alias ?? routing).map(keyOf));
  const replaced = entries.filter((_, i) => keys.has(keyOf(sets[i]!)));
  const odd = entries.find(
    ({ data }, i) =>
      keys.has(keyOf(sets[i]!)) && (Number.isNaN(sets[i]!.ttl) || /^[^"]*\(/.test(data)),
  );
  if (odd !== undefined)
    throw new Unreadable(
      `is an export of cli53, but line ${odd.line + 1} is not a complete record with a TTL`,
    );
  const { records, notes } = plainRecords(sets);
  return { records: records.filter((one) => keys.has(keyOf(one))), notes, replaced };
}

function setOf(entry: Entry): Route53Set {
  const { name, origin, words, type, data } = entry;
  const routing = isRouted(entry) ? routingOf(entry) : undefined;
  if (!isAlias(entry)) {
    const ttl = Number(words.find((word) => /^\d/.test(word)));
    return { name, type, ttl, values: [data], routing };
  }
  const [aliased = "", target, hostedZoneId = "", health] = data.split(/\s+/);
  if (target === undefined)
    throw new Unreadable(`is an export of cli53 whose line ${entry.line + 1} is truncated`);
  const alias = {
    target: nameOf(target, origin),
    hostedZoneId,
    evaluatesHealth: health === "true",
  };
  // The TTL that cli53 writes is made up.
  return { name, type: aliased.toUpperCase(), ttl: ALIAS_TTL_SECS, values: [], alias, routing };
}

function routingOf({ comment, line }: Entry): Routing {
  const field = (key: string) => new RegExp(` ${key}="?([^"\\s]*)`).exec(comment)?.[1];
  const [kind, failover, weight] = ["routing", "failover", "weight"].map(field);
  if (kind === "FAILOVER" && failover)
    return { kind: "failover", isPrimary: failover === "PRIMARY" };
  if (kind === "WEIGHTED" && weight) return { kind: "weighted", weight: Number(weight) };
  if (kind === "LATENCY") return { kind: "latency", region: field("region") ?? "" };
  if (kind === "GEOLOCATION") return { kind: "geolocation", country: field("countryCode") };
  if (kind === "MULTIVALUE") return { kind: "multivalue" };
  throw new Unreadable(
    `is an export of cli53, but the routing on line ${line + 1} is truncated or unknown`,
  );
}
