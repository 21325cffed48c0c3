// SPDX-License-Identifier: Apache-2.0
/**
 * Replication of the log from the leader to the others, commits, and reads.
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
  entriesFrom,
  lastIndex,
  membersIndex,
  membersOf,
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

/** Octets of entries in one message: a heartbeat behind it does not wait for long. */
const APPEND_OCTETS = 256 * 1024;
/** Part of the election timeout in which a server that is up to date need not answer heartbeats. */
const SILENT_PART = 0.75;
/** Messages with entries on their way to one server. */
const WINDOW = 8;

export function becomeLeader(raft: Raft, now: number): void {
  raft.role = "leader";
  raft.leader = raft.id;
  raft.votes.clear();
  raft.peers.clear();
  appendOwn(raft, { kind: "empty" }, now);
  sendHeartbeats(raft, now);
}

/** Appends an entry of the leader itself. It is sent with the one that `isLast`. */
export function appendOwn(raft: Raft, payload: Payload, now: number, isLast = true): Entry {
  const entry: Entry = { index: lastIndex(raft.log) + 1, term: raft.term, ...payload };
  appendEntries(raft.log, [entry]);
  if (entry.kind === "members" || entry.kind === "empty") syncPeers(raft, now);
  if (isLast) for (const id of raft.peers.keys()) sendAppend(raft, id, now);
  return entry;
}

/** Keeps one record for each other member. */
function syncPeers(raft: Raft, now: number): void {
  const { voters, learners } = membersOf(raft.log);
  const wanted = [...voters, ...learners].filter((id) => id !== raft.id);
  for (const id of [...raft.peers.keys()]) if (!wanted.includes(id)) raft.peers.delete(id);
  for (const id of wanted) {
    if (raft.peers.has(id)) continue;
    const next = lastIndex(raft.log);
    const unknown = {
      match: 0,
      next,
      lastContactAt: now,
      round: 0,
      isProbing: true,
      isPaused: false,
    };
    raft.peers.set(id, { ...unknown, inFlight: [], snapshotAt: null, quiet: null });
  }
}

/**
 * These servers may have been restarted with less than they have acknowledged. Refusals below `match` count
 * as late messages, so they would never get it again.
 */
export function forgetProgress(raft: Raft, isMeant: (id: NodeId) => boolean): void {
  for (const [id, peer] of raft.peers) if (isMeant(id)) peer.match = 0;
}

/** Sends a heartbeat, with what there is to send, and steps down when no majority answers. */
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

/** Sends the entries that a server lacks. Without any, only a heartbeat is sent. */
function sendAppend(raft: Raft, id: NodeId, now: number, isHeartbeat = false): void {
  const { log, commit, round } = raft;
  const peer = raft.peers.get(id)!;
  let prevIndex = peer.next - 1;
  let prevTerm = termAt(log, prevIndex);
  let entries: readonly Entry[] = [];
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
  const { quiet } = peer;
  // The term is that of the leader, and so of all its records of others.
  if (quiet === null || quiet.prevIndex !== prevIndex || quiet.commit !== commit) {
    const about = { from: raft.id, to: id, term: raft.term };
    peer.quiet = { ...about, ...body, round: 0, quiet: true };
  }
  raft.messages.push(peer.quiet!);
}

/** A follower must reply within the election timeout, and at once if something waits for it. */
function wantsReply({ log, reads, transferTo, timing }: Raft, peer: Peer, now: number): boolean {
  const isBehind = peer.match < lastIndex(log) || peer.snapshotAt !== null;
  const isDue = now - peer.lastContactAt >= timing.electionMs * SILENT_PART;
  return isBehind || isDue || reads.length > 0 || transferTo !== "";
}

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
  // P2: up to `known` both logs are equal, whatever this message begins with.
  const known = raft.commit;
  if (prevIndex > known && termAt(log, prevIndex) !== prevTerm) {
    reply(false, hintFor(raft, prevIndex));
    return;
  }
  const fresh = message.entries.findIndex(
    ({ index, term }) => index > known && termAt(log, index) !== term,
  );
  if (fresh >= 0) appendEntries(log, message.entries.slice(fresh));
  const index = Math.max(known, prevIndex + message.entries.length);
  raft.commit = Math.max(raft.commit, Math.min(message.commit, index));
  if (!message.quiet) reply(true, index);
}

/** The last index that may be equal: before all entries of the term that was wrong. */
function hintFor({ log, commit }: Raft, prevIndex: number): number {
  const last = lastIndex(log);
  if (prevIndex > last) return last;
  const wrong = termAt(log, prevIndex);
  let index = prevIndex - 1;
  while (index > commit && termAt(log, index) === wrong) index -= 1;
  return index;
}

export function onAppendReply(raft: Raft, message: MessageOf<"appendReply">, now: number): void {
  const { from, ok, index, prevIndex, round } = message;
  const peer = raft.peers.get(from);
  if (raft.role !== "leader" || peer === undefined) return;
  peer.lastContactAt = now;
  peer.round = Math.max(peer.round, round);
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
  if (!raft.peers.has(from)) return;
  sendAppend(raft, from, now);
  maybeTransfer(raft, now);
}

/** P1. */
export function maybeCommit(raft: Raft, now: number): void {
  const { log } = raft;
  let index = lastIndex(log);
  const has = (id: NodeId): boolean =>
    (id === raft.id ? log.stable : (raft.peers.get(id)?.match ?? 0)) >= index;
  while (index > raft.commit && !hasQuorum(raft, has)) index -= 1;
  if (index <= raft.commit || termAt(log, index) !== raft.term) return;
  raft.commit = index;
  const { voters } = membersOf(log);
  // They learn it at once, and not with the next heartbeat.
  for (const id of raft.peers.keys()) sendAppend(raft, id, now, true);
  if (!voters.includes(raft.id) && membersIndex(log) <= index)
    becomeFollower(raft, raft.term, "", now);
}

/** P3: gives false where the leader does not know yet what is committed. */
export function beginRead(raft: Raft, context: number, now: number): boolean {
  if (raft.role !== "leader" || termAt(raft.log, raft.commit) !== raft.term) return false;
  raft.reads.push({ context, index: raft.commit, round: raft.round + 1 });
  sendHeartbeats(raft, now);
  advanceReads(raft);
  return true;
}

function advanceReads(raft: Raft): void {
  while (raft.reads.length > 0) {
    const { context, index, round } = raft.reads[0]!;
    const has = (id: NodeId): boolean =>
      id === raft.id || (raft.peers.get(id)?.round ?? 0) >= round;
    if (!hasQuorum(raft, has)) return;
    raft.reads.shift();
    raft.readResults.push({ context, index });
  }
}

/** P4: why members cannot be changed to these now, or null. */
export function refuseMembers(raft: Raft, next: Members): string | null {
  const { log, commit } = raft;
  if (membersIndex(log) > commit) return "another change of members is under way";
  if (termAt(log, commit) !== raft.term) return "the leader was just elected";
  const now = membersOf(log).voters;
  const others = now.filter((id) => !next.voters.includes(id)).length;
  const added = next.voters.filter((id) => !now.includes(id)).length;
  if (others + added > 1) return "only one voter can change at a time";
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

/** The state of a snapshot is there and saved: takes it unless the log knows as much. */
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
