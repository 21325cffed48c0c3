// SPDX-License-Identifier: Apache-2.0
/** The HTTP routes that show, promote and abort a staged rollout. */
import * as z from "zod";
import { deferStrictObject } from "../../base/common/deferred-object.ts";
import { jsonReply, type Reply } from "../../runtime/http/problem.ts";
import { noQuery, one, type RouteRow, routeOf } from "../../runtime/http/route.ts";
import type { MoveRequest } from "../../state/revision/documents.ts";
import { author, formatAuthor, noCluster, reason, refused, replyFromCluster } from "./replies.ts";
import { type ClusterAccess, service } from "./service.ts";

const route = routeOf(service);

const SEEN_REVISION_DOC =
  "The revision that you have seen. If another one is being rolled out now, nothing changes, and the status is 422.";

const moveBody = deferStrictObject(() => ({
  author,
  reason,
  percent: z
    .int()
    .min(1)
    .max(100)
    .optional()
    .describe("Percentage of the clients. Without it, the next stage."),
  after: z
    .int()
    .min(1)
    .max(99)
    .optional()
    .describe(
      "Percentage of the clients that you have seen. If the rollout is at another stage by now, nothing changes, and the status is 422.",
    ),
  revision: z.int().min(1).optional().describe(SEEN_REVISION_DOC),
  force: z
    .boolean()
    .optional()
    .describe("Give the revision to all clients even if its review lists `refusals`."),
}));

export const stagedRoutes: readonly RouteRow[] = [
  route({
    id: "getRollout",
    needsMember: true,
    method: "GET",
    role: "read",
    path: "/api/v1/rollout",
    doc: "The revision that is rolled out in stages, or else the last one that was.",
    query: noQuery,
    replies: [one("Rollout", "The rollout; revision 0 if there was none."), noCluster],
    handle: (cluster) => replyFromCluster(cluster, { kind: "rollout" }, jsonReply),
  }),
  route({
    id: "promoteRollout",
    needsMember: true,
    method: "POST",
    role: "admin",
    path: "/api/v1/rollout",
    doc: "Gives the revision to more clients. At 100 percent it is in force.",
    query: noQuery,
    body: moveBody,
    replies: [
      one("Rollout", "A majority of the servers has accepted the change."),
      noCluster,
      refused,
    ],
    handle: (cluster, _, { caller }, { percent = null, ...fields }) =>
      moveRollout(cluster, caller, { percent, ...fields }),
  }),
  route({
    id: "previewPromotion",
    needsMember: true,
    method: "POST",
    role: "admin",
    path: "/api/v1/rollout/preview",
    doc: "What the revision would do if all clients got it now. Changes nothing.",
    query: noQuery,
    replies: [one("PromotionPreview", "The review; empty without a rollout."), noCluster],
    /**
     * The answer is not used. Asking first gives the usual problem if there is no working cluster.
     */
    handle: (cluster) =>
      replyFromCluster(cluster, { kind: "rollout" }, async () =>
        jsonReply(await cluster.reviewPromotion()),
      ),
  }),
  route({
    id: "abortRollout",
    needsMember: true,
    method: "DELETE",
    role: "admin",
    path: "/api/v1/rollout",
    doc: "Withdraws the revision: all clients get the one in force.",
    query: deferStrictObject(() => ({
      author,
      reason,
      revision: z.coerce.number().int().min(1).optional().describe(SEEN_REVISION_DOC),
    })),
    replies: [
      one("Rollout", "A majority of the servers has accepted the change."),
      noCluster,
      refused,
    ],
    handle: (cluster, query, { caller }) => moveRollout(cluster, caller, { percent: 0, ...query }),
  }),
];

function moveRollout(cluster: ClusterAccess, caller: string, request: MoveRequest): Promise<Reply> {
  const author = formatAuthor(request.author, caller);
  return replyFromCluster(cluster, { kind: "move", ...request, author }, jsonReply, 422);
}
