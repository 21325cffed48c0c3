// SPDX-License-Identifier: Apache-2.0
/** The types of Raft: log entries, messages between servers, and the data that must be on disk. */

/** One server with one disk: a server that has lost its log comes back under another id. */
export type NodeId = string;

/** The members of the cluster. Learners get the log, and have no vote. */
export interface Members {
  readonly voters: readonly NodeId[];
  readonly learners: readonly NodeId[];
}

export type Payload =
  /** The first entry of each leader. Committing it also commits the entries of earlier terms. */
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
  /** Asks whether an election would be won, without changing any state. `term` is the next term. */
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
   * Without entries it is a heartbeat. `round` is echoed in the reply. `quiet` means that no reply
   * is wanted if the logs are equal, since an idle cluster would otherwise spend most of its time
   * on replies.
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
   * With `ok`, the log equals the leader's up to `index`. Otherwise it equals it at most up to
   * `index`, and `prevIndex` identifies the refused message.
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
  /** Asks the receiver to start an election at once, to take over leadership. */
  | { readonly kind: "campaign" };

export interface Timing {
  /** Election timeout: the time without messages after which a leader may be replaced. */
  readonly electionMs: number;
  /**
   * Each server waits a random fraction of this longer, so that they do not compete for the same
   * votes.
   */
  readonly spreadMs: number;
  readonly heartbeatMs: number;
  /** A snapshot that was not acknowledged for so long is sent again. */
  readonly snapshotMs: number;
}

/** The work for the caller, in this order; see takeReady. */
export interface Ready {
  /** To be sent at once. */
  readonly messages: readonly Message[];
  /** A snapshot that replaces the state. It is on disk already, and the log restarts after it. */
  readonly restored: SnapshotMeta | null;
  readonly hardState: HardState | null;
  /** To be written. They replace all entries from the index of the first one on. */
  readonly entries: readonly Entry[];
  /** To be sent when everything up to here, and all that was to be written before, is on disk. */
  readonly afterWrite: readonly Message[];
  /** To be passed to `persisted` when the writes are on disk. */
  readonly written: { readonly index: number; readonly epoch: number };
  /** To be applied, each once and in order. */
  readonly committed: readonly Entry[];
  readonly reads: readonly ReadResult[];
}

/** A read may be answered from the state at `index` or later. With null, it must be retried. */
export interface ReadResult {
  readonly context: number;
  readonly index: number | null;
}
