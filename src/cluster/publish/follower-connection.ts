// SPDX-License-Identifier: Apache-2.0
/**
 * Serves the connection of one follower: it writes the queued frames, takes statuses and answers
 * requests. The invariants B1 and B2 are in followers.ts.
 */

import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { sameValue } from "../../base/common/same-value.ts";
import { sendFrame } from "../../runtime/net/frames.ts";
import type { FollowerStatus } from "../../state/revision/followers.ts";
import type { FollowerFrame, PageQuestion, PublisherFrame, Signed } from "../follow/frames.ts";
import { isPassed, type PassOn } from "../follow/passed.ts";
import { PIECE_SIZE } from "../raft/install.ts";
import type { SurveyLink } from "../survey/followers.ts";
import type { BranchSurvey, PendingAnswer, WholeSurvey } from "../survey/messages.ts";
import { type AskBulk, isBulkQuestion } from "../thread/bulk.ts";
import type { Store } from "../thread/store.ts";
import { readStatuses } from "./follower-statuses.ts";
import type { Reporting } from "./progress-board.ts";

/**
 * The most octets of replies that may be queued in a socket. A follower requests only a few pieces
 * at a time.
 */
const ANSWERS_MAX = 16 * PIECE_SIZE;
/** The most unanswered requests of one follower. */
const QUESTIONS_MAX = 16;

export interface Follower extends Reporting {
  readonly socket: Duplex;
  readonly surveys: SurveyLink;
  /** Its own status first, and then those of the followers behind it. */
  statuses: readonly FollowerStatus[];
  /** Its latest progress with the store; null before the first. */
  report: Reporting["report"];
  /** The number of its requests that are being answered. */
  questions: number;
  /**
   * `rows`, `revision` and `table` hold the latest frames that the socket has not taken yet (B1).
   */
  rows: Buffer | null;
  revision: readonly Buffer[] | null;
  table: Buffer | null;
}

export interface BoardOptions {
  /** Called with followers that are no longer connected to this server, or to a relay behind it. */
  readonly onGone?: (statuses: readonly FollowerStatus[]) => void;
  /** Called when a follower has connected, or its status has changed. */
  readonly onReport?: (statuses: readonly FollowerStatus[]) => void;
  /** `progress()` may have changed. */
  readonly onProgress?: () => void;
  /**
   * Called with a follower's note for the cluster's estimate of demand, or with null when that
   * follower has disconnected.
   */
  readonly onLoad?: (name: string, note: unknown) => void;
  /**
   * This and the next three answer requests of followers, which are refused if the handler is
   * absent. `page` reads a page of the store.
   */
  readonly page?: (question: PageQuestion) => Promise<Signed>;
  /** Provides signed zones and databases. */
  readonly bulk?: AskBulk;
  /** Takes a change that a follower forwards. */
  readonly passOn?: PassOn;
  /** Surveys the whole cluster. */
  readonly survey?: (survey: WholeSurvey) => Promise<Uint8Array>;
  /** After this time, a change no longer waits for a follower that does not serve it. */
  readonly lateMs?: number;
}

export function askSurvey(
  { name, surveys, statuses }: Follower,
  survey: BranchSurvey,
): PendingAnswer {
  return {
    name,
    tally: surveys.ask(survey),
    /** The followers behind a relay, for which its answer counts too. */
    behind: statuses.slice(1).map((status) => status.name),
  };
}

export function takeStatuses(
  server: string,
  options: BoardOptions,
  follower: Follower,
  raw: unknown,
): void {
  const [own, ...others] = readStatuses(raw);
  if (own === undefined) return;

  const before = follower.statuses;
  const statuses = [{ ...own, name: follower.name, follows: server }, ...others];
  follower.statuses = statuses;
  // The comparison ignores `generation`, which changes with every health table.
  if (sameValue(before, statuses, "generation")) return;

  const names = new Set(statuses.map((status) => status.name));
  options.onGone?.(before.filter((status) => !names.has(status.name)));
  options.onReport?.(statuses);
}

export async function answerFollower(
  store: Pick<Store, "has" | "piece">,
  options: BoardOptions,
  follower: Follower,
  { id, question }: Extract<FollowerFrame, { kind: "ask" }>,
): Promise<void> {
  let reply: PublisherFrame;
  follower.questions += 1;
  try {
    const value = await dispatchQuestion(store, options, follower, question);
    reply = { kind: "answer", id, value, error: "" };
  } catch (error) {
    reply = { kind: "answer", id, value: null, error: (error as Error).message };
  }
  follower.questions -= 1;

  // A follower that asks without reading the replies is disconnected (B1).
  const { socket } = follower;
  if (socket.writableLength > ANSWERS_MAX) socket.destroy();
  else if (socket.writable) sendFrame(socket, reply);
}

/** Passes a follower's request to the handler for its kind. It may throw as well as reject. */
function dispatchQuestion(
  store: Pick<Store, "has" | "piece">,
  { page, bulk, passOn, survey }: BoardOptions,
  follower: Follower,
  question: Extract<FollowerFrame, { kind: "ask" }>["question"],
): Promise<unknown> {
  // The reply to a survey arrives in the form of a request. It is exempt from the limit, as are
  // requests for pieces of files.
  if (question.kind === "survey-reply") return Promise.resolve(follower.surveys.replied(question));
  if (question.kind !== "piece" && follower.questions > QUESTIONS_MAX)
    throw new Error("too many requests at once");

  const refuse = (reason: string): Promise<never> => Promise.reject(new Error(reason));
  if (question.kind === "page")
    return page?.(question) ?? refuse("the upstream server has no store");
  if (question.kind === "survey")
    return (
      survey?.(question) ??
      refuse("the upstream server does not collect reports from other servers")
    );
  if (isBulkQuestion(question))
    return bulk?.(question) ?? refuse("the upstream server offers no signed zones or databases");
  if (isPassed(question)) {
    const from = (follower.socket as Socket).remoteAddress ?? "";
    const change = { ...question, from, follower: follower.name };
    return passOn?.(change) ?? refuse("the upstream server accepts no changes");
  }

  if (!store.has(question.digest)) throw new Error("no revision has this file");
  return store.piece(question.digest, question.at, PIECE_SIZE);
}

/**
 * Writes the queued frames for as long as the socket takes them: rows, then the revision, then the
 * table (B2).
 */
export function flush(follower: Follower): void {
  const { socket, rows, revision } = follower;
  if (rows !== null && canWrite(socket)) {
    follower.rows = null;
    socket.write(rows);
  }
  if (revision !== null && canWrite(socket)) {
    follower.revision = null;
    for (const frame of revision) socket.write(frame);
  }
  if (follower.table !== null && follower.revision === null && canWrite(socket)) {
    const { table } = follower;
    follower.table = null;
    socket.write(table);
  }
}

function canWrite(socket: Duplex): boolean {
  return socket.writable && !socket.writableNeedDrain;
}
