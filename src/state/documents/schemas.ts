// SPDX-License-Identifier: Apache-2.0
/**
 * The zod schemas of the documents that the API sends. Their types (documents.ts), OpenAPI and
 * gRPC are derived from them. At run time, only the API imports this file.
 *
 * The schemas are loose, since a later server may send more. Within `/api/v1` no key is removed or
 * changes its meaning.
 */

import * as z from "zod";
import { deferLooseObject } from "../../base/common/deferred-object.ts";
import {
  countsShape,
  destinationShape,
  queriesPerSecond,
} from "../../steering/planning/report-shapes.ts";
import { roles } from "./roles.ts";
import { endpointFacts } from "./schema-endpoints.ts";
import { endpointLoadShape, loadSharingShape, sharedPopShape } from "./schema-estimate.ts";
import { impactShape } from "./schema-impact.ts";

const text = z.string();
const count = z.int().nonnegative();
const time = z.string().describe("ISO 8601 in UTC.");
const texts = z.array(text);

export const conditionShape = deferLooseObject(() => ({
  ok: z.boolean(),
  reasons: texts.describe("Empty if and only if `ok` is true."),
  warnings: texts.optional().describe("Problems that need attention although `ok` is true."),
}));

export const forcedShape = deferLooseObject(() => ({
  subject: text.describe("`pop:fra`, `pool:edge` or `edge/fra1`."),
  state: z.enum(["draining", "down", "up"]),
  source: z.enum(["verb", "configuration", "agent", "discovery"]),
  author: text.describe(
    "The person or program that forced the state; empty if it comes from the configuration or an agent.",
  ),
  reason: text,
  /** Null if the state comes from the configuration. */
  since: time.nullable(),
  until: time.nullable().describe("Null if the state has no end."),
  emptyAt: time.nullable().describe("For a gradual drain: when its last clients have left."),
  configured: z.boolean().describe("False if the subject has left the configuration."),
  endpoints: count.describe("Number of endpoints that have this forced state."),
  shared: z.boolean().optional().describe("True if all servers of the cluster have it."),
}));

export const forcedResultShape = deferLooseObject(() => ({
  subject: text.describe("What was forced; `all` for the end of every forced state."),
  endpoints: texts
    .optional()
    .describe("If the subject is an address: the endpoints that the order applies to."),
  done: z.boolean().describe("False for a dry run."),
  forced: forcedShape
    .nullable()
    .describe("The state that the subject has now, or would have with a dry run."),
  byProbes: z.boolean().describe("True if no forced state applies to any endpoint of the subject."),
  saved: z
    .boolean()
    .describe("False if the state is in force but could not be saved, so that a restart loses it."),
  shared: z
    .boolean()
    .optional()
    .describe("Whether all servers of the cluster have it; not given without a cluster."),
  /** Side effects that the operator should know about. */
  warnings: texts,
  moves: z
    .array(
      z.looseObject({
        policy: text,
        regions: texts,
        from: texts,
        to: texts,
        fromPools: texts.default([]),
        toPools: texts.default([]),
      }),
    )
    .describe(
      "Regions whose clients move to other POPs, or to another pool at the same POPs. " +
        "A side without POPs means that these clients get no endpoint.",
    ),
  lastLiving: z
    .array(z.looseObject({ policy: text, why: text }))
    .describe(
      "Policies whose clients get only draining endpoints, only endpoints that are down, or none, " +
        "and had better ones before; even if only for IPv4 or IPv6 alone.",
    ),
  impact: impactShape.optional().describe("In a dry run: the effect on the present traffic."),
  present: z
    .array(forcedShape)
    .optional()
    .describe("In a dry run: up to five states that endpoints of the subject are under now."),
  waiting: count.optional().describe("In a dry run: endpoints that `resume` would let return."),
}));

const probedAddress = deferLooseObject(() => ({
  address: text,
  status: text,
  since: time.nullable(),
  rttMs: z.number().nullable(),
  reason: text,
  certificateExpiresAt: time.nullable(),
  probe: text
    .optional()
    .describe("Id of the probe. Equal probes are sent once, under one of their ids."),
  kind: text.optional(),
  host: text.optional().describe("The host name that the probe sends."),
  sni: text
    .optional()
    .describe("The name in the TLS handshake, if it is set separately from `host`."),
}));

export const endpointShape = deferLooseObject(() => ({
  endpoint: text,
  pool: text,
  pop: text,
  status: text,
  probed: text.describe("Status according to the probes, regardless of forced states."),
  forced: forcedShape.nullable().describe("The forced state that applies to the endpoint."),
  downFor: z
    .array(z.looseObject({ region: text, servers: texts, browsers: z.boolean().optional() }))
    .optional()
    .describe(
      "Regions for which it is down, though it serves others, and the servers that say so, or `browsers`. `default` are all regions that no server names.",
    ),
  delay: z
    .looseObject({
      phase: z
        .enum(["failing", "waiting"])
        .describe(
          "failing: down, but still has clients. waiting: healthy, but has no clients yet.",
        ),
      until: time.nullable().describe("Null if only `resume` ends it."),
    })
    .nullable()
    .optional()
    .describe("The delay of the pool that applies to the endpoint now."),
  load: endpointLoadShape
    .nullable()
    .optional()
    .describe("The load that the endpoint reports; null if it is not asked for it."),
  host: text
    .optional()
    .describe("The name whose addresses it has, or that its address comes from."),
  memberOf: text.optional().describe("The endpoint with `host` that this address belongs to."),
  source: text.optional().describe("The source that lists it."),
  listedSince: time.optional().describe("Since when that source lists it."),
  unresolved: text.optional().describe("Why its `host` or `target` has no address."),
  addresses: z.array(probedAddress),
  observed: z.array(probedAddress).optional().describe("Results of probes that only observe."),
  probesUpMin: count.optional().describe("Number of probes that must pass, if not all."),
  ...endpointFacts,
}));

export const popShape = deferLooseObject(() => ({
  pop: text,
  /** Degrees. */
  latitude: z.number(),
  longitude: z.number(),
  /** ISO 3166-1 alpha-2; "" if not configured. */
  country: text,
  endpoints: countsShape,
  fullRatio: z
    .number()
    .nullable()
    .describe(
      "Load ÷ capacity of the endpoints that report both and are not down; null without any.",
    ),
  answersPerSecond: z
    .number()
    .nullable()
    .describe("Steered answers in the last seconds whose first endpoint is at the POP."),
}));

export const policyShape = deferLooseObject(() => ({
  policy: text,
  map: text,
  regions: count,
  queriesPerSecond,
}));

export const historyShape = deferLooseObject(() => ({
  /** The end of the interval. */
  at: time,
  queriesPerSecond: z.number(),
  p50Micros: z
    .number()
    .nullable()
    .describe("Median time from a query's arrival to its answer; null without queries."),
  p99Micros: z.number().nullable().describe("The same for 99 % of the answers."),
}));

export const callerShape = deferLooseObject(() => ({
  name: text.describe("Token, certificate or signed-in user; empty without one."),
  role: z.enum(roles),
  server: text.describe("Name of this server."),
  isLimited: z.boolean().describe("The token has `rights`, so it may use only some zones."),
  operations: z
    .array(text)
    .describe("The `operationId` of each route that its role allows, and this server carries out."),
  follows: z
    .array(text)
    .describe("On a follower: the servers that accept the changes which it refuses. Else empty."),
  inCluster: z.boolean().optional().describe("This server is a voter or follower of a cluster."),
  requireForce: z
    .boolean()
    .optional()
    .describe("Harmful changes need `force`. Left out if they do not."),
  session: text.optional().describe("Id of the session, for a signed-in user."),
  signInUrl: text.optional().describe("Where a browser signs in, if the server has `oidc`."),
}));

export const threadShape = deferLooseObject(() => ({
  name: text,
  state: text,
  restarts: count,
  /**
   * The last epoch of the table that the thread is known to have read; null if it has read none
   * yet.
   */
  observedEpoch: count.nullable(),
  queries: count,
  dropped: count.optional().describe("Queries that had waited too long to be answered."),
}));

export const anycastOrderShape = deferLooseObject(() => ({
  ready: conditionShape,
  /** The state that an operator has forced on this server; null if there is none. */
  forced: z.enum(["draining", "down", "up"]).nullable(),
  ask: text.nullable().describe("A zone that the server answers for; null if there is none yet."),
  mayRefuse: z.boolean().optional().describe("That zone is private, so REFUSED is a right answer."),
}));

export const upstreamShape = deferLooseObject(() => ({
  upstream: text.describe("Address and port."),
  state: z
    .enum(["closed", "open", "half-open"])
    .describe(
      "closed: the resolver is in use. open: it has failed and is skipped. half-open: it is being retried.",
    ),
  /** Queries since the transfer thread started. */
  answered: count,
  failed: count,
  error: text.nullable().describe("Reason of the last failure."),
}));

const causeShape = z.looseObject({
  name: text.describe("A zone or a network; `other` for the rest."),
  queriesPerSecond: count.describe("Estimated from samples."),
});

export const overloadShape = deferLooseObject(() => ({
  refusal: text.nullable().describe("Why regular resolvers have no priority; null if they have."),
  regularNetworks: count,
  last: z
    .looseObject({
      since: time,
      until: time.nullable().describe("Null while it lasts."),
      dropped: count,
      zones: z.array(causeShape),
      networks: z.array(causeShape),
    })
    .nullable()
    .describe("The present overload or the one before; null if there was none."),
}));

export const statusShape = deferLooseObject(() => ({
  name: text,
  version: text,
  pid: count,
  startedAt: time,
  revision: count,
  epoch: count,
  digest: text.describe("Hex digest of the directory in force; empty before the first one."),
  source: text.describe("`live`, or the time of the saved table that is served for now."),
  kernel: z.enum(["ts", "native"]),
  pump: z.enum(["dgram", "native"]),
  listen: texts,
  zones: count,
  endpoints: countsShape
    .default({ total: 0, up: 0, degraded: 0, down: 0, unknown: 0, draining: 0, forced: 0 })
    .describe("Number of endpoints by status, and of those with a forced state."),
  tableOctetsUsed: count,
  tableOctetsMax: count,
  threads: z.array(threadShape),
  socketDrops: count.describe(
    "Datagrams that the system dropped, because the buffers of the UDP sockets were full.",
  ),
  overload: overloadShape.optional().describe("Priority of regular resolvers, and overloads."),
  faults: texts.describe("Errors and warnings of the last reload; empty if there were none."),
  forced: z.array(forcedShape),
  shares: z
    .array(z.looseObject({ policy: text, pop: text, wanted: z.number(), given: z.number() }))
    .optional()
    .describe(
      "POPs whose share of a policy's answers differs from the planned one. Shares are from 0 to 1.",
    ),
  loadSharing: loadSharingShape.optional().describe("Not given while no load is reported."),
  anycast: z
    .looseObject({
      state: z.enum(["announced", "withdrawn", "unknown"]),
      reason: text,
      since: time,
    })
    .nullable()
    .optional()
    .describe("Whether the anycast prefixes of the server are announced; null if it has none."),
  upstreams: z.array(upstreamShape).optional().describe("Resolvers of forwarded zones."),
  api: z
    .looseObject({
      url: text,
      certificate: z.looseObject({
        fingerprint: text.describe("SHA-256 of the certificate."),
        selfSigned: z.boolean(),
        expiresAt: time,
      }),
    })
    .nullable()
    .optional()
    .describe("Address and certificate of this API; null if it is off."),
  live: conditionShape,
  ready: conditionShape,
}));

export const auditShape = deferLooseObject(() => ({
  at: time,
  who: text.describe(
    "User name that the client gave, and the token or certificate; empty if there was none.",
  ),
  from: text.describe(
    "Address of the client, `control socket`, `command line` for a command that does not use the API, or `cluster` for a load that a follower forwarded.",
  ),
  follower: text
    .optional()
    .describe("The follower or relay that forwarded the request, as its certificate names it."),
  limited: z.boolean().optional().describe("The caller has `rights`, or a role below `operate`."),
  operation: text.describe("Name of the operation; usually an `operationId` of this API."),
  parameters: z.record(z.string(), text),
  status: count.describe("Status of the reply: 2xx if the change was made."),
  detail: text.describe("Why the change was refused; empty if it was made."),
  shortened: z
    .boolean()
    .optional()
    .describe("The entry was too long. Texts that were cut end with an ellipsis."),
  id: text
    .optional()
    .describe("Position of the entry in this server's log, for `before` and `after`."),
}));

export const transitionShape = deferLooseObject(() => ({
  /** The position in the history of this server, from 1. */
  sequence: count,
  at: time,
  /** UNIX time in milliseconds: the same moment as `at`. */
  atMs: z.number(),
  kind: text,
  subject: text,
  from: text,
  to: text,
  reason: text,
}));

const candidateShape = deferLooseObject(() => ({
  endpoint: text,
  pop: text,
  rank: count,
  weight: count,
  kept: z.boolean(),
  picked: z.boolean(),
  why: text,
  notes: texts.describe("Health, as the control plane sees it."),
}));

export const steeringShape = deferLooseObject(() => ({
  policy: text,
  map: text,
  layer: text.describe("Layer of the map that matched."),
  list: text
    .optional()
    .describe("List of resolvers that placed the client, if the layer is `resolvers`."),
  region: text,
  networkBits: count,
  scope: count.describe("Scope prefix length of the answer (RFC 7871 §7.2.1)."),
  scopeCause: text
    .optional()
    .describe(
      "What has narrowed the scope: `map`, `endpoints`, `shares`, `stage` or `trial`. Not given for scope 0.",
    ),
  planRow: count,
  planState: text,
  picker: text,
  bundled: z
    .boolean()
    .optional()
    .describe("All endpoints of the answer are of one bundle, because only such sets are signed."),
  ttlSecs: count,
  allDownRule: z.boolean(),
  candidates: z.array(candidateShape),
  shared: z
    .looseObject({ by: text, pops: z.array(sharedPopShape) })
    .optional()
    .describe("Parts of the region's clients by POP, if load, a scorer or a strategy decides."),
  sites: z
    .array(
      z.looseObject({
        pool: text,
        pop: text.nullable(),
        rank: count,
        distanceKm: count.nullable(),
        byCable: z
          .boolean()
          .optional()
          .describe("The distance follows cables, and is much longer than the great circle."),
        latencyMs: z.number().optional().describe("If the policy compares latencies."),
        latencyBy: text.optional().describe("Who measured it; or `distance`."),
        standby: z.boolean(),
        otherRow: z.boolean(),
        endpoints: count,
        living: count,
        status: z.enum(["up", "unknown", "draining"]).nullable(),
        serves: z.boolean(),
        policy: text
          .optional()
          .describe("Policy that names the pool, if it is not the policy of the name."),
        leftOut: z.boolean().optional().describe("The policy leaves it out by `skip`."),
        downHere: z
          .boolean()
          .optional()
          .describe("It is down for the region of the client, though it serves others."),
        unreached: z.boolean().optional().describe("Browsers of that region cannot reach it."),
        belowMinUpRatio: z
          .boolean()
          .optional()
          .describe("Its pool is passed over, because less than its `minUpRatio` is up."),
      }),
    )
    .default([])
    .describe("POPs of the policy's pools in the order in which they are tried."),
  /** The first hundred endpoints that are not candidates, with the reasons. */
  dropped: z.array(
    z.looseObject({
      endpoint: text,
      why: text,
      pop: text.optional(),
      health: text.optional().describe("The part of `why` that is about its health."),
      status: text.optional().describe("Its health: `up`, `down`, `draining` or `unknown`."),
      reason: text.optional().describe("Why it has this status."),
      decidedBy: z
        .enum(["probes", "order"])
        .optional()
        .describe("`order`: a drain or a forced state. Not given if neither decides."),
    }),
  ),
  machines: count
    .optional()
    .describe("With the picker `name`: endpoints of a POP that the name uses."),
  branch: text
    .optional()
    .describe("Branch that answered, such as `www/own`, if the policy has shares."),
  shares: z
    .array(
      z.looseObject({
        branch: text,
        share: z.number().describe("Its part of the step's clients in the configuration, 0 to 1."),
        partV4: z.number().describe("Its part of the step's clients now, for A."),
        partV6: z.number().describe("The same for AAAA."),
        partOther: z.number().describe("The same for all other types."),
        state: z.enum(["up", "partial", "ramping", "thin", "out", "empty"]),
        why: text,
        picked: z.boolean(),
      }),
    )
    .optional()
    .describe("Branches of the steps with shares that the client has passed."),
  destination: destinationShape
    .pick({ pops: true, why: true, detail: true, causes: true, byShares: true })
    .optional()
    .describe("Where all clients of the region go, within the branch, and why."),
}));

export const explainShape = deferLooseObject(() => ({
  question: z.looseObject({ name: text, type: text }),
  client: text,
  subnet: text,
  zone: text.nullable(),
  serial: count,
  epoch: count,
  synthesized: z.boolean(),
  reflected: z.boolean().optional().describe("A REFLECT record shows the addresses of the query."),
  prohibited: z
    .boolean()
    .optional()
    .describe("The zone is private, and `allowQuery` refuses the client."),
  answers: texts.optional().describe("The data of each record in the answer section."),
  steering: steeringShape.nullable(),
  /**
   * For an answer whose address hints are filled in by steering: the explanation of each choice,
   * for ipv4hint and ipv6hint.
   */
  hints: z.array(z.looseObject({ key: text, steering: steeringShape })),
  /** dig-like text of the reply. */
  replyText: text,
  replyBase64: text,
  warnings: texts.optional().describe("Without a server: what is not known here."),
}));

export const steeredNameShape = z.looseObject({ name: text, types: texts, policy: text });

export const selectShape = deferLooseObject(() => ({
  name: text,
  client: text,
  ttlSecs: count,
  epoch: count,
  /** In the order of the answer. */
  endpoints: z.array(
    z.looseObject({
      endpoint: text,
      pop: text,
      v4: text.nullable(),
      v6: text.nullable(),
      target: text.nullable(),
      host: text.optional().describe("The name that the address comes from."),
      records: z.array(text).optional(),
    }),
  ),
}));

export const recordSetShape = deferLooseObject(() => ({
  name: text,
  type: text,
  ttl: count,
  data: texts.describe("Data of each record, as in a zone file."),
}));

export const zoneVersionShape = deferLooseObject(() => ({
  zone: text,
  serial: count,
  servedSerial: count.optional().describe("For a zone with `dnssec`: the serial in its SOA."),
  unchanged: z.boolean().optional().describe("The zone was as requested already."),
  absent: texts
    .optional()
    .describe("Servers that are unreachable or late. They get the change later."),
  late: texts.optional().describe("Those of `absent` that are connected, and only slow."),
  removed: z.array(recordSetShape).optional().describe("In a dry run: RRsets before the change."),
  added: z.array(recordSetShape).optional().describe("In a dry run: RRsets after the change."),
  tags: texts.optional().describe("If a change has `ifTag`: the new tag of each of `changes`."),
  warnings: texts.optional().describe("Findings of the check and of the review."),
}));

export const challengeShape = deferLooseObject(() => ({
  name: text.describe("Name of the record. If a CNAME leads elsewhere, the name at its end."),
  zone: text,
  value: text,
  /** When the record is removed automatically. */
  until: time,
  missing: z.boolean().optional().describe("There was no such record to remove."),
  absent: texts
    .optional()
    .describe("Servers and followers that are unreachable or late. They get it later."),
  late: texts.optional().describe("Those of `absent` that are connected, and only slow."),
  warnings: texts.optional().describe("Why it will end early, with a rollout that is under way."),
}));

export const upgradeShape = deferLooseObject(() => ({
  state: z
    .enum(["none", "running", "done", "failed"])
    .describe("`failed`: the old program keeps running."),
  id: text.describe("Id of this upgrade; the new program reports the same id."),
  from: text.describe("Version of the old program."),
  to: text.describe("Version of the new program; empty until it is known."),
  reason: text.describe("Why it failed."),
}));
