// SPDX-License-Identifier: Apache-2.0
/**
 * The pools, map and policy of a dynamic record, in the words of azimuth.yaml.
 *
 * Invariant
 *   R1  Ids of pools and policies depend only on names and values. So all servers and the importer choose the same, and a
 *       change of one value moves no client of another.
 */
import { createHash } from "node:crypto";
import { continents } from "../../../base/common/countries.ts";
import { LIMITED_MARK, OCTODNS } from "../../../base/common/limited-endpoint.ts";
import { memberOf, type RecordSet, type Tier } from "../form.ts";
import { NOWHERE, type PutRow } from "../ids.ts";
import { writePolicy } from "../policies.ts";
import type { DynamicRecord, DynamicValue } from "./dynamic.ts";

export type Row = Readonly<Record<string, unknown>>;

export const POP_ROW: Row = NOWHERE;

export interface Surroundings {
  /** The key of a map that names the geographic database. */
  readonly database: Readonly<Partial<Record<"database" | "city" | "country", string>>>;
  readonly hasProbe: boolean;
  /** The sender has rights, so it must not aim the probe at a server itself. */
  readonly isLimited?: boolean;
}

export interface DynamicRows {
  readonly policy: readonly [id: string, Row];
  /** The map that the record would have alone. shared-maps.ts gives it the one that is stored. */
  readonly map: Row;
  readonly pools: readonly (readonly [id: string, Row])[];
}

const digest = (text: string, size: number): string =>
  createHash("sha256").update(text).digest("hex").slice(0, size);

/** All releases delete a map with an id of this form when no policy uses it any more. */
export const nameMap = (key: object): string => `${OCTODNS}-${digest(JSON.stringify(key), 12)}`;

/** As much of `text` as an id of `size` characters can show. Different texts give different ids. */
function shortId(text: string, size: number): string {
  if (text.length <= size && /^[a-z0-9][a-z0-9._-]*$/i.test(text)) return text;
  const plain = text.replaceAll(/[^a-z0-9._-]/gi, "-").replace(/^[._-]+/, "");
  return `${plain.slice(0, size - 9) || "x"}-${digest(text, 8)}`;
}

/** A name may be in two zones, where one hides it. */
export function policyIdOf(apex: string, owner: string): string {
  const start = owner.replaceAll(/[^a-z0-9.-]/g, "").replaceAll(/^[.-]+|\.$/g, "");
  return `${start.slice(0, 26) || "x"}-${digest(`${apex} ${owner}`, 12)}`;
}

/** Characters of the name of a pool after the id of its policy. */
const POOL_NAME_MAX = 23;
const ID_MAX = 63;
/** octoDNS does not say how clients move, so these are the defaults of a policy. */
const TIMES = { ttlDegradedSecs: 60, slowStartSecs: 60 };

/** The rows, or why there are none. */
export function dynamicRows(
  id: string,
  { type, pools, rules }: DynamicRecord,
  ttl: number,
  { database, hasProbe, isLimited = false }: Surroundings,
): DynamicRows | string {
  const setOf = (name: string): RecordSet => ({
    ids: [`${id}.${shortId(name, POOL_NAME_MAX)}`],
    members: pools.get(name)!.map((one) => endpointOf(type, one)),
    choice: "sticky",
    checks: hasProbe ? [OCTODNS] : [],
  });
  const match = new Map<string, readonly Tier[]>();
  const networks: Record<string, Row> = {};
  for (const [index, { pools: chain, locations, subnets }] of rules.entries()) {
    const rows = index === rules.length - 1 ? ["default"] : [...locations];
    if (subnets.length > 0) {
      networks[`rule-${index + 1}`] = { prefixes: subnets };
      rows.push(`net/rule-${index + 1}`);
    }
    const tiers = chain.map(setOf);
    for (const row of rows) if (!match.has(row)) match.set(row, tiers);
  }
  const locations = rules.flatMap((rule) => rule.locations);
  const province = locations.find((one) => one.split("/").length > 2);
  if (province !== undefined && "country" in database) {
    return `the geo ${province.replaceAll("/", "-")} needs a map with a city database`;
  }
  const map = {
    ...(locations.length === 0 ? {} : database),
    ...(province === undefined ? {} : { granularity: "subdivision" }),
    ...(Object.keys(networks).length === 0 ? {} : { networks }),
    // Clients of unknown location are taken to be there, and should get the last rule.
    default: ["AN", ...continents.keys()].find((one) => !locations.includes(one)) ?? "AN",
  };
  const written = { pools: new Map<string, Row>(), policies: new Map<string, Row>() };
  // R1: each row gets the id that it wants, also if another one has the same content.
  const put: PutRow = (section, [wanted], fields) => {
    if (section === "pools" || section === "policies") written[section].set(wanted!, { ...fields });
    return wanted!;
  };
  const target = { put, map: nameMap(map), stem: id, differs: () => {} };
  writePolicy(target, { route: { rows: match }, ttlSecs: ttl, ...TIMES });

  const mark = hasProbe && isLimited ? LIMITED_MARK : {};
  const poolRows = Array.from(written.pools, ([name, row]) => [name, { ...row, ...mark }] as const);
  return { policy: [id, written.policies.get(id)!], map, pools: poolRows };
}

function endpointOf(type: DynamicRecord["type"], { value, weight, isDown }: DynamicValue) {
  const id = shortId(value.replace(/\.$/, ""), ID_MAX);
  return { id, ...memberOf(type, value), weight, isDown, site: { name: OCTODNS } };
}
