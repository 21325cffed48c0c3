// SPDX-License-Identifier: Apache-2.0
/**
 * Surveys in the cluster thread.
 *
 * Invariants
 *   named-or-counted  Each server and follower that this one knows is counted, or missing with a reason.
 *   ends-in-time  Each step down waits less than the one above, so a silent follower hides no other.
 */

import { REST_OF_CLUSTER } from "../../base/common/coverage-text.ts";
import { Disconnected } from "../../runtime/net/pending.ts";
import type { SurveyPart, SurveyQuestion } from "../../state/documents/survey.ts";
import type { ClusterDocument } from "../../state/revision/documents.ts";
import type { AbsentFollower } from "../../state/revision/followers.ts";
import { EARLIER, isUnknownQuestion } from "../fixed-texts.ts";
import { openLine } from "../signed/line.ts";
import {
  type Asked,
  type BranchSurvey,
  LATE,
  replyOf,
  SURVEY_LINE,
  type SurveyReply,
  UNREACHABLE,
  type WholeSurvey,
} from "./messages.ts";
import { createTally, decodeTally, encodeTally, mergeTally, type Tally, tallyOf } from "./tally.ts";

/** A server waits so long for the others, and a follower a little longer for the cluster. Milliseconds. */
const WAIT_MS = 3000;
const UPWARD_MS = 4000;
/** The part of its asker's time that a server gives to those behind it. */
const WAIT_RATIO = 0.75;
/** Surveys of followers at a time; the console of one operator makes five. */
const RUNNING_MAX = 64;

/** What the control thread gets. */
export interface Surveyed {
  readonly tally: Tally;
  /** The time that the connections need to recover from it. Milliseconds. */
  readonly pauseMs: number;
}

export interface OtherServers {
  /** `names` can be reached. */
  ask(names: readonly string[], survey: BranchSurvey): readonly Asked[];
  /** What surveys of one topic may send between the servers. */
  readonly octetsPerSecond: number;
}

export interface Surveys {
  /** For followers. */
  whole(survey: WholeSurvey): Promise<Uint8Array>;
  /** For another server. */
  branch(survey: BranchSurvey): Promise<Uint8Array>;
  close(): void;
}

interface Server {
  readonly name: string;
  readonly stateFolder: string;
}

type AskFollowers = (survey: BranchSurvey) => readonly Asked[];

export interface MemberParts {
  readonly others: OtherServers;
  readonly publishing: {
    readonly survey: AskFollowers;
    absent(): readonly AbsentFollower[];
  } | null;
  document(): Pick<ClusterDocument, "members">;
}

export function openMemberSurveys(
  server: Server,
  { others, publishing, document }: MemberParts,
): Surveys {
  const own = openBranch(
    server,
    (survey) => publishing?.survey(survey) ?? [],
    (question) => whole(question),
    () => publishing?.absent() ?? [],
  );
  const whole = async (question: SurveyQuestion): Promise<Surveyed> => {
    const survey = { kind: "branch-survey", question, waitMs: WAIT_MS } as const;
    const members = document().members.filter(({ name }) => name !== server.name);
    const reached = members.filter(({ role }) => role !== "unreachable").map(({ name }) => name);
    const [tally, rest] = await Promise.all([
      own.gather(survey),
      gather(others.ask(reached, survey), WAIT_MS),
    ]);
    // What a server says of its own followers is better than that they are not connected here.
    mergeTally(rest.tally, tally);
    for (const { name } of members)
      if (!reached.includes(name)) rest.tally.missing.set(name, UNREACHABLE);
    return { tally: rest.tally, pauseMs: (1000 * rest.octets) / others.octetsPerSecond };
  };
  let running = 0;
  return {
    ...own,
    async whole({ question }) {
      if (running >= RUNNING_MAX) throw new Error(`${server.name} gets too many requests at once`);
      running += 1;
      const { tally } = await whole(question).finally(() => (running -= 1));
      return encodeTally(tally);
    },
  };
}

/** Questions may arrive before the backend is complete. */
export function deferSurveys(opened: Promise<Surveys>): Surveys {
  return {
    whole: async (survey) => (await opened).whole(survey),
    branch: async (survey) => (await opened).branch(survey),
    close: () => void opened.then((one) => one.close()),
  };
}

/** Over the connections of Raft. Earlier versions answer an unknown question with nothing. */
export function askEach(
  ask: (name: string, survey: BranchSurvey) => Promise<unknown>,
): OtherServers {
  return {
    octetsPerSecond: 200_000,
    ask: (names, survey) =>
      names.map((name) => ({
        name,
        tally: ask(name, survey).then((tally) => tally ?? Promise.reject(new Error(EARLIER))),
      })),
  };
}

export interface FollowerSurveys extends Omit<Surveys, "branch"> {
  /** Replies to the server that this one follows. */
  answer(survey: BranchSurvey & { readonly id: number }): void;
}

export function openFollowerSurveys(
  server: Server,
  followers: AskFollowers,
  upward: (message: WholeSurvey | SurveyReply) => Promise<unknown>,
): FollowerSurveys {
  const own = openBranch(server, followers, async (question) => {
    try {
      const tally = decodeTally(await within(UPWARD_MS, upward({ kind: "survey", question })));
      return { tally, pauseMs: 0 };
    } catch (error) {
      const { message } = error as Error;
      const tally = await own.gather({ kind: "branch-survey", question, waitMs: WAIT_MS });
      const isEarlier = isUnknownQuestion(error as Error);
      const reason = isEarlier ? `${server.name} follows a server of an earlier version` : message;
      tally.missing.set(REST_OF_CLUSTER, reason);
      return { tally, pauseMs: 0 };
    }
  });
  return {
    whole: (survey) => upward(survey) as Promise<Uint8Array>,
    // If the connection has ended, its server names this one as missing.
    answer: (survey) =>
      void replyOf(survey.id, own.branch(survey))
        .then(upward)
        .catch(() => {}),
    close: own.close,
  };
}

/** This server and the followers behind it. `whole` answers its control thread. */
function openBranch(
  { name, stateFolder }: Server,
  followers: AskFollowers,
  whole: (question: SurveyQuestion) => Promise<Surveyed>,
  absent: () => readonly AbsentFollower[] = () => [],
) {
  const line = openLine<SurveyQuestion, SurveyQuestion>(stateFolder, whole, SURVEY_LINE);
  const gatherOwn = async ({ question, waitMs: given }: BranchSurvey): Promise<Tally> => {
    const waitMs = WAIT_RATIO * Math.min(given, WAIT_MS);
    const own = line.ask(question).then((part) => {
      if (part === null) throw new Error(EARLIER);
      return encodeTally(tallyOf(name, part as SurveyPart));
    });
    const asked = [{ name, tally: own }, ...followers({ kind: "branch-survey", question, waitMs })];
    const { tally } = await gather(asked, waitMs);
    for (const one of absent()) tally.missing.set(one.name, `it is not connected to ${name}`);
    return tally;
  };
  return {
    gather: gatherOwn,
    branch: async (survey: BranchSurvey) => encodeTally(await gatherOwn(survey)),
    close: line.close,
  };
}

/** Merges each answer when it arrives: all at once would delay the heartbeats of Raft. */
async function gather(all: readonly Asked[], waitMs: number) {
  const tally = createTally();
  let octets = 0;
  const take = async ({ name, tally: answer, behind = [] }: Asked): Promise<void> => {
    try {
      const sent = await within(waitMs, answer);
      mergeTally(tally, decodeTally(sent));
      octets += (sent as Uint8Array).length;
    } catch (error) {
      const reason = error instanceof Disconnected ? UNREACHABLE : (error as Error).message;
      tally.missing.set(name, reason);
      for (const one of behind)
        tally.missing.set(one, `it follows ${name}, which has not answered`);
    }
  };
  await Promise.all(all.map(take));
  return { tally, octets };
}

function within<T>(ms: number, work: Promise<T>): Promise<T> {
  const { promise, resolve, reject } = Promise.withResolvers<T>();
  const timer = setTimeout(() => reject(new Error(LATE)), ms).unref();
  work.then(resolve, reject);
  return promise.finally(() => clearTimeout(timer));
}
