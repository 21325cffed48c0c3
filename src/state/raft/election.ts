// SPDX-License-Identifier: Apache-2.0
/**
 * Raft elections: the pre-vote, the vote, and counting the replies.
 *
 * Invariants
 *   E1  A server votes once in each term, also for itself, and the vote is on disk before it is
 *       sent.
 *   E2  Only a server with all entries that may be committed gets votes: its last entry must not be
 *       older than the voter's.
 *   E3  Before an election there is a pre-vote, which changes nothing, and servers with a working
 *       leader vote no. So a server that was cut off can return without replacing that leader.
 */
import { currentMembersOf, lastIndex, lastTerm } from "./log.ts";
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

/** Starts a pre-vote, which tests whether an election would be won (E3). */
export function startPreVote(raft: Raft, now: number): void {
  resetElectionTimer(raft, now);
  if (!isVoter(raft)) return;

  raft.role = "precandidate";
  raft.leader = "";
  raft.votes.clear();

  const body = { kind: "prevote", ...describeLastEntry(raft) } as const;
  for (const to of listOtherVoters(raft)) sendNow(raft, to, body, raft.term + 1);
  recordVote(raft, raft.id, true, now);
}

/**
 * Starts an election in a new term. `asked` means that the current leader has requested it, so
 * voters do not protect that leader (E3).
 */
export function campaign(raft: Raft, now: number, asked: boolean): void {
  resetElectionTimer(raft, now);
  if (!isVoter(raft)) return;

  setTerm(raft, raft.term + 1, raft.id);
  raft.role = "candidate";
  raft.leader = "";
  raft.votes.clear();

  const body = { kind: "vote", asked, ...describeLastEntry(raft) } as const;
  for (const to of listOtherVoters(raft)) sendWritten(raft, to, body);
  // The own vote is sent as a message too, so that it counts only once it is on disk (E1).
  sendWritten(raft, raft.id, { kind: "voteReply", granted: true });
}

function describeLastEntry({ log }: Raft) {
  return { lastIndex: lastIndex(log), lastTerm: lastTerm(log) };
}

function listOtherVoters({ log, id }: Raft): readonly string[] {
  return currentMembersOf(log).voters.filter((voter) => voter !== id);
}

/**
 * Forgets the leader because its connection has ended, which happens at once when its process dies.
 * The election then need not wait for the timeout. If the leader still works, servers in contact
 * with it vote no (E3).
 */
export function forgetLeader(raft: Raft, now: number): void {
  if (raft.role !== "follower" || raft.leader === "") return;
  raft.leader = "";
  raft.electionAt = Math.min(raft.electionAt, now + raft.timing.spreadMs * raft.random());
}

/**
 * Whether this server is the leader or has recently been contacted by it. It then ignores requests
 * for votes (E3).
 */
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

/** Whether the candidate's log is at least as recent as ours (E2). */
function isUpToDate({ log }: Raft, asked: { lastIndex: number; lastTerm: number }): boolean {
  const term = lastTerm(log);
  return asked.lastTerm > term || (asked.lastTerm === term && asked.lastIndex >= lastIndex(log));
}

export function onPrevoteReply(raft: Raft, message: MessageOf<"prevoteReply">, now: number): void {
  const isForThisPreVote = !message.granted || message.term === raft.term + 1;
  if (raft.role === "precandidate" && isForThisPreVote)
    recordVote(raft, message.from, message.granted, now);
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
