// SPDX-License-Identifier: Apache-2.0
/**
 * The messages of a survey, which asks all servers and followers one question and adds up their
 * answers in a "tally" (tally.ts). Also the reasons why a server may be missing from the result.
 */
import type { SurveyQuestion } from "../../state/documents/survey.ts";

/**
 * Asks for the encoded tally of the whole cluster. A follower sends it to the server that it
 * follows.
 */
export interface WholeSurvey {
  readonly kind: "survey";
  readonly question: SurveyQuestion;
}

/** Asks for the encoded tally of one server and the followers behind it. */
export interface BranchSurvey {
  readonly kind: "branch-survey";
  readonly question: SurveyQuestion;
  /** How long the asker waits for the reply. */
  readonly waitMs: number;
}

/** The reply to a `BranchSurvey` that was sent with an id. */
export interface SurveyReply {
  readonly kind: "survey-reply";
  readonly id: number;
  readonly value: Uint8Array | null;
  readonly error: string;
}

/** A pending answer of one server. `behind` lists the followers that it should include. */
export interface PendingAnswer {
  readonly name: string;
  readonly tally: Promise<unknown>;
  readonly behind?: readonly string[];
}

export const SURVEY_LINE = "surveys";

export const UNREACHABLE = "it cannot be reached";
export const LATE = "it does not answer in time";

export function buildSurveyReply(id: number, tally: Promise<Uint8Array>): Promise<SurveyReply> {
  return tally.then(
    (value) => ({ kind: "survey-reply", id, value, error: "" }),
    (error: Error) => ({ kind: "survey-reply", id, value: null, error: error.message }),
  );
}

/**
 * The timeout of a pending request. It is longer than any asker waits, and only frees the request's
 * memory.
 */
export const FORGOTTEN = { ms: 10_000, error: LATE };
