// SPDX-License-Identifier: Apache-2.0
/** Routes that list, make and revoke tokens. */
import * as z from "zod";
import { deferStrictObject } from "../../base/common/deferred-object.ts";
import { jsonReply, problemReply } from "../../runtime/http/problem.ts";
import { list, noQuery, one, type RouteRow, routeOf } from "../../runtime/http/route.ts";
import { roles } from "../../state/documents/roles.ts";
import { DURATION_WORDS, parseDuration } from "../../steering/planning/forced-durations.ts";
import { ID_PATTERN } from "../../steering/resource/decode/sections.ts";
import { rightsField } from "../../steering/resource/schema/schema-rights.ts";
import { addToken, listTokens, revokeToken } from "./changes.ts";
import { newTokenShape, revocationShape, tokenShape } from "./schemas.ts";
import { service } from "./service.ts";

const route = routeOf(service);

const PATH = "/api/v1/tokens";
const UNAVAILABLE = one("Problem", "The server cannot store changes at the moment.", 503);

const body = deferStrictObject(() => ({
  name: z
    .string()
    .refine(
      (text) => ID_PATTERN.test(text),
      "must have at most 63 letters, digits, dots, hyphens and underscores",
    )
    .describe("Name of the token, as the audit log shows it."),
  role: z.enum(roles).describe("What the token may do. The roles are those of `node.apiAccess`."),
  rights: rightsField(
    "Limits the token to zones, names and types, and denies it all other routes.",
  ),
  for: z
    .string()
    .refine((text) => parseDuration(text) !== null, `is not a duration ${DURATION_WORDS}`)
    .optional()
    .describe("The token expires after this time, such as `90d`; never unless given."),
}));

export const routes: readonly RouteRow[] = [
  route({
    id: "listTokens",
    method: "GET",
    role: "admin",
    path: PATH,
    doc: "The tokens of the cluster and of this server's configuration, without their secrets.",
    query: noQuery,
    replies: [
      list({ name: "Token", shape: tokenShape }, "The tokens, by name."),
      one("Problem", "The store cannot be read.", 503),
    ],
    handle(tokens) {
      const trouble = tokens.host.store.trouble();
      if (trouble !== "") return problemReply(503, `The store cannot be read: ${trouble}.`);
      return jsonReply(listTokens(tokens));
    },
  }),
  route({
    id: "addToken",
    needsMember: true,
    method: "POST",
    role: "admin",
    path: PATH,
    doc: "Makes a token for all servers and followers of a cluster. Only its hash is stored.",
    query: noQuery,
    body,
    replies: [
      one({ name: "NewToken", shape: newTokenShape }, "The token, with its secret.", 201),
      one("Problem", "A token with this name exists already.", 409),
      UNAVAILABLE,
    ],
    handle({ host }, _query, _request, { for: duration, ...row }) {
      const timeAfter = (ms: number): string => new Date(Date.now() + ms).toISOString();
      const expiresAt = duration && timeAfter(parseDuration(duration)!);
      return addToken(host, { ...row, createdAt: timeAfter(0), expiresAt });
    },
  }),
  route({
    id: "revokeToken",
    needsMember: true,
    method: "DELETE",
    role: "admin",
    path: `${PATH}/:name`,
    params: { name: "Name of the token." },
    doc: "Revokes a token permanently. The reply is sent when all servers and followers refuse it, except those in `unserved`. It may be repeated to check those again.",
    query: noQuery,
    replies: [
      one({ name: "Revocation", shape: revocationShape }, "The token is revoked."),
      one("Problem", "There is no such token.", 404),
      one("Problem", "The token is in the configuration.", 409),
      UNAVAILABLE,
    ],
    handle: ({ host }, _, { params: { name = "" } }) => revokeToken(host, name),
  }),
];
