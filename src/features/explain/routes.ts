// SPDX-License-Identifier: Apache-2.0
/** The API route that explains the answer to a query, and the one that searches steered names. */

import * as z from "zod";
import { deferStrictObject } from "../../base/common/deferred-object.ts";
import { typeNumber } from "../../dns/protocol/iana.ts";
import { jsonReply, problemReply } from "../../runtime/http/problem.ts";
import { list, one, questionName, type RouteRow, routeOf } from "../../runtime/http/route.ts";
import { parseAddress, parsePrefix } from "../../steering/geo/prefix.ts";
import { service } from "./service.ts";

const route = routeOf(service);

const explainQuery = deferStrictObject(() => ({
  name: questionName,
  type: z
    .string()
    .refine((text) => typeNumber(text) >= 0, "is not an RR type")
    .default("A")
    .describe("Mnemonic of an RR type, or TYPEnnn."),
  client: z
    .string()
    .refine((text) => parseAddress(text) !== null, "is not an IP address")
    .default("127.0.0.1")
    .describe("Address of the resolver, or of the client if it asks directly."),
  subnet: z
    .string()
    .refine((text) => text === "" || typeof parsePrefix(text) !== "string", "is not a network")
    .default("")
    .describe("Client subnet of the query (RFC 7871), such as 192.0.2.0/24."),
  transport: z.enum(["udp", "tcp"]).default("udp").describe("Transport of the query."),
  region: z
    .string()
    .max(256)
    .optional()
    .describe(
      "A country or another region of the map, such as `Brazil`, `BR` or `SA/BR`. Its largest network takes the place of `client` and `subnet`.",
    ),
}));

const namesQuery = deferStrictObject(() => ({
  policy: z.string().max(256).default("").describe("Only names of this policy."),
  find: z.string().max(256).default("").describe("Only names that contain this text."),
  limit: z.coerce.number().int().min(1).max(1000).default(20).describe("Number of names."),
}));

export const routes: readonly RouteRow[] = [
  route({
    id: "explain",
    method: "GET",
    role: "read",
    path: "/api/v1/explain",
    doc: "The answer that a client would get now, and the reason for it.",
    query: explainQuery,
    replies: [one("Explanation", "The answer and its explanation.")],
    handle: (explainer, query) => {
      const explanation = explainer.explain(query);
      if (!("error" in explanation)) return jsonReply(explanation);
      const { error, field } = explanation;
      return problemReply(400, error, undefined, field && [{ field, detail: error }]);
    },
  }),
  route({
    id: "findSteeredNames",
    method: "GET",
    role: "read",
    path: "/api/v1/steered-names",
    doc: "The first steered names of all zones that contain a text or use a policy.",
    query: namesQuery,
    replies: [list("SteeredName", "The names.")],
    handle: async (explainer, query) => jsonReply(await explainer.steeredNames(query)),
  }),
];
