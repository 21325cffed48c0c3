// SPDX-License-Identifier: Apache-2.0
/**
 * Sends an HTTP client to its best endpoint, for services that cannot choose by DNS: downloads, video,
 * clients behind resolvers that are far from them.
 *
 * The endpoint is chosen by `select`, so it is the same as in the DNS answer.
 *
 * RFC 9110 §15.4.3.
 */

import * as z from "zod";
import { deferStrictObject } from "../../base/common/deferred-object.ts";
import { typeNumber } from "../../dns/protocol/iana.ts";
import { isNameText } from "../../dns/protocol/names.ts";
import { jsonReply, problemReply } from "../../runtime/http/problem.ts";
import { one, questionName, type RouteRow, routeOf } from "../../runtime/http/route.ts";
import type { SelectDocument } from "../../state/documents/documents.ts";
import { parseAddress } from "../../steering/geo/prefix.ts";
import { service } from "./service.ts";

const route = routeOf(service);

/** For requests over the control socket, which have no address. */
const CLIENT_DEFAULT = "127.0.0.1";

const redirectQuery = deferStrictObject(() => ({
  name: z
    .string()
    .refine(isNameText, "is not a domain name")
    .describe("Steered name; the final dot may be left out."),
  path: z
    .string()
    .regex(/^\/[!-~]*$/, "is not a path of printable ASCII that begins with /")
    .default("/")
    .describe("Path and query at the endpoint."),
  scheme: z.enum(["http", "https"]).default("https").describe("Scheme of the endpoint."),
  client: z
    .string()
    .refine((text) => text === "" || parseAddress(text) !== null, "is not an IP address")
    .default("")
    .describe("Address of the client. Without it, the address that the request comes from."),
}));

const selectQuery = deferStrictObject(() => ({
  name: questionName,
  type: z
    .string()
    .refine((text) => text === "" || typeNumber(text) >= 0, "is not an RR type")
    .default("")
    .describe("Mnemonic of an RR type, or TYPEnnn. A or AAAA if not given."),
  client: z
    .string()
    .refine((text) => parseAddress(text) !== null, "is not an IP address")
    .describe("Address of the client."),
}));

export const routes: readonly RouteRow[] = [
  route({
    id: "select",
    method: "GET",
    role: "read",
    path: "/api/v1/select",
    doc: "The endpoints that a client would get now, in the order of the answer. For applications that choose a server themselves.",
    query: selectQuery,
    replies: [
      one("Selection", "The endpoints, with their addresses, and their records of the type."),
      one("Problem", "The name is not steered, or has no endpoint for this client.", 404),
    ],
    handle: (selector, { name, client, type }, { peer }) => {
      const found = selector.select(name, client, type, peer);
      if (found !== null && found.endpoints.length > 0) return jsonReply(found);
      const types = type === "" ? "A or AAAA" : type;
      const why = found === null ? `is not steered for ${types}` : `has no endpoint for ${client}`;
      return problemReply(404, `${name} ${why}.`);
    },
  }),
  route({
    id: "redirect",
    method: "GET",
    role: "read",
    path: "/api/v1/redirect",
    doc: "Redirects to the endpoint that the client would get now.",
    query: redirectQuery,
    replies: [
      one("Selection", "The header Location leads to the first of these endpoints.", 302),
      one("Problem", "The name is not steered, or has no endpoint for this client.", 404),
    ],
    handle(selector, { name, path, scheme, client }, { peer }) {
      const address = client === "" ? (peer ?? CLIENT_DEFAULT) : client;
      const found = selector.select(name, address, "", peer);
      const host = found === null ? null : hostOf(found, address);
      if (host === null) return problemReply(404, `${name} has no endpoint for ${address}.`);
      const headers = { location: `${scheme}://${host}${path}` };
      return { ...jsonReply(found, 302), headers };
    },
  }),
];

/** A name if the endpoint has one, since certificates are for names; else an address that the client can reach. */
function hostOf({ endpoints: [first] }: SelectDocument, client: string): string | null {
  if (first === undefined) return null;
  const { target, host, v4, v6 } = first;
  const name = target ?? host;
  if (name !== undefined) return name.replace(/\.$/, "");
  const isSix = parseAddress(client)?.family === 6;
  return v6 !== null && (isSix || v4 === null) ? `[${v6}]` : v4;
}
