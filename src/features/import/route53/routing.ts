// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the routing policies of a Route 53 zone to tiers, the steps of failover of
 * src/steering/translate/form.ts. An alias within the zone is replaced by the tiers of its target,
 * so a tree of aliases becomes nested routes.
 */

import { continentOf, continents } from "../../../base/common/countries.ts";
import { ANSWERS_MAX } from "../../../base/layout/limits.ts";
import type { Route53Set } from "../../../dns/formats/route53.ts";
import { findTargetFamilies } from "../../../dns/formats/route53-plain.ts";
import { listPathAncestors } from "../../../steering/geo/location.ts";
import {
  createWeightedTier,
  hasChecks,
  listRecordSets,
  type Member,
  type RecordSet,
  recordSetFromData,
  type Tier,
} from "../../../steering/translate/form.ts";
import { chooseFreeId } from "../../../steering/translate/ids.ts";
import { addRoute53Check, type CheckContext, PUSH_ADVICE, PUSHED } from "./checks.ts";
import type { Collection } from "./export.ts";
import { buildNearestTiers, type NearBranch } from "./nearest.ts";

export interface RoutingContext extends CheckContext {
  /** The sets of a name and type in this zone. */
  readonly find: (name: string, type: string) => readonly Route53Set[] | undefined;
  readonly collectionOf: (id: string) => Collection | undefined;
  /** Collects the networks that rows refer to, by id. */
  readonly networks: Map<string, readonly string[]>;
  /**
   * The number of sets that may still be visited for this name, since a few aliases can expand to
   * millions.
   */
  readonly budget: { left: number };
}

/** The name cannot be served; the message says why. */
export class Unservable extends Error {}

/** A chain may pass through eight other policies. */
const DEPTH_MAX = 8;

type Sets = readonly Route53Set[];

/**
 * Converts the sets of one name and type to tiers. It recurses through `convertSet` for each alias
 * within the zone, and `depth` counts these. Throws `Unservable`.
 */
export function convertRoute53Sets(
  context: RoutingContext,
  sets: Sets,
  depth = 0,
): readonly Tier[] {
  const kind = sets[0]!.routing?.kind;
  if (sets.some(({ routing }) => routing?.kind !== kind)) {
    throw new Unservable("its records have different routing policies");
  }

  const branches = sets.map((set) => {
    const label = set.id?.toLowerCase();
    const tiers = convertSet(context, set, depth, sets.length > 1);
    return { routing: set.routing!, tiers, ...(label !== undefined && { label }) };
  });

  switch (kind) {
    case undefined:
      return branches.flatMap(({ tiers }) => tiers);
    case "failover": {
      const rankPrimary = ({ routing }: Branch): number =>
        Number("isPrimary" in routing && routing.isPrimary);
      return branches
        .toSorted((a, b) => rankPrimary(b) - rankPrimary(a))
        .flatMap(({ tiers }) => tiers);
    }
    case "weighted": {
      const weightOf = ({ routing }: Branch): number => ("weight" in routing ? routing.weight : 0);
      return [
        createWeightedTier(
          branches.map((branch) => ({ ...branch, weight: weightOf(branch) })),
          "random",
        ),
      ];
    }
    case "multivalue": {
      // If each record is a single value, this gives one set (with `members`), from which an answer
      // can take several.
      const tier = createWeightedTier(
        branches.map((branch) => ({ ...branch, weight: 1 })),
        "random",
      );
      if (!("members" in tier))
        context.differs("each answer has the values of only one of its multivalue records");
      return ["members" in tier ? { ...tier, answers: ANSWERS_MAX } : tier];
    }
    case "latency":
    case "geoproximity":
      return buildNearestTiers(branches as NearBranch[], context.differs);
    default:
      // The remaining kinds are `geolocation` and `cidr`.
      return [buildLocationRoute(context, branches)];
  }
}

interface Branch {
  readonly routing: NonNullable<Route53Set["routing"]>;
  readonly tiers: readonly Tier[];
}

/**
 * Builds the rows for geolocation or CIDR routing. When the records of a place fail, those of the
 * next larger place serve.
 */
function buildLocationRoute(context: RoutingContext, branches: readonly Branch[]): Tier {
  const tiersByLocation = new Map(
    branches.flatMap(({ routing, tiers }) => {
      const location = convertLocation(context, routing);
      return location === null ? [] : [[location, tiers] as const];
    }),
  );

  const rows = [...tiersByLocation.keys()].map((location) => {
    const wider = new Set([...listPathAncestors(location), "default"]);
    return [location, [...wider].flatMap((place) => tiersByLocation.get(place) ?? [])] as const;
  });
  return { rows: new Map(rows) };
}

/**
 * Returns the row of a record: `default`, a place such as `EU/DE`, or `net/<id>`. Returns null if
 * it is left out.
 */
function convertLocation(context: RoutingContext, routing: Branch["routing"]): string | null {
  const { differs, networks } = context;
  if (routing.kind === "cidr") {
    const { collectionId, location } = routing;
    if (location === "*") return "default";
    const prefixes = context.collectionOf(collectionId)?.get(location);
    const command = `aws route53 list-cidr-blocks --collection-id ${collectionId} > ${collectionId}.json`;
    if (prefixes === undefined)
      differs(`the location ${location} is left out: it needs \`${command}\``);
    if (prefixes === undefined) return null;

    // The empty set only turns the name into a valid id. If another collection has that id for
    // other networks, a free one is chosen.
    const plainId = chooseFreeId(location, new Set());
    const id =
      (networks.get(plainId) ?? prefixes) === prefixes ? plainId : chooseFreeId(plainId, networks);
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

/**
 * Converts one record set. `hasAlternatives` means that other sets can take its place, so its
 * health matters.
 */
function convertSet(
  context: RoutingContext,
  set: Route53Set,
  depth: number,
  hasAlternatives: boolean,
) {
  const { type, values, alias, healthCheckId, ttl } = set;
  context.budget.left -= 1;
  if (depth > DEPTH_MAX || context.budget.left < 0) {
    throw new Unservable("its aliases form a loop, or lead through too many records");
  }

  const withCheck = (member: Member): Member =>
    healthCheckId ? addRoute53Check(context, healthCheckId, member) : member;
  const target = alias && context.find(alias.target, type);
  if (target !== undefined) {
    const targetTiers = convertRoute53Sets(context, target, depth + 1);
    // Without EvaluateTargetHealth a failed target keeps its clients, as if it were healthy. So its
    // tiers are repeated without checks, and the alias is never down.
    const keepsClientsWhenDown =
      !alias!.evaluatesHealth &&
      hasAlternatives &&
      targetTiers.flatMap(listRecordSets).some(hasChecks);
    const tiers = keepsClientsWhenDown
      ? [...targetTiers, ...mapMembers(targetTiers, withoutChecks, "unchecked")]
      : targetTiers;
    return healthCheckId ? mapMembers(tiers, withCheck) : tiers;
  }

  if (alias === undefined && values.length === 0)
    throw new Unservable(
      "it is answered by a traffic policy of Route 53, which is not in the export",
    );

  const plain = alias
    ? convertExternalAlias(context, set, hasAlternatives || depth > 0)
    : recordSetFromData(type, values);
  const label = set.id === undefined ? {} : { label: set.id.toLowerCase() };
  return [{ ...plain, ...label, members: plain.members.map(withCheck), ttlSecs: ttl }];
}

/**
 * Converts an alias whose target is not a set of this zone to a member that is looked up by its
 * host name.
 */
function convertExternalAlias(
  { differs, find }: RoutingContext,
  set: Route53Set,
  hasAlternatives: boolean,
): RecordSet {
  const { target, evaluatesHealth } = set.alias!;
  if (set.type !== "A" && set.type !== "AAAA") {
    throw new Unservable(`its alias ${target} is not in the zone, and is not for addresses`);
  }

  if (findTargetFamilies(target, find)?.includes(set.type) === false)
    differs(`the zone lacks ${target} ${set.type}, so that alias gives no address`);
  if (isCloudFront(target)) differs(CLOUDFRONT);

  // PUSHED is a probe that counts as up until the operator's monitoring sends a verdict.
  const needsPushProbe = hasAlternatives && evaluatesHealth && set.healthCheckId === undefined;
  if (needsPushProbe)
    differs(`only AWS knows the health of ${target}: add a probe; ${PUSH_ADVICE}`);
  const member = { host: target.slice(0, -1), ...(needsPushProbe && { checks: [PUSHED] }) };
  return { members: [member], choice: "all" };
}

export const isCloudFront = (name: string): boolean => name.endsWith(".cloudfront.net.");
export const CLOUDFRONT =
  "all clients get the addresses of CloudFront that are near this server; see `regions` of an ALIAS";

function withoutChecks(member: Member): Member {
  const { checks: _checks, checksUpMin: _min, checkAddress: _address, ...plain } = member;
  return plain;
}

/**
 * Applies `change` to every member, recursively. `labelSuffix` is added to the label of each tier.
 */
function mapMembers(
  tiers: readonly Tier[],
  change: (member: Member) => Member,
  labelSuffix?: string,
): Tier[] {
  return tiers.map((tier) => {
    const labelled =
      labelSuffix === undefined
        ? tier
        : { ...tier, label: [tier.label ?? [], labelSuffix].flat().join("-") };
    const mapNested = (list: readonly Tier[]) => mapMembers(list, change, labelSuffix);
    if ("members" in labelled) return { ...labelled, members: labelled.members.map(change) };
    if ("rows" in labelled)
      return {
        ...labelled,
        rows: new Map([...labelled.rows].map(([location, list]) => [location, mapNested(list)])),
      };
    return {
      ...labelled,
      branches: labelled.branches.map((branch) => ({ ...branch, tiers: mapNested(branch.tiers) })),
    };
  });
}
