// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the output of `aws route53 list-resource-record-sets`.
 *
 * Route 53 writes octal escapes, and takes every name as absolute. The sets that come out have the
 * decimal escapes and final dots of a zone file.
 */
import * as z from "zod";
import { absolute, escapeOf, number, shaped, Unreadable, withAbsoluteNames } from "./records.ts";

export type Routing =
  | { readonly kind: "failover"; readonly isPrimary: boolean }
  | { readonly kind: "weighted"; readonly weight: number }
  | { readonly kind: "latency"; readonly region: string }
  | { readonly kind: "multivalue" }
  | {
      readonly kind: "geolocation";
      readonly continent?: string | undefined;
      /** `*` for all clients that no other set matches. */
      readonly country?: string | undefined;
      readonly subdivision?: string | undefined;
    }
  | {
      readonly kind: "geoproximity";
      readonly region?: string | undefined;
      readonly localZone?: string | undefined;
      readonly coordinates?: { readonly latitude: number; readonly longitude: number } | undefined;
      readonly bias: number;
    }
  /** The location `*` is for all clients that no other set matches. */
  | { readonly kind: "cidr"; readonly collectionId: string; readonly location: string };

export interface Route53Set {
  /** Absolute, in lower case. */
  readonly name: string;
  readonly type: string;
  /** Seconds. */
  readonly ttl: number;
  /** Empty for an alias, and for the record of a traffic policy. */
  readonly values: readonly string[];
  readonly alias?:
    | { readonly target: string; readonly hostedZoneId: string; readonly evaluatesHealth: boolean }
    | undefined;
  readonly routing?: Routing | undefined;
  /** Tells apart the sets of one name and type. */
  readonly id?: string | undefined;
  readonly healthCheckId?: string | undefined;
  readonly trafficPolicyId?: string | undefined;
}

/** An alias has no TTL of its own. Those to services of AWS are answered with this one. Seconds. */
export const ALIAS_TTL_SECS = 60;

const word = z.string().optional();
const flag = z.union([z.boolean(), z.stringbool()]).optional();

const setShape = z.object({
  Name: z.string().min(1),
  Type: z.string().min(1),
  TTL: number.optional(),
  ResourceRecords: z.array(z.object({ Value: z.string() })).optional(),
  AliasTarget: z
    .object({ DNSName: z.string().min(1), HostedZoneId: word, EvaluateTargetHealth: flag })
    .optional(),
  SetIdentifier: word,
  HealthCheckId: word,
  TrafficPolicyInstanceId: word,
  Failover: z.enum(["PRIMARY", "SECONDARY"]).optional(),
  Weight: number.optional(),
  Region: word,
  MultiValueAnswer: flag,
  GeoLocation: z
    .object({ ContinentCode: word, CountryCode: word, SubdivisionCode: word })
    .optional(),
  GeoProximityLocation: z
    .object({
      AWSRegion: word,
      LocalZoneGroup: word,
      Coordinates: z.object({ Latitude: number, Longitude: number }).optional(),
      Bias: number.optional(),
    })
    .optional(),
  CidrRoutingConfig: z.object({ CollectionId: z.string(), LocationName: z.string() }).optional(),
});

const listShape = z.object({
  ResourceRecordSets: z.array(setShape),
  IsTruncated: flag,
  NextToken: z.string().nullish(),
  NextRecordName: z.string().nullish(),
});

/** Reads a parsed document, or the bare list that `--query ResourceRecordSets` prints. Throws `Unreadable`. */
export function route53Sets(document: unknown): Route53Set[] {
  const whole = Array.isArray(document) ? { ResourceRecordSets: document } : document;
  const list = shaped(listShape, whole, "a list of Route 53");
  if (list.IsTruncated || list.NextToken || list.NextRecordName)
    throw new Unreadable("is only one page of a list of Route 53: list it without --max-items");
  return list.ResourceRecordSets.map(setOf);
}

function setOf(set: z.infer<typeof setShape>): Route53Set {
  const { AliasTarget: alias, ResourceRecords: records = [] } = set;
  const type = set.Type.toUpperCase();
  const routing = routingOf(set);
  if (routing === undefined && set.SetIdentifier !== undefined)
    throw new Unreadable(`has a routing policy of Route 53 that is not known, at ${set.Name}`);
  return {
    name: nameOf(set.Name),
    type,
    ttl: set.TTL ?? ALIAS_TTL_SECS,
    values: records.map(({ Value }) => withAbsoluteNames(type, decimal(Value))),
    alias: alias && {
      target: nameOf(alias.DNSName),
      hostedZoneId: alias.HostedZoneId ?? "",
      evaluatesHealth: alias.EvaluateTargetHealth ?? false,
    },
    routing,
    id: set.SetIdentifier,
    healthCheckId: set.HealthCheckId,
    trafficPolicyId: set.TrafficPolicyInstanceId,
  };
}

function routingOf(set: z.infer<typeof setShape>): Routing | undefined {
  const { GeoLocation: place, GeoProximityLocation: near, CidrRoutingConfig: cidr } = set;
  if (set.Failover) return { kind: "failover", isPrimary: set.Failover === "PRIMARY" };
  if (set.Weight !== undefined) return { kind: "weighted", weight: set.Weight };
  if (set.Region) return { kind: "latency", region: set.Region };
  if (cidr) return { kind: "cidr", collectionId: cidr.CollectionId, location: cidr.LocationName };
  if (place) {
    const { ContinentCode: continent, CountryCode: country, SubdivisionCode: subdivision } = place;
    return { kind: "geolocation", continent, country, subdivision };
  }
  if (near) {
    const { AWSRegion: region, LocalZoneGroup: localZone, Coordinates: at, Bias: bias = 0 } = near;
    const coordinates = at && { latitude: at.Latitude, longitude: at.Longitude };
    return { kind: "geoproximity", region, localZone, coordinates, bias };
  }
  return set.MultiValueAnswer ? { kind: "multivalue" } : undefined;
}

const nameOf = (text: string): string => absolute(decimal(text)).toLowerCase();

function decimal(text: string): string {
  return text.replace(/\\\\|\\([0-3][0-7]{2})/g, (all, octal?: string) => {
    if (octal === undefined) return all;
    return octal === "052" ? "*" : escapeOf(Number.parseInt(octal, 8));
  });
}
