// SPDX-License-Identifier: Apache-2.0
/**
 * Helpers for the cluster's HTTP routes: common fields of requests, and functions that turn answers
 * of the cluster thread into HTTP replies.
 */

import * as z from "zod";
import {
  codeReply,
  fieldReply,
  jsonReply,
  problemReply,
  type Reply,
} from "../../runtime/http/problem.ts";
import { one } from "../../runtime/http/route.ts";
import type {
  ChangeResult,
  ClusterAnswers,
  ClusterQuestion,
  ClusterReply,
  HistoryRow,
  RevisionDocument,
} from "../../state/revision/documents.ts";
import { pickFilesOrigin } from "../../state/revision/revision.ts";
import { describeBusyRollout } from "../../state/revision/rollout.ts";
import { AUTHOR_MAX, isPlainText, REASON_MAX } from "../../steering/planning/forced-order.ts";
import type { ClusterAccess } from "./service.ts";

export const author = z
  .string()
  .max(AUTHOR_MAX)
  .refine(isPlainText, "has control characters")
  .default("")
  .describe("Name of the person or program that makes the change.");

export const reason = z
  .string()
  .max(REASON_MAX)
  .refine(isPlainText, "has control characters")
  .default("")
  .describe("Reason, which the history shows.");

export const noCluster = one(
  "Problem",
  "This server has no cluster, or the requested item does not exist.",
  404,
);
export const noMajority = one(
  "Problem",
  "No majority of the servers can be reached, see `detail`.",
  503,
);
export const refused = one("Problem", "The request was refused, see `detail`.", 422);

/**
 * Asks the cluster thread, and passes its answer to `reply`. A refusal becomes a problem with the
 * HTTP `status`. A missing cluster or an unreachable cluster thread gives 404.
 */
export async function replyFromCluster<K extends ClusterQuestion["kind"]>(
  cluster: ClusterAccess,
  question: Extract<ClusterQuestion, { readonly kind: K }>,
  reply: (value: ClusterAnswers[K]) => Reply | Promise<Reply>,
  status = 503,
): Promise<Reply> {
  const outcome: ClusterReply = await cluster.ask(question);
  if (outcome.kind === "answer") return reply(outcome.value as ClusterAnswers[K]);
  if (outcome.hasNoCluster) return codeReply(404, "no-cluster", `${outcome.detail}.`);
  return problemReply(outcome.kind === "refused" ? status : 404, `${outcome.detail}.`);
}

/**
 * Joins the name that the client gives with `caller`, its verified identity: `ada (deploy)`. Either
 * may be "".
 */
export function formatAuthor(name: string, caller: string): string {
  if (caller === "") return name;
  return name === "" ? caller : `${name} (${caller})`;
}

export function historyRowToDocument(row: HistoryRow): RevisionDocument {
  const { number, atMs, author, reason, rollout } = row;
  const at = new Date(atMs).toISOString();
  const summary = { number, at, author, reason, ...pickFilesOrigin(row) };
  if (rollout === undefined) return summary;
  return { ...summary, rollout: { percent: rollout.percent, why: rollout.why } };
}

/**
 * Replies to the request for a new revision. "conflict": `base`, which it was based on, is no
 * longer the latest. "busy": another revision is being rolled out.
 */
export function replyWithChangeResult(
  base: number,
  result: ChangeResult,
  warnings: readonly string[] = [],
): Reply {
  if (result.kind === "conflict") {
    const detail = `Nothing was changed: the request is based on revision ${base}, but revision ${result.current} was made meanwhile.`;
    return problemReply(412, detail);
  }
  if (result.kind === "busy") {
    const { revision, percent } = result;
    return problemReply(409, `${describeBusyRollout(revision, percent)}.`);
  }

  const { revision } = result;
  const document = { ...historyRowToDocument(revision), ...(warnings.length > 0 && { warnings }) };
  return { ...jsonReply(document), headers: { etag: `"${revision.number}"` } };
}

const BREAKS =
  'The files are refused: they would break changes made by API, or harm clients, secondaries or validators. Resolve the listed problems, or use --force (API: "force": true).';

export function replyWithBreakages(broken: readonly string[]): Reply {
  const errors = broken.map((detail) => ({ field: "force", detail }));
  return problemReply(422, BREAKS, broken, errors);
}

/**
 * Returns the revision that If-Match names, null if any will do, or an error reply if the header is
 * invalid.
 */
export function parseBaseRevision(ifMatch: string | undefined): number | null | Reply {
  if (ifMatch === undefined || ifMatch.trim() === "*") return null;
  const digits = /^\s*"(\d{1,9})"\s*$/.exec(ifMatch)?.[1];
  if (digits !== undefined) return Number(digits);
  return fieldReply("If-Match", 'If-Match must be the ETag of a revision, such as "7", or *.');
}
