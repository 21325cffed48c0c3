// SPDX-License-Identifier: Apache-2.0
/**
 * The messages between the main thread and the control and transfer threads.
 *
 * The main thread keeps the last good configuration for the control thread, without reading it. So
 * a control thread that dies while the file is being edited continues with the configuration in
 * force.
 */

import type { MessagePort } from "node:worker_threads";
import type { Fault } from "../base/faults.ts";
import type { Loaded } from "../config/load.ts";
import type { ClusterConfig } from "../config/node/cluster.ts";
import type { NodeConfig } from "../config/node.ts";
import type { SharedMemory } from "../dataplane/memory.ts";
import type { DataPlane, ReaderInfo, ThreadReport, XdpStatus } from "../dataplane/threads.ts";
import type { AuditDocument, UpgradeRequest, UpgradeStatus } from "../documents/documents.ts";
import type { Beliefs } from "../health/beliefs.ts";
import type { LoadFigures, VantageReport, Vantages } from "../health/types.ts";
import type { ForcedState } from "../health/verdict.ts";
import type { Delays } from "../planning/delays.ts";
import type { Restored } from "../planning/event.ts";
import type { Followed, GatheredAnswers } from "../planning/state.ts";
import type { AgreedForced, PromotionDocument } from "../revision/documents.ts";
import type { FileDigest, TreeChanges } from "../revision/revision.ts";
import type { StageFigures } from "../revision/rollout-guard.ts";
import type { ServerReport, ZoneSerial } from "../revision/served.ts";
import type { Progress } from "../store/progress.ts";
import type { Ability } from "./abilities.ts";

/** A configuration that was in force; without what cannot pass between threads. */
export interface LastGood extends Omit<Loaded, "placeOf"> {
  /** What was found when it was read, where that matters: no error. */
  readonly faults?: readonly Fault[];
  /** When its reading began, if that was in this process. Milliseconds of UNIX time. */
  readonly readAt?: number;
}

/** A LastGood as octets, in pieces that follow each other (last-good.ts). */
export type Packed = Uint8Array[];

/** Main → a control thread without data: reads the configuration, and keeps what it says. */
export interface ConfigurationOrder {
  readonly kind: "read";
  readonly configFile: string;
}

/** Its answer; `node` is null if the configuration has errors. */
export interface ConfigurationRead {
  readonly node: NodeConfig | null;
  readonly faults: readonly Fault[];
}

/** What the threads that answer listen on. */
export interface ListeningReport {
  /** Addresses of DNS over UDP and TCP. */
  readonly listen: readonly string[];
  /** What of section `node` is left out, and why. */
  readonly missing: readonly string[];
}

/** What the control thread is started with. */
export interface ControlData extends ListeningReport {
  readonly memory: SharedMemory;
  readonly configFile: string;
  /** Section `node` as the process was started with it; the port of the API is the bound one. */
  readonly node: NodeConfig;
  /**
   * What the main thread has read, or the octets of the last report (last-good.ts); null for none, and
   * if this thread has read it by a ConfigurationOrder.
   */
  readonly lastGood: LastGood | Packed | null;
  /** Forced states as the control thread before this one has reported them last. */
  readonly forced?: readonly ForcedState[] | undefined;
  readonly startedAtMs: number;
  /** False if the state folder could not be written at the start. */
  readonly isClaimed: boolean;
  /** The end of a channel to the prober; also in the transfer list. */
  readonly prober: MessagePort;
  /** Where a failover thread answers that has gone on without a control thread; also in the transfer list. */
  readonly handBack?: MessagePort | undefined;
  readonly readers: readonly ReaderInfo[];
  /** Reader number of the transfer thread: whose counters those are. */
  readonly transferReader: number;
  /** Reader number of the program at XDP; null without. */
  readonly xdpReader: number | null;
  readonly dataPlane: DataPlane;
  /** Makes cookies while the configuration names no secret: of chance, one for each process. */
  readonly cookieSecret: Uint8Array;
}

/** Main → control. */
export type ControlCommand =
  | { readonly kind: "reload" }
  /** The shared configuration is another one; what comes of it is reported as "loaded". */
  | { readonly kind: "revision"; readonly revision: number }
  | { readonly kind: "stop" }
  | { readonly kind: "threads"; readonly threads: readonly ThreadReport[] }
  | ProberChannel
  | { readonly kind: "xdp"; readonly status: XdpStatus }
  | ({ readonly kind: "listening" } & ListeningReport)
  /** How the last upgrade fares. `isOnTrial`: the previous program would go on if this one failed. */
  | {
      readonly kind: "upgrade";
      readonly status: UpgradeStatus;
      readonly isOnTrial?: boolean;
      /** What the program that is to take over lacks. It is answered with "losses". */
      readonly missing?: readonly Ability[];
    }
  /** What is forced on all servers of the cluster. */
  | ({ readonly kind: "shared-forced" } & AgreedForced)
  | ClusterClockReport
  | ClusterHealth
  | FailoverChannel
  /** A revision for a part of the clients; null: there is none any more. */
  | { readonly kind: "staged"; readonly staged: StagedRevision | null }
  | RolloutMoved
  | ClusterAudited
  | LoadNews
  | StoreChanged
  | RevisionProposed
  | PromotionProposed
  | FollowerSerials
  /** Metrics of the thread of the cluster, in shared memory. */
  | { readonly kind: "cluster-figures"; readonly figures: SharedArrayBuffer }
  /** The end of a new channel to the transfer thread (src/dataplane/transfer-link.ts). */
  | { readonly kind: "transfer"; readonly port: MessagePort };

/** Sent to the control thread and to the failover thread. The one that runs health and plans uses it. */
export type ClusterHealth =
  /** What the other servers believe of endpoints; null while that is unknown. */
  { readonly kind: "vantages"; readonly vantages: Vantages | null } | FollowedReport;

/** One end of a new channel between those two (src/failover/channel.ts). */
export interface FailoverChannel {
  readonly kind: "failover";
  readonly port: MessagePort;
  readonly signal: Int32Array;
}

/** The end of a new channel to the prober, for the thread that runs health and plans. */
export interface ProberChannel {
  readonly kind: "prober";
  readonly port: MessagePort;
}

/** Main → failover. */
export type FailoverCommand =
  | FailoverChannel
  | ProberChannel
  | ClusterHealth
  /** A new control thread waits at this port for the `KnownHealth`, or null. */
  | { readonly kind: "hand-back"; readonly port: MessagePort }
  | { readonly kind: "stop" };

/** Failover → main. It is `ready` after its start, and after it has handed back. */
export type FailoverReport = { readonly kind: "ready" } | HealthReport;

/** To the main thread, from the one that runs health and plans. `probes`: there is something to probe. */
export type HealthReport = ClusterReport | { readonly kind: "probes" };

/** What the failover thread knows when a new control thread starts. It is newer than the files. */
export interface KnownHealth extends Required<Pick<Restored, "earlier" | "recalled">> {
  readonly delays: Delays;
}

/** The cluster thread has written the file of the store. */
export interface StoreChanged {
  readonly kind: "store-changed";
}

/** Serials that followers have used for updates of their own, and that the cluster is to pass. */
export interface FollowerSerials {
  readonly kind: "follower-serials";
  readonly serials: readonly ZoneSerial[];
}

/** A revision is about to be made. It waits for the report "revision-prepared". */
export interface RevisionProposed {
  readonly kind: "revision-proposed";
  readonly id: string;
  /** The revision in force. */
  readonly base: number;
  readonly changes: TreeChanges;
  /** By digest: the beginning of each changed file, and all of the configuration. */
  readonly heads: ReadonlyMap<FileDigest, Uint8Array>;
}

/** All clients are about to get the staged revision. It waits for the report "promotion-reviewed". */
export interface PromotionProposed {
  readonly kind: "promotion-proposed";
  readonly id: string;
}

/** Control → main. */
export type ControlReport =
  /** The API listens; sent once. */
  | { readonly kind: "ready"; readonly api: readonly string[]; readonly task: number }
  /** A configuration came into force; its octets (last-good.ts), or null if it is the one before. */
  | { readonly kind: "configured"; readonly lastGood: Packed | null }
  | HealthReport
  /** Forced states have changed; the next control thread gets them. */
  | { readonly kind: "forced"; readonly states: readonly ForcedState[] }
  /** There is health or load to follow; sent once. */
  | { readonly kind: "needs-failover" }
  /** There is something for the transfer thread to do, and no such thread. */
  | { readonly kind: "transfers" }
  /** It takes the channel to the transfer thread, although it is not ready yet. */
  | { readonly kind: "takes-transfers" }
  /** The thread lives; sent at once when the first table is in force. */
  | { readonly kind: "alive"; readonly serving: boolean }
  /** Another program is to take over. */
  | { readonly kind: "upgrade"; readonly order: UpgradeOrder }
  /** What that program would not serve, in words. It is sent once more when the thread stops. */
  | { readonly kind: "losses"; readonly losses: readonly string[] }
  /** The last message; with what could not be saved, in words. */
  | { readonly kind: "stopped"; readonly unsaved: string | null };

export interface UpgradeOrder extends UpgradeRequest {
  /** Of this upgrade. */
  readonly id: string;
}

export interface RevisionLoaded {
  readonly revision: number;
  /** Its configuration is used. It is served whole only if there are no `reasons` either. */
  readonly inForce: boolean;
  /** What is wrong with it. */
  readonly reasons: readonly string[];
}

/** A revision that only a part of the clients gets yet. */
export interface StagedRevision {
  readonly revision: number;
  /** Absolute; has its files, as `cluster/config` has those of the revision in force. */
  readonly folder: string;
  /** Part of the clients that get it, above 0 and below 1. */
  readonly share: number;
}

/** A revision goes to another share of the clients; for the list of transitions. */
export interface RolloutMoved {
  readonly kind: "rollout-moved";
  readonly revision: number;
  /** Percent of the clients; 0: it was withdrawn. */
  readonly from: number;
  readonly to: number;
  readonly reason: string;
}

/** A change of the cluster that did not come by the API. The control thread keeps the audit log. */
export interface ClusterAudited {
  readonly kind: "cluster-audited";
  readonly entry: AuditDocument;
}

/** What the thread of the cluster is started with. */
export interface RaftData {
  readonly name: string;
  readonly cluster: ClusterConfig;
  /** A voter that joins gets its content. */
  readonly signingSecretFile?: string;
  readonly stateFolder: string;
  readonly logLevel: NodeConfig["logLevel"];
  /** URL of the thread that writes the store. Without it the cluster thread writes. */
  readonly storeEntry?: string | undefined;
}

/** Main → cluster. */
export type RaftCommand = { readonly kind: "stop" } | ClusterReport;

/** Control → cluster, by way of the main thread. */
export type ClusterReport =
  /** What came of a revision of the shared configuration. */
  | ({ readonly kind: "loaded" } & RevisionLoaded)
  /** `refusal`: why the proposed revision must not be made now; "" if it may. */
  | { readonly kind: "revision-prepared"; readonly id: string; readonly refusal: string }
  | ({ readonly kind: "promotion-reviewed"; readonly id: string } & PromotionDocument)
  /** What this server serves; sent when that changes. */
  | { readonly kind: "serving"; readonly report: ServerReport }
  /** How much of the store this server serves; sent when that changes. */
  | { readonly kind: "store-progress"; readonly progress: Progress }
  /** What this server believes of endpoints; sent when that changes. */
  | { readonly kind: "vantage"; readonly report: VantageReport }
  /**
   * What this server believes of endpoints after hearing the others; of one that follows a cluster, what it
   * has taken over. Sent when that changes.
   */
  | ({ readonly kind: "beliefs" } & BeliefsReport)
  | ({ readonly kind: "load-update" } & LoadUpdate)
  /** What came of a staged revision: whether its part of the clients gets it here. */
  | ({
      readonly kind: "stage-loaded";
      readonly share: number;
      /** Those that it changes; clients get nothing else of it yet. */
      readonly policies: readonly string[];
      /** Names that it leaves without addresses. The report is sent again when they change. */
      readonly losses?: readonly string[];
    } & RevisionLoaded)
  /** What this server measures for a staged revision; sent every few seconds while there is one. */
  | { readonly kind: "stage-figures"; readonly figures: StageFigures };

/** What the cluster believes that this server follows. Sent with each table, some in a second at most. */
export interface FollowedReport extends Omit<Followed, "at"> {
  readonly kind: "followed";
  /** When it came: UNIX time in milliseconds. */
  readonly unixMs: number;
}

/** What is new on this server for the load sharing of its cluster. */
export interface LoadUpdate {
  /** Its answers in the last step. */
  readonly counted?: GatheredAnswers;
  readonly pushed?: readonly PushedLoad[];
  readonly reports?: readonly LocatedReport[];
  /** A `SharedEstimate`, as compressed JSON. */
  readonly estimate?: Uint8Array;
}

/** A load that an endpoint has sent to the API. */
export interface PushedLoad {
  readonly endpoint: string;
  readonly figures: LoadFigures;
}

/** The report of a browser, without its address (src/features/latency/users.ts). */
export interface LocatedReport {
  /** It is what an agent has pushed about one network. */
  readonly isOfAgent?: true;
  /** With it, from release 0.5.0 on: checksums of the agent and of the network. */
  readonly agent?: number;
  readonly checksum?: number;
  readonly tag: number;
  readonly regions: readonly { readonly map: string; readonly region: string }[];
  readonly latencies: readonly { readonly pop: string; readonly ms: number }[];
  /** Not given if it does not report failures, or a server of the cluster has counted them. */
  readonly failed?: readonly string[];
}

/** The same of the other servers. */
export interface LoadNews extends Omit<LoadUpdate, "counted"> {
  readonly kind: "load-news";
  readonly gathered?: GatheredAnswers;
  /** This server estimates for all. */
  readonly isEstimating?: boolean;
}

/** The clock of the cluster is so much ahead of that of this server; sent when that changes. */
interface ClusterClockReport {
  readonly kind: "cluster-clock";
  readonly offsetMs: number;
}

export interface BeliefsReport {
  readonly beliefs: Beliefs;
  /** Of a server that follows: the revision of the table that it has taken over; 0 for none. */
  readonly revision: number;
  /** Failures of that table that it does not believe yet. */
  readonly doubted: number;
}

/** Cluster → main. */
export type RaftReport =
  | StoreChanged
  | RevisionProposed
  | PromotionProposed
  | FollowerSerials
  | FollowedReport
  | LoadNews
  /** `figures`: its metrics, which it goes on writing (src/cluster/thread/figures.ts). */
  | { readonly kind: "ready"; readonly figures: SharedArrayBuffer }
  /** The files of this revision are in place. Also sent at the start. */
  | { readonly kind: "revision"; readonly revision: number }
  /** What is forced on all servers. Also sent at the start. */
  | ({ readonly kind: "forced" } & AgreedForced)
  | ClusterClockReport
  /** What the other servers believe of endpoints; sent when that changes. */
  | { readonly kind: "vantages"; readonly vantages: Vantages }
  /** A part of the clients gets this revision; null: there is none. Also sent at the start. */
  | { readonly kind: "staged"; readonly staged: StagedRevision | null }
  /** The share of a rollout has changed. */
  | RolloutMoved
  | ClusterAudited;

/** What the transfer thread is started with. */
export interface TransferData {
  readonly memory: SharedMemory;
  /** Which of the WORKERS_MAX readers it is. */
  readonly reader: number;
  readonly stateFolder: string;
  readonly logLevel: NodeConfig["logLevel"];
  readonly udpSizeMax: number;
  readonly listen?: NodeConfig["listen"];
  /** Of this server. */
  readonly name: string;
  readonly hasCluster: boolean;
  readonly isFollower?: boolean;
}

/** Main → transfer. */
export type TransferCommand =
  /** `finishMs` is given in an upgrade: requests that write have so long to be finished. */
  | { readonly kind: "stop"; readonly finishMs?: number }
  /** After `left`: ends when the readers have, or after both times. */
  | { readonly kind: "drain"; readonly ms: number; readonly finishMs: number }
  /** A new end of a channel to the control thread; the old one, if there was any, is dead. */
  | { readonly kind: "control"; readonly port: MessagePort }
  /** The same to the reader of that name (slow.ts). */
  | { readonly kind: "slow"; readonly name: string; readonly port: MessagePort };

/** Transfer → main. */
export type TransferMessage =
  | { readonly kind: "ready" }
  /** The answer to `stop` with `finishMs` if zones are forwarded: it writes no more, and only forwards. */
  | { readonly kind: "left" };
