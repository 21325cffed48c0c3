// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the output of `aws route53 list-resource-record-sets`.
 *
 * Route 53 writes octal escapes, and takes every name as absolute. The returned sets have the
 * decimal escapes and final dots of a zone file.
 */
import * as z from "zod";
import {
  absolute,
  number,
  octetToEscape,
  parseWithShape,
  Unreadable,
  withAbsoluteNames,
} from "./records.ts";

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
      /** Grows the area of this location if positive, and shrinks it if negative. */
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
  /** Set if the answer is that of another name. `target` is absolute and in lower case. */
  readonly alias?:
    | { readonly target: string; readonly hostedZoneId: string; readonly evaluatesHealth: boolean }
    | undefined;
  /** Absent for a simple set, which has no routing policy. */
  readonly routing?: Routing | undefined;
  /** Distinguishes the sets of one name and type. */
  readonly id?: string | undefined;
  readonly healthCheckId?: string | undefined;
  readonly trafficPolicyId?: string | undefined;
}

/** An alias has no TTL of its own. Route 53 answers aliases to AWS services with this one. */
export const ALIAS_TTL_SECS = 60;

const optionalText = z.string().optional();
const optionalFlag = z.union([z.boolean(), z.stringbool()]).optional();

const setShape = z.object({
  Name: z.string().min(1),
  Type: z.string().min(1),
  TTL: number.optional(),
  ResourceRecords: z.array(z.object({ Value: z.string() })).optional(),
  AliasTarget: z
    .object({
      DNSName: z.string().min(1),
      HostedZoneId: optionalText,
      EvaluateTargetHealth: optionalFlag,
    })
    .optional(),
  SetIdentifier: optionalText,
  HealthCheckId: optionalText,
  TrafficPolicyInstanceId: optionalText,
  Failover: z.enum(["PRIMARY", "SECONDARY"]).optional(),
  Weight: number.optional(),
  Region: optionalText,
  MultiValueAnswer: optionalFlag,
  GeoLocation: z
    .object({
      ContinentCode: optionalText,
      CountryCode: optionalText,
      SubdivisionCode: optionalText,
    })
    .optional(),
  GeoProximityLocation: z
    .object({
      AWSRegion: optionalText,
      LocalZoneGroup: optionalText,
      Coordinates: z.object({ Latitude: number, Longitude: number }).optional(),
      Bias: number.optional(),
    })
    .optional(),
  CidrRoutingConfig: z.object({ CollectionId: z.string(), LocationName: z.string() }).optional(),
});

const listShape = z.object({
  ResourceRecordSets: z.array(setShape),
  IsTruncated: optionalFlag,
  NextToken: z.string().nullish(),
  NextRecordName: z.string().nullish(),
});

/** Reads a parsed document, or the bare list that `--query ResourceRecordSets` prints. Throws `Unreadable`. */
export function readRoute53Sets(document: unknown): Route53Set[] {
  const whole = Array.isArray(document) ? { ResourceRecordSets: document } : document;
  const list = parseWithShape(listShape, whole, "a list of Route 53");
  if (list.IsTruncated || list.NextToken || list.NextRecordName)
    throw new Unreadable("is only one page of a list of Route 53: list it without --max-items");
  return list.ResourceRecordSets.map(convertSet);
}

function convertSet(set: z.infer<typeof setShape>): Route53Set {
  const { AliasTarget: alias, ResourceRecords: records = [] } = set;
  const type = set.Type.toUpperCase();
  const routing = readRouting(set);
  // Only routed sets have an identifier, so this set has a policy that `readRouting` does not know.
  if (routing === undefined && set.SetIdentifier !== undefined)
    throw new Unreadable(`has a routing policy of Route 53 that is not known, at ${set.Name}`);

  return {
    name: normalizeName(set.Name),
    type,
    ttl: set.TTL ?? ALIAS_TTL_SECS,
    values: records.map(({ Value }) => withAbsoluteNames(type, octalToDecimalEscapes(Value))),
    alias: alias && {
      target: normalizeName(alias.DNSName),
      hostedZoneId: alias.HostedZoneId ?? "",
      evaluatesHealth: alias.EvaluateTargetHealth ?? false,
    },
    routing,
    id: set.SetIdentifier,
    healthCheckId: set.HealthCheckId,
    trafficPolicyId: set.TrafficPolicyInstanceId,
  };
}

function readRouting(set: z.infer<typeof setShape>): Routing | undefined {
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
    const {
      AWSRegion: region,
      LocalZoneGroup: localZone,
      Coordinates: position,
      Bias: bias = 0,
    } = near;
    const coordinates = position && { latitude: position.Latitude, longitude: position.Longitude };
    return { kind: "geoproximity", region, localZone, coordinates, bias };
  }
  return set.MultiValueAnswer ? { kind: "multivalue" } : undefined;
}

const normalizeName = (text: string): string => absolute(octalToDecimalEscapes(text)).toLowerCase();

/** Converts octal escapes to decimal ones. `\052` is how Route 53 writes the `*` of a wildcard. */
function octalToDecimalEscapes(text: string): string {
  // An escaped backslash is matched first and kept, so that digits after it are not taken for an
  // escape.
  return text.replace(/\\\\|\\([0-3][0-7]{2})/g, (all, octal?: string) => {
    if (octal === undefined) return all;
    return octal === "052" ? "*" : octetToEscape(Number.parseInt(octal, 8));
  });
}
