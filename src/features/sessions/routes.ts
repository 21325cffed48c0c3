// SPDX-License-Identifier: Apache-2.0
/** Routes that list and end sessions, and start them by a link. */
import * as z from "zod";
import { deferStrictObject } from "../../base/common/deferred-object.ts";
import { jsonReply, problemReply, type Reply } from "../../runtime/http/problem.ts";
import {
  list,
  noQuery,
  one,
  type RouteRequest,
  type RouteRow,
  routeOf,
} from "../../runtime/http/route.ts";
import { LINK_MINUTES } from "./links.ts";
import { NAME_MAX } from "./person.ts";
import {
  linkSessionShape,
  linkShape,
  type SessionDocument,
  type SignOut,
  sessionShape,
  signOutShape,
} from "./schemas.ts";
import { type SessionService, service } from "./service.ts";
import { LINK_SESSION_HOURS, type Session } from "./table.ts";

const route = routeOf(service);

const PATH = "/api/v1/sessions";
const SESSION = { name: "Session", shape: sessionShape };

export const routes: readonly RouteRow[] = [
  route({
    id: "listSessions",
    method: "GET",
    role: "read",
    rights: "own",
    path: PATH,
    doc: "Your sessions on this server. An admin who is not limited by `rights` gets the sessions of all users.",
    query: noQuery,
    replies: [list(SESSION, "The sessions, oldest first.")],
    handle: (sessions, _, request) =>
      jsonReply(listVisible(sessions, request).map(sessionToDocument)),
  }),
  route({
    id: "endSession",
    method: "DELETE",
    role: "read",
    rights: "own",
    path: `${PATH}/:session`,
    params: { session: "Id of the session." },
    doc: "Ends one of the sessions that you can list.",
    query: noQuery,
    replies: [
      one(SESSION, "The session has ended."),
      one("Problem", "There is no such session.", 404),
    ],
    handle(sessions, _, request) {
      const id = request.params["session"];
      const target = listVisible(sessions, request).find((session) => session.id === id);
      // Every reader can ask, and must not be able to flood the audit log.
      if (target === undefined) {
        return {
          ...problemReply(404, "There is no such session on this server."),
          isRoutine: true,
        };
      }

      sessions.end((session) => session === target);
      return { ...jsonReply(sessionToDocument(target)), audited: { user: target.person.name } };
    },
  }),
  route({
    id: "endUserSessions",
    needsMember: true,
    method: "DELETE",
    role: "admin",
    path: "/api/v1/users/:user/sessions",
    params: { user: "Email address, user name or subject, in any letter case." },
    doc: "Ends all sessions of a user. The reply is sent when they have ended on all servers and followers, except those in `unserved`.",
    query: noQuery,
    replies: [
      one({ name: "SignOut", shape: signOutShape }, "The sessions have ended."),
      one("Problem", "The sessions have ended only on this server.", 503),
    ],
    handle: (sessions, _, { params: { user = "" } }) => endUserSessions(sessions, user),
  }),
  route({
    id: "createLink",
    method: "POST",
    role: "admin",
    path: "/api/v1/links",
    doc: `Makes a link that signs in to the console of this server as an admin. It works once, within ${LINK_MINUTES} minutes.`,
    query: noQuery,
    replies: [
      one({ name: "Link", shape: linkShape }, "The link.", 201),
      one("Problem", "The API of this server listens on no address.", 409),
    ],
    handle(sessions, _, { caller, user }) {
      const link = sessions.createLink(caller.replace(/^link of /, "") || user || "the server");
      if (link === null)
        return problemReply(409, "This server has no console: `node.api` is off, or not open.");
      return jsonReply({ url: link.url, expiresAt: new Date(link.expiresAtMs).toISOString() }, 201);
    },
  }),
  route({
    id: "signInByLink",
    method: "POST",
    role: "read",
    rights: "own",
    openAs: "sign-in",
    hasSecrets: true,
    path: PATH,
    doc: `Uses a link up, and starts a session of ${LINK_SESSION_HOURS} hours. This needs no token.`,
    query: noQuery,
    body: deferStrictObject(() => ({ secret: z.string().describe("The secret of the link.") })),
    bodyMax: 1024,
    replies: [
      one({ name: "LinkSession", shape: linkSessionShape }, "The session has started.", 201),
      one("Problem", "The link is used, expired or wrong.", 403),
    ],
    handle(sessions, _, { peer }, { secret }) {
      const started = sessions.startByLink(secret, peer ?? "control socket");
      if (started !== null) return jsonReply({ secret: started.secret }, 201);
      return problemReply(403, "This link has been used, or has expired.");
    },
  }),
];

function listVisible(sessions: SessionService, request: RouteRequest): readonly Session[] {
  const all = sessions.list();
  if (request.role === "admin" && request.rights === undefined) return all;

  // Two people may have the same name.
  const subject = all.find(({ id }) => id === request.session)?.person.subject;
  return all.filter(({ person }) => person.subject === subject);
}

function sessionToDocument(session: Session): SessionDocument {
  const { id, person, permission, from } = session;
  return {
    id,
    user: person.name,
    subject: person.subject,
    role: permission.role,
    isLimited: permission.rights !== undefined,
    from,
    startedAt: new Date(session.startedAtMs).toISOString(),
    expiresAt: new Date(session.expiresAtMs).toISOString(),
  };
}

async function endUserSessions(sessions: SessionService, user: string): Promise<Reply> {
  if (user === "" || user.length > NAME_MAX) {
    return problemReply(400, `The name of a user must have 1 to ${NAME_MAX} characters.`);
  }

  const { shared, ...counts } = await sessions.signOut(user);
  if (shared?.kind === "unavailable") {
    const detail =
      counts.endedHere === 0
        ? `${user} has no session on this server, and none was ended on the others`
        : `The sessions of ${user} (${counts.endedHere}) have ended on this server, but not on the others`;
    return problemReply(503, `${detail}: ${shared.reason}.`);
  }

  const late = shared?.kind === "done" ? shared.unserved : [];
  const unserved = late.map(({ name, reason }) => ({ name, reason }));
  return jsonReply({ user, ...counts, unserved } satisfies SignOut);
}
