// SPDX-License-Identifier: Apache-2.0
/**
 * Two API routes that choose endpoints for a client: `select` lists them, and `redirect` sends an
 * HTTP client to the best one (302, RFC 9110 §15.4.3). They are for services that cannot choose by
 * DNS: downloads, video, and clients that are far from their resolvers.
 *
 * Both choose the same endpoints as the DNS answer would have.
 */

import * as z from "zod";
import { deferStrictObject } from "../../base/common/deferred-object.ts";
import { typeNumber } from "../../dns/protocol/iana.ts";
import { isNameText } from "../../dns/protocol/names.ts";
import { jsonReply, problemReply } from "../../runtime/http/problem.ts";
import {
  ANONYMOUS,
  one,
  questionName,
  type RouteRequest,
  type RouteRow,
  routeOf,
} from "../../runtime/http/route.ts";
import type { SelectDocument } from "../../state/documents/documents.ts";
import { parseAddress } from "../../steering/geo/prefix.ts";
import { type SelectService, service } from "./service.ts";

const route = routeOf(service);

/** For requests over the control socket, which have no address. */
const CLIENT_DEFAULT = "127.0.0.1";

const PRIVATE_CLIENT = problemReply(
  403,
  "A request for a client with a private address needs a token.",
);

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
    openAs: "select",
    isFrequent: true,
    path: "/api/v1/select",
    doc: "The endpoints that a client would get now, in the order of the answer. For applications that choose a server themselves.",
    query: selectQuery,
    replies: [
      one("Selection", "The endpoints, with their addresses, and their records of the type."),
      one("Problem", "The name is not steered, or has no endpoint for this client.", 404),
    ],
    handle: (selector, { name, client, type }, request) => {
      if (isPrivateToCaller(selector, client, request)) return PRIVATE_CLIENT;

      const selection = selector.select(name, client, type, chooseCallerAddress(request));
      if (selection !== null && selection.endpoints.length > 0) return jsonReply(selection);

      const types = type === "" ? "A or AAAA" : type;
      const reason =
        selection === null ? `is not steered for ${types}` : `has no endpoint for ${client}`;
      return problemReply(404, `${name} ${reason}.`);
    },
  }),
  route({
    id: "redirect",
    method: "GET",
    role: "read",
    openAs: "select",
    isFrequent: true,
    path: "/api/v1/redirect",
    doc: "Redirects to the endpoint that the client would get now.",
    query: redirectQuery,
    replies: [
      one("Selection", "The header Location leads to the first of these endpoints.", 302),
      one("Problem", "The name is not steered, or has no endpoint for this client.", 404),
    ],
    handle(selector, { name, path, scheme, client }, request) {
      const address = client === "" ? (request.peer ?? CLIENT_DEFAULT) : client;
      if (isPrivateToCaller(selector, address, request)) return PRIVATE_CLIENT;

      const selection = selector.select(name, address, "", chooseCallerAddress(request));
      const host = selection === null ? null : chooseRedirectHost(selection, address);
      if (host === null) return problemReply(404, `${name} has no endpoint for ${address}.`);

      const headers = { location: `${scheme}://${host}${path}` };
      return { ...jsonReply(selection, 302), headers };
    },
  }),
];

/**
 * The address that a private zone must admit. A caller without credentials may be any client of a
 * local proxy, so it gets an address that is in no network of its own.
 */
const chooseCallerAddress = ({ caller, peer }: RouteRequest): string | null =>
  caller === ANONYMOUS ? "0.0.0.0" : peer;

/** The endpoints of a private network, such as an office, are not for strangers who name it. */
function isPrivateToCaller(
  selector: SelectService,
  client: string,
  { caller, peer }: RouteRequest,
): boolean {
  return caller === ANONYMOUS && client !== peer && selector.isPrivate(client);
}

/**
 * Returns the host for the redirect: the name of the first endpoint if it has one, because
 * certificates are for names. Otherwise it is an address, of the client's family if possible.
 */
function chooseRedirectHost({ endpoints: [first] }: SelectDocument, client: string): string | null {
  if (first === undefined) return null;

  const { target, host, v4, v6 } = first;
  const name = target ?? host;
  if (name !== undefined) return name.replace(/\.$/, "");

  const isIpv6Client = parseAddress(client)?.family === 6;
  return v6 !== null && (isIpv6Client || v4 === null) ? `[${v6}]` : v4;
}
