// SPDX-License-Identifier: Apache-2.0
/** The messages of a survey, and the reasons why a server is missing in one. */
import type { SurveyQuestion } from "../../state/documents/survey.ts";

/** Asks for the encoded tally of the whole cluster. Followers send it upwards. */
export interface WholeSurvey {
  readonly kind: "survey";
  readonly question: SurveyQuestion;
}

/** Asks for the encoded tally of one server and the followers behind it. */
export interface BranchSurvey {
  readonly kind: "branch-survey";
  readonly question: SurveyQuestion;
  /** The asker waits so long. Milliseconds. */
  readonly waitMs: number;
}

/** The reply to a `BranchSurvey` that was sent with an id. */
export interface SurveyReply {
  readonly kind: "survey-reply";
  readonly id: number;
  readonly value: Uint8Array | null;
  readonly error: string;
}

/** An answer that is awaited. `behind`: the followers that it has to include. */
export interface Asked {
  readonly name: string;
  readonly tally: Promise<unknown>;
  readonly behind?: readonly string[];
}

/** The subject of the line between the control thread and the cluster thread. */
export const SURVEY_LINE = "surveys";

export const UNREACHABLE = "it cannot be reached";
export const LATE = "it does not answer in time";

export function replyOf(id: number, tally: Promise<Uint8Array>): Promise<SurveyReply> {
  return tally.then(
    (value) => ({ kind: "survey-reply", id, value, error: "" }),
    (error: Error) => ({ kind: "survey-reply", id, value: null, error: error.message }),
  );
}

export const refused = (name: string, reason: string): Asked => ({
  name,
  tally: Promise.reject(new Error(reason)),
});

/** Longer than any asker waits, so that no request stays for ever. */
export const FORGOTTEN = { ms: 10_000, error: LATE };
