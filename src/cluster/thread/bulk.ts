// SPDX-License-Identifier: Apache-2.0
/**
 * What is too large for the log, and is fetched from another server: signed zones, geographic databases and
 * copies of secondary zones. All use the same connections, between servers and from followers.
 *
 * A database is asked for by its digest, which a row of the store vouches for. So any server may send it.
 *
 * Invariant
 *   forwarded-once  A question goes up through relays, and then to the other servers of the cluster. Those
 *       never pass it on.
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
  /** For followers and other servers. */
  readonly answer: AskBulk;
  close(): void;
}

/** The other servers of the cluster. */
interface OtherServers {
  /** Of those that can be reached. */
  statuses(): ReadonlyMap<string, unknown>;
  ask(server: string, question: DatabaseQuestion | CopyQuestion): Promise<unknown>;
}

/** `askOthers` gets the questions for databases that this server lacks. */
export function openBulkPost(
  stateFolder: string,
  zones: { answer(question: ZonesQuestion): Promise<unknown>; close(): void },
  copies: { answer(question: CopyQuestion): Promise<unknown>; close(): void },
  askOthers: (question: DatabaseQuestion) => Promise<unknown>,
): BulkPost {
  const fromOthers = shareAnswers(askOthers);
  const line = openLine<DatabaseQuestion, DatabaseQuestion>(stateFolder, fromOthers, DATABASE_LINE);
  const database = shareAnswers(
    async (question: DatabaseQuestion) =>
      (await line.ask(question)) ?? (question.isLast ? null : fromOthers(question)),
  );
  return {
    answer(question) {
      if (question.kind === "secondary-copy") return copies.answer(question);
      return question.kind === "database" ? database(question) : zones.answer(question);
    },
    close() {
      line.close();
      zones.close();
      copies.close();
    },
  };
}

/** Asks one server after the other, and first the one that had the last piece. */
export function askInTurn(others: OtherServers) {
  let last = "";
  return async (question: DatabaseQuestion | CopyQuestion): Promise<DatabasePiece> => {
    const names = [...others.statuses().keys()];
    let failure: unknown = null;
    for (const name of names.sort((a, b) => Number(b === last) - Number(a === last))) {
      try {
        const piece = await others.ask(name, { ...question, isLast: true });
        // Earlier versions give other answers to a question that they do not know.
        if (!(piece instanceof Uint8Array)) continue;
        last = name;
        return piece;
      } catch (error) {
        failure = error;
      }
    }
    if (failure !== null) throw failure;
    return null;
  };
}
