// SPDX-License-Identifier: Apache-2.0
/**
 * The documents that the control plane shows: what the API sends as JSON and the command line prints.
 *
 * They are in this folder, below both, because the server writes them and the command line reads
 * them in another process, and neither may import the other. They are plain data of strings,
 * numbers, booleans, null, lists and records, so that JSON carries them unchanged.
 *
 * Times are ISO 8601 in UTC, addresses and networks as RFC 5952 prints them.
 */
import type { ExplainedCandidate, ExplainedSteering } from "../answer/explain.ts";
import type { EndpointCounts } from "./endpoint-status.ts";
import type { ForcedOrder } from "./forced-order.ts";
import type { Preview } from "./preview.ts";
import type { Role } from "./roles.ts";
import type { ThreadStatus } from "./thread-status.ts";
import type { UpstreamStatus } from "./upstreams.ts";

export type { EndpointCounts, EndpointStatus } from "./endpoint-status.ts";
export type { ThreadStatus } from "./thread-status.ts";

/** Header of a request over TCP: the control socket of the server that is meant, percent-encoded. */
export const SOCKET_HEADER = "azimuth-socket";
/** Header of a request: the person who runs the command, percent-encoded. */
export const USER_HEADER = "azimuth-user";

/** An answer to "are you well": `reasons` is empty exactly if ok. */
export interface Condition {
  readonly ok: boolean;
  readonly reasons: readonly string[];
  /** What somebody should look after, though it is ok. */
  readonly warnings?: readonly string[];
}

/** An upgrade: one program hands over to the next without a pause. */
export interface UpgradeStatus {
  readonly state: "none" | "running" | "done" | "failed";
  /** The same in both programs; "" if there was none. */
  readonly id: string;
  /** Version of the program that hands over; "" if there was none. */
  readonly from: string;
  /** Version of the program that takes over; "" while it is not known. */
  readonly to: string;
  /** Why it failed; "" if it did not. */
  readonly reason: string;
}

/** What is to take over. */
export interface UpgradeRequest {
  /** Absolute path of its script; null for the one that this process was started with. */
  readonly program: string | null;
  /** Absolute path of the Node.js that runs it, if it has none of its own; null for that of this process. */
  readonly node: string | null;
  /** The longest that the old program waits until the new one answers. */
  readonly waitMs: number;
}

/** Seconds that the new program has to become ready, if nobody says otherwise. */
export const UPGRADE_WAIT_SECS = 60;

export const noUpgrade: UpgradeStatus = { state: "none", id: "", from: "", to: "", reason: "" };

/** What came of a reload. */
export interface ReloadResult extends Condition {
  /** The configuration is in force, whatever `reasons` says of some of its zones. */
  readonly inForce?: boolean;
}

/** What an operator may ask of one zone. */
export const zoneActions = ["reload", "refresh", "retransfer", "notify", "flush"] as const;
export type ZoneAction = (typeof zoneActions)[number];

export interface ZoneStatus {
  readonly zone: string;
  /** Of the version that serves; 0 if none does. A newer one may be compiled and wait. */
  readonly serial: number;
  readonly owners: number;
  readonly file: string;
  /** file: an operator's. secondary: received. dynamic: changed by UPDATE as well. */
  readonly source: "file" | "secondary" | "dynamic" | "forward";
  /** How a secondary fares; null for others. */
  readonly secondary: {
    readonly primary: string;
    readonly busy: "nothing" | "soa" | "steps" | "whole";
    readonly confirmedAt: string | null;
    readonly nextAt: string | null;
    readonly expiresAt: string | null;
    readonly error: string | null;
  } | null;
  /** The catalog that it came from, and its groups: `group` is the one whose settings it has. */
  readonly member: {
    readonly catalog: string;
    readonly groups: readonly string[];
    readonly group: string | null;
  } | null;
  /** How a catalog fares; null for other zones. */
  readonly catalog: {
    /** Zones that it has, and those of them that are fetched from nobody. */
    readonly members: number;
    readonly withoutPrimaries: number;
    /** Why the version in force is none: the members of the last good one are served on. */
    readonly broken: string | null;
    /** Zones that it lists, and others have. */
    readonly clashes: readonly { readonly zone: string; readonly owner: string }[];
  } | null;
  /** loaded: as the file says. stale: an older version serves, the file is faulty. failed: none serves. */
  readonly state: "loaded" | "stale" | "failed" | "loading" | "expired";
  /** Faults of the last load, as `file:line:column severity CODE detail`. */
  readonly faults: readonly string[];
  readonly loadedAt: string | null;
  /** Since the start of the server, or since the zone was added; null if it has no counter of its own. */
  readonly answers?: number | null;
  /** What policies answer, of which no master file has records. */
  readonly steered: readonly {
    readonly owner: string;
    readonly types: readonly string[];
    readonly policy: string;
  }[];
}

/** One forced state: what an operator wants, whatever probes say. */
export interface ForcedStatus {
  /** `pop:fra`, `pool:edge` or `edge/fra1`. */
  readonly subject: string;
  readonly state: "draining" | "down" | "up";
  readonly source: "verb" | "configuration" | "agent";
  /** The user that ran the verb; "" otherwise. */
  readonly author: string;
  readonly reason: string;
  /** Null in the configuration. */
  readonly since: string | null;
  /** Null: without end. */
  readonly until: string | null;
  /** Of a gradual drain: when the last clients have left, or have; null for others. */
  readonly emptyAt?: string | null;
  /** False if the subject has left the configuration: the state waits for it until its end. */
  readonly configured: boolean;
  /** How many endpoints go by it. */
  readonly endpoints: number;
  /** All servers of the cluster have it. */
  readonly shared?: boolean | undefined;
}

/** What came of an order to force something, or would come of it. */
export interface ForcedResult extends Preview {
  /** `all` if every forced state was to end. */
  readonly subject: string;
  /** False: a dry run. */
  readonly done: boolean;
  /** The state that the subject has now; null if it has none of its own. */
  readonly forced: ForcedStatus | null;
  /** The probes decide for all endpoints that it was about: no forced state is left for any. */
  readonly byProbes: boolean;
  /** False: it is in force, and a restart would forget it. */
  readonly saved: boolean;
  /** Whether all servers of the cluster have it; not given without a cluster. */
  readonly shared?: boolean | undefined;
  /** What else the operator should know. */
  readonly warnings: readonly string[];
}

/** An order to force something, or to end that. */
export interface ForcedRequest extends ForcedOrder {
  /** Also if clients get worse endpoints then, or none (Preview). */
  readonly force: boolean;
  /** Tell what would come of it, and change nothing. */
  readonly dryRun: boolean;
}

/** What came of it, or why nothing was done. `unknown`: nothing has the name. */
export type ForcedReply =
  | { readonly result: ForcedResult }
  | { readonly refusal: string; readonly reasons: readonly string[]; readonly unknown: boolean };

/** By which certificate the API is known. */
export interface ApiCertificate {
  /** SHA-256, as browsers and openssl show it. */
  readonly fingerprint: string;
  /** Made by the server itself, which was given none. */
  readonly selfSigned: boolean;
  readonly expiresAt: string;
}

/** What `azimuth announce` does, as it tells the server. */
export interface AnycastReport {
  readonly announced: boolean;
  /** Why, if that is not plain; "" if it is. */
  readonly reason: string;
  /** Why the BGP daemon does not do as it is told; "" if it does. */
  readonly trouble: string;
}

/** What the server answers to that. */
export interface AnycastOrder {
  readonly ready: Condition;
  /** What an operator wants of this server; null if nothing is forced. */
  readonly forced: ForcedStatus["state"] | null;
  /** A zone that it serves; null while there is none. */
  readonly ask: string | null;
}

/** Whether the anycast prefixes of the server are announced. */
export interface AnycastStatus {
  /** unknown: `azimuth announce` does not report. */
  readonly state: "announced" | "withdrawn" | "unknown";
  readonly reason: string;
  readonly since: string;
}

export interface Status {
  readonly name: string;
  readonly version: string;
  readonly pid: number;
  readonly startedAt: string;
  readonly revision: number;
  readonly epoch: number;
  /** Hex digest of the directory in force, saved tables included; "" while there is none. */
  readonly digest: string;
  /** live, or the time of the saved table that serves until the configuration is compiled. */
  readonly source: string;
  readonly kernel: "ts" | "native";
  readonly pump: "dgram" | "native";
  readonly listen: readonly string[];
  readonly zones: number;
  /** Zones of which an older version serves, because the present one was refused. */
  readonly staleZones?: readonly string[];
  readonly endpoints: EndpointCounts;
  readonly tableOctetsUsed: number;
  readonly tableOctetsMax: number;
  readonly threads: readonly ThreadStatus[];
  /** Datagrams that the system dropped, because the buffers of the UDP sockets were full. */
  readonly socketDrops?: number;
  /** Answers inside the system's kernel; null if none are wanted, or nothing is known yet. */
  readonly xdp?: XdpDocument | null;
  /** Null if the server has no anycast prefixes. */
  readonly anycast?: AnycastStatus | null;
  readonly upstreams?: readonly UpstreamStatus[];
  /** Faults of the last reload; empty if it was good. */
  readonly faults: readonly string[];
  readonly forced: readonly ForcedStatus[];
  /** POPs that get another part of a policy's answers than is wanted, by more than chance. */
  readonly shares?: readonly ShareDifference[];
  /** Where the API listens beside the control socket; null if nowhere. */
  readonly api?: { readonly url: string; readonly certificate: ApiCertificate } | null;
}

/** Parts of 1. */
export interface ShareDifference {
  readonly policy: string;
  readonly pop: string;
  readonly wanted: number;
  readonly given: number;
}

export interface XdpInterfaceDocument {
  readonly name: string;
  readonly refusal: string | null;
  readonly answers: number;
  readonly passed: Readonly<Record<string, number>>;
}

export interface XdpDocument {
  readonly mode: "native" | "generic";
  /** Why nothing is answered there; null if something is. */
  readonly refusal: string | null;
  readonly interfaces: readonly XdpInterfaceDocument[];
  /** Of all interfaces. */
  readonly answers: number;
  /** Queries that were left to the sockets, by reason. */
  readonly passed: Readonly<Record<string, number>>;
}

/** What `/api/v1/status` sends: the state, and how well it is. */
export interface StatusDocument extends Status {
  readonly live: Condition;
  readonly ready: Condition;
}

/** One change of state, as the ring of transitions keeps it. */
export interface TransitionDocument {
  /** Place in the history of this server, from 1. */
  readonly sequence: number;
  readonly at: string;
  /** UNIX time in milliseconds: the same moment as `at`. */
  readonly atMs: number;
  /** What turned: endpoint, pop, zone, worker … */
  readonly kind: string;
  readonly subject: string;
  readonly from: string;
  readonly to: string;
  readonly reason: string;
}

/** A POP with its place, health and traffic. */
export interface PopStatus {
  readonly pop: string;
  /** Degrees. */
  readonly latitude: number;
  readonly longitude: number;
  /** ISO 3166-1 alpha-2; "" if not said. */
  readonly country: string;
  readonly endpoints: EndpointCounts;
  /** Load ÷ capacity of its endpoints that report both; null if none does. */
  readonly fullRatio: number | null;
  /** Answers that began with one of its endpoints, of late; null in the first seconds. */
  readonly answersPerSecond: number | null;
}

/** Who measures latencies of clients. */
export const clientSources = ["browsers", "agents"] as const;
/** Who measures latencies; the first one that has a figure decides. */
export const latencySources = [...clientSources, "probes"] as const;
export type LatencySource = (typeof latencySources)[number];

/** Between the clients of a region and a POP, as one source has measured it. */
export interface LatencyDocument {
  readonly map: string;
  readonly region: string;
  readonly pop: string;
  readonly source: LatencySource;
  /** Null while too few networks have measured it. */
  readonly ms: number | null;
  /** Client networks that were measured within a day, counted up to 64; 0 for probes. */
  readonly networks: number;
}

export interface PolicyStatus {
  readonly policy: string;
  readonly map: string;
  readonly regions: number;
}

/** Regions of a policy whose clients go to the same POPs for the same reason. */
export interface Destination {
  /** With the part of the clients; empty if they get no endpoint. */
  readonly pops: readonly {
    readonly pop: string;
    readonly part: number;
    /** The only address family that goes there; null: both do. */
    readonly family: "IPv4" | "IPv6" | null;
  }[];
  readonly why: "nearest" | "weight" | "load" | "wish" | "failover" | "recovering" | "all-down";
  /** What is the matter with POPs that would come first, or how clients are shared; "" if nothing. */
  readonly detail: string;
  /** How many regions; `regions` has those with the most addresses, of large maps not all. */
  readonly count: number;
  readonly regions: readonly {
    readonly region: string;
    readonly latitude: number | null;
    readonly longitude: number | null;
  }[];
}

/** How long a history reaches back. */
export const historySpans = ["hour", "day", "week"] as const;
export type HistorySpan = (typeof historySpans)[number];

/** All that is kept. */
export type HistoryPoints = Readonly<Record<HistorySpan, readonly HistoryPoint[]>>;

export interface HistoryPoint {
  /** Its end. */
  readonly at: string;
  readonly queriesPerSecond: number;
  /** Half and 99 % of the answers left within so many microseconds; null if there were none. */
  readonly p50Micros: number | null;
  readonly p99Micros: number | null;
}

/** Who asks, and what the API lets it do. */
export interface CallerDocument {
  /** `token deploy`; "" without token and certificate. */
  readonly name: string;
  readonly role: Role;
}

/** What came of a change of records. */
export interface ChangeResult {
  /** conflict: the zone has another serial. unavailable: it may be tried again later. */
  readonly outcome: "done" | "conflict" | "refused" | "unavailable";
  /** Why it was not done; "" if it was. */
  readonly reason: string;
  /** Of the version that has the change; 0 if it was not done. */
  readonly serial: number;
}

/** The records of a name and type. */
export interface RecordSet {
  readonly name: string;
  readonly type: string;
  readonly ttl: number;
  /** As in a zone file; names are absolute. */
  readonly data: readonly string[];
}

export interface RecordsQuery {
  /** Null for all. */
  readonly name: string | null;
  /** `next` of the part before; "" for the first one. */
  readonly cursor: string;
  readonly limit: number;
}

export interface RecordPart {
  readonly serial: number;
  readonly sets: readonly RecordSet[];
  /** Null for the last part. */
  readonly next: string | null;
}

export interface ZoneVersion {
  readonly zone: string;
  readonly serial: number;
}

/** A TXT record by which a certificate authority sees who controls a name (RFC 8555 §8.4). */
export interface ChallengeStatus {
  /** Owner of the record: `_acme-challenge.www.example.org.`, or where its CNAME leads to. */
  readonly name: string;
  readonly zone: string;
  readonly value: string;
  /** When it is removed, unless somebody does so before. */
  readonly until: string;
  /** There was nothing to remove. */
  readonly missing?: boolean | undefined;
}

export interface ChallengeRequest {
  /** Owner of the record as the client names it. */
  readonly fqdn: string;
  readonly value: string;
  readonly forMs: number;
  /** Who asks, for the log. */
  readonly by: string;
}

/** `unknown`: no zone of this server has the name. */
export type ChallengeReply =
  | { readonly challenge: ChallengeStatus }
  | {
      readonly refusal: string;
      readonly outcome: Exclude<ChangeResult["outcome"], "done"> | "unknown";
    };

/** One line of the audit log: a change over the API, or one that was refused. */
export interface AuditDocument {
  readonly at: string;
  /** `alice`, `token deploy`, `alice (token deploy)`; "" if the client did not say. */
  readonly who: string;
  /** An address, or `control socket`. */
  readonly from: string;
  /** As OpenAPI names it, such as `drain`. */
  readonly operation: string;
  readonly parameters: Readonly<Record<string, string>>;
  /** Of the reply: 2xx if it was done. */
  readonly status: number;
  /** Why it was not; "" if it was. */
  readonly detail: string;
}

export interface ExplainQuery {
  readonly name: string;
  readonly type: string;
  /** Address of the resolver, or of the client if `subnet` is empty. */
  readonly client: string;
  /** Client subnet option to send, `192.0.2.0/24`; "" for none. */
  readonly subnet: string;
  readonly transport: "udp" | "tcp";
}

/** What the kernel did, and what the control plane thought before. */
export interface SteeringExplanation extends Omit<ExplainedSteering, "candidates"> {
  /** The file that placed the client, if its layer is `resolvers`. Not known of the past. */
  readonly list?: string;
  readonly candidates: readonly (ExplainedCandidate & {
    /** Health, as the control plane saw it. The distance stands in `sites`. */
    readonly notes: readonly string[];
  })[];
  /** How the clients of the region are shared, if that is not by the order of `sites`; and by what. */
  readonly shared?: {
    readonly by: string;
    readonly pops: readonly { readonly pop: string; readonly part: number }[];
  };
  /** The groups of the policy's pools in the order in which they are tried for this region. */
  readonly sites: readonly {
    readonly pool: string;
    /** The policy that names the pool, if the one of the name leads there by naming that policy. */
    readonly policy?: string;
    /** Null for a pool that is shared by weight. */
    readonly pop: string | null;
    /** Equal ones share the clients. */
    readonly rank: number;
    readonly distanceKm: number | null;
    /** If the policy compares latencies; `latencyBy` is who has measured it, or what it is estimated from. */
    readonly latencyMs?: number;
    readonly latencyBy?: string;
    readonly standby: boolean;
    /** Only other rows of `match` name its pool: a last resort. */
    readonly otherRow: boolean;
    readonly endpoints: number;
    readonly living: number;
    /** How they live; null if none does. */
    readonly status: "up" | "unknown" | "draining" | null;
    /** It serves this client. */
    readonly serves: boolean;
    /** It must not, because the policy leaves out the best POPs (`skip`). */
    readonly leftOut?: boolean;
    /** It is down for this region, though it serves others. */
    readonly downHere?: boolean;
  }[];
  /** Endpoints that are no candidates, the first hundred, and why. */
  readonly dropped: readonly { readonly endpoint: string; readonly why: string }[];
}

/** Where a client goes now. */
export interface SelectDocument {
  readonly name: string;
  readonly client: string;
  readonly ttlSecs: number;
  readonly epoch: number;
  /** In the order of the answer. */
  readonly endpoints: readonly {
    readonly endpoint: string;
    readonly pop: string;
    readonly v4: string | null;
    readonly v6: string | null;
    readonly target: string | null;
    /** Data of its records of the type that was asked for; not given for addresses and CNAME. */
    readonly records?: readonly string[];
  }[];
}

/** The explanation of one answer, for people and programs. */
export interface ExplainDocument {
  readonly question: { readonly name: string; readonly type: string };
  readonly client: string;
  readonly subnet: string;
  readonly zone: string | null;
  readonly serial: number;
  readonly epoch: number;
  readonly synthesized: boolean;
  readonly steering: null | SteeringExplanation;
  /** Of an answer with hints that are filled in: the explanation of each pick, by ipv4hint and ipv6hint. */
  readonly hints: readonly { readonly key: string; readonly steering: SteeringExplanation }[];
  /** dig-like text of the reply. */
  readonly replyText: string;
  readonly replyBase64: string;
}
