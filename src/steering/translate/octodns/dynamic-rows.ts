// SPDX-License-Identifier: Apache-2.0
/**
 * Converts a dynamic record of octoDNS (dynamic.ts) to pools, a map and a policy, in the form of
 * azimuth.yaml.
 *
 * Invariant
 *   R1  Ids of pools and policies depend only on names and values. So all servers and the importer
 *       choose the same ids, and a change of one value moves no client of another.
 */
import { createHash } from "node:crypto";
import { continents } from "../../../base/common/countries.ts";
import { LIMITED_MARK, OCTODNS } from "../../../base/common/limited-endpoint.ts";
import { memberFromRecord, type RecordSet, type Tier } from "../form.ts";
import { NOWHERE, type PutRow } from "../ids.ts";
import { writePolicy } from "../policies.ts";
import type { DynamicRecord, DynamicValue } from "./dynamic.ts";

export type Row = Readonly<Record<string, unknown>>;

/** The POP of all dynamic records. Its coordinates are placeholders. */
export const POP_ROW: Row = NOWHERE;

/** What the rows depend on, besides the record itself. */
export interface Surroundings {
  /** The key of a map that names the geographic database. */
  readonly database: Readonly<Partial<Record<"database" | "city" | "country", string>>>;
  /** The configuration has the probe with the id OCTODNS, which then checks all values. */
  readonly hasProbe: boolean;
  /**
   * The sender's rights are limited, so it must not be able to aim the probe at the name server
   * itself.
   */
  readonly isLimited?: boolean;
}

export interface DynamicRows {
  readonly policy: readonly [id: string, Row];
  /**
   * The map that the record would have alone. shared-maps.ts replaces it by the one that is stored.
   */
  readonly map: Row;
  readonly pools: readonly (readonly [id: string, Row])[];
}

const digest = (text: string, size: number): string =>
  createHash("sha256").update(text).digest("hex").slice(0, size);

/** Derives a map's id from its content. A map with such an id is deleted with its last policy. */
export const nameMap = (key: object): string => `${OCTODNS}-${digest(JSON.stringify(key), 12)}`;

/**
 * Makes an id of at most `size` characters. A text that has to be changed gets a hash, so different
 * texts give different ids.
 */
function shortId(text: string, size: number): string {
  if (text.length <= size && /^[a-z0-9][a-z0-9._-]*$/i.test(text)) return text;
  const plain = text.replaceAll(/[^a-z0-9._-]/gi, "-").replace(/^[._-]+/, "");
  // Nine characters are left for the hyphen and the hash.
  return `${plain.slice(0, size - 9) || "x"}-${digest(text, 8)}`;
}

/**
 * The apex is part of the hash, because a name may be in two zones, of which one hides the other.
 */
export function buildDynamicPolicyId(apex: string, owner: string): string {
  const readablePart = owner.replaceAll(/[^a-z0-9.-]/g, "").replaceAll(/^[.-]+|\.$/g, "");
  // At most 39 characters. With a dot and POOL_NAME_MAX, the id of a pool is within ID_MAX.
  return `${readablePart.slice(0, 26) || "x"}-${digest(`${apex} ${owner}`, 12)}`;
}

/** The characters that a pool's name may take in its id, after the id of its policy. */
const POOL_NAME_MAX = 23;
const ID_MAX = 63;
/** octoDNS has no such settings, so these are the defaults of a policy. */
const TIMES = { ttlDegradedSecs: 60, slowStartSecs: 60 };

/** Returns the rows, or an error message. */
export function buildDynamicRows(
  id: string,
  { type, pools, rules }: DynamicRecord,
  ttl: number,
  { database, hasProbe, isLimited = false }: Surroundings,
): DynamicRows | string {
  const buildPoolSet = (name: string): RecordSet => ({
    ids: [`${id}.${shortId(name, POOL_NAME_MAX)}`],
    members: pools.get(name)!.map((value) => buildMember(type, value)),
    choice: "sticky",
    checks: hasProbe ? [OCTODNS] : [],
  });

  const { match, networks } = convertRules(rules, buildPoolSet);
  const map = buildMap(rules, networks, database);
  if (typeof map === "string") return map;

  const written = writeRows(id, nameMap(map), match, ttl);
  // The mark makes servers refuse to probe the pool's endpoints at their own addresses.
  const mark = hasProbe && isLimited ? LIMITED_MARK : {};
  const poolRows = Array.from(written.pools, ([name, row]) => [name, { ...row, ...mark }] as const);
  return { policy: [id, written.policies.get(id)!], map, pools: poolRows };
}

/**
 * Converts the rules to the rows of a policy and the networks of its map. The first rule for a row
 * wins.
 */
function convertRules(rules: DynamicRecord["rules"], buildPoolSet: (name: string) => RecordSet) {
  const match = new Map<string, readonly Tier[]>();
  const networks: Record<string, Row> = {};
  for (const [index, { pools: chain, locations, subnets }] of rules.entries()) {
    // The last rule is for all other clients.
    const rowKeys = index === rules.length - 1 ? ["default"] : [...locations];
    if (subnets.length > 0) {
      networks[`rule-${index + 1}`] = { prefixes: subnets };
      rowKeys.push(`net/rule-${index + 1}`);
    }
    const tiers = chain.map(buildPoolSet);
    for (const row of rowKeys) if (!match.has(row)) match.set(row, tiers);
  }
  return { match, networks };
}

/** Returns the map, or an error message. */
function buildMap(
  rules: DynamicRecord["rules"],
  networks: Readonly<Record<string, Row>>,
  database: Surroundings["database"],
): Row | string {
  const locations = rules.flatMap((rule) => rule.locations);
  // A path of three parts, such as `NA/US/CA`, which a country database cannot match.
  const province = locations.find((location) => location.split("/").length > 2);
  if (province !== undefined && "country" in database) {
    return `the geo ${province.replaceAll("/", "-")} needs a map with a city database`;
  }

  return {
    ...(locations.length === 0 ? {} : database),
    ...(province === undefined ? {} : { granularity: "subdivision" }),
    ...(Object.keys(networks).length === 0 ? {} : { networks }),
    // Unknown clients are placed on a continent without a rule, so that they get the last rule.
    default:
      ["AN", ...continents.keys()].find((continent) => !locations.includes(continent)) ?? "AN",
  };
}

function writeRows(id: string, mapId: string, match: Map<string, readonly Tier[]>, ttl: number) {
  const written = { pools: new Map<string, Row>(), policies: new Map<string, Row>() };
  // Each row gets the id that it asks for, even if another row has the same content (R1).
  const put: PutRow = (section, [wanted], fields) => {
    if (section === "pools" || section === "policies") written[section].set(wanted!, { ...fields });
    return wanted!;
  };

  // `stem` is the prefix of generated ids. Differences from octoDNS are not reported.
  const target = { put, map: mapId, stem: id, differs: () => {} };
  writePolicy(target, { route: { rows: match }, ttlSecs: ttl, ...TIMES });
  return written;
}

function buildMember(type: DynamicRecord["type"], { value, weight, isDown }: DynamicValue) {
  const id = shortId(value.replace(/\.$/, ""), ID_MAX);
  return { id, ...memberFromRecord(type, value), weight, isDown, site: { name: OCTODNS } };
}
