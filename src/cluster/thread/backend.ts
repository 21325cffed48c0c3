// SPDX-License-Identifier: Apache-2.0
/**
 * What the cluster thread (run.ts) gives to a backend and expects of it, and the services that are
 * the same with Raft and etcd.
 */

import type { Log } from "../../runtime/telemetry/log.ts";
import type { RaftData, RaftReport } from "../../runtime/threads/cluster-messages.ts";
import type { EtcdCluster, RaftCluster } from "../../state/config/node/cluster.ts";
import type { ClusterDocument, ServerOptions } from "../../state/revision/documents.ts";
import type { PassOn } from "../follow/passed.ts";
import type { Admission } from "../identity/admission.ts";
import type { Vault } from "../keys/vault.ts";
import type { LoadBoard } from "../load/board.ts";
import type { LoadNote } from "../load/notes.ts";
import type { FollowersProgress } from "../publish/follower-progress.ts";
import type { Publishing } from "../publish/publishing.ts";
import type { RecoveryPlan } from "../raft/recover.ts";
import type { Signers } from "../signed/thread.ts";
import type { StoreFile } from "../store/file.ts";
import type { Replica } from "../store/replica.ts";
import type { OtherServers, Surveys } from "../survey/thread.ts";
import type { Agreement } from "./agreement.ts";
import type { AskBulk } from "./bulk.ts";
import { type ChangeService, createChangeService } from "./changes.ts";
import { createFigureBoard, type Figures } from "./figures.ts";
import {
  createForcedAgreement,
  type ForcedAgreement,
  type ForcedAgreementOptions,
} from "./forced.ts";
import type { Proposals } from "./proposals.ts";
import { createRolloutService, type RolloutService } from "./rollout.ts";
import {
  keepServersThatSave,
  type Served,
  type ServedReport,
  type ServerStatus,
} from "./status.ts";
import type { Store } from "./store.ts";
import type { VantageBoard } from "./vantages.ts";

export type Post = (report: RaftReport) => void;

/** The parts that are created before the backend, and that it uses. */
export interface ThreadContext {
  /** The revisions. */
  readonly store: Store;
  /** The changes made at run time. */
  readonly storeFile: StoreFile;
  readonly onFollowersProgress: (followers: FollowersProgress) => void;
  /** These take the load notes of another server, and of a follower. */
  readonly onLoadNote: LoadBoard["take"];
  readonly onFollowerLoad: LoadBoard["followed"];
  /** Answers servers that lack signed zones or databases. */
  readonly bulk: AskBulk;
  /** Handles the changes that followers forward. */
  readonly passOn: PassOn;
  readonly surveys: Omit<Surveys, "close">;
  /** Has the control thread prepare new revisions and review promotions. */
  readonly proposals: Proposals;
  readonly log: Log;
  /** The metrics of this thread. */
  readonly board: ReturnType<typeof createFigureBoard>;
  readonly post: Post;
}

/** The services that need nothing of a backend but its `Agreement`. */
export interface Services {
  readonly changes: ChangeService;
  readonly forced: ForcedAgreement;
  readonly rollout: RolloutService;
}

/** Raft or etcd, connected to the other servers. */
export interface Backend extends Services {
  /** The probe results of all servers. */
  readonly vantages: VantageBoard;
  /** Replicates the changes made at run time. */
  readonly replica: Replica;
  readonly vault: Vault;
  /** Null if this server has no port for followers. */
  readonly publishing: Publishing | null;
  /**
   * The statuses of the other reachable servers, and a way to ask them for signed zones and other
   * large data.
   */
  readonly signers: Signers;
  /** Sends the question of a survey to the other servers. */
  readonly others: OtherServers;
  /** Only if the cluster issues its own certificates. */
  readonly admission?: Admission | undefined;
  /** Sends the load note of this server to all reachable servers. */
  sendLoadNote(note: LoadNote): void;
  /** The state of the cluster as `azimuth fleet` shows it, without followers. */
  document(): ClusterDocument;
  /** Why nothing can be changed now; "" if changes are accepted. */
  trouble(): string;
  /** True if the cluster port cannot be opened. Only a Raft voter keeps running then. */
  readonly lacksPort?: () => boolean;
  /** There is a leader, or etcd answers. */
  isConnected(): boolean;
  changeServer(options: ServerOptions): Promise<unknown>;
  /** Rejects with the reason if this server must not be recovered. Absent with etcd. */
  planRecovery?(revisionMin: number): Promise<RecoveryPlan>;
  /** Takes a report on the revision that this server serves. */
  onServed(report: ServedReport): void;
  /** Calls `poll` at the pace of this backend. Returns the function that stops it. */
  startTimer(poll: () => void): () => void;
  /** Does the periodic work of the backend, and returns its metrics. */
  poll(): Partial<Figures>;
  /** `isForGood`: a recovery follows, so all entries of the log must be applied first. */
  close(isForGood: boolean): Promise<void>;
}

export interface ServicesOptions
  extends Pick<ForcedAgreementOptions, "clock" | "notifier" | "raft"> {
  readonly view: () => {
    readonly own: Served;
    readonly statuses: ReadonlyMap<string, ServerStatus>;
  };
  /** Whether this server is the one that begins the next stage of a rollout, or withdraws it. */
  readonly decides: () => boolean;
}

export function createServices(
  data: RaftData & { readonly cluster: RaftCluster | EtcdCluster },
  { store, proposals, log, post }: ThreadContext,
  agreement: Agreement,
  { decides, ...options }: ServicesOptions,
): Services {
  const changes = createChangeService(store, agreement, data.cluster.rollout);
  const forced = createForcedAgreement(data, agreement, { ...options, store, log });
  const rollout = createRolloutService({
    name: data.name,
    state: store.state,
    log,
    now: () => performance.now(),
    statuses: () => keepServersThatSave(options.view().statuses),
    decides,
    confirmed: agreement.confirmed,
    submit: changes.moveRollout,
    review: proposals.reviewPromotion,
    notify: post,
  });
  return { changes, forced, rollout };
}
