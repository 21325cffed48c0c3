// SPDX-License-Identifier: Apache-2.0
/** The route that explains an answer. */

import * as z from "zod";
import { typeNumber } from "../../dns/iana.ts";
import { parseAddress, parsePrefix } from "../../geo/prefix.ts";
import { jsonReply, problemReply } from "../../http/problem.ts";
import { one, questionName, type RouteRow, routeOf } from "../../http/route.ts";
import { service } from "./service.ts";

const route = routeOf(service);

const explainQuery = z.strictObject({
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
});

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
      const found = explainer.explain(query);
      return "error" in found ? problemReply(400, found.error) : jsonReply(found);
    },
  }),
];
