// SPDX-License-Identifier: Apache-2.0
/**
 * The Raft state of one server between two events, and helpers that elections and replication
 * share.
 */
import { currentMembersOf, type Log } from "./log.ts";
import type { Message, MessageBody, NodeId, ReadResult, SnapshotMeta, Timing } from "./types.ts";

export type RaftRole = "follower" | "precandidate" | "candidate" | "leader";

/** A leader's view of the progress of another server. */
export interface Peer {
  /** Its log equals ours up to here, on its disk. */
  match: number;
  /** Index of the next entry to send. */
  next: number;
  /** Time of its last reply, or of the creation of this record. */
  lastContactAt: number;
  /** The latest heartbeat that it has answered. */
  round: number;
  /** The end of its log is unknown, so only one message is sent at a time. */
  isProbing: boolean;
  /** A probing message is unanswered. */
  isPaused: boolean;
  /** Last indexes of messages with entries that are not acknowledged yet. */
  inFlight: number[];
  /** When it was sent a snapshot that it has not acknowledged; null for none. */
  snapshotAt: number | null;
  /** The last heartbeat that needed no reply. In an idle cluster the same object is sent again. */
  quiet: Extract<Message, { readonly kind: "append" }> | null;
}

export interface PendingRead {
  readonly context: number;
  readonly index: number;
  readonly round: number;
}

export interface Raft {
  readonly id: NodeId;
  readonly timing: Timing;
  /** 0 ≤ x < 1. */
  readonly random: () => number;
  readonly log: Log;
  term: number;
  /** "" for none, as with `leader`. */
  vote: NodeId;
  role: RaftRole;
  leader: NodeId;
  /** Time of the last message from the leader. */
  lastContactAt: number;
  electionAt: number;
  readonly votes: Map<NodeId, boolean>;
  commit: number;
  /** The last index that has been handed out to be applied. */
  applied: number;
  /** This field and those up to `transferUntil` are used only by a leader. */
  readonly peers: Map<NodeId, Peer>;
  heartbeatAt: number;
  /** Counts the heartbeats, so that a reply shows which one it answers. */
  round: number;
  reads: PendingRead[];
  /** The server that is to take over leadership; "" for none. */
  transferTo: NodeId;
  transferUntil: number;
  /** This field and the following ones are collected for the next Ready. */
  hardChanged: boolean;
  messages: Message[];
  afterWrite: Message[];
  readResults: ReadResult[];
  restored: SnapshotMeta | null;
}

/** Queues a message that does not depend on our own disk. */
export function sendNow(raft: Raft, to: NodeId, body: MessageBody, term = raft.term): void {
  raft.messages.push({ from: raft.id, to, term, ...body });
}

/** Queues a vote or an acknowledgement, which is sent once all earlier writes are on disk. */
export function sendWritten(raft: Raft, to: NodeId, body: MessageBody, term = raft.term): void {
  raft.afterWrite.push({ from: raft.id, to, term, ...body });
}

/** Whether `holds` is true for a majority of the voters. */
export function hasQuorum(raft: Raft, holds: (id: NodeId) => boolean): boolean {
  const { voters } = currentMembersOf(raft.log);
  return voters.filter(holds).length * 2 > voters.length;
}

export function isVoter({ log, id }: Raft): boolean {
  return currentMembersOf(log).voters.includes(id);
}

/** Sets a new, randomized election timeout. */
export function resetElectionTimer(raft: Raft, now: number): void {
  const { electionMs, spreadMs } = raft.timing;
  raft.electionAt = now + electionMs + spreadMs * raft.random();
}

export function setTerm(raft: Raft, term: number, vote: NodeId): void {
  raft.term = term;
  raft.vote = vote;
  raft.hardChanged = true;
}

/** `leader` is "" if it is unknown; `term` may be a newer one. */
export function becomeFollower(raft: Raft, term: number, leader: NodeId, now: number): void {
  if (term > raft.term) setTerm(raft, term, "");
  raft.role = "follower";
  raft.leader = leader;
  if (leader !== "") raft.lastContactAt = now;
  raft.votes.clear();
  raft.peers.clear();
  raft.transferTo = "";
  for (const { context } of raft.reads) raft.readResults.push({ context, index: null });
  raft.reads = [];
  resetElectionTimer(raft, now);
}
