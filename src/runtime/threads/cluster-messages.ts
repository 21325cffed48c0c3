// SPDX-License-Identifier: Apache-2.0
/**
 * The start data and the messages of the cluster thread. Those of the other threads are in
 * messages.ts. The cluster thread is named `raft` here, also with etcd and on a follower:
 * `RaftReport` comes from it, while `ClusterReport` is meant for it.
 */

import type { ClusterConfig } from "../../state/config/node/cluster.ts";
import type { NodeConfig } from "../../state/config/node.ts";
import type { AuditDocument } from "../../state/documents/documents.ts";
import type { AgreedForced, PromotionDocument } from "../../state/revision/documents.ts";
import type { FileDigest, TreeChanges } from "../../state/revision/revision.ts";
import type { StageFigures } from "../../state/revision/rollout-guard.ts";
import type { ServerReport, ZoneSerial } from "../../state/revision/served.ts";
import type { Progress } from "../../state/store/progress.ts";
import type { Beliefs } from "../../steering/health/beliefs.ts";
import type { LoadFigures, VantageReport, Vantages } from "../../steering/health/types.ts";
import type { Followed, GatheredAnswers } from "../../steering/planning/state.ts";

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
  /** The follower or relay that has passed it on. */
  readonly follower?: string;
}

/** The report of a browser, without its address (src/features/latency/users.ts). */
export interface LocatedReport {
  /** The report is not from a browser: an agent has pushed it for one network. */
  readonly isOfAgent?: true;
  /** With `isOfAgent`: checksums of the agent and of the network. */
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
export interface ClusterClockReport {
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
  | RolloutMoved
  | ClusterAudited;
