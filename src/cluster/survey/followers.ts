// SPDX-License-Identifier: Apache-2.0
/**
 * Sends survey questions to one follower over its connection, and matches the replies. A follower
 * of an earlier version would fail on such a frame, so it is only asked once its status shows that
 * it answers surveys.
 */
import type { Duplex } from "node:stream";
import { sendFrame } from "../../runtime/net/frames.ts";
import { createPending } from "../../runtime/net/pending.ts";
import { EARLIER } from "../fixed-texts.ts";
import { type BranchSurvey, FORGOTTEN, LATE, type SurveyReply, UNREACHABLE } from "./messages.ts";

export interface SurveyLink {
  /** Gets the statuses that the follower reports; the first is its own. */
  reported(statuses: unknown): void;
  replied(reply: SurveyReply): void;
  ask(survey: BranchSurvey): Promise<unknown>;
}

export function createSurveyLink(socket: Duplex): SurveyLink {
  const pending = createPending({ timeout: FORGOTTEN });
  let obstacle = "it has just connected";
  socket.on("close", () => pending.settleAll({ value: null, error: UNREACHABLE }));

  return {
    reported(statuses) {
      obstacle = Array.isArray(statuses) && statuses[0]?.answersSurveys === true ? "" : EARLIER;
    },
    replied: pending.settle,
    async ask(survey) {
      if (obstacle !== "") throw new Error(obstacle);
      // Nothing is queued for a follower that does not read, because that would fill the memory.
      if (!socket.writable || socket.writableNeedDrain) throw new Error(LATE);
      return pending.request((id) => sendFrame(socket, { ...survey, id }));
    },
  };
}
