// SPDX-License-Identifier: Apache-2.0
/**
 * The start data and the messages of the control, failover, cluster and transfer threads. The main
 * thread starts them, and passes messages between them. A `...Command` goes from the main thread to
 * a thread, and a `...Report` goes from a thread to the main thread. The main thread forwards some
 * reports unchanged, so they are also part of another thread's commands. The cluster thread is
 * named `raft` here, also with etcd and on a follower: `RaftReport` comes from it, while
 * `ClusterReport` is meant for it.
 *
 * The main thread keeps the last good configuration for the control thread, without reading it. So a control thread
 * that dies while the file is being edited continues with the configuration in force.
 */

import type { MessagePort } from "node:worker_threads";
import type { Fault } from "../../base/common/faults.ts";
import type { Loaded } from "../../state/config/load.ts";
import type { ClusterConfig } from "../../state/config/node/cluster.ts";
import type { NodeConfig } from "../../state/config/node.ts";
import type {
  AuditDocument,
  UpgradeRequest,
  UpgradeStatus,
} from "../../state/documents/documents.ts";
import type { AgreedForced, PromotionDocument } from "../../state/revision/documents.ts";
import type { FileDigest, TreeChanges } from "../../state/revision/revision.ts";
import type { StageFigures } from "../../state/revision/rollout-guard.ts";
import type { ServerReport, ZoneSerial } from "../../state/revision/served.ts";
import type { Progress } from "../../state/store/progress.ts";
import type { Beliefs } from "../../steering/health/beliefs.ts";
import type { LoadFigures, VantageReport, Vantages } from "../../steering/health/types.ts";
import type { ForcedState } from "../../steering/health/verdict.ts";
import type { Delays } from "../../steering/planning/delays.ts";
import type { Restored } from "../../steering/planning/event.ts";
import type { Followed, GatheredAnswers } from "../../steering/planning/state.ts";
import type { SharedMemory } from "../dataplane/memory.ts";
import type { DataPlane, ReaderInfo, ThreadReport, XdpStatus } from "../dataplane/threads.ts";
import type { Ability } from "./abilities.ts";

/** A configuration that was in force, without the functions that cannot pass between threads. */
export interface LastGood extends Omit<Loaded, "placeOf"> {
  /** The warnings from reading it, where they are needed. There is no error among them. */
  readonly faults?: readonly Fault[];
  /** When its reading began, if that was in this process. Milliseconds of UNIX time. */
  readonly readAt?: number;
}

/** A serialised `LastGood`, in consecutive pieces (src/reconciler/reload/last-good.ts). */
export type Packed = Uint8Array[];

/** Main → a control thread that has no `ControlData` yet: read the configuration, and keep the result. */
export interface ConfigurationOrder {
  readonly kind: "read";
  readonly configFile: string;
}

/** The reply to a `ConfigurationOrder`. `node` is null if the configuration has errors. */
export interface ConfigurationRead {
  readonly node: NodeConfig | null;
  readonly faults: readonly Fault[];
}

/** The addresses on which the server answers queries. */
export interface ListeningReport {
  /** Addresses of DNS over UDP and TCP. */
  readonly listen: readonly string[];
  /** The listeners of the section `node` that are not served, each with its reason. */
  readonly missing: readonly string[];
}

/** The start data of the control thread. */
export interface ControlData extends ListeningReport {
  readonly memory: SharedMemory;
  readonly configFile: string;
  /** Section `node` as the process was started with it; the port of the API is the bound one. */
  readonly node: NodeConfig;
  /**
   * The configuration that the main thread has read, or the packed one from the last report
   * (last-good.ts). Null if there is none, or if this thread has read it after a
   * ConfigurationOrder.
   */
  readonly lastGood: LastGood | Packed | null;
  /** The forced states that the previous control thread reported last. */
  readonly forced?: readonly ForcedState[] | undefined;
  readonly startedAtMs: number;
  /**
   * Whether this process has locked the state folder (claim.ts). False if the folder could not be
   * written at the start.
   */
  readonly isClaimed: boolean;
  /** The end of a channel to the prober; also in the transfer list. */
  readonly prober: MessagePort;
  /** A failover thread that has run without a control thread sends its state here; also in the transfer list. */
  readonly handBack?: MessagePort | undefined;
  readonly readers: readonly ReaderInfo[];
  /** Reader number of the transfer thread, which selects its block of counters. */
  readonly transferReader: number;
  /** Reader number of the XDP program; null without XDP. */
  readonly xdpReader: number | null;
  readonly dataPlane: DataPlane;
  /** The secret for DNS cookies if the configuration has none. Random, and new for each process. */
  readonly cookieSecret: Uint8Array;
}

/** Main → control. */
export type ControlCommand =
  | { readonly kind: "reload" }
  /** Load this revision of the shared configuration. The report "loaded" has the outcome. */
  | { readonly kind: "revision"; readonly revision: number }
  | { readonly kind: "stop" }
  | { readonly kind: "threads"; readonly threads: readonly ThreadReport[] }
  | ProberChannel
  | { readonly kind: "xdp"; readonly status: XdpStatus }
  | ({ readonly kind: "listening" } & ListeningReport)
  /** The state of the last upgrade. `isOnTrial`: the previous program would continue if this one failed. */
  | {
      readonly kind: "upgrade";
      readonly status: UpgradeStatus;
      readonly isOnTrial?: boolean;
      /** The abilities that the new program lacks. The reply is the report "losses". */
      readonly missing?: readonly Ability[];
    }
  /** The forced states of the whole cluster. */
  | ({ readonly kind: "shared-forced" } & AgreedForced)
  | ClusterClockReport
  | ClusterHealth
  | FailoverChannel
  /** The revision that is being rolled out; null when the rollout has ended. */
  | { readonly kind: "staged"; readonly staged: StagedRevision | null }
  | RolloutMoved
  | ClusterAudited
  | LoadNews
  | StoreChanged
  | RevisionProposed
  | PromotionProposed
  | FollowerSerials
  /** The metrics of the cluster thread, in shared memory. */
  | { readonly kind: "cluster-figures"; readonly figures: SharedArrayBuffer }
  /** The end of a new channel to the transfer thread (src/runtime/dataplane/transfer-link.ts). */
  | { readonly kind: "transfer"; readonly port: MessagePort };

/** Sent to both the control thread and the failover thread. The one that computes health and plans uses it. */
export type ClusterHealth =
  /** The health of endpoints as the other servers see it; null while that is unknown. */
  { readonly kind: "vantages"; readonly vantages: Vantages | null } | FollowedReport;

/** One end of a new channel between the control thread and the failover thread (src/runtime/failover/channel.ts). */
export interface FailoverChannel {
  readonly kind: "failover";
  readonly port: MessagePort;
  /** Shared words on which the control thread waits for a message. */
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

/** Failover → main. `ready` is sent after its start, and after it has handed its state to a new control thread. */
export type FailoverReport = { readonly kind: "ready" } | HealthReport;

/** To the main thread, from the thread that computes health and plans. `probes`: there is something to probe. */
export type HealthReport = ClusterReport | { readonly kind: "probes" };

/**
 * The state that the failover thread hands to a new control thread. It is newer than the saved
 * files. `earlier` is the health of probe targets, and `recalled` has the statuses, loads, shares
 * and scores.
 */
export interface KnownHealth extends Required<Pick<Restored, "earlier" | "recalled">> {
  readonly delays: Delays;
}

/** The cluster thread has written the file of the store. */
export interface StoreChanged {
  readonly kind: "store-changed";
}

/** Serials that followers have used for their own updates. The cluster must raise its serials above them. */
export interface FollowerSerials {
  readonly kind: "follower-serials";
  readonly serials: readonly ZoneSerial[];
}

/** A revision is about to be made. The cluster thread waits for the report "revision-prepared". */
export interface RevisionProposed {
  readonly kind: "revision-proposed";
  readonly id: string;
  /** The revision in force. */
  readonly base: number;
  readonly changes: TreeChanges;
  /** By digest: the beginning of each changed file, and all of the configuration. */
  readonly heads: ReadonlyMap<FileDigest, Uint8Array>;
}

/** All clients are about to get the staged revision. The cluster thread waits for the report "promotion-reviewed". */
export interface PromotionProposed {
  readonly kind: "promotion-proposed";
  readonly id: string;
}

/** Control → main. */
export type ControlReport =
  /**
   * The API listens at the addresses `api`; sent once. `task` is the operating system's id of the
   * thread.
   */
  | { readonly kind: "ready"; readonly api: readonly string[]; readonly task: number }
  /** A configuration came into force. `lastGood` is null if it is the same as the previous one. */
  | { readonly kind: "configured"; readonly lastGood: Packed | null }
  | HealthReport
  /** Forced states have changed; the next control thread gets them. */
  | { readonly kind: "forced"; readonly states: readonly ForcedState[] }
  /** Start the failover thread: there is health or load to track. Sent once. */
  | { readonly kind: "needs-failover" }
  /** Asks for the start of the transfer thread, because there is work for it. */
  | { readonly kind: "transfers" }
  /**
   * The control thread can already accept its channel to the transfer thread, before it sends
   * `ready`.
   */
  | { readonly kind: "takes-transfers" }
  /** A heartbeat. One is sent at once when the first table is in force. */
  | { readonly kind: "alive"; readonly serving: boolean }
  /** An operator has requested a reload. */
  | { readonly kind: "reload" }
  /** An operator has requested an upgrade. */
  | { readonly kind: "upgrade"; readonly order: UpgradeOrder }
  /** What the new program would not serve, as text. It is sent once more when the thread stops. */
  | { readonly kind: "losses"; readonly losses: readonly string[] }
  /** The last message. `unsaved` describes what could not be saved. */
  | { readonly kind: "stopped"; readonly unsaved: string | null };

export interface UpgradeOrder extends UpgradeRequest {
  /** Identifies this upgrade. */
  readonly id: string;
}

/** The outcome of loading a revision. */
export interface RevisionLoaded {
  readonly revision: number;
  /** Its configuration is used. It is served completely only if `reasons` is empty too. */
  readonly inForce: boolean;
  /** What is wrong with it. */
  readonly reasons: readonly string[];
}

/** A revision that only a part of the clients gets yet. */
export interface StagedRevision {
  readonly revision: number;
  /** The absolute path of the folder with its files. */
  readonly folder: string;
  /** Part of the clients that get it, above 0 and below 1. */
  readonly share: number;
}

/** A rollout has reached another stage. The control thread adds that to the list of transitions. */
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

/** The start data of the cluster thread. */
export interface RaftData {
  readonly name: string;
  readonly cluster: ClusterConfig;
  /** The content of this file is sent to a voter that joins. */
  readonly signingSecretFile?: string;
  readonly stateFolder: string;
  readonly logLevel: NodeConfig["logLevel"];
  /** URL of the thread that writes the store. Without it the cluster thread writes. */
  readonly storeEntry?: string | undefined;
}

/** Main → cluster. */
export type RaftCommand = { readonly kind: "stop" } | ClusterReport;

/**
 * Reports for the cluster thread, not from it (those are `RaftReport`). They come from the control
 * thread or the failover thread, by way of the main thread.
 */
export type ClusterReport =
  /** The outcome of the command "revision". */
  | ({ readonly kind: "loaded" } & RevisionLoaded)
  /** `refusal`: why the proposed revision must not be made now; "" if it may. */
  | { readonly kind: "revision-prepared"; readonly id: string; readonly refusal: string }
  | ({ readonly kind: "promotion-reviewed"; readonly id: string } & PromotionDocument)
  /** What this server serves; sent when that changes. */
  | { readonly kind: "serving"; readonly report: ServerReport }
  /** How much of the store this server serves; sent when that changes. */
  | { readonly kind: "store-progress"; readonly progress: Progress }
  /** The results of this server's own probes; sent when they change. */
  | { readonly kind: "vantage"; readonly report: VantageReport }
  /**
   * The health of endpoints after combining the probes of all servers. A follower reports the health that it
   * has received. Sent when that changes.
   */
  | ({ readonly kind: "beliefs" } & BeliefsReport)
  | ({ readonly kind: "load-update" } & LoadUpdate)
  /** The outcome of the command "staged": whether this server gives the revision to its share of the clients. */
  | ({
      readonly kind: "stage-loaded";
      readonly share: number;
      /** The policies that the revision changes. Clients get none of its other changes yet. */
      readonly policies: readonly string[];
      /** Names that it leaves without addresses. The report is sent again when they change. */
      readonly losses?: readonly string[];
    } & RevisionLoaded)
  /** What this server measures for a staged revision; sent every few seconds while there is one. */
  | { readonly kind: "stage-figures"; readonly figures: StageFigures };

/** The health data that a follower has received from its cluster. Sent a few times a second at most. */
export interface FollowedReport extends Omit<Followed, "at"> {
  readonly kind: "followed";
  /** When it arrived: UNIX time in milliseconds. */
  readonly unixMs: number;
}

/** New figures of this server, for the estimate of load that the cluster shares. */
export interface LoadUpdate {
  /** The answers that this server has counted in the last step. */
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
  /** The follower or relay that has passed it on. Servers up to release 0.5.0 do not name it. */
  readonly follower?: string;
}

/** The report of a browser, without its address (src/features/latency/users.ts). */
export interface LocatedReport {
  /** The report is not from a browser: an agent has pushed it for one network. */
  readonly isOfAgent?: true;
  /** With `isOfAgent`, from release 0.5.0 on: checksums of the agent and of the network. */
  readonly agent?: number;
  readonly checksum?: number;
  /**
   * A short hash of the client's network. Thousands of networks share one, so it identifies nobody.
   */
  readonly tag: number;
  /** The client's region in each map. */
  readonly regions: readonly { readonly map: string; readonly region: string }[];
  readonly latencies: readonly { readonly pop: string; readonly ms: number }[];
  /** The POPs that it could not reach. Absent if it reports no failures, or a member has counted them already. */
  readonly failed?: readonly string[];
}

/** As `LoadUpdate`, but with the figures of the other servers. */
export interface LoadNews extends Omit<LoadUpdate, "counted"> {
  readonly kind: "load-news";
  readonly gathered?: GatheredAnswers;
  /** This server computes the estimate for the whole cluster. */
  readonly isEstimating?: boolean;
}

/** How far the clock of the cluster is ahead of this server's; sent when that changes. */
interface ClusterClockReport {
  readonly kind: "cluster-clock";
  readonly offsetMs: number;
}

export interface BeliefsReport {
  readonly beliefs: Beliefs;
  /** On a follower: the revision of the health data that it has received; 0 for none. */
  readonly revision: number;
  /** The number of failures in that data which the follower has not confirmed yet. */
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
  /** `figures`: the metrics that it keeps writing (src/cluster/thread/figures.ts). */
  | { readonly kind: "ready"; readonly figures: SharedArrayBuffer }
  /** The files of this revision are in place. Also sent at the start. */
  | { readonly kind: "revision"; readonly revision: number }
  /** The forced states of the whole cluster. Also sent at the start. */
  | ({ readonly kind: "forced" } & AgreedForced)
  | ClusterClockReport
  /** The health of endpoints as the other servers see it; sent when that changes. */
  | { readonly kind: "vantages"; readonly vantages: Vantages }
  /** A part of the clients gets this revision; null: there is none. Also sent at the start. */
  | { readonly kind: "staged"; readonly staged: StagedRevision | null }
  /** The share of a rollout has changed. */
  | RolloutMoved
  | ClusterAudited;

/** The start data of the transfer thread. */
export interface TransferData {
  readonly memory: SharedMemory;
  /** Its number among the WORKERS_MAX readers of the table. */
  readonly reader: number;
  readonly stateFolder: string;
  readonly logLevel: NodeConfig["logLevel"];
  readonly udpSizeMax: number;
  readonly listen?: NodeConfig["listen"];
  /** The name of this server. */
  readonly name: string;
  readonly hasCluster: boolean;
  readonly isFollower?: boolean;
}

/** Main → transfer. */
export type TransferCommand =
  /** `finishMs` is given in an upgrade: requests that write get this much time to finish. */
  | { readonly kind: "stop"; readonly finishMs?: number }
  /**
   * Is sent after the thread has replied `left` (see `TransferMessage`). The thread ends when the
   * readers have ended, or after `ms` and `finishMs` together.
   */
  | { readonly kind: "drain"; readonly ms: number; readonly finishMs: number }
  /** A new end of a channel to the control thread; the old one, if there was any, is dead. */
  | { readonly kind: "control"; readonly port: MessagePort }
  /** A new end of a channel to the reader of that name (slow.ts). */
  | { readonly kind: "slow"; readonly name: string; readonly port: MessagePort };

/** Transfer → main: the reports of the transfer thread. */
export type TransferMessage =
  | { readonly kind: "ready" }
  /** The answer to `stop` with `finishMs` if zones are forwarded: it writes no more, and only forwards. */
  | { readonly kind: "left" };
