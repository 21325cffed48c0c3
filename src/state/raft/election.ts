// SPDX-License-Identifier: Apache-2.0
/**
 * Elections.
 *
 * Invariants
 *   E1  A server votes once in each term, also for itself, and the vote is on disk before it is
 *       sent.
 *   E2  Only a server with all entries that may be committed gets votes: its last entry must not be
 *       older than the voter's.
 *   E3  Before an election there is a pre-vote, which changes nothing, and servers with a working
 *       leader vote no. So a server that was cut off can return without replacing that leader.
 */
import { lastIndex, lastTerm, membersOf } from "./log.ts";
import { becomeLeader } from "./replication.ts";
import {
  becomeFollower,
  hasQuorum,
  isVoter,
  type Raft,
  resetElectionTimer,
  sendNow,
  sendWritten,
  setTerm,
} from "./state.ts";
import type { Message, MessageBody } from "./types.ts";

type MessageOf<K extends MessageBody["kind"]> = Extract<Message, { readonly kind: K }>;

/** Asks whether an election would be won (E3). */
export function startPreVote(raft: Raft, now: number): void {
  resetElectionTimer(raft, now);
  if (!isVoter(raft)) return;
  raft.role = "precandidate";
  raft.leader = "";
  raft.votes.clear();
  const body = { kind: "prevote", ...lastOf(raft) } as const;
  for (const to of othersOf(raft)) sendNow(raft, to, body, raft.term + 1);
  recordVote(raft, raft.id, true, now);
}

/** Begins a new term. `asked` by the leader of this one, which E3 would protect. */
export function campaign(raft: Raft, now: number, asked: boolean): void {
  resetElectionTimer(raft, now);
  if (!isVoter(raft)) return;
  setTerm(raft, raft.term + 1, raft.id);
  raft.role = "candidate";
  raft.leader = "";
  raft.votes.clear();
  const body = { kind: "vote", asked, ...lastOf(raft) } as const;
  for (const to of othersOf(raft)) sendWritten(raft, to, body);
  sendWritten(raft, raft.id, { kind: "voteReply", granted: true });
}

function lastOf({ log }: Raft) {
  return { lastIndex: lastIndex(log), lastTerm: lastTerm(log) };
}

function othersOf({ log, id }: Raft): readonly string[] {
  return membersOf(log).voters.filter((one) => one !== id);
}

/**
 * The connection of the leader has ended, as it does at once when its process dies: the election need
 * not wait for the timeout. If the leader still works, servers in contact with it vote no (E3).
 */
export function forgetLeader(raft: Raft, now: number): void {
  if (raft.role !== "follower" || raft.leader === "") return;
  raft.leader = "";
  raft.electionAt = Math.min(raft.electionAt, now + raft.timing.spreadMs * raft.random());
}

/** Whether a leader that works would be replaced (E3). */
export function hasRecentLeader(raft: Raft, now: number): boolean {
  if (raft.role === "leader") return true;
  return raft.leader !== "" && now - raft.lastContactAt < raft.timing.electionMs;
}

export function onPrevote(raft: Raft, message: MessageOf<"prevote">): void {
  const granted = message.term > raft.term && isUpToDate(raft, message);
  const term = granted ? message.term : raft.term;
  sendNow(raft, message.from, { kind: "prevoteReply", granted }, term);
}

export function onVote(raft: Raft, message: MessageOf<"vote">, now: number): void {
  const isFree = raft.vote === message.from || (raft.vote === "" && raft.leader === "");
  const granted = isFree && isUpToDate(raft, message);
  if (granted && raft.vote === "") setTerm(raft, raft.term, message.from);
  if (granted) resetElectionTimer(raft, now);
  sendWritten(raft, message.from, { kind: "voteReply", granted });
}

/** E2. */
function isUpToDate({ log }: Raft, asked: { lastIndex: number; lastTerm: number }): boolean {
  const term = lastTerm(log);
  return asked.lastTerm > term || (asked.lastTerm === term && asked.lastIndex >= lastIndex(log));
}

export function onPrevoteReply(raft: Raft, message: MessageOf<"prevoteReply">, now: number): void {
  const isOurs = !message.granted || message.term === raft.term + 1;
  if (raft.role === "precandidate" && isOurs) recordVote(raft, message.from, message.granted, now);
}

export function onVoteReply(raft: Raft, message: MessageOf<"voteReply">, now: number): void {
  if (raft.role === "candidate") recordVote(raft, message.from, message.granted, now);
}

function recordVote(raft: Raft, from: string, granted: boolean, now: number): void {
  raft.votes.set(from, granted);
  if (hasQuorum(raft, (id) => raft.votes.get(id) === true)) {
    if (raft.role === "precandidate") campaign(raft, now, false);
    else becomeLeader(raft, now);
  } else if (hasQuorum(raft, (id) => raft.votes.get(id) === false))
    becomeFollower(raft, raft.term, "", now);
}
