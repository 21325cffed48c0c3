// SPDX-License-Identifier: Apache-2.0
/**
 * The types of the JSON documents that the API sends and the command line prints, and of some
 * requests.
 *
 * They are in this folder, below both, because the server writes them and the command line reads
 * them in another process, and neither may import the other. The documents consist of strings,
 * numbers, booleans, null, lists and records, so that JSON carries them unchanged.
 *
 * The types of documents are derived from schemas.ts, which is imported as types only.
 *
 * Times are ISO 8601 in UTC, addresses and networks as RFC 5952 prints them.
 */

import type * as z from "zod";
import type { AliasEffects } from "../../base/common/alias-id.ts";
import type { Repointed } from "../../base/common/chain-end.ts";
import type { Plain } from "../../base/common/plain.ts";
import type { ZoneDiff } from "../../dns/zone/diff.ts";
import type { RRset } from "../../dns/zone/records.ts";
import type { impactShape } from "./schema-impact.ts";
import type { busiestShape, trafficShape } from "./schema-traffic.ts";
import type { zoneShape } from "./schema-zone.ts";
import type * as schemas from "./schemas.ts";

/** Header of a request over TCP: the control socket of the server that is meant, percent-encoded. */
export const SOCKET_HEADER = "azimuth-socket";
/** Header of a request: the person who runs the command, percent-encoded. */
export const USER_HEADER = "azimuth-user";

/** The result of a health check. `reasons` is empty if and only if it is ok. */
export type Condition = Plain<z.infer<typeof schemas.conditionShape>>;

/**
 * The status of an upgrade, in which the running program hands over to a new one without a pause.
 */
export type UpgradeStatus = Plain<z.infer<typeof schemas.upgradeShape>>;

export interface UpgradeRequest {
  /** Absolute path of its script; null for the one that this process was started with. */
  readonly program: string | null;
  /** Absolute path of the Node.js that runs it, if it has none of its own; null for that of this process. */
  readonly node: string | null;
  /** The longest that the old program waits until the new one answers. */
  readonly waitMs: number;
}

/** Seconds that the new program has to become ready, by default. */
export const UPGRADE_WAIT_SECS = 60;

export const noUpgrade: UpgradeStatus = { state: "none", id: "", from: "", to: "", reason: "" };

export interface ReloadResult extends Condition {
  /** The configuration is in force, even if `reasons` names some of its zones. */
  readonly inForce?: boolean;
  /** The caller's wait ended before the reload was complete. */
  readonly isPending?: true;
  /** No file was refused: `reasons` has only edits that no reload brings into force. */
  readonly isPartial?: true;
}

export const zoneActions = ["reload", "refresh", "retransfer", "notify", "flush"] as const;
export type ZoneAction = (typeof zoneActions)[number];

export type ZoneStatus = Plain<z.infer<typeof zoneShape>>;

export type EndpointStatus = Plain<z.infer<typeof schemas.endpointShape>>;

export type ThreadStatus = Plain<z.infer<typeof schemas.threadShape>>;

/** One forced state; it overrides the probes. */
export type ForcedStatus = Plain<z.infer<typeof schemas.forcedShape>>;

/** The result of a request to force a state, or of its dry run. */
export type ForcedResult = Plain<z.infer<typeof schemas.forcedResultShape>>;

/** What a drain or a change of steering would do to the present traffic. */
export type Impact = Plain<z.infer<typeof impactShape>>;

/** The result, or the reason for a refusal. `unknown` is true if nothing has the requested name. */
export type ForcedReply =
  | { readonly result: ForcedResult }
  | { readonly refusal: string; readonly reasons: readonly string[]; readonly unknown: boolean };

/** The certificate that the API presents. */
export type ApiCertificate = NonNullable<Status["api"]>["certificate"];

/** The report of `azimuth announce` to the server. */
export interface AnycastReport {
  readonly announced: boolean;
  /** The reason for the state; "" if it needs none. */
  readonly reason: string;
  /** Why the BGP daemon does not follow its orders; "" if it does. */
  readonly trouble: string;
}

export type AnycastOrder = Plain<z.infer<typeof schemas.anycastOrderShape>>;

/** Whether the anycast prefixes of the server are announced. */
export type AnycastStatus = NonNullable<Status["anycast"]>;

/** The two fields here are sent as JSON, but are not part of the OpenAPI description or of gRPC. */
export interface Status extends Omit<Plain<z.infer<typeof schemas.statusShape>>, "live" | "ready"> {
  /** Zones of which an older version is served, because the present one was refused. */
  readonly staleZones?: readonly string[];
  /** The state of answering in the Linux kernel (XDP); null if it is off, or not yet known. */
  readonly xdp?: XdpDocument | null;
}

export type OverloadStatus = NonNullable<Status["overload"]>;

/** Its shares are fractions, 0..1. */
export type ShareDifference = NonNullable<Status["shares"]>[number];

export interface XdpInterfaceDocument {
  readonly name: string;
  /** Why XDP answers no queries on this interface; null if it does. */
  readonly refusal: string | null;
  readonly answers: number;
  /** Queries that were left to the sockets, by reason. */
  readonly passed: Readonly<Record<string, number>>;
}

export interface XdpDocument {
  readonly mode: "native" | "generic";
  /** Why XDP answers no queries; null if it does. */
  readonly refusal: string | null;
  readonly interfaces: readonly XdpInterfaceDocument[];
  /**
   * The fraction of all UDP queries of the last one to two minutes that XDP answered; null if there
   * were none.
   */
  readonly recentPart?: number | null;
  /** The total of all interfaces. */
  readonly answers: number;
  /** Queries that were left to the sockets, by reason. */
  readonly passed: Readonly<Record<string, number>>;
}

export interface StatusDocument extends Status {
  readonly live: Condition;
  readonly ready: Condition;
}

/** One change of state, from the ring buffer of recent transitions. */
export type TransitionDocument = Plain<z.infer<typeof schemas.transitionShape>>;

/** A POP with its place, health and traffic. */
export type PopStatus = Plain<z.infer<typeof schemas.popShape>>;

export type PolicyStatus = Plain<z.infer<typeof schemas.policyShape>>;

export const historySpans = ["hour", "day", "week"] as const;
export type HistorySpan = (typeof historySpans)[number];

export type HistoryPoints = Readonly<Record<HistorySpan, readonly HistoryPoint[]>>;

export type HistoryPoint = Plain<z.infer<typeof schemas.historyShape>>;

export type TrafficDocument = Plain<z.infer<typeof trafficShape>>;

export type BusiestDocument = Plain<z.infer<typeof busiestShape>>;

export type CallerDocument = Plain<z.infer<typeof schemas.callerShape>>;

export interface ChangeResult {
  /**
   * conflict: the zone has another serial than expected. unavailable: the change may be retried
   * later.
   */
  readonly outcome: "done" | "conflict" | "refused" | "unavailable";
  /** Why it was not done; "" if it was. */
  readonly reason: string;
  /**
   * The field of an RRset that `reason` is about, if any. `set` is absent if the RRset is not
   * known.
   */
  readonly about?: {
    readonly field: "name" | "type" | "data" | "ifTag";
    readonly set?: Pick<RRset, "owner" | "type">;
  };
  /** The serial of the version that has the change; 0 if it was not done. */
  readonly serial: number;
  /** What it has changed, or would in a dry run; the SOA only if more than its serial differs. */
  readonly diff?: ZoneDiff;
  /**
   * Signs that the change is a mistake. With "refused": the harmful effects for which it must be
   * forced.
   */
  readonly warnings?: readonly string[];
  /** Present if the change removes names that an ALIAS in any zone may point at. */
  readonly aliases?: AliasEffects;
  /** Names that begin or cease to lead to a policy. The control thread checks them. */
  readonly repointed?: readonly Repointed[];
  /**
   * Servers and followers that do not serve the change. If the outcome is "done", all of them have
   * `isAbsent`.
   */
  readonly unserved?: readonly {
    readonly name: string;
    readonly reason: string;
    /** It is unreachable or late, and gets the change later. */
    readonly isAbsent: boolean;
    /** It is connected, and only slow. */
    readonly isLate?: true;
  }[];
  /** With "unavailable": the change is in the store, and will be served. */
  readonly isSaved?: true;
  /** With "conflict": other rows that it depends on have changed, so it has to be prepared again. */
  readonly isOutdated?: true;
}

/** The records of a name and type. */
export type RecordSet = Plain<z.infer<typeof schemas.recordSetShape>>;

export interface RecordsQuery {
  /** The owner name; null for all names. */
  readonly name: string | null;
  /** If absent, all types. */
  readonly type?: string | undefined;
  /** `next` of the previous page; "" for the first page. */
  readonly cursor: string;
  readonly limit: number;
}

export interface RecordPart {
  readonly serial: number;
  readonly sets: readonly RecordSet[];
  /** The cursor for the next page; null on the last page. */
  readonly next: string | null;
}

export type ZoneVersion = Plain<z.infer<typeof schemas.zoneVersionShape>>;

/**
 * The status of an ACME challenge: a TXT record that proves control of a name to a certificate
 * authority (RFC 8555 §8.4).
 */
export type ChallengeStatus = Plain<z.infer<typeof schemas.challengeShape>>;

export interface ChallengeRequest {
  /** Owner of the record as the client names it. */
  readonly fqdn: string;
  readonly value: string;
  /** How long the record stays before it is removed automatically. */
  readonly forMs: number;
  /** The caller, for the log. */
  readonly by: string;
  /**
   * Checks the record's final name, after CNAMEs were followed. Returns why the caller may not
   * write it, or null if it may.
   */
  readonly guard?: (record: Pick<ChallengeStatus, "zone" | "name">) => string | null;
  /** Whether the caller may see this zone. If absent, it may see all zones. */
  readonly mayRead?: (zone: string) => boolean;
}

/** `unknown`: no zone of this server has the name. `denied`: `guard` has refused it. */
export type ChallengeReply =
  | { readonly challenge: ChallengeStatus }
  | {
      readonly refusal: string;
      readonly outcome: Exclude<ChangeResult["outcome"], "done"> | "unknown" | "denied";
    };

/** One line of the audit log: a change over the API, or one that was refused. */
export type AuditDocument = Plain<z.infer<typeof schemas.auditShape>>;

export interface ExplainQuery {
  readonly name: string;
  readonly type: string;
  /** Address of the resolver, or of the client if `subnet` is empty. */
  readonly client: string;
  /** Client subnet option to send, `192.0.2.0/24`; "" for none. */
  readonly subnet: string;
  readonly transport: "udp" | "tcp";
  /** A country or another region, one of whose networks takes the place of `client` and `subnet`. */
  readonly region?: string | undefined;
}

/** Why there is no explanation. `field`: the part of the query that is wrong. */
export interface ExplainRefusal {
  readonly error: string;
  readonly field?: keyof ExplainQuery;
}

/** Explains a steered answer: the kernel's choice, and the control plane's plan behind it. */
export type SteeringExplanation = Plain<z.infer<typeof schemas.steeringShape>>;

/** A steered name that a search has found. */
export type FoundName = Plain<z.infer<typeof schemas.steeredNameShape>>;

/** The destination that a client currently gets. */
export type SelectDocument = Plain<z.infer<typeof schemas.selectShape>>;

export type ExplainDocument = Plain<z.infer<typeof schemas.explainShape>>;
