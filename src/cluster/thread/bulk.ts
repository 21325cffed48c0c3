// SPDX-License-Identifier: Apache-2.0
/**
 * Routes requests for bulk data, which is too large for the log and is fetched from another server:
 * signed zones, geographic databases and copies of secondary zones. All use the same connections,
 * between servers and from followers.
 *
 * A database is requested by its digest, which a row of the store vouches for. So any server may
 * send it.
 *
 * Invariant
 *   forwarded-once  A request goes up through relays, and then to the other servers of the cluster. Those
 *       never forward it again (`isLast`).
 */
import type { CopyQuestion } from "../../runtime/dataplane/transfer-link.ts";
import {
  DATABASE_LINE,
  type DatabasePiece,
  type DatabaseQuestion,
} from "../../state/documents/databases.ts";
import { openLine } from "../signed/line.ts";
import type { ZonesQuestion } from "../signed/messages.ts";
import { shareAnswers } from "../signed/shared-answers.ts";

export type BulkQuestion = ZonesQuestion | DatabaseQuestion | CopyQuestion;
export type AskBulk = (question: BulkQuestion) => Promise<unknown>;

export function isBulkQuestion(question: { readonly kind: string }): question is BulkQuestion {
  const kinds = ["zone-offers", "zone-pieces", "zone-basis", "database", "secondary-copy"];
  return kinds.includes(question.kind);
}

export interface BulkPost {
  /** Answers followers and other servers. */
  readonly answer: AskBulk;
  close(): void;
}

interface OtherServers {
  /** The status of each reachable server, by name. */
  statuses(): ReadonlyMap<string, unknown>;
  ask(server: string, question: DatabaseQuestion | CopyQuestion): Promise<unknown>;
}

/** `askOthers` fetches the pieces of databases that this server lacks. */
export function openBulkPost(
  stateFolder: string,
  zones: { answer(question: ZonesQuestion): Promise<unknown>; close(): void },
  copies: { answer(question: CopyQuestion): Promise<unknown>; close(): void },
  askOthers: (question: DatabaseQuestion) => Promise<unknown>,
): BulkPost {
  const fromOthers = shareAnswers(askOthers);
  const line = openLine<DatabaseQuestion, DatabaseQuestion>(stateFolder, fromOthers, DATABASE_LINE);
  const answerDatabase = shareAnswers(
    async (question: DatabaseQuestion) =>
      (await line.ask(question)) ?? (question.isLast ? null : fromOthers(question)),
  );

  return {
    answer(question) {
      if (question.kind === "secondary-copy") return copies.answer(question);
      return question.kind === "database" ? answerDatabase(question) : zones.answer(question);
    },
    close() {
      line.close();
      zones.close();
      copies.close();
    },
  };
}

/**
 * Returns a function that asks one server after the other for a piece, starting with the one that
 * had the previous piece.
 */
export function askInTurn(others: OtherServers) {
  let lastSource = "";
  return async (question: DatabaseQuestion | CopyQuestion): Promise<DatabasePiece> => {
    const names = [...others.statuses().keys()];
    let failure: unknown = null;

    for (const name of names.sort((a, b) => Number(b === lastSource) - Number(a === lastSource))) {
      try {
        const piece = await others.ask(name, { ...question, isLast: true });
        if (!(piece instanceof Uint8Array)) continue;
        lastSource = name;
        return piece;
      } catch (error) {
        failure = error;
      }
    }

    if (failure !== null) throw failure;
    return null;
  };
}
