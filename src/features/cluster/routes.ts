// SPDX-License-Identifier: Apache-2.0
/**
 * The HTTP routes of a cluster: its servers, the revisions of the configuration that they share,
 * and staged rollouts (rollout-routes.ts). Most handlers pass a question on to the cluster thread.
 *
 * A revision names its files by digest. Files that the servers do not have yet are sent first, in
 * parts, since a request is small and a zone may be large. The number of the latest revision is its
 * ETag: with `If-Match` a new one is created only if there is no later one (RFC 9110 §13.1.1). The
 * optional last argument of `replyFromCluster` is the HTTP status for a refusal, by default 503.
 */

import * as z from "zod";
import { fieldReply, jsonReply, problemReply, type Reply } from "../../runtime/http/problem.ts";
import { list, noQuery, one, type RouteRow, routeOf } from "../../runtime/http/route.ts";
import type { FilePart, PreviewDocument, RevisionFiles } from "../../state/revision/documents.ts";
import { pickFilesOrigin } from "../../state/revision/revision.ts";
import { createFailedReview } from "../../state/revision/rollout.ts";
import { idField } from "../../steering/resource/fields.ts";
import { buildFleetPage } from "./fleet-page.ts";
import { historyRoutes } from "./history-routes.ts";
import {
  author,
  formatAuthor,
  historyRowToDocument,
  noCluster,
  noMajority,
  parseBaseRevision,
  refused,
  replyFromCluster,
  replyWithBreakages,
  replyWithChangeResult,
} from "./replies.ts";
import { listReviewWarnings } from "./review-lines.ts";
import { stagedRoutes } from "./rollout-routes.ts";
import {
  digest,
  fleetQuery,
  offsetQuery,
  partBody,
  previewBody,
  revisionBody,
  serverBody,
} from "./route-shapes.ts";
import { type ClusterAccess, service } from "./service.ts";

/**
 * Declares a route. Its handler gets the cluster service, the query, the request and the body.
 * `needsMember` makes a follower refuse the route, and `tagOf: "own"` means that the handler deals
 * with ETags itself. `one` and `list` describe the possible replies.
 */
const route = routeOf(service);

const serverParam = { server: "Name of the server." };
const fileParam = { digest: "SHA-256 of the file, in hexadecimal." };

export const routes: readonly RouteRow[] = [
  route({
    id: "getFleet",
    method: "GET",
    role: "read",
    path: "/api/v1/fleet",
    doc: "The servers of the cluster, as this one sees them.",
    query: fleetQuery,
    replies: [one("Fleet", "The servers."), noCluster, noMajority],
    handle: (cluster, query) =>
      replyFromCluster(cluster, { kind: "fleet" }, (fleet) =>
        jsonReply(buildFleetPage(fleet, query)),
      ),
  }),
  route({
    id: "addServer",
    needsMember: true,
    method: "PUT",
    role: "admin",
    path: "/api/v1/fleet/:server",
    doc: "Adds a server to the cluster, or gives it another address.",
    params: serverParam,
    query: noQuery,
    body: serverBody,
    replies: [
      one("Condition", "A majority of the servers has accepted the change."),
      noCluster,
      refused,
    ],
    handle: (cluster, _, { params, caller }, { address, ...fields }) =>
      changeServer(cluster, params["server"]!, {
        address,
        removed: false,
        author: formatAuthor(fields.author, caller),
      }),
  }),
  route({
    id: "removeServer",
    needsMember: true,
    method: "DELETE",
    role: "admin",
    path: "/api/v1/fleet/:server",
    doc: "Removes a server from the cluster. It keeps answering with its last revision.",
    params: serverParam,
    query: z.strictObject({ author }),
    replies: [
      one("Condition", "A majority of the servers has accepted the change."),
      noCluster,
      refused,
    ],
    handle: (cluster, query, { params, caller }) =>
      changeServer(cluster, params["server"]!, {
        address: "",
        removed: true,
        author: formatAuthor(query.author, caller),
      }),
  }),
  route({
    id: "listRevisions",
    method: "GET",
    role: "read",
    path: "/api/v1/revisions",
    doc: "Revisions of the shared configuration, the latest last.",
    query: noQuery,
    replies: [list("Revision", "The revisions."), noCluster],
    handle: (cluster) =>
      replyFromCluster(cluster, { kind: "history" }, (revisions) =>
        jsonReply(revisions.map(historyRowToDocument)),
      ),
  }),
  route({
    id: "createRevision",
    needsMember: true,
    tagOf: "own",
    method: "POST",
    role: "admin",
    path: "/api/v1/revisions",
    doc: "Makes a new revision. The reply is sent when a majority of the servers has it.",
    query: noQuery,
    body: revisionBody,
    replies: [
      one("Revision", "The new revision."),
      noCluster,
      one("Problem", "Another revision is being rolled out, see `detail`.", 409),
      one("Problem", "There is a later revision than that of `If-Match`.", 412),
      one("Problem", "The files would break changes by API, see `errors`.", 422),
      noMajority,
    ],
    handle: createRevision,
  }),
  route({
    id: "previewRevision",
    method: "POST",
    role: "admin",
    path: "/api/v1/revisions/preview",
    doc: "What other files would do to answers, and to the changes made at run time. Changes nothing.",
    query: noQuery,
    body: previewBody,
    replies: [one("RevisionPreview", "The effects."), noCluster, refused],
    async handle(cluster, _, __, { files, removed }) {
      // The digest null removes the file.
      const changes = new Map<string, string | null>(removed.map((path) => [path, null]));
      for (const { path, digest } of files) changes.set(path, digest);
      const reply = await cluster.preview(changes);
      if (reply.kind === "answer") return jsonReply(reply.value as PreviewDocument);
      return problemReply(reply.kind === "refused" ? 422 : 404, `${reply.detail}.`);
    },
  }),
  route({
    id: "getRevision",
    method: "GET",
    role: "read",
    path: "/api/v1/revisions/:revision",
    doc: "One revision with the digests of its files. `latest` is confirmed by a majority of the servers.",
    params: { revision: "Number of the revision, or `latest`." },
    query: noQuery,
    replies: [
      one(
        "Revision",
        "The revision; number 0 if there is none yet. The header ETag has its number.",
      ),
      noCluster,
      noMajority,
    ],
    handle(cluster, _, { params }) {
      const text = params["revision"]!;
      if (text !== "latest" && !/^[1-9]\d{0,8}$/.test(text)) {
        return fieldReply("revision", `${JSON.stringify(text)} is not a revision number.`);
      }
      const revision = text === "latest" ? null : Number(text);
      // The latest revision (null) is refused for lack of a majority, and a numbered one because it
      // is not kept.
      return replyFromCluster(
        cluster,
        { kind: "files", revision },
        replyWithFiles,
        revision === null ? 503 : 404,
      );
    },
  }),
  route({
    id: "getFile",
    method: "GET",
    role: "admin",
    path: "/api/v1/revisions/files/:digest",
    doc: "A part of a file that a revision has.",
    params: fileParam,
    query: offsetQuery,
    replies: [one("FilePart", "The part."), noCluster],
    handle: (cluster, { offset }, { params }) =>
      digest.safeParse(params["digest"]).success
        ? replyFromCluster(
            cluster,
            { kind: "piece", digest: params["digest"]!, offset },
            replyWithFilePart,
            404,
          )
        : fieldReply("digest", "It is not a SHA-256 digest in hexadecimal."),
  }),
  route({
    id: "putFile",
    needsMember: true,
    method: "PUT",
    role: "admin",
    path: "/api/v1/revisions/files/:digest",
    doc: "Sends a part of a file for the next revision.",
    params: fileParam,
    query: noQuery,
    body: partBody,
    replies: [one("Condition", "The server has the part."), noCluster, refused],
    handle(cluster, _, { params }, { data, ...part }) {
      if (!digest.safeParse(params["digest"]).success) {
        return fieldReply("digest", "It is not a SHA-256 digest in hexadecimal.");
      }
      const octets = Uint8Array.from(Buffer.from(data, "base64"));
      const question = { kind: "keep", digest: params["digest"]!, ...part, data: octets } as const;
      return replyFromCluster(cluster, question, doneReply, 422);
    },
  }),
  ...stagedRoutes,
  ...historyRoutes,
];

const doneReply = (): Reply => jsonReply({ ok: true, reasons: [] });

function changeServer(
  cluster: ClusterAccess,
  name: string,
  request: { readonly address: string; readonly removed: boolean; readonly author: string },
): Reply | Promise<Reply> {
  if (!idField.safeParse(name).success) {
    return fieldReply("server", `${JSON.stringify(name)} is not a server name.`);
  }
  return replyFromCluster(cluster, { kind: "server", name, ...request }, doneReply, 422);
}

function replyWithFiles({ revision, files }: RevisionFiles): Reply {
  const summary =
    revision === null
      ? { number: 0, at: null, author: "", reason: "" }
      : historyRowToDocument(revision);
  const rows = files.map(([path, digest]) => ({ path, digest }));
  return { ...jsonReply({ ...summary, files: rows }), headers: { etag: `"${summary.number}"` } };
}

function replyWithFilePart({ size, offset, data }: FilePart): Reply {
  return jsonReply({ size, offset, data: Buffer.from(data).toString("base64") });
}

/**
 * Reviews the files, and makes a revision of them. Without `If-Match` it is based on the latest
 * revision.
 */
async function createRevision(
  cluster: ClusterAccess,
  _: object,
  { caller, ifMatch }: { readonly caller: string; readonly ifMatch?: string | undefined },
  body: z.infer<typeof revisionBody>,
): Promise<Reply> {
  const requestedBase = parseBaseRevision(ifMatch);
  // Neither null nor a number: the header is invalid, and this is the error reply.
  if (requestedBase !== null && typeof requestedBase !== "number") return requestedBase;

  const files = body.files.map((file) => [file.path, file.digest] as const);
  const preview = await cluster.previewFiles(new Map(files));
  // A review that fails is only a warning. The change is still safe: the cluster refuses a file
  // that was not sent, and each server refuses one with errors.
  const review: Partial<PreviewDocument> =
    preview.kind === "answer"
      ? (preview.value as PreviewDocument)
      : { harms: createFailedReview(preview.detail).warnings };
  // `broken` lists the findings that need `force`.
  if (review.broken?.length && !body.force && !body.staged?.force)
    return replyWithBreakages(review.broken);

  const proposeOnBase = (base: number): Promise<Reply> => {
    const origin = {
      author: formatAuthor(body.author, caller),
      reason: body.reason,
      ...pickFilesOrigin(body),
    };
    const options = { staged: body.staged, ...(body.force && { force: true as const }) };
    // `contents` is empty, because the files were sent before.
    const request = { kind: "change", base, ...origin, files, contents: [], ...options } as const;
    return replyFromCluster(cluster, request, (result) =>
      replyWithChangeResult(base, result, listReviewWarnings(review)),
    );
  };

  if (requestedBase !== null) return proposeOnBase(requestedBase);
  const latest = await cluster.ask({ kind: "files", revision: null });
  // Ask once more, so that `replyFromCluster` turns the failure into its problem reply.
  if (latest.kind !== "answer")
    return replyFromCluster(cluster, { kind: "files", revision: null }, replyWithFiles);
  return proposeOnBase((latest.value as RevisionFiles).revision?.number ?? 0);
}
