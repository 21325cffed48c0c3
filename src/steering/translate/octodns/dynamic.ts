// SPDX-License-Identifier: Apache-2.0
/**
 * Parses a *dynamic record* of octoDNS, a tool that manages zones as code: pools of weighted
 * values, and rules that select a pool by location (*geo*) or subnet. The record arrives as a LUA
 * record, whose script begins with a comment that has the pools and rules as JSON. octoDNS reads
 * only that comment back, so no Lua has to run.
 */
import * as z from "zod";
import { addressText } from "../../../base/common/address.ts";
import { continentOf, continents } from "../../../base/common/countries.ts";
import { WEIGHT_MAX } from "../../../base/layout/limits.ts";
import { isNameText } from "../../../dns/protocol/names.ts";
import { covers, type Prefix, parseAddress, parsePrefix, printPrefix } from "../../geo/prefix.ts";

/** The start of such a record. The groups are its type, and the JSON in base64url. */
const MARKER = /^(A|AAAA|CNAME) ";-- octodns-dynamic:v1:([\w=-]+)\n/;
/** Characters of a whole record. */
const CONTENT_MAX = 256 * 1024;
/**
 * The limit for the geos and subnets of one record, because each is compared with all before it.
 */
const TARGETS_MAX = 1000;

const payloadShape = z.object({
  pools: z.record(
    z.string(),
    z.object({
      fallback: z.string().nullish(),
      values: z
        .array(
          z.object({
            value: z.string(),
            weight: z.int().min(1).max(WEIGHT_MAX).default(1),
            status: z.enum(["obey", "up", "down"]).default("obey"),
          }),
        )
        .min(1),
    }),
  ),
  rules: z
    .array(
      z.object({
        pool: z.string(),
        geos: z.array(z.string()).default([]),
        subnets: z.array(z.string()).default([]),
      }),
    )
    .min(1),
});

type Payload = z.infer<typeof payloadShape>;

export interface DynamicValue {
  readonly value: string;
  readonly weight: number;
  readonly isDown: boolean;
}

export interface DynamicRule {
  /** Its pool and the fallbacks, in order. */
  readonly pools: readonly string[];
  /** Location paths, such as `EU/DE`. */
  readonly locations: readonly string[];
  readonly subnets: readonly string[];
}

export interface DynamicRecord {
  readonly type: "A" | "AAAA" | "CNAME";
  /** The pools that some rule can reach, by name. */
  readonly pools: ReadonlyMap<string, readonly DynamicValue[]>;
  /** The last one is for all other clients. */
  readonly rules: readonly DynamicRule[];
}

/** Ends the parsing. `parseDynamicRecord` returns its message. */
class Invalid extends Error {}

/** Returns the record, or why `content` cannot be served. */
export function parseDynamicRecord(content: string): DynamicRecord | string {
  const match = MARKER.exec(content);
  if (match === null) return "Azimuth runs no Lua; it takes only the dynamic records of octoDNS";
  if (content.length > CONTENT_MAX) return `has more than ${CONTENT_MAX} characters`;

  const type = match[1] as DynamicRecord["type"];
  try {
    const payload = decodePayload(match[2]!);
    checkOrder(payload.rules);
    const defaultChain = listFallbackChain(payload, payload.rules.at(-1)!.pool);
    const rules = payload.rules.map(({ pool, geos, subnets }) => ({
      // octoDNS finally falls back to the record's own values. The pools of the last rule take
      // their place here.
      pools: [...new Set([...listFallbackChain(payload, pool), ...defaultChain])],
      locations: geos.map(geoToLocation),
      subnets: subnets.map((subnet) => printPrefix(parseSubnet(subnet))),
    }));

    const names = new Set(rules.flatMap(({ pools }) => pools));
    const pools = [...names].map((name) => [name, decodePoolValues(payload, name, type)] as const);
    return { type, pools: new Map(pools), rules };
  } catch (error) {
    if (error instanceof Invalid) return error.message;
    throw error;
  }
}

function decodePayload(encoded: string): Payload {
  let document: unknown;
  try {
    document = JSON.parse(Buffer.from(encoded, "base64url").toString());
  } catch {
    throw new Invalid("the comment of octoDNS has no valid JSON");
  }

  const { data, error } = payloadShape.safeParse(document);
  if (data !== undefined) return data;
  const { path, message } = error.issues[0]!;
  throw new Invalid(`${["dynamic", ...path].join(".")}: ${message}`);
}

function listFallbackChain({ pools }: Payload, first: string): readonly string[] {
  const chain = new Set<string>();
  for (let name: string | null = first; name !== null && !chain.has(name); ) {
    if (!Object.hasOwn(pools, name)) throw new Invalid(`there is no pool ${name}`);
    chain.add(name);
    name = pools[name]!.fallback ?? null;
  }
  return [...chain];
}

function decodePoolValues(payload: Payload, pool: string, type: string): readonly DynamicValue[] {
  const values = payload.pools[pool]!.values.map(({ value, weight, status }) => {
    const address = parseAddress(value);
    const isValid =
      type === "CNAME"
        ? value.endsWith(".") && isNameText(value)
        : address?.family === (type === "A" ? 4 : 6);
    if (!isValid) throw new Invalid(`pool ${pool}: ${value} is not a value of ${type}`);

    const canonical = type === "CNAME" ? value.toLowerCase() : addressText(address!.octets);
    return { value: canonical, weight, isDown: status === "down" };
  });

  if (new Set(values.map(({ value }) => value)).size === values.length) return values;
  throw new Invalid(`pool ${pool} has a value twice`);
}

/**
 * Converts a geo such as `EU-DE` to a location path. The continent is looked up, because octoDNS
 * puts a few countries on another one.
 */
function geoToLocation(geo: string): string {
  const [first = "", country, province] = geo.split("-");
  const continent = country === undefined ? first : (continentOf(country) ?? "");
  if (!/^[A-Z]{2}(?:-[A-Z]{2}(?:-[A-Z0-9]{1,3})?)?$/.test(geo) || !continents.has(continent)) {
    throw new Invalid(`the geo ${geo} is not known`);
  }
  return [continent, country, province].filter((part) => part !== undefined).join("/");
}

function parseSubnet(subnet: string): Prefix {
  const prefix = parsePrefix(subnet);
  if (typeof prefix === "string") throw new Invalid(`the subnet ${subnet} is not valid`);
  return prefix;
}

/**
 * In octoDNS the first matching rule decides. In Azimuth the most specific one does, and a subnet
 * is more specific than any geo. Orders of rules for which the two would differ are refused.
 */
function checkOrder(rules: Payload["rules"]): void {
  const count = rules.reduce((sum, { geos, subnets }) => sum + geos.length + subnets.length, 0);
  if (count > TARGETS_MAX) throw new Invalid(`has more than ${TARGETS_MAX} geos and subnets`);

  const earlierGeos: string[] = [];
  const earlierSubnets: Prefix[] = [];
  let hasSeenRuleWithoutSubnets = false;
  for (const [index, { geos, subnets }] of rules.entries()) {
    const rule = `rule ${index + 1}`;
    if ((geos.length + subnets.length === 0) !== (index === rules.length - 1)) {
      throw new Invalid(`${rule}: the last rule, and no other, must be without geos and subnets`);
    }
    if (hasSeenRuleWithoutSubnets && subnets.length > 0) {
      throw new Invalid(`${rule}: rules with subnets must come before those with geos alone`);
    }
    hasSeenRuleWithoutSubnets ||= subnets.length === 0;

    // A geo or subnet that lies inside one of an earlier rule, as `EU-DE` after `EU`. octoDNS would
    // never reach it, but in Azimuth it would win.
    const covered =
      geos.find((geo) => earlierGeos.some((earlier) => `${geo}-`.startsWith(`${earlier}-`))) ??
      subnets.find((subnet) => {
        const prefix = parseSubnet(subnet);
        return earlierSubnets.some((earlier) => covers(earlier, prefix));
      });
    if (covered !== undefined) throw new Invalid(`${rule}: an earlier rule covers ${covered}`);

    earlierGeos.push(...geos);
    earlierSubnets.push(...subnets.map(parseSubnet));
  }
}
