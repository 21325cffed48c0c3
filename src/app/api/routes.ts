// SPDX-License-Identifier: Apache-2.0
/**
 * Lists all routes of the API: those of the features, and the few that concern the whole server.
 * The HTTP server, the OpenAPI document and the gRPC service are built from this list.
 *
 * A handler gets a service and a checked query, and returns a reply. It does not depend on the HTTP
 * server, so tests can call it without a socket.
 */

import * as z from "zod";
import { deferStrictObject } from "../../base/common/deferred-object.ts";
import { routes as featureRoutes } from "../../features/gen/routes.ts";
import { jsonReply, problemReply, type Reply } from "../../runtime/http/problem.ts";
import { list, noQuery, one, type RouteRow, route } from "../../runtime/http/route.ts";
import { shapes } from "../../runtime/http/schemas.ts";
import { includesRole } from "../../state/documents/roles.ts";

/** The default number of entries: two screens. */
const TRANSITIONS_DEFAULT = 100;

/** As many as the server keeps in memory. */
const TRANSITIONS_MAX = 4096;

const limitQuery = deferStrictObject(() => ({
  limit: z.coerce
    .number()
    .int()
    .min(1)
    .max(TRANSITIONS_MAX)
    .default(TRANSITIONS_DEFAULT)
    .describe("Number of entries to return, the newest ones."),
}));

const transitionsQuery = limitQuery.extend({
  after: z.coerce
    .number()
    .int()
    .nonnegative()
    .default(0)
    .describe("Only entries with a larger `sequence` than this."),
  kinds: z
    .string()
    .max(255)
    .optional()
    .describe("Only entries of these kinds, such as `pop,forced`."),
});

const reloadQuery = deferStrictObject(() => ({
  force: z
    .enum(["true", "false"])
    .default("false")
    .describe(
      "Confirm the removal of most zones, of a folder's zones, or of most names of a zone.",
    ),
}));

const auditId = z
  .string()
  .regex(/^\d{1,20}-\d{1,15}$/, "is not the id of an entry")
  .optional();

const auditQuery = limitQuery.extend({
  before: auditId.describe("Only entries before the one with this `id`."),
  after: auditId.describe("Only entries after the one with this `id`."),
  who: z
    .string()
    .max(1024)
    .optional()
    .describe("Only entries with this `who`, or with this token or certificate."),
  result: z.enum(["done", "failed"]).optional().describe("Only changes with this result."),
  find: z
    .string()
    .max(256)
    .optional()
    .describe("Only entries that have all these words, in any case."),
});

export const routes: readonly RouteRow[] = [
  ...featureRoutes.flat(),
  route({
    id: "getCaller",
    method: "GET",
    role: "read",
    rights: "own",
    path: "/api/v1/caller",
    doc: "Your name on this server, your role, and the operations that you may use.",
    query: noQuery,
    replies: [one("Caller", "Name and role.")],
    handle: (view, _, { caller, role, rights, session }): Reply => {
      // A caller with rights is limited to zones, and may use only routes that check them.
      const isLimited = rights !== undefined;
      // `follows` names the servers that this one follows. A follower does not offer the routes
      // that need a voter (`needsMember`).
      const [server, follows] = [view.name(), view.follows()];
      const operations = routes
        .filter((row) => includesRole(role, row.role) && (!isLimited || row.rights !== undefined))
        .filter((row) => follows.length === 0 || !row.needsMember)
        .map(({ id }) => id);
      const force = view.requiresForce() && { requireForce: true };
      const cluster = view.isInCluster() && { inCluster: true };
      const identity = { name: caller, role, server, isLimited, operations, follows, ...cluster };
      return jsonReply({ ...identity, ...force, session, signInUrl: view.signInUrl?.() });
    },
  }),
  route({
    id: "listTransitions",
    method: "GET",
    role: "read",
    path: "/api/v1/transitions",
    doc: "The last changes of state with time and reason, oldest first.",
    query: transitionsQuery,
    replies: [list("Transition", "The transitions.")],
    handle: (view, { limit, after, kinds }) =>
      jsonReply(view.transitions(limit, after, kinds?.split(","))),
  }),
  route({
    id: "listAudit",
    method: "GET",
    role: "operate",
    path: "/api/v1/audit",
    doc: "The last changes over the API and the control socket: who, from where, what and the result. Oldest first.",
    query: auditQuery,
    replies: [list("AuditEntry", "The changes.")],
    handle: async (view, { limit, ...query }) => jsonReply(await view.audit(limit, query)),
  }),
  route({
    id: "stop",
    method: "POST",
    role: "admin",
    path: "/api/v1/stop",
    // The advice for a caller that lacks the role. A user of the socket may send signals too,
    // whereas loopback is open to every user. If the state folder cannot be written there is no
    // socket, and only a signal works.
    otherwise: () =>
      `The server can also be stopped over its control socket, or by SIGTERM to process ${process.pid}.`,
    doc: "Stops the server. It sends the answers in progress and saves its table.",
    query: noQuery,
    replies: [one("Condition", "The server is stopping.")],
    handle: (view) => {
      view.stop();
      return jsonReply({ ok: true, reasons: [] });
    },
  }),
  route({
    id: "reload",
    method: "POST",
    role: "operate",
    path: "/api/v1/reload",
    doc: "Reads the configuration and the zone files again. The reply is sent when they are in force or refused.",
    query: reloadQuery,
    replies: [
      one("Condition", "Everything is in force."),
      one(
        "Problem",
        "Something was refused, or needs a restart or `apply`, see `reasons`. Its previous version stays in service.",
        422,
      ),
    ],
    handle: async (view, { force }) => {
      const result = await view.reload(force === "true");
      if (result.ok) return jsonReply(result);
      if (result.isPending)
        return problemReply(
          422,
          "The reload has not ended yet. It continues in the background.",
          result.reasons,
        );

      let detail = "The configuration was refused. The previous one stays in service.";
      if (result.isPartial) detail = "These edits are not in force. All others are.";
      else if (result.inForce) {
        detail =
          "The configuration is in force, but some of its files cannot be used. Their previous versions, if any, stay in service.";
      }
      const warnings = (result.warnings ?? []).map((warning) => `warning: ${warning}`);
      return problemReply(422, detail, [...result.reasons, ...warnings]);
    },
  }),
];

/** The shapes of all documents by their names in OpenAPI: the common ones, and those of features. */
export const documentShapes: Readonly<Record<string, z.ZodType>> = {
  ...shapes,
  ...Object.fromEntries(
    routes
      .flatMap(({ replies }) => replies.flatMap(({ defines }) => defines ?? []))
      .map(({ name, shape }) => [name, shape]),
  ),
};
