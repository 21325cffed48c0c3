// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the Route 53 aliases and routing policies in a zone file from `cli53 export` to plain
 * records. cli53 writes an alias as an `AWS ALIAS` line, and a policy as a comment. Both become
 * Route 53 record sets, which `route53-plain.ts` converts.
 */
import { type Entry, resolveWrittenName } from "./entries.ts";
import { type PlainRecords, Unreadable } from "./records.ts";
import { ALIAS_TTL_SECS, type Route53Set, type Routing } from "./route53.ts";
import { flattenRoute53Sets } from "./route53-plain.ts";

export const isCli53Entry = (entry: Entry): boolean => isAlias(entry) || isRouted(entry);

const isAlias = ({ words, type }: Entry): boolean => type === "ALIAS" && words.includes("AWS");
const isRouted = ({ comment }: Entry): boolean => /^;\s?AWS routing=/.test(comment);

/**
 * Identifies an RRset. A, AAAA and ALIAS share one key, since an ALIAS replaces both address types.
 */
const rrsetKey = ({ name, type }: { name: string; type: string }): string =>
  ["A", "AAAA", "ALIAS"].includes(type) ? name : `${name} ${type}`;

/**
 * Converts the RRsets that have an alias or a routing policy. `replaced` lists their entries, which
 * the caller removes.
 */
export function convertCli53Entries(
  entries: readonly Entry[],
): PlainRecords & { replaced: Entry[] } {
  const sets = entries.map(entryToRoute53Set);
  const convertedKeys = new Set(
    sets.filter(({ alias, routing }) => alias ?? routing).map(rrsetKey),
  );
  const replaced = entries.filter((_, i) => convertedKeys.has(rrsetKey(sets[i]!)));

  const incomplete = entries.find(
    ({ data }, i) =>
      convertedKeys.has(rrsetKey(sets[i]!)) &&
      (Number.isNaN(sets[i]!.ttl) || /^[^"]*\(/.test(data)),
  );
  if (incomplete !== undefined)
    throw new Unreadable(
      `is an export of cli53, but line ${incomplete.line + 1} is not a complete record with a TTL`,
    );

  const { records, notes } = flattenRoute53Sets(sets);
  return {
    records: records.filter((record) => convertedKeys.has(rrsetKey(record))),
    notes,
    replaced,
  };
}

function entryToRoute53Set(entry: Entry): Route53Set {
  const { name, origin, words, type, data } = entry;
  const routing = isRouted(entry) ? parseRoutingComment(entry) : undefined;
  if (!isAlias(entry)) {
    const ttl = Number(words.find((word) => /^\d/.test(word)));
    return { name, type, ttl, values: [data], routing };
  }

  const [aliasedType = "", target, hostedZoneId = "", health] = data.split(/\s+/);
  if (target === undefined)
    throw new Unreadable(`is an export of cli53 whose line ${entry.line + 1} is truncated`);
  const alias = {
    target: resolveWrittenName(target, origin),
    hostedZoneId,
    evaluatesHealth: health === "true",
  };
  // The TTL that cli53 writes is made up.
  return { name, type: aliasedType.toUpperCase(), ttl: ALIAS_TTL_SECS, values: [], alias, routing };
}

function parseRoutingComment({ comment, line }: Entry): Routing {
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
