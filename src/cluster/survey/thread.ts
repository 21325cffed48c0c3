// SPDX-License-Identifier: Apache-2.0
/**
 * Runs surveys in the cluster thread. A survey asks all servers and followers one question. A
 * follower passes it up to a server of the cluster, which asks the other servers. Each server
 * answers for its "branch", itself and the followers behind it, with a merged tally (tally.ts).
 *
 * Invariants
 *   named-or-counted  Each server and follower that this one knows is counted, or missing with a reason.
 *   ends-in-time  Each level waits less than the one above, so a silent follower hides no other.
 */

import { REST_OF_CLUSTER } from "../../base/common/coverage-text.ts";
import { withTimeout } from "../../base/system/timeout.ts";
import { Disconnected } from "../../runtime/net/pending.ts";
import type { SurveyPart, SurveyQuestion } from "../../state/documents/survey.ts";
import type { ClusterDocument } from "../../state/revision/documents.ts";
import type { AbsentFollower } from "../../state/revision/followers.ts";
import { openLine } from "../signed/line.ts";
import {
  type BranchSurvey,
  buildSurveyReply,
  LATE,
  type PendingAnswer,
  SURVEY_LINE,
  type SurveyReply,
  UNREACHABLE,
  type WholeSurvey,
} from "./messages.ts";
import {
  createTally,
  decodeTally,
  encodeTally,
  mergeTally,
  type Tally,
  tallyFromPart,
} from "./tally.ts";

/** How long a server waits for the others. A follower waits a little longer for the cluster. */
const WAIT_MS = 3000;
const UPWARD_MS = 4000;
/** The share of its asker's time that a server gives to the followers behind it. */
const WAIT_RATIO = 0.75;
/** The most concurrent surveys for followers. The console of one operator starts five. */
const RUNNING_MAX = 64;

export interface Surveyed {
  readonly tally: Tally;
  /**
   * How long to wait before the next survey, to keep the traffic between servers within its limit.
   */
  readonly pauseMs: number;
}

export interface OtherServers {
  /** Asks these servers, which are reachable. */
  ask(names: readonly string[], survey: BranchSurvey): readonly PendingAnswer[];
  /** The traffic that surveys of one topic may cause between the servers. */
  readonly octetsPerSecond: number;
}

export interface Surveys {
  /** Surveys the whole cluster, for a follower. */
  whole(survey: WholeSurvey): Promise<Uint8Array>;
  /** Surveys this server and its followers, for another server. */
  branch(survey: BranchSurvey): Promise<Uint8Array>;
  close(): void;
}

interface Server {
  readonly name: string;
  readonly stateFolder: string;
}

type AskFollowers = (survey: BranchSurvey) => readonly PendingAnswer[];

export interface MemberParts {
  readonly others: OtherServers;
  /** The followers of this server; null if it has no port for them. */
  readonly publishing: {
    readonly survey: AskFollowers;
    absent(): readonly AbsentFollower[];
  } | null;
  document(): Pick<ClusterDocument, "members">;
}

/**
 * Runs surveys on a server of the cluster. A survey of the whole cluster starts from its control
 * thread or from a follower, and adds the branches of the other servers to its own.
 */
export function openMemberSurveys(
  server: Server,
  { others, publishing, document }: MemberParts,
): Surveys {
  // The callbacks ask the followers, handle a survey that the control thread starts, and list the
  // absent followers. They run only later, when `surveyCluster` exists.
  const ownBranch = openBranch(
    server,
    (survey) => publishing?.survey(survey) ?? [],
    (question) => surveyCluster(question),
    () => publishing?.absent() ?? [],
  );

  const surveyCluster = async (question: SurveyQuestion): Promise<Surveyed> => {
    const survey = { kind: "branch-survey", question, waitMs: WAIT_MS } as const;
    const members = document().members.filter(({ name }) => name !== server.name);
    const reached = members.filter(({ role }) => role !== "unreachable").map(({ name }) => name);
    const [ownTally, ofOthers] = await Promise.all([
      ownBranch.gather(survey),
      gatherAnswers(others.ask(reached, survey), WAIT_MS),
    ]);

    // `mergeTally` keeps the reason that its first argument has for a missing name. So another
    // server's reason for its own follower wins over "not connected here".
    mergeTally(ofOthers.tally, ownTally);
    for (const { name } of members)
      if (!reached.includes(name)) ofOthers.tally.missing.set(name, UNREACHABLE);
    return { tally: ofOthers.tally, pauseMs: (1000 * ofOthers.octets) / others.octetsPerSecond };
  };

  let running = 0;
  return {
    ...ownBranch,
    async whole({ question }) {
      if (running >= RUNNING_MAX) throw new Error(`${server.name} gets too many requests at once`);
      running += 1;
      const { tally } = await surveyCluster(question).finally(() => (running -= 1));
      return encodeTally(tally);
    },
  };
}

/** Queues requests that arrive before the backend is complete. */
export function deferSurveys(opened: Promise<Surveys>): Surveys {
  return {
    whole: async (survey) => (await opened).whole(survey),
    branch: async (survey) => (await opened).branch(survey),
    close: () => void opened.then((surveys) => surveys.close()),
  };
}

export function surveyOverRaft(
  ask: (name: string, survey: BranchSurvey) => Promise<unknown>,
): OtherServers {
  return {
    octetsPerSecond: 200_000,
    ask: (names, survey) => names.map((name) => ({ name, tally: ask(name, survey) })),
  };
}

export interface FollowerSurveys extends Omit<Surveys, "branch"> {
  /** Replies to the server that this one follows. */
  answer(survey: BranchSurvey & { readonly id: number }): void;
}

/** Runs surveys on a follower. `upward` sends a message to the server that it follows. */
export function openFollowerSurveys(
  server: Server,
  followers: AskFollowers,
  upward: (message: WholeSurvey | SurveyReply) => Promise<unknown>,
): FollowerSurveys {
  // A survey that the control thread starts is passed upward. The callback runs only later, so it
  // can use `ownBranch`.
  const ownBranch = openBranch(server, followers, async (question) => {
    try {
      const encoded = await withTimeout(upward({ kind: "survey", question }), UPWARD_MS, {
        ref: false,
      });
      if (encoded === null) throw new Error(LATE);
      return { tally: decodeTally(encoded), pauseMs: 0 };
    } catch (error) {
      const { message } = error as Error;
      const tally = await ownBranch.gather({ kind: "branch-survey", question, waitMs: WAIT_MS });
      tally.missing.set(REST_OF_CLUSTER, message);
      return { tally, pauseMs: 0 };
    }
  });

  return {
    whole: (survey) => upward(survey) as Promise<Uint8Array>,
    // If the connection has ended, the followed server reports this one as missing.
    answer: (survey) =>
      void buildSurveyReply(survey.id, ownBranch.branch(survey))
        .then(upward)
        .catch(() => {}),
    close: ownBranch.close,
  };
}

/**
 * Surveys this server and the followers behind it. `gather` returns their tally, and `branch` the
 * same in encoded form, for another server. `surveyAll` handles the surveys of the whole cluster
 * that this server's control thread starts.
 */
function openBranch(
  { name, stateFolder }: Server,
  followers: AskFollowers,
  surveyAll: (question: SurveyQuestion) => Promise<Surveyed>,
  absent: () => readonly AbsentFollower[] = () => [],
) {
  // The channel to the control thread. It brings that thread's surveys, and `line.ask` gets this
  // server's own answer.
  const line = openLine<SurveyQuestion, SurveyQuestion>(stateFolder, surveyAll, SURVEY_LINE);

  const gatherBranch = async ({ question, waitMs: askerWaitMs }: BranchSurvey): Promise<Tally> => {
    const waitMs = WAIT_RATIO * Math.min(askerWaitMs, WAIT_MS);
    const ownAnswer = line.ask(question).then((part) => {
      if (part === null) throw new Error("it cannot answer this question");
      return encodeTally(tallyFromPart(name, part as SurveyPart));
    });

    const asked = [
      { name, tally: ownAnswer },
      ...followers({ kind: "branch-survey", question, waitMs }),
    ];
    const { tally } = await gatherAnswers(asked, waitMs);
    for (const follower of absent())
      tally.missing.set(follower.name, `it is not connected to ${name}`);
    return tally;
  };

  return {
    gather: gatherBranch,
    branch: async (survey: BranchSurvey) => encodeTally(await gatherBranch(survey)),
    close: line.close,
  };
}

/**
 * Merges each answer as it arrives, because merging all at once would delay the heartbeats of Raft.
 */
async function gatherAnswers(pending: readonly PendingAnswer[], waitMs: number) {
  const tally = createTally();
  let octets = 0;

  const take = async ({ name, tally: answer, behind = [] }: PendingAnswer): Promise<void> => {
    try {
      const encoded = await withTimeout(answer, waitMs, { ref: false });
      if (encoded === null) throw new Error(LATE);
      mergeTally(tally, decodeTally(encoded));
      octets += (encoded as Uint8Array).length;
    } catch (error) {
      const reason = error instanceof Disconnected ? UNREACHABLE : (error as Error).message;
      tally.missing.set(name, reason);
      for (const follower of behind)
        tally.missing.set(follower, `it follows ${name}, which has not answered`);
    }
  };

  await Promise.all(pending.map(take));
  return { tally, octets };
}
