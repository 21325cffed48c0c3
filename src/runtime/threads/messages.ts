// SPDX-License-Identifier: Apache-2.0
/**
 * The start data and the messages of the control, failover and transfer threads. The main
 * thread starts them, and passes messages between them. A `...Command` goes from the main thread to
 * a thread, and a `...Report` goes from a thread to the main thread. The main thread forwards some
 * reports unchanged, so they are also part of another thread's commands. The messages of the
 * cluster thread are in cluster-messages.ts.
 *
 * The main thread keeps the last good configuration for the control thread, without reading it. So a control thread
 * that dies while the file is being edited continues with the configuration in force.
 */

import type { MessagePort } from "node:worker_threads";
import type { Fault } from "../../base/common/faults.ts";
import type { Loaded } from "../../state/config/load.ts";
import type { NodeConfig } from "../../state/config/node.ts";
import type { UpgradeRequest, UpgradeStatus } from "../../state/documents/documents.ts";
import type { AgreedForced } from "../../state/revision/documents.ts";
import type { Vantages } from "../../steering/health/types.ts";
import type { ForcedState } from "../../steering/health/verdict.ts";
import type { Delays } from "../../steering/planning/delays.ts";
import type { Restored } from "../../steering/planning/event.ts";
import type { SharedMemory } from "../dataplane/memory.ts";
import type { DataPlane, ReaderInfo, ThreadReport, XdpStatus } from "../dataplane/threads.ts";
import type {
  ClusterAudited,
  ClusterClockReport,
  ClusterReport,
  FollowedReport,
  FollowerSerials,
  LoadNews,
  PromotionProposed,
  RevisionProposed,
  RolloutMoved,
  StagedRevision,
  StoreChanged,
} from "./cluster-messages.ts";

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

export type ControlCommand =
  | { readonly kind: "reload" }
  /** Load this revision of the shared configuration. The report "loaded" has the outcome. */
  | { readonly kind: "revision"; readonly revision: number }
  | { readonly kind: "stop" }
  | { readonly kind: "threads"; readonly threads: readonly ThreadReport[] }
  | ProberChannel
  | { readonly kind: "xdp"; readonly status: XdpStatus }
  | ({ readonly kind: "listening" } & ListeningReport)
  | { readonly kind: "upgrade"; readonly status: UpgradeStatus }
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
  /** The table has the acknowledged changes that the saved one may have lacked. It follows `ready`. */
  | { readonly kind: "caught-up" }
  /** A heartbeat. One is sent at once when the first table is in force. */
  | { readonly kind: "alive"; readonly serving: boolean }
  | { readonly kind: "reload" }
  | { readonly kind: "upgrade"; readonly order: UpgradeOrder }
  /** The last message. `unsaved` describes what could not be saved. */
  | { readonly kind: "stopped"; readonly unsaved: string | null };

export interface UpgradeOrder extends UpgradeRequest {
  readonly id: string;
}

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
  /** It has its zones, so requests no longer wait. */
  | { readonly kind: "configured" }
  /** The answer to `stop` with `finishMs` if zones are forwarded: it writes no more, and only forwards. */
  | { readonly kind: "left" };
