// SPDX-License-Identifier: Apache-2.0
/**
 * The routes that compare two revisions, and that roll back to an earlier one.
 *
 * A rollback removes nothing from the history: it makes a new revision with the files of the earlier one.
 */

import * as z from "zod";
import { deferStrictObject } from "../../base/common/deferred-object.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { fieldReply, jsonReply, problemReply, type Reply } from "../../runtime/http/problem.ts";
import { noQuery, one, type RouteRequest, type RouteRow, route } from "../../runtime/http/route.ts";
import type { ControlView } from "../../runtime/http/view.ts";
import { currentRevision, revisionBefore } from "../../state/revision/changes.ts";
import type {
  HistoryRow,
  PreviewDocument,
  RollbackDocument,
} from "../../state/revision/documents.ts";
import { rollbackReason } from "../../state/revision/revision.ts";
import { changesShape, rollbackShape } from "../../state/revision/schemas.ts";
import {
  author,
  formatAuthor,
  historyRowToDocument,
  noCluster,
  noMajority,
  parseBaseRevision,
  reason,
  replyFromCluster,
  replyWithBreakages,
  replyWithChangeResult,
} from "./replies.ts";
import { listReviewWarnings } from "./review-lines.ts";
import { service } from "./service.ts";

const params = { revision: "Number of the revision, or `latest` for the one in force." };
const CHANGES = { name: "RevisionChanges", shape: changesShape };

const changesQuery = deferStrictObject(() => ({
  from: z.coerce
    .number()
    .int()
    .min(0)
    .optional()
    .describe("The revision to compare with; 0 has no files. Default: the one that it replaced."),
  find: z.string().max(4096).default("").describe("Only files whose path contains this."),
  limit: z.coerce.number().int().min(1).max(1000).default(50).describe("Maximum number of files."),
  cursor: z
    .string()
    .regex(/^\d{0,9}$/, "must be the value of `next` from the previous reply")
    .default("")
    .describe("Where to continue: `next` of the previous reply."),
}));

const rollbackBody = deferStrictObject(() => ({
  author,
  reason,
  withdraws: z
    .int()
    .min(1)
    .optional()
    .describe("The revision that is being rolled out. It is withdrawn first."),
  force: z.boolean().optional().describe("Proceed even if the review finds a harm."),
}));

export const historyRoutes: readonly RouteRow[] = [
  route({
    id: "getRevisionChanges",
    method: "GET",
    role: "read",
    path: "/api/v1/revisions/:revision/changes",
    doc: "The names of the files in which a revision differs from another one.",
    params,
    query: changesQuery,
    replies: [one(CHANGES, "The files."), noCluster],
    handle: (view, query, request) => replyWithChanges(view, request, query, false),
  }),
  route({
    id: "getRevisionDiff",
    method: "GET",
    role: "admin",
    path: "/api/v1/revisions/:revision/diff",
    doc: "The lines in which a revision differs from another one.",
    params,
    query: changesQuery,
    replies: [one(CHANGES, "The files with their lines."), noCluster],
    handle: (view, query, request) => replyWithChanges(view, request, query, true),
  }),
  route({
    id: "previewRollback",
    method: "GET",
    role: "admin",
    path: "/api/v1/revisions/:revision/rollback",
    doc: "What a rollback to this revision would override, break and withdraw.",
    params,
    query: noQuery,
    replies: [
      one(
        { name: "RollbackPreview", shape: rollbackShape },
        "The effects. The header ETag has the number of the revision in force.",
      ),
      noCluster,
    ],
    handle: (view, _, request) =>
      withRevision(view, request, async (target, history) => {
        const plan = await planRollback(view, target, history);
        return { ...jsonReply(plan), headers: { etag: `"${plan.inForce}"` } };
      }),
  }),
  route({
    id: "rollBack",
    needsMember: true,
    /** The handler sets and checks the ETag itself. */
    tagOf: "own",
    method: "POST",
    role: "admin",
    path: "/api/v1/revisions/:revision/rollback",
    doc: "Makes a new revision with the files of this one, unless the revision in force has the same.",
    params,
    query: noQuery,
    body: rollbackBody,
    replies: [
      one("Revision", "The revision that is in force now."),
      noCluster,
      one("Problem", "A revision is being rolled out, and `withdraws` does not name it.", 409),
      one("Problem", "The revision in force is not the one in `If-Match`.", 412),
      one("Problem", "The files would break changes by API, see `errors`.", 422),
      noMajority,
    ],
    handle: (view, _, request, body) =>
      withRevision(view, request, async (target, history) =>
        rollBack(view, request, body, await planRollback(view, target, history), history),
      ),
  }),
];

function replyMissingRevision(view: ControlView, revision: number | string): Reply {
  // The servers that this one follows; "" unless it is a follower.
  const voters = view.follows().join(" or ");
  const hint = voters && ` A follower has only the latest one: ask ${voters}.`;
  return problemReply(404, `There is no revision ${revision}, or it is not kept any more.${hint}`);
}

async function withRevision(
  view: ControlView,
  request: RouteRequest,
  handle: (revision: HistoryRow, history: readonly HistoryRow[]) => Promise<Reply>,
): Promise<Reply> {
  const text = request.params["revision"]!;
  const isLatest = text === "latest";
  if (!isLatest && !/^[1-9]\d{0,8}$/.test(text)) {
    return fieldReply("revision", `${JSON.stringify(text)} is not a revision number.`);
  }

  return replyFromCluster(view.get(service), { kind: "history" }, (history) => {
    const revision = isLatest
      ? currentRevision(history)
      : history.find(({ number }) => number === Number(text));
    if (revision === undefined) return replyMissingRevision(view, text);

    // The history may list a revision whose files this server lacks.
    return handle(revision, history).catch((error) => problemReply(404, `${reasonOf(error)}.`));
  });
}

function replyWithChanges(
  view: ControlView,
  request: RouteRequest,
  { find, limit, cursor, ...query }: z.infer<typeof changesQuery>,
  hasLines: boolean,
): Promise<Reply> {
  return withRevision(view, request, async ({ number: to, tree: after }, history) => {
    const from = query.from ?? revisionBefore(history, to);
    // A revision's `tree` is the digest of its list of files. "" stands for no files, and undefined
    // for a revision that is not kept.
    const before = from === 0 ? "" : history.find(({ number }) => number === from)?.tree;
    if (before === undefined) return replyMissingRevision(view, from);

    const job = { before, after, find, limit, offset: Number(cursor), hasLines };
    const page = await view.get(service).compare("diff", job);
    return jsonReply({ from, to, ...page });
  });
}

/**
 * Finds what a rollback would do. In the result, `overridden` lists the changes by API that the
 * files replace, `broken` the findings that need `force`, and `losses` the names that lose
 * addresses. A review that fails is reported in `doubts`, and does not stop the rollback.
 */
async function planRollback(
  view: ControlView,
  target: HistoryRow,
  history: readonly HistoryRow[],
): Promise<RollbackDocument> {
  const cluster = view.get(service);
  const inForce = currentRevision(history)!;
  const latest = history.at(-1)!;
  // The latest revision is not in force while it is rolled out (1 to 99 percent), or after its
  // withdrawal (0).
  const percent = latest.rollout?.percent ?? 0;
  const isRollingOut = percent > 0 && percent < 100;

  const changes = await cluster.compare("changes", { before: inForce.tree, after: target.tree });
  const preview = await cluster.preview(changes);
  const effects = preview.kind === "answer" ? (preview.value as PreviewDocument) : null;

  const doubts: string[] = [];
  if (effects === null || effects.missing.length > 0) {
    const why =
      preview.kind === "answer" ? "this server lacks a file of the revision" : preview.detail;
    doubts.push(`the effects of the files could not be checked: ${why}`);
  }

  return {
    revision: target.number,
    inForce: inForce.number,
    changedFiles: changes.size,
    withdraws: isRollingOut ? { revision: latest.number, percent } : null,
    overridden: effects?.overridden ?? [],
    broken: effects?.broken ?? [],
    ...(effects?.harms && { harms: effects.harms }),
    ...(effects?.findings && { findings: effects.findings }),
    losses: effects?.losses ?? [],
    doubts,
  };
}

/**
 * Carries out a plan. A running rollout is withdrawn first, but only if the caller has named it.
 *
 * Example: revision 7 is in force, and 8 is being rolled out. A rollback to 6 needs `withdraws: 8`, and makes
 * revision 9. A rollback to 7 only withdraws 8. A rollback to 8 is refused, since that would be a promotion.
 */
async function rollBack(
  view: ControlView,
  { caller, ifMatch }: RouteRequest,
  body: z.infer<typeof rollbackBody>,
  plan: RollbackDocument,
  history: readonly HistoryRow[],
): Promise<Reply> {
  const { revision, inForce, changedFiles, withdraws, broken } = plan;
  const cluster = view.get(service);

  // `base` is the revision that the caller expects to be in force. An invalid If-Match gives an
  // error reply instead of a number.
  const base = parseBaseRevision(ifMatch) ?? inForce;
  if (typeof base !== "number") return base;
  if (base !== inForce) return replyWithChangeResult(base, { kind: "conflict", current: inForce });

  if (withdraws !== null) {
    const isNamed = body.withdraws === withdraws.revision;
    const isTarget = body.withdraws === revision;
    if (!isNamed || isTarget) return replyWithChangeResult(base, { kind: "busy", ...withdraws });
  }
  if (broken.length > 0 && !body.force) return replyWithBreakages(broken);

  const origin = {
    author: formatAuthor(body.author, caller),
    reason: rollbackReason(revision, body.reason),
  };
  if (withdraws !== null) {
    // A move to 0 percent withdraws the revision.
    const move = { kind: "move", percent: 0, revision: withdraws.revision, ...origin } as const;
    const moved = await replyFromCluster(cluster, move, jsonReply);
    if (moved.status !== 200) return moved;
  }

  if (changedFiles === 0) {
    return {
      ...jsonReply(historyRowToDocument(currentRevision(history)!)),
      headers: { etag: `"${base}"` },
    };
  }

  // No files are sent. `filesOf` makes the cluster thread take those of that revision.
  const files = { files: [], contents: [], filesOf: revision };
  return replyFromCluster(cluster, { kind: "change", base, ...origin, ...files }, (result) =>
    replyWithChangeResult(base, result, listReviewWarnings(plan)),
  );
}
