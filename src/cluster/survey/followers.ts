// SPDX-License-Identifier: Apache-2.0
/** Sends survey questions to one follower over its connection, and matches the replies. */
import type { Duplex } from "node:stream";
import { sendFrame } from "../../runtime/net/frames.ts";
import { createPending } from "../../runtime/net/pending.ts";
import { type BranchSurvey, FORGOTTEN, LATE, type SurveyReply, UNREACHABLE } from "./messages.ts";

export interface SurveyLink {
  replied(reply: SurveyReply): void;
  ask(survey: BranchSurvey): Promise<unknown>;
}

export function createSurveyLink(socket: Duplex): SurveyLink {
  const pending = createPending({ timeout: FORGOTTEN });
  socket.on("close", () => pending.settleAll({ value: null, error: UNREACHABLE }));

  return {
    replied: pending.settle,
    async ask(survey) {
      // Nothing is queued for a follower that does not read, because that would fill the memory.
      if (!socket.writable || socket.writableNeedDrain) throw new Error(LATE);
      return pending.request((id) => sendFrame(socket, { ...survey, id }));
    },
  };
}
