// SPDX-License-Identifier: Apache-2.0
/**
 * The documents that the control plane shows: what the API sends as JSON and the command line prints.
 *
 * They are in this folder, below both, because the server writes them and the command line reads
 * them in another process, and neither may import the other. They are plain data of strings,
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

/** An answer to "are you well": `reasons` is empty exactly if ok. */
export type Condition = Plain<z.infer<typeof schemas.conditionShape>>;

/** An upgrade: one program hands over to the next without a pause. */
export type UpgradeStatus = Plain<z.infer<typeof schemas.upgradeShape>>;
export type UpgradeDifference = Plain<z.infer<typeof schemas.upgradeDifferenceShape>>;

/** What is to take over. */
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

/** What came of a reload. */
export interface ReloadResult extends Condition {
  /** The configuration is in force, even if `reasons` names some of its zones. */
  readonly inForce?: boolean;
  /** The wait has ended before the reload. */
  readonly isPending?: true;
}

/** What an operator may ask of one zone. */
export const zoneActions = ["reload", "refresh", "retransfer", "notify", "flush"] as const;
export type ZoneAction = (typeof zoneActions)[number];

export type ZoneStatus = Plain<z.infer<typeof zoneShape>>;

export type EndpointStatus = Plain<z.infer<typeof schemas.endpointShape>>;

export type ThreadStatus = Plain<z.infer<typeof schemas.threadShape>>;

/** One forced state; it overrides the probes. */
export type ForcedStatus = Plain<z.infer<typeof schemas.forcedShape>>;

/** What came of an order to force something, or would come of it. */
export type ForcedResult = Plain<z.infer<typeof schemas.forcedResultShape>>;

/** What a drain or a change of steering would do to the present traffic. */
export type Impact = Plain<z.infer<typeof impactShape>>;

/** What came of it, or why nothing was done. `unknown`: nothing has the name. */
export type ForcedReply =
  | { readonly result: ForcedResult }
  | { readonly refusal: string; readonly reasons: readonly string[]; readonly unknown: boolean };

/** By which certificate the API is known. */
export type ApiCertificate = NonNullable<Status["api"]>["certificate"];

/** The report of `azimuth announce` to the server. */
export interface AnycastReport {
  readonly announced: boolean;
  /** Why, if that is not plain; "" if it is. */
  readonly reason: string;
  /** Why the BGP daemon does not follow its orders; "" if it does. */
  readonly trouble: string;
}

/** What the server answers to that. */
export type AnycastOrder = Plain<z.infer<typeof schemas.anycastOrderShape>>;

/** Whether the anycast prefixes of the server are announced. */
export type AnycastStatus = NonNullable<Status["anycast"]>;

/** The two fields here are sent as JSON, but are not part of the OpenAPI description or of gRPC. */
export interface Status extends Omit<Plain<z.infer<typeof schemas.statusShape>>, "live" | "ready"> {
  /** Zones of which an older version is served, because the present one was refused. */
  readonly staleZones?: readonly string[];
  /** Answers inside the system's kernel; null if none are wanted, or nothing is known yet. */
  readonly xdp?: XdpDocument | null;
}

export type OverloadStatus = NonNullable<Status["overload"]>;

/** Parts of 1. */
export type ShareDifference = NonNullable<Status["shares"]>[number];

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
  /** Part of 1 of all UDP queries of the last one to two minutes; null without any. */
  readonly recentPart?: number | null;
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
export type TransitionDocument = Plain<z.infer<typeof schemas.transitionShape>>;

/** A POP with its place, health and traffic. */
export type PopStatus = Plain<z.infer<typeof schemas.popShape>>;

export type PolicyStatus = Plain<z.infer<typeof schemas.policyShape>>;

/** How long a history reaches back. */
export const historySpans = ["hour", "day", "week"] as const;
export type HistorySpan = (typeof historySpans)[number];

/** All that is kept. */
export type HistoryPoints = Readonly<Record<HistorySpan, readonly HistoryPoint[]>>;

export type HistoryPoint = Plain<z.infer<typeof schemas.historyShape>>;

export type TrafficDocument = Plain<z.infer<typeof trafficShape>>;

export type BusiestDocument = Plain<z.infer<typeof busiestShape>>;

/** The caller of a request, and its role. */
export type CallerDocument = Plain<z.infer<typeof schemas.callerShape>>;

/** What came of a change of records. */
export interface ChangeResult {
  /** conflict: the zone has another serial. unavailable: it may be tried again later. */
  readonly outcome: "done" | "conflict" | "refused" | "unavailable";
  /** Why it was not done; "" if it was. */
  readonly reason: string;
  /** What `reason` is about, if that is a part of a set. Without `set` it is not known of which one. */
  readonly about?: {
    readonly field: "name" | "type" | "data" | "ifTag";
    readonly set?: Pick<RRset, "owner" | "type">;
  };
  /** Of the version that has the change; 0 if it was not done. */
  readonly serial: number;
  /** What it has changed, or would in a dry run; the SOA only if more than its serial differs. */
  readonly diff?: ZoneDiff;
  /** It is probably a mistake. With "refused": the harms that need force. */
  readonly warnings?: readonly string[];
  /** Given if names end that an ALIAS in any zone may point at. */
  readonly aliases?: AliasEffects;
  /** Names that now lead to or away from a policy. The control thread judges them. */
  readonly repointed?: readonly Repointed[];
  /** Servers and followers that do not serve it. If it was done, all of them are absent. */
  readonly unserved?: readonly {
    readonly name: string;
    readonly reason: string;
    readonly isAbsent: boolean;
    readonly isLate?: true;
  }[];
  /** With "unavailable": it is in the store, and will be served. */
  readonly isSaved?: true;
  /** With "conflict": other rows that it depends on have changed, so it has to be prepared again. */
  readonly isOutdated?: true;
}

/** The records of a name and type. */
export type RecordSet = Plain<z.infer<typeof schemas.recordSetShape>>;

export interface RecordsQuery {
  /** Null for all. */
  readonly name: string | null;
  /** Not given: all. */
  readonly type?: string | undefined;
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

export type ZoneVersion = Plain<z.infer<typeof schemas.zoneVersionShape>>;

/** A TXT record by which a certificate authority sees who controls a name (RFC 8555 §8.4). */
export type ChallengeStatus = Plain<z.infer<typeof schemas.challengeShape>>;

export interface ChallengeRequest {
  /** Owner of the record as the client names it. */
  readonly fqdn: string;
  readonly value: string;
  readonly forMs: number;
  /** The caller, for the log. */
  readonly by: string;
  /** Why the caller may not write the record where CNAMEs have led; null if it may. */
  readonly guard?: (record: Pick<ChallengeStatus, "zone" | "name">) => string | null;
  /** Whether the caller may know of this zone; not given: of all. */
  readonly mayRead?: (zone: string) => boolean;
}

/** `unknown`: no zone of this server has the name. `denied`: by `guard`. */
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

/** What the kernel did, and what the control plane thought before. */
export type SteeringExplanation = Plain<z.infer<typeof schemas.steeringShape>>;

/** A steered name that a search has found. */
export type FoundName = Plain<z.infer<typeof schemas.steeredNameShape>>;

/** Where a client goes now. */
export type SelectDocument = Plain<z.infer<typeof schemas.selectShape>>;

/** The explanation of one answer, for people and programs. */
export type ExplainDocument = Plain<z.infer<typeof schemas.explainShape>>;
