// SPDX-License-Identifier: Apache-2.0
/**
 * The zod schemas of POPs, pools, endpoints, maps, policies and zones, and the table of all
 * sections of the configuration. Defaults, bounds, units and descriptions of all fields are defined
 * only in this folder, and in the rows of probe plug-ins.
 *
 * A schema describes the text of the configuration, not the values of `types.ts`: short forms are
 * not expanded, and names may be relative. `decode.ts` converts the one to the other. Errors of a
 * single field are found here, and errors that concern several resources in `check.ts`.
 * `deferStrictObject` is `z.strictObject`, but builds its fields at their first use, to save
 * memory.
 */

import * as z from "zod";
import { deferStrictObject } from "../../../base/common/deferred-object.ts";
import { ENDPOINT_RECORDS_MAX, WEIGHT_MAX } from "../../../base/layout/limits.ts";
import {
  addressField,
  datesField,
  decimal,
  flag,
  hostNameField,
  idField,
  integer,
  momentField,
  nameField,
  oneOf,
  pathField,
  pattern,
  prefixField,
  recordTypeField,
  reference,
  referenceList,
  STEERED_TYPES_MAX,
  text,
  timeZoneField,
  weeklyField,
} from "../fields.ts";
import { aliasesField } from "./schema-aliases.ts";
import { loadFields, resourceName } from "./schema-load.ts";
import { listPolicyOptions, takeFields } from "./schema-policies.ts";
import { endpointProbeShape, probeFields, probesUpMinField } from "./schema-probes.ts";
import { reachabilityFields } from "./schema-reachability.ts";
import { signingFields } from "./schema-signing.ts";
import { sourceFields } from "./schema-sources.ts";
import {
  catalogFields,
  forwardShape,
  keyFields,
  primariesField,
  producedCatalogFields,
  remoteFields,
  transferShape,
} from "./schema-transfer.ts";

const CAPACITY_MAX = 1e12;
const DAY_SECS = 86_400;
/** Clients of a POP that is dead for longer than this should not still be sent there. */
const FAILOVER_DELAY_SECS_MAX = 3600;

const latitude = decimal({
  min: -90,
  max: 90,
  unit: "degrees",
  doc: "Geographic latitude, north is positive.",
});
const longitude = decimal({
  min: -180,
  max: 180,
  unit: "degrees",
  doc: "Geographic longitude, east is positive.",
});
const capacity = decimal({
  min: 0,
  max: CAPACITY_MAX,
  doc: "Maximum load, in the same unit for all POPs and endpoints. 0 means not set.",
});

const capacities = z.record(resourceName, capacity).meta({
  description: "Maximum use of the additional `resources` of a load, such as `bandwidth`.",
  "x-type": "numbers by name",
});

const active = deferStrictObject(() => ({
  from: momentField("Start of service.").optional(),
  until: momentField("End of service.").optional(),
  weekly: weeklyField(
    "Weekly times of service, such as `Mon-Fri 18:00-23:00`, `weekends` or `Fri 22:00-04:00`.",
  ).optional(),
  except: datesField("Days on which `weekly` does not apply, such as holidays.").optional(),
  timeZone: timeZoneField(
    "Time zone of `weekly`, and of `from` and `until` if they have no offset: a name such as Europe/Berlin, or UTC.",
  ).optional(),
})).meta({
  description: "Times of service. At other times, the POP, pool or endpoint is drained.",
});

const record = z.string().min(1).max(65_535);
const recordsField = (doc: string) =>
  z
    // In a YAML flow mapping, text after a comma becomes a key with the value null. decodeRecords
    // reports that.
    .record(z.string(), z.array(record).min(1).max(ENDPOINT_RECORDS_MAX).nullable())
    .meta({ description: doc, "x-type": "records by type" });

export const popFields = deferStrictObject(() => ({
  latitude,
  longitude,
  country: pattern(/^(?:[A-Z]{2})?$/, "write two letters such as DE")
    .default("")
    .meta({ description: "ISO 3166-1 alpha-2 code in upper case.", "x-type": "country code" }),
  capacity: capacity.default(0),
  capacities: capacities.optional(),
  bias: integer({
    min: -99,
    max: 99,
    unit: "percent",
    doc: "Makes the POP serve a larger area, or a smaller one if negative: 50 halves its distance to clients, -50 doubles it.",
  }).optional(),
  costKm: decimal({
    min: 0,
    max: 20_000,
    unit: "kilometres",
    doc: "Kilometres added to the POP's distance from every client, so that other POPs are preferred unless they are that much farther away.",
  }).optional(),
  records: recordsField(
    "Records for endpoints of the POP that have none of the same type themselves.",
  ).optional(),
  active: active.optional(),
  drain: flag("Take the POP out of service. It gets no new clients.").default(false),
})).meta({ description: "A point of presence (POP): a place with endpoints." });

export const endpointFields = deferStrictObject(() => ({
  pop: reference("POP of the endpoint."),
  v4: addressField(4, "IPv4 address for answers.").optional(),
  v6: addressField(6, "IPv6 address for answers.").optional(),
  host: hostNameField(
    "Name whose addresses are probed and answered, instead of `v4` and `v6`.",
  ).optional(),
  target: nameField("CNAME target for answers.").optional(),
  records: recordsField(
    "Records for answers of other types, such as `TXT`, `MX`, `SRV` and `HTTPS`: one or a list for each type, written as in a zone file but with fully qualified names.",
  ).optional(),
  weight: integer({
    min: 0,
    max: WEIGHT_MAX,
    doc: "Share of the clients, relative to the weights of the other endpoints. 0 is a standby, which is used only if no other endpoint is left.",
  }).default(100),
  capacity: capacity.default(0),
  capacities: capacities.optional(),
  /** The family 0 accepts IPv4 and IPv6. */
  probeAddress: addressField(
    0,
    "Address for probes and load requests, instead of the one in answers.",
  ).optional(),
  probePort: integer({
    min: 0,
    max: 65_535,
    doc: "Port for probes; 0 for the port of the probe.",
  }).default(0),
  ...endpointProbeShape,
  loadPort: integer({
    min: 0,
    max: 65_535,
    doc: "Port for load requests; 0 for the port of the pool's `load`.",
  }).default(0),
  active: active.optional(),
  drain: flag("Take the endpoint out of service. It gets no new clients.").default(false),
})).meta({
  description:
    "A destination for clients: an IPv4 and an IPv6 address, the addresses of a host name, a CNAME target, or other records.",
});

export const poolFields = deferStrictObject(() => ({
  probes: z.array(reference("Id.")).max(16).default([]).meta({
    description: "Probes of each endpoint. Without probes, endpoints are considered up.",
    "x-type": "list of ids",
  }),
  probesUpMin: probesUpMinField,
  targetRatio: decimal({
    min: 0.05,
    max: 1,
    doc: "Fraction of its capacity up to which a POP is filled before clients get the next one; 0.7 if not given.",
  }).optional(),
  load: reference(
    "How endpoints report their load: an id of `loads`. If not given, they are not asked.",
  ).optional(),
  minUpRatio: decimal({
    min: 0,
    max: 1,
    doc: "Fraction of the pool's weight that must be up. If less is up, the next pools of a `match` rule come first.",
  }).optional(),
  failoverDelaySecs: integer({
    min: 0,
    max: FAILOVER_DELAY_SECS_MAX,
    unit: "seconds",
    doc: "How long all endpoints of the pool at a POP must be down before their clients get another POP; 0 if not given.",
  }).optional(),
  failbackDelaySecs: integer({
    min: 0,
    max: DAY_SECS,
    unit: "seconds",
    doc: "How long an endpoint that was down must be up before it gets clients again; 0 if not given.",
  }).optional(),
  manualResume: flag(
    "An endpoint that was down gets clients again only after `azimuth resume`.",
  ).optional(),
  active: active.optional(),
  drain: flag("Take the pool out of service. It gets no new clients.").default(false),
  discover: referenceList("Sources that list more endpoints: ids of `sources`.").optional(),
  endpoints: z
    .record(idField, endpointFields)
    .default({})
    .meta({ description: "Endpoints by id." }),
})).meta({ description: "Endpoints that offer the same service." });

const location = text({
  max: 200,
  doc: "Location of these clients, from which distances are measured: a location path or a POP.",
});

export const networkFields = deferStrictObject(() => ({
  prefixes: z
    .array(prefixField)
    .min(1)
    .meta({ description: "Networks of these clients.", "x-type": "list of prefixes" }),
  location: location.optional(),
  latitude: latitude.optional(),
  longitude: longitude.optional(),
})).meta({
  description:
    "Your own networks. They have priority over everything else in the map. Each entry is the region `net/<id>`.",
});

const asn = z.union([
  integer({ min: 1, max: 4_294_967_295, doc: "AS number." }),
  pattern(/^AS[1-9]\d{0,9}$/, "write an AS number, such as 64500 or AS64500"),
]);

export const asnFields = deferStrictObject(() => ({
  asns: z
    .array(asn)
    .min(1)
    .meta({ description: "AS numbers: 64500 or AS64500.", "x-type": "list of AS numbers" }),
  location: location.optional(),
  latitude: latitude.optional(),
  longitude: longitude.optional(),
})).meta({
  description:
    "Clients by the AS number of their network. Each entry is the region `asn/<id>`. Needs `asn`.",
});

export const mapFields = deferStrictObject(() => ({
  database: pathField(
    "`builtin`, or a database (MMDB) of countries or cities. The built-in one knows the states of large countries; its data is by DB-IP (db-ip.com), under CC BY 4.0. Distances follow the main cables.",
  ).optional(),
  geofeeds: z.array(pathField("File.")).max(64).optional().meta({
    description:
      "Geofeeds (RFC 8805): files in which network operators publish the locations of their prefixes. They override the database, and later files override earlier ones.",
  }),
  country: pathField(
    "Country database (MMDB), instead of `database`. Distances are great circles. `default` is the included one, with data of the NRO (nro.net) under CC BY 4.0.",
  ).optional(),
  city: pathField(
    "City database (MMDB), instead of `database`. Distances are great circles.",
  ).optional(),
  asn: pathField("ASN database (MMDB).").optional(),
  latency: pathField(
    "File with latencies that clients have measured, for scorers that compare latency. Each line has an address or network, a POP and milliseconds.",
  ).optional(),
  latencySmoothing: decimal({
    min: 0,
    max: 0.999,
    doc: "Weight that a region's previous latency keeps after one minute of new measurements (the λ of an EWMA); 0.85 if not given, 0 for none.",
  }).optional(),
  reachability: reachabilityFields.optional(),
  resolvers: pathField(
    "File with resolvers whose users are elsewhere. Each line has the address or network of a resolver and the location path of its users, or the addresses of a resolver and a user. With `learned`, the server makes the list from reports of browsers.",
  ).optional(),
  granularity: oneOf(
    ["continent", "country", "subdivision", "city"],
    "Smallest areas that the map distinguishes. The database may be less detailed. If not given: `subdivision` with `database`, and else `country`.",
  ).optional(),
  networks: z.record(idField, networkFields).default({}).meta({
    description: "Your own networks, by id.",
  }),
  asns: z.record(idField, asnFields).default({}).meta({
    description: "Groups of AS numbers, by id.",
  }),
  default: text({
    max: 200,
    doc: "Location path of all other clients, such as EU. With `database` it may be left out: they then get any POP.",
  }).optional(),
})).meta({ description: "Where clients are, and how they are grouped into regions." });

export const policyFields = deferStrictObject(() => takeFields(listPolicyOptions())).meta({
  description: "Which pools serve which clients, and how an endpoint is chosen.",
});

export const steerFields = deferStrictObject(() => ({
  policy: reference("Policy that answers for the name."),
  types: z.array(recordTypeField).min(1).max(STEERED_TYPES_MAX).default(["A", "AAAA"]).meta({
    description:
      "Types that the policy answers. Types other than A, AAAA and CNAME need `records`.",
    "x-type": "list of record types",
  }),
})).meta({ description: "A steered name. The id of a policy is the short form." });

export const zoneFields = deferStrictObject(() => ({
  file: pathField("Zone file (RFC 1035). Not needed if a zone folder has it.").optional(),
  steer: z
    .record(
      text({ max: 1024, doc: "Owner." }),
      z.union([reference("Policy."), steerFields, z.array(steerFields).min(1)]),
    )
    .default({})
    .meta({
      description:
        "Steered names, each with the id of its policy, a mapping, or a list of mappings for types with different policies. A name is relative, absolute (with a final dot, or ending in the zone's name), or @ for the apex.",
    }),
  aliases: aliasesField,
  primaries: primariesField(
    "Remotes from which the zone is transferred, instead of a file. This makes the server a secondary.",
  ),
  catalog: z.union([z.boolean(), catalogFields]).default(false).meta({
    description:
      "`true` if the zone is a catalog of zones to serve (RFC 9432). A mapping has settings for these zones.",
    "x-type": "true, false or a mapping",
  }),
  ...forwardShape,
  ...transferShape,
})).meta({ description: "A zone." });

/** The schema of one row, for each section of the configuration. */
export const sections = {
  pops: popFields,
  probes: probeFields,
  loads: loadFields,
  sources: sourceFields,
  pools: poolFields,
  maps: mapFields,
  policies: policyFields,
  keys: keyFields,
  remotes: remoteFields,
  signing: signingFields,
  zones: zoneFields,
  catalogs: producedCatalogFields,
} as const;

export type SectionName = keyof typeof sections;

export const sectionDocs: Readonly<Record<SectionName, string>> = {
  pops: "Points of presence (POPs), by id.",
  probes: "Health probes, by id.",
  loads: "How endpoints report their load, by id.",
  sources: "Lists of endpoints that are kept elsewhere, by id.",
  pools: "Pools of endpoints, by id.",
  maps: "Maps of client networks, by id.",
  policies: "Steering policies, by id.",
  keys: "TSIG keys (RFC 8945), by id.",
  remotes: "Other name servers, by id.",
  signing: "How zones are signed, by id. `dnssec: on` needs none.",
  zones: "Zones, by apex.",
  catalogs: "Catalog zones that this server produces for its secondaries (RFC 9432), by apex.",
};

export type PopFields = z.infer<typeof popFields>;
export type EndpointFields = z.infer<typeof endpointFields>;
export type PoolFields = z.infer<typeof poolFields>;
export type NetworkFields = z.infer<typeof networkFields>;
export type MapFields = z.infer<typeof mapFields>;
export type PolicyFields = z.infer<typeof policyFields>;
export type ZoneFields = z.infer<typeof zoneFields>;
