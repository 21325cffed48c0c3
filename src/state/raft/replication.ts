// SPDX-License-Identifier: Apache-2.0
/**
 * Replication of the log from the leader to the others, commits, and reads. For each other server
 * (a peer), the leader keeps `match`, the last index that the peer is known to have, and `next`,
 * the next index to send. While it does not know where their logs agree, it is "probing": it sends
 * one message with entries, and pauses until a reply or the next heartbeat. After that it sends up
 * to WINDOW messages ahead, and `inFlight` has the last index of each. `round` counts heartbeats.
 * Replies echo it, which confirms reads.
 *
 * Invariants
 *   P1  An entry is committed when a majority has it on disk and it, or a later one there, is of
 *       the leader's own term: an older one alone could still be replaced.
 *   P2  A committed entry is never replaced.
 *   P3  A read uses the state at an index that was committed when the read arrived, after a
 *       majority has since confirmed that this server is still the leader.
 *   P4  Members change by one server at a time, after the change before is committed, and not
 *       before the leader has committed something itself: otherwise there could be two majorities
 *       without a common server.
 */
import { assert } from "../../base/common/assert.ts";
import {
  appendEntries,
  currentMembersOf,
  entriesFrom,
  lastIndex,
  membersIndex,
  resetLog,
  termAt,
} from "./log.ts";
import { becomeFollower, hasQuorum, type Peer, type Raft, sendNow, sendWritten } from "./state.ts";
import type {
  Entry,
  Members,
  Message,
  MessageBody,
  NodeId,
  Payload,
  SnapshotMeta,
} from "./types.ts";

type MessageOf<K extends MessageBody["kind"]> = Extract<Message, { readonly kind: K }>;

/**
 * The bytes of entries in one message are limited, so that a heartbeat after it is not delayed for
 * long.
 */
const APPEND_OCTETS = 256 * 1024;
/**
 * The fraction of the election timeout during which a server that is up to date need not answer
 * heartbeats.
 */
const SILENT_PART = 0.75;
/** The most unacknowledged messages with entries to one server. */
const WINDOW = 8;

export function becomeLeader(raft: Raft, now: number): void {
  raft.role = "leader";
  raft.leader = raft.id;
  raft.votes.clear();
  raft.peers.clear();
  appendAsLeader(raft, { kind: "empty" }, now);
  sendHeartbeats(raft, now);
}

/** Appends a new entry on the leader. Entries are sent to the others when `isLast` ends a batch. */
export function appendAsLeader(raft: Raft, payload: Payload, now: number, isLast = true): Entry {
  const entry: Entry = { index: lastIndex(raft.log) + 1, term: raft.term, ...payload };
  appendEntries(raft.log, [entry]);
  if (entry.kind === "members" || entry.kind === "empty") syncPeers(raft, now);
  if (isLast) for (const id of raft.peers.keys()) sendAppend(raft, id, now);
  return entry;
}

/** Keeps one record for each other member. */
function syncPeers(raft: Raft, now: number): void {
  const { voters, learners } = currentMembersOf(raft.log);
  const wanted = [...voters, ...learners].filter((id) => id !== raft.id);
  for (const id of [...raft.peers.keys()]) if (!wanted.includes(id)) raft.peers.delete(id);

  for (const id of wanted) {
    if (raft.peers.has(id)) continue;
    const next = lastIndex(raft.log);
    const initialProgress = {
      match: 0,
      next,
      lastContactAt: now,
      round: 0,
      isProbing: true,
      isPaused: false,
    };
    raft.peers.set(id, { ...initialProgress, inFlight: [], snapshotAt: null, quiet: null });
  }
}

/**
 * Forgets how much of the log the matching servers have. They may have restarted with less than
 * they had acknowledged. A refusal below `match` counts as a late message, so they would otherwise
 * never get those entries again.
 */
export function forgetProgress(raft: Raft, matches: (id: NodeId) => boolean): void {
  for (const [id, peer] of raft.peers) if (matches(id)) peer.match = 0;
}

/**
 * Sends a heartbeat, with any pending entries, to each server. Steps down if no majority has
 * answered lately.
 */
export function sendHeartbeats(raft: Raft, now: number): void {
  const { electionMs, heartbeatMs } = raft.timing;
  const isActive = (id: NodeId): boolean =>
    id === raft.id || now - (raft.peers.get(id)?.lastContactAt ?? 0) <= 2 * electionMs;
  if (!hasQuorum(raft, isActive)) {
    becomeFollower(raft, raft.term, "", now);
    return;
  }

  if (raft.transferTo !== "" && now >= raft.transferUntil) raft.transferTo = "";
  raft.heartbeatAt = now + heartbeatMs;
  raft.round += 1;

  for (const [id, peer] of raft.peers) {
    peer.isPaused = false;
    sendAppend(raft, id, now, true);
  }
}

/**
 * Sends the entries that a server lacks. If there are none, it sends a message only if
 * `isHeartbeat` is set.
 */
function sendAppend(raft: Raft, id: NodeId, now: number, isHeartbeat = false): void {
  const { log, commit, round } = raft;
  const peer = raft.peers.get(id)!;
  let prevIndex = peer.next - 1;
  let prevTerm = termAt(log, prevIndex);
  let entries: readonly Entry[] = [];

  // The log no longer has the entry before `next`, or a snapshot is still on its way.
  if (prevTerm === null || peer.snapshotAt !== null) {
    sendSnapshot(raft, id, peer, now);
    // The reply shows whether it has installed the snapshot.
    prevIndex = log.snapshot.index;
    prevTerm = log.snapshot.term;
  } else if (!peer.isPaused && peer.inFlight.length < WINDOW) {
    entries = entriesFrom(log, peer.next, APPEND_OCTETS);
  }
  if (entries.length === 0 && !isHeartbeat) return;

  if (entries.length > 0) {
    if (peer.isProbing) peer.isPaused = true;
    else {
      peer.next += entries.length;
      peer.inFlight.push(peer.next - 1);
    }
  }

  const body = { kind: "append", prevIndex, prevTerm, entries, commit } as const;
  if (entries.length > 0 || wantsReply(raft, peer, now)) {
    sendNow(raft, id, { ...body, round, quiet: false });
    return;
  }

  // No reply is needed. The last such heartbeat is reused if it is still the same.
  const { quiet } = peer;
  // The term need not be compared, because the records of peers are dropped when it changes.
  if (quiet === null || quiet.prevIndex !== prevIndex || quiet.commit !== commit) {
    const envelope = { from: raft.id, to: id, term: raft.term };
    peer.quiet = { ...envelope, ...body, round: 0, quiet: true };
  }
  raft.messages.push(peer.quiet!);
}

/** A follower must reply within the election timeout, and at once if something waits for it. */
function wantsReply({ log, reads, transferTo, timing }: Raft, peer: Peer, now: number): boolean {
  const isBehind = peer.match < lastIndex(log) || peer.snapshotAt !== null;
  const isDue = now - peer.lastContactAt >= timing.electionMs * SILENT_PART;
  return isBehind || isDue || reads.length > 0 || transferTo !== "";
}

/** Sends the snapshot, unless the last one was sent less than `snapshotMs` ago. */
function sendSnapshot(raft: Raft, id: NodeId, peer: Peer, now: number): void {
  const { snapshotAt } = peer;
  if (snapshotAt !== null && now - snapshotAt < raft.timing.snapshotMs) return;
  peer.snapshotAt = now;
  peer.inFlight = [];
  sendNow(raft, id, { kind: "snapshot", snapshot: raft.log.snapshot });
}

/** Appends the entries from this term's leader. */
export function onAppend(raft: Raft, message: MessageOf<"append">): void {
  const { from, prevIndex, prevTerm, round } = message;
  const reply = (ok: boolean, index: number): void =>
    sendWritten(raft, from, { kind: "appendReply", ok, index, prevIndex, round });
  const { log } = raft;

  // Up to `known` both logs are equal, whatever this message begins with, because committed entries
  // are never replaced (P2).
  const known = raft.commit;
  if (prevIndex > known && termAt(log, prevIndex) !== prevTerm) {
    reply(false, findRejectHint(raft, prevIndex));
    return;
  }

  const firstNew = message.entries.findIndex(
    ({ index, term }) => index > known && termAt(log, index) !== term,
  );
  if (firstNew >= 0) appendEntries(log, message.entries.slice(firstNew));

  const index = Math.max(known, prevIndex + message.entries.length);
  raft.commit = Math.max(raft.commit, Math.min(message.commit, index));
  if (!message.quiet) reply(true, index);
}

/**
 * Returns the last index at which the logs may be equal: the one before all entries of the
 * conflicting term.
 */
function findRejectHint({ log, commit }: Raft, prevIndex: number): number {
  const last = lastIndex(log);
  if (prevIndex > last) return last;
  const conflictingTerm = termAt(log, prevIndex);
  let index = prevIndex - 1;
  while (index > commit && termAt(log, index) === conflictingTerm) index -= 1;
  return index;
}

export function onAppendReply(raft: Raft, message: MessageOf<"appendReply">, now: number): void {
  const { from, ok, index, prevIndex, round } = message;
  const peer = raft.peers.get(from);
  if (raft.role !== "leader" || peer === undefined) return;

  peer.lastContactAt = now;
  peer.round = Math.max(peer.round, round);
  // After a success, `index` is the last entry that the peer has in common with the leader. After a
  // refusal it is a hint, from which probing starts again. A refusal is ignored while a snapshot is
  // on its way, and if it is late: its `prevIndex` has been acknowledged since.
  if (ok) {
    peer.match = Math.max(peer.match, index);
    peer.next = Math.max(peer.next, index + 1);
    peer.inFlight = peer.inFlight.filter((last) => last > peer.match);
    peer.isProbing = false;
    peer.isPaused = false;
    if (peer.match >= raft.log.snapshot.index) peer.snapshotAt = null;
  } else if (peer.snapshotAt === null && prevIndex > peer.match) {
    peer.next = Math.max(peer.match + 1, Math.min(index + 1, prevIndex));
    peer.inFlight = [];
    peer.isProbing = true;
    peer.isPaused = false;
  }

  advanceReads(raft);
  maybeCommit(raft, now);
  // The commit may have made this server step down.
  if (!raft.peers.has(from)) return;
  sendAppend(raft, from, now);
  maybeTransfer(raft, now);
}

/**
 * Advances the commit index to the last entry that a majority has on disk, if it is of this term
 * (P1).
 */
export function maybeCommit(raft: Raft, now: number): void {
  const { log } = raft;
  let index = lastIndex(log);
  const hasEntry = (id: NodeId): boolean =>
    (id === raft.id ? log.stable : (raft.peers.get(id)?.match ?? 0)) >= index;
  while (index > raft.commit && !hasQuorum(raft, hasEntry)) index -= 1;
  if (index <= raft.commit || termAt(log, index) !== raft.term) return;

  raft.commit = index;
  const { voters } = currentMembersOf(log);
  // The others learn the new commit index at once, and not with the next heartbeat.
  for (const id of raft.peers.keys()) sendAppend(raft, id, now, true);

  // A leader that has committed its own removal steps down.
  if (!voters.includes(raft.id) && membersIndex(log) <= index)
    becomeFollower(raft, raft.term, "", now);
}

/**
 * Starts a linearizable read (P3). Returns false if this server is not the leader, or does not know
 * yet what is committed.
 */
export function beginRead(raft: Raft, context: number, now: number): boolean {
  if (raft.role !== "leader" || termAt(raft.log, raft.commit) !== raft.term) return false;
  raft.reads.push({ context, index: raft.commit, round: raft.round + 1 });
  sendHeartbeats(raft, now);
  advanceReads(raft);
  return true;
}

/** Completes the reads whose heartbeat round a majority has answered. */
function advanceReads(raft: Raft): void {
  while (raft.reads.length > 0) {
    const { context, index, round } = raft.reads[0]!;
    const hasAnswered = (id: NodeId): boolean =>
      id === raft.id || (raft.peers.get(id)?.round ?? 0) >= round;
    if (!hasQuorum(raft, hasAnswered)) return;
    raft.reads.shift();
    raft.readResults.push({ context, index });
  }
}

/** Returns why the members cannot be changed to `next` at present, or null if they can (P4). */
export function refuseMembers(raft: Raft, next: Members): string | null {
  const { log, commit } = raft;
  if (membersIndex(log) > commit) return "another change of members is under way";
  if (termAt(log, commit) !== raft.term) return "the leader was just elected";

  const voters = currentMembersOf(log).voters;
  const removed = voters.filter((id) => !next.voters.includes(id)).length;
  const added = next.voters.filter((id) => !voters.includes(id)).length;
  if (removed + added > 1) return "only one voter can change at a time";
  return next.voters.length === 0 ? "one voter must remain" : null;
}

/** Asks the target of a transfer to campaign, once its log is complete (TimeoutNow). */
export function maybeTransfer(raft: Raft, now: number): void {
  const { transferTo } = raft;
  if (transferTo === "" || now >= raft.transferUntil) return;
  if (raft.peers.get(transferTo)?.match !== lastIndex(raft.log)) return;
  sendNow(raft, transferTo, { kind: "campaign" });
}

/** Replaces the whole log. */
export function restoreSnapshot(raft: Raft, snapshot: SnapshotMeta): void {
  resetLog(raft.log, snapshot);
  raft.commit = snapshot.index;
  raft.applied = snapshot.index;
  raft.restored = snapshot;
}

/**
 * Handles a snapshot whose state has been received and saved. It replaces the log, unless the log
 * already has its last entry.
 */
export function onSnapshot(raft: Raft, message: MessageOf<"snapshot">): void {
  const { snapshot, from } = message;
  const { log } = raft;
  const { index } = snapshot;
  if (index > raft.commit) {
    if (termAt(log, index) === snapshot.term) raft.commit = index;
    else restoreSnapshot(raft, snapshot);
  }
  assert(raft.commit >= index);
  const reply = { ok: true, index: raft.commit, prevIndex: index, round: 0 };
  sendWritten(raft, from, { kind: "appendReply", ...reply });
}
