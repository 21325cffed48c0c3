// SPDX-License-Identifier: Apache-2.0
/** The types of log entries, messages between servers, and data that must be on disk. */

/** One server with one disk: a server that has lost its log comes back under another id. */
export type NodeId = string;

/** The members of the cluster. Learners get the log, and have no vote. */
export interface Members {
  readonly voters: readonly NodeId[];
  readonly learners: readonly NodeId[];
}

export type Payload =
  /** The first entry of each leader: it commits what earlier terms have left. */
  | { readonly kind: "empty" }
  | { readonly kind: "data"; readonly data: Uint8Array }
  | { readonly kind: "members"; readonly members: Members };

export type Entry = { readonly index: number; readonly term: number } & Payload;

/** Term and vote. They must be on disk before a message that depends on them is sent. */
export interface HardState {
  readonly term: number;
  /** "" for none. */
  readonly vote: NodeId;
}

/** Describes the state after the entries up to `index`. The caller stores its content. */
export interface SnapshotMeta {
  readonly index: number;
  readonly term: number;
  readonly members: Members;
}

export type Message = {
  readonly from: NodeId;
  readonly to: NodeId;
  readonly term: number;
} & MessageBody;

export type MessageBody =
  /** Whether an election would be won; nobody changes state for it. `term` is the one to come. */
  | { readonly kind: "prevote"; readonly lastIndex: number; readonly lastTerm: number }
  | { readonly kind: "prevoteReply"; readonly granted: boolean }
  /** `asked`: the leader itself has asked for this election. */
  | {
      readonly kind: "vote";
      readonly lastIndex: number;
      readonly lastTerm: number;
      readonly asked: boolean;
    }
  | { readonly kind: "voteReply"; readonly granted: boolean }
  /**
   * Without entries it is a heartbeat. `round` comes back in the reply. `quiet`: no reply is wanted if the
   * log is equal, since a cluster at rest would spend most of its time on them.
   */
  | {
      readonly kind: "append";
      readonly prevIndex: number;
      readonly prevTerm: number;
      readonly entries: readonly Entry[];
      readonly commit: number;
      readonly round: number;
      readonly quiet: boolean;
    }
  /**
   * `ok`: the log equals the leader's up to `index`. Otherwise it may do so at `index` at most, and
   * `prevIndex` says which message was refused.
   */
  | {
      readonly kind: "appendReply";
      readonly ok: boolean;
      readonly index: number;
      readonly prevIndex: number;
      readonly round: number;
    }
  /** The transport carries the state itself, and delivers this message once that is complete. */
  | { readonly kind: "snapshot"; readonly snapshot: SnapshotMeta }
  /** The receiver is to become leader now. */
  | { readonly kind: "campaign" };

/** Milliseconds. */
export interface Timing {
  /** Election timeout: the time without messages after which a leader may be replaced. */
  readonly electionMs: number;
  /** Each waits a random part of this longer: otherwise they would compete for the same votes. */
  readonly spreadMs: number;
  readonly heartbeatMs: number;
  /** A snapshot that was not acknowledged for so long is sent again. */
  readonly snapshotMs: number;
}

/** The work for the caller, in this order; see takeReady. */
export interface Ready {
  /** To be sent at once. */
  readonly messages: readonly Message[];
  /** The state is replaced: it is on disk already, and the log begins anew behind it. */
  readonly restored: SnapshotMeta | null;
  readonly hardState: HardState | null;
  /** To be written; the first one replaces all that the log had from its index on. */
  readonly entries: readonly Entry[];
  /** To be sent when everything up to here, and all that was to be written before, is on disk. */
  readonly afterWrite: readonly Message[];
  /** To be given to `persisted` then. */
  readonly written: { readonly index: number; readonly epoch: number };
  /** To be applied, each once and in order. */
  readonly committed: readonly Entry[];
  readonly reads: readonly ReadResult[];
}

/** A read may be answered from the state at `index` or later; null: it has to be asked anew. */
export interface ReadResult {
  readonly context: number;
  readonly index: number | null;
}
