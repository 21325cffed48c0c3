// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the routing policies of one zone to tiers. An alias within the zone stands for the tiers of
 * its target, so a tree of aliases becomes routes within routes.
 */

import { continentOf, continents } from "../../../base/common/countries.ts";
import { ANSWERS_MAX } from "../../../base/layout/limits.ts";
import type { Route53Set } from "../../../dns/formats/route53.ts";
import { familiesAt } from "../../../dns/formats/route53-plain.ts";
import { ancestors } from "../../../steering/geo/location.ts";
import {
  hasChecks,
  type Member,
  type RecordSet,
  setOf,
  setsIn,
  type Tier,
  weightedOf,
} from "../../../steering/translate/form.ts";
import { freeId } from "../../../steering/translate/ids.ts";
import { type CheckContext, checked, PUSH_ADVICE, PUSHED } from "./checks.ts";
import type { Collection } from "./export.ts";
import { type NearBranch, nearestTiers } from "./nearest.ts";

export interface RoutingContext extends CheckContext {
  /** The sets of a name and type in this zone. */
  readonly find: (name: string, type: string) => readonly Route53Set[] | undefined;
  readonly collectionOf: (id: string) => Collection | undefined;
  /** Gets the networks that rows name. */
  readonly networks: Map<string, readonly string[]>;
  /** Sets that may still be visited for this name: a few aliases can unfold to millions. */
  readonly budget: { left: number };
}

/** The name cannot be served; the message says why. */
export class Unservable extends Error {}

/** Policies may lead through eight others. */
const DEPTH_MAX = 8;

type Sets = readonly Route53Set[];

/** The tiers of the sets of one name and type. Throws `Unservable`. */
export function tiersOf(context: RoutingContext, sets: Sets, depth = 0): readonly Tier[] {
  const kind = sets[0]!.routing?.kind;
  if (sets.some(({ routing }) => routing?.kind !== kind)) {
    throw new Unservable("its records have different routing policies");
  }
  const all = sets.map((set) => {
    const label = set.id?.toLowerCase();
    const tiers = tiersOfSet(context, set, depth, sets.length > 1);
    return { routing: set.routing!, tiers, ...(label !== undefined && { label }) };
  });
  switch (kind) {
    case undefined:
      return all.flatMap(({ tiers }) => tiers);
    case "failover": {
      const isPrimary = ({ routing }: Branch): number =>
        Number("isPrimary" in routing && routing.isPrimary);
      return all.toSorted((a, b) => isPrimary(b) - isPrimary(a)).flatMap(({ tiers }) => tiers);
    }
    case "weighted": {
      const weightOf = ({ routing }: Branch): number => ("weight" in routing ? routing.weight : 0);
      return [
        weightedOf(
          all.map((one) => ({ ...one, weight: weightOf(one) })),
          "random",
        ),
      ];
    }
    case "multivalue": {
      const tier = weightedOf(
        all.map((one) => ({ ...one, weight: 1 })),
        "random",
      );
      if (!("members" in tier))
        context.differs("each answer has the values of only one of its multivalue records");
      return ["members" in tier ? { ...tier, answers: ANSWERS_MAX } : tier];
    }
    case "latency":
    case "geoproximity":
      return nearestTiers(all as NearBranch[], context.differs);
    default:
      return [routeOf(context, all)];
  }
}

interface Branch {
  readonly routing: NonNullable<Route53Set["routing"]>;
  readonly tiers: readonly Tier[];
}

/** When the records of a place fail, those of the next larger one serve. */
function routeOf(context: RoutingContext, branches: readonly Branch[]): Tier {
  const own = new Map(
    branches.flatMap(({ routing, tiers }) => {
      const location = locationOf(context, routing);
      return location === null ? [] : [[location, tiers] as const];
    }),
  );
  const rows = [...own.keys()].map((location) => {
    const wider = new Set([...ancestors(location), "default"]);
    return [location, [...wider].flatMap((one) => own.get(one) ?? [])] as const;
  });
  return { rows: new Map(rows) };
}

function locationOf(context: RoutingContext, routing: Branch["routing"]): string | null {
  const { differs, networks } = context;
  if (routing.kind === "cidr") {
    const { collectionId, location } = routing;
    if (location === "*") return "default";
    const prefixes = context.collectionOf(collectionId)?.get(location);
    const command = `aws route53 list-cidr-blocks --collection-id ${collectionId} > ${collectionId}.json`;
    if (prefixes === undefined)
      differs(`the location ${location} is left out: it needs \`${command}\``);
    if (prefixes === undefined) return null;
    const plain = freeId(location, new Set());
    const id = (networks.get(plain) ?? prefixes) === prefixes ? plain : freeId(plain, networks);
    networks.set(id, prefixes);
    return `net/${id}`;
  }
  if (routing.kind !== "geolocation") return null;
  const { country, subdivision } = routing;
  if (country === "*") return "default";
  const continent = country === undefined ? routing.continent : continentOf(country);
  if (continents.has(continent ?? ""))
    return [continent, country, subdivision].filter(Boolean).join("/");
  differs(`the location ${country ?? routing.continent} is left out: it is not known`);
  return null;
}

/** `isChosen`: other sets can take its place, so its health matters. */
function tiersOfSet(context: RoutingContext, set: Route53Set, depth: number, isChosen: boolean) {
  const { type, values, alias, healthCheckId: id, ttl } = set;
  context.budget.left -= 1;
  if (depth > DEPTH_MAX || context.budget.left < 0) {
    throw new Unservable("its aliases form a loop, or lead through too many records");
  }
  const withCheck = (member: Member): Member => (id ? checked(context, id, member) : member);
  const target = alias && context.find(alias.target, type);
  if (target !== undefined) {
    const inner = tiersOf(context, target, depth + 1);
    // Without EvaluateTargetHealth a failed target keeps its clients, as if it were healthy.
    const keeps = !alias!.evaluatesHealth && isChosen && inner.flatMap(setsIn).some(hasChecks);
    const tiers = keeps ? [...inner, ...mapMembers(inner, unchecked, "unchecked")] : inner;
    return id ? mapMembers(tiers, withCheck) : tiers;
  }
  if (alias === undefined && values.length === 0)
    throw new Unservable(
      "it is answered by a traffic policy of Route 53, which is not in the export",
    );
  const plain = alias ? hostSet(context, set, isChosen || depth > 0) : setOf(type, values);
  const label = set.id === undefined ? {} : { label: set.id.toLowerCase() };
  return [{ ...plain, ...label, members: plain.members.map(withCheck), ttlSecs: ttl }];
}

function hostSet({ differs, find }: RoutingContext, set: Route53Set, isChosen: boolean): RecordSet {
  const { target, evaluatesHealth } = set.alias!;
  if (set.type !== "A" && set.type !== "AAAA") {
    throw new Unservable(`its alias ${target} is not in the zone, and is not for addresses`);
  }
  if (familiesAt(target, find)?.includes(set.type) === false)
    differs(`the zone lacks ${target} ${set.type}, so that alias gives no address`);
  if (isCloudFront(target)) differs(CLOUDFRONT);
  const isJudged = isChosen && evaluatesHealth && set.healthCheckId === undefined;
  if (isJudged) differs(`only AWS knows the health of ${target}: add a probe; ${PUSH_ADVICE}`);
  const member = { host: target.slice(0, -1), ...(isJudged && { checks: [PUSHED] }) };
  return { members: [member], choice: "all" };
}

export const isCloudFront = (name: string): boolean => name.endsWith(".cloudfront.net.");
export const CLOUDFRONT =
  "all clients get the addresses of CloudFront that are near this server; see `regions` of an ALIAS";

function unchecked(member: Member): Member {
  const { checks: _checks, checksUpMin: _min, checkAddress: _address, ...plain } = member;
  return plain;
}

/** `word` is added to the names of the changed tiers. */
function mapMembers(
  tiers: readonly Tier[],
  change: (one: Member) => Member,
  word?: string,
): Tier[] {
  return tiers.map((tier) => {
    const named =
      word === undefined ? tier : { ...tier, label: [tier.label ?? [], word].flat().join("-") };
    const inner = (list: readonly Tier[]) => mapMembers(list, change, word);
    if ("members" in named) return { ...named, members: named.members.map(change) };
    if ("rows" in named)
      return { ...named, rows: new Map([...named.rows].map(([at, list]) => [at, inner(list)])) };
    return {
      ...named,
      branches: named.branches.map((one) => ({ ...one, tiers: inner(one.tiers) })),
    };
  });
}
