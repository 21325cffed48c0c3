// SPDX-License-Identifier: Apache-2.0
/**
 * The Raft consensus algorithm without I/O: a few servers agree on one log, as long as a majority
 * of them works. This file has the functions that a caller uses.
 *
 * There is no socket, disk, clock or randomness here. The input is messages and times, and
 * `takeReady` returns what must be sent, written and applied. So a test can simulate years of
 * faults in whole clusters within seconds (test/unit/state/raft/raft.test.ts), and a server runs the
 * same code with real I/O (src/cluster).
 *
 * After Ongaro, "Consensus: Bridging Theory and Practice" (2014): §3 elections and log, §3.10 transfer,
 * §4 members one by one, §6.4 reads, §9.6 pre-vote.
 *
 * Invariants
 *   R1  A message that promises something is sent after all earlier writes, even if this step wrote
 *       nothing: a second copy of a message must not be acknowledged while the first is still on
 *       its way to disk.
 *   R2  Entries are applied when they are committed and on our own disk.
 *   R3  A leader without responses from a majority steps down, without sending a message.
 */
import { assert, unreachable } from "../../base/common/assert.ts";
import {
  campaign,
  hasRecentLeader,
  onPrevote,
  onPrevoteReply,
  onVote,
  onVoteReply,
  startPreVote,
} from "./election.ts";
import { compactLog, createLog, lastIndex, termAt } from "./log.ts";
import {
  appendAsLeader,
  beginRead,
  maybeCommit,
  maybeTransfer,
  onAppend,
  onAppendReply,
  onSnapshot,
  refuseMembers,
  restoreSnapshot,
  sendHeartbeats,
} from "./replication.ts";
import { becomeFollower, type Raft, resetElectionTimer, sendNow, sendWritten } from "./state.ts";
import type {
  Entry,
  HardState,
  Members,
  Message,
  NodeId,
  Ready,
  SnapshotMeta,
  Timing,
} from "./types.ts";

export { forgetLeader } from "./election.ts";
export { forgetProgress } from "./replication.ts";

/** The settings of a server, and its state as read from disk. */
export interface RaftOptions {
  readonly id: NodeId;
  readonly timing: Timing;
  readonly random: () => number;
  readonly hardState: HardState;
  /** The saved snapshot; its index is 0 if there is none. */
  readonly snapshot: SnapshotMeta;
  readonly entries: readonly Entry[];
  readonly now: number;
}

/** A server without a cluster waits until a leader contacts it. */
const NO_MEMBERS: Members = { voters: [], learners: [] };
export const NO_SNAPSHOT: SnapshotMeta = { index: 0, term: 0, members: NO_MEMBERS };

export function createRaft(options: RaftOptions): Raft {
  const { id, timing, random, hardState, snapshot, entries, now } = options;
  const raft: Raft = {
    id,
    timing,
    random,
    log: createLog(snapshot, entries),
    term: hardState.term,
    vote: hardState.vote,
    role: "follower",
    leader: "",
    lastContactAt: now,
    electionAt: now,
    votes: new Map(),
    commit: snapshot.index,
    applied: snapshot.index,
    peers: new Map(),
    heartbeatAt: now,
    round: 0,
    reads: [],
    transferTo: "",
    transferUntil: now,
    hardChanged: false,
    messages: [],
    afterWrite: [],
    readResults: [],
    restored: null,
  };
  resetElectionTimer(raft, now);
  return raft;
}

/** Processes one message. */
export function step(raft: Raft, message: Message, now: number): void {
  const { kind, term, from } = message;
  if (term > raft.term) {
    // A vote with `asked` is for an election that the leader itself has asked for, so it is no
    // challenge.
    const challengesLeader = kind === "prevote" || (kind === "vote" && !message.asked);
    if (challengesLeader && hasRecentLeader(raft, now)) return;

    // The term of a pre-vote is only proposed, so it is not adopted.
    const hasProposedTerm = kind === "prevote" || (kind === "prevoteReply" && message.granted);
    if (!hasProposedTerm) becomeFollower(raft, term, isFromLeader(message) ? from : "", now);
  } else if (term < raft.term) {
    refuseOldTerm(raft, message);
    return;
  }

  switch (kind) {
    case "prevote":
      onPrevote(raft, message);
      break;
    case "prevoteReply":
      onPrevoteReply(raft, message, now);
      break;
    case "vote":
      onVote(raft, message, now);
      break;
    case "voteReply":
      onVoteReply(raft, message, now);
      break;
    case "append":
      onLeaderContact(raft, from, now);
      onAppend(raft, message);
      break;
    case "appendReply":
      onAppendReply(raft, message, now);
      break;
    case "snapshot":
      onLeaderContact(raft, from, now);
      onSnapshot(raft, message);
      break;
    case "campaign":
      if (raft.role === "follower") campaign(raft, now, true);
      break;
    default:
      unreachable(message);
  }
}

function isFromLeader({ kind }: Message): boolean {
  return kind === "append" || kind === "snapshot";
}

function onLeaderContact(raft: Raft, from: NodeId, now: number): void {
  assert(raft.role !== "leader", "two leaders in one term");
  if (raft.role === "follower" && raft.leader === from) {
    raft.lastContactAt = now;
    resetElectionTimer(raft, now);
  } else becomeFollower(raft, raft.term, from, now);
}

/** A leader or pre-candidate of an old term is sent the new term; its message is ignored. */
function refuseOldTerm(raft: Raft, message: Message): void {
  const { kind, from } = message;
  if (kind === "prevote") sendNow(raft, from, { kind: "prevoteReply", granted: false });
  else if (isFromLeader(message)) {
    const reply = { ok: false, index: 0, prevIndex: 0, round: 0 };
    sendWritten(raft, from, { kind: "appendReply", ...reply });
  }
}

/** Sends heartbeats or starts a pre-vote, if that is due. Call it at `wakeAt`, or later. */
export function tick(raft: Raft, now: number): void {
  if (raft.role === "leader") {
    if (now >= raft.heartbeatAt) sendHeartbeats(raft, now);
  } else if (now >= raft.electionAt) startPreVote(raft, now);
}

/** The time of the next heartbeat or election timeout. */
export function wakeAt(raft: Raft): number {
  return raft.role === "leader" ? raft.heartbeatAt : raft.electionAt;
}

/**
 * Appends data to the log, and returns its entry. The data takes effect if that entry is committed
 * with this term. Returns null if this server is not the leader, or is transferring leadership.
 * Entries are sent when `isLast` ends a batch.
 */
export function propose(raft: Raft, data: Uint8Array, now: number, isLast = true): Entry | null {
  if (raft.role !== "leader" || raft.transferTo !== "") return null;
  return appendAsLeader(raft, { kind: "data", data }, now, isLast);
}

/** Changes the members; returns the reason if that is not possible now. */
export function proposeMembers(raft: Raft, members: Members, now: number): string | null {
  if (raft.role !== "leader") return "this server is not the leader";
  const refusal = refuseMembers(raft, members);
  if (refusal === null) appendAsLeader(raft, { kind: "members", members }, now);
  return refusal;
}

/** Requests the index for a linearizable read; the result is in `reads` of a Ready. */
export function readIndex(raft: Raft, context: number, now: number): boolean {
  return beginRead(raft, context, now);
}

/**
 * Whether this server is the leader and has committed an entry of its own term, so that it knows
 * everything that was committed before.
 */
export function leads({ role, log, commit, term }: Raft): boolean {
  return role === "leader" && termAt(log, commit) === term;
}

/** Gives leadership to another voter, unless that takes longer than an election. */
export function transfer(raft: Raft, to: NodeId, now: number): void {
  if (raft.role !== "leader" || !raft.peers.has(to)) return;
  raft.transferTo = to;
  raft.transferUntil = now + raft.timing.electionMs;
  maybeTransfer(raft, now);
}

/** Returns the work that has accumulated since the last call, or null if there is none. */
export function takeReady(raft: Raft): Ready | null {
  const { log, messages, afterWrite, readResults: reads, restored } = raft;
  // `log.entries[0]` has the index `log.snapshot.index + 1`.
  const entries = log.entries.slice(log.unwritten - log.snapshot.index - 1);
  // Entries are applied only when they are committed and on our own disk (R2).
  const applyUntil = Math.min(raft.commit, log.stable);
  const isIdle = messages.length + afterWrite.length + reads.length + entries.length === 0;
  if (isIdle && applyUntil <= raft.applied && !raft.hardChanged && restored === null) return null;

  const hardState = raft.hardChanged ? { term: raft.term, vote: raft.vote } : null;
  const { index } = log.snapshot;
  const committed = log.entries.slice(
    raft.applied - index,
    Math.max(raft.applied, applyUntil) - index,
  );

  log.unwritten = lastIndex(log) + 1;
  raft.applied = Math.max(raft.applied, applyUntil);
  raft.hardChanged = false;
  raft.messages = [];
  raft.afterWrite = [];
  raft.readResults = [];
  raft.restored = null;

  const written = { index: lastIndex(log), epoch: log.epoch };
  return { messages, restored, hardState, entries, afterWrite, written, committed, reads };
}

/** Reports that everything of a Ready is on disk. Call it in the order of the Readys. */
export function persisted(raft: Raft, { index, epoch }: Ready["written"], now: number): void {
  // The entries may have been replaced meanwhile by others that are still to be written.
  if (epoch !== raft.log.epoch || index <= raft.log.stable) return;
  raft.log.stable = index;
  if (raft.role === "leader") maybeCommit(raft, now);
}

/**
 * Continues the log after `snapshot`. This is for a server that has saved that state, but has lost
 * the end of its log, which no other server will send.
 */
export function resumeAt(raft: Raft, snapshot: SnapshotMeta, now: number): void {
  assert(
    snapshot.index > lastIndex(raft.log),
    "the Raft log already has the entries of the snapshot",
  );
  becomeFollower(raft, Math.max(raft.term, snapshot.term), "", now);
  restoreSnapshot(raft, snapshot);
}

/** Drops the entries up to `index`, after the state at that index has been saved. */
export function compact(raft: Raft, index: number): void {
  assert(index <= raft.applied, "only applied entries can be compacted");
  // A newer state may have come from the leader while this one was written.
  if (index > raft.log.snapshot.index) compactLog(raft.log, index);
}
