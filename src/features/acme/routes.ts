// SPDX-License-Identifier: Apache-2.0
/**
 * The API routes for ACME challenges of type dns-01 (RFC 8555 §8.4). They add and remove TXT
 * records, which also expire by themselves.
 *
 * Paths and bodies of `present` and `cleanup` are those of the provider `httpreq` of lego, which
 * Traefik and others also use. So these programs need only the address and a token.
 */
import * as z from "zod";
import { deferStrictObject } from "../../base/common/deferred-object.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import { digestTag } from "../../runtime/http/condition.ts";
import {
  fieldReply,
  jsonReply,
  type Problem,
  problemReply,
  type Reply,
} from "../../runtime/http/problem.ts";
import { type Holder, mayRead, refuseWrite } from "../../runtime/http/rights.ts";
import {
  CHANGED,
  list,
  nameAuthor,
  noQuery,
  one,
  type RouteRow,
  routeOf,
} from "../../runtime/http/route.ts";
import type { ChallengeReply, ChallengeRequest } from "../../state/documents/documents.ts";
import { DURATION_WORDS, parseDuration } from "../../steering/planning/forced-durations.ts";
import { type ChallengeService, service } from "./service.ts";

const route = routeOf(service);

/** The default lifetime of a record. Certificate authorities validate within minutes. */
const FOR_DEFAULT = "1h";

const cleanupBody = deferStrictObject(() => ({
  fqdn: z
    .string()
    .refine((text) => nameFromText(text) !== null, "is not a domain name")
    .describe("Name of the record, such as `_acme-challenge.www.example.org`."),
  value: z
    .string()
    .regex(
      /^[\w-]{43}$/,
      "is not the value of a dns-01 challenge, which has 43 characters of base64url",
    )
    .describe("Value of the record: the digest of the key authorization."),
}));

const presentBody = cleanupBody.extend({
  for: z
    .string()
    .refine((text) => parseDuration(text) !== null, `is not a duration ${DURATION_WORDS}`)
    .default(FOR_DEFAULT)
    .describe("After this time the record is removed."),
});

const problems = [
  one("Problem", "No zone of this server has the name.", 404),
  CHANGED,
  one("Problem", "The record cannot be changed here, see `detail`.", 422),
  one("Problem", "The zone cannot be changed at the moment. Try again.", 503),
];

const listVisibleChallenges = (acme: ChallengeService, request: Holder) =>
  acme.list().filter(({ zone }) => mayRead(request, zone));

const computeChallengesTag = (acme: ChallengeService, request: Holder): string =>
  digestTag(listVisibleChallenges(acme, request));

function describeRequester(request: Holder): Pick<ChallengeRequest, "by" | "guard" | "mayRead"> {
  if (request.rights === undefined) return { by: nameAuthor(request) };
  return {
    by: nameAuthor(request),
    mayRead: (zone) => mayRead(request, zone),
    /** Returns why the caller may not write the TXT record at this name, or null. */
    guard({ zone, name }) {
      const refusal = refuseWrite(request, zone, [{ owner: nameFromText(name)!, type: Type.TXT }]);
      return refusal && (refusal.document as Problem).detail;
    },
  };
}

/**
 * `needsMember` means that a follower cannot serve the route itself, and `isPassedOn` that it
 * forwards the request to its cluster. With `rights: "own"` the handler checks the rights.
 */
export const routes: readonly RouteRow[] = [
  route({
    id: "listChallenges",
    tagOf: computeChallengesTag,
    method: "GET",
    role: "read",
    rights: "own",
    path: "/api/v1/acme",
    doc: "The records of ACME challenges that are served now.",
    query: noQuery,
    replies: [list("Challenge", "The challenges.")],
    handle: (acme, _, request) => jsonReply(listVisibleChallenges(acme, request)),
  }),
  route({
    id: "presentChallenge",
    needsMember: true,
    isPassedOn: true,
    tagOf: computeChallengesTag,
    method: "POST",
    role: "operate",
    rights: "own",
    path: "/api/v1/acme/present",
    doc: "Adds the TXT record of an ACME challenge. The reply is sent when it is served.",
    query: noQuery,
    body: presentBody,
    replies: [one("Challenge", "The record is served."), ...problems],
    handle: async (acme, _, request, { for: duration, ...rest }) => {
      const forMs = parseDuration(duration)!;
      return resultToReply(await acme.add({ ...rest, forMs, ...describeRequester(request) }));
    },
  }),
  route({
    id: "cleanupChallenge",
    needsMember: true,
    isPassedOn: true,
    tagOf: computeChallengesTag,
    method: "POST",
    role: "operate",
    rights: "own",
    path: "/api/v1/acme/cleanup",
    doc: "Removes the TXT record of an ACME challenge before it expires.",
    query: noQuery,
    body: cleanupBody,
    replies: [one("Challenge", "The record is gone."), ...problems],
    handle: async (acme, _, request, body) =>
      resultToReply(await acme.remove({ ...body, ...describeRequester(request) })),
  }),
];

function resultToReply(result: ChallengeReply): Reply {
  if ("challenge" in result) return jsonReply(result.challenge);
  if (result.outcome === "denied") return problemReply(403, result.refusal);
  const detail = `${result.refusal}.`;
  if (result.outcome === "unknown") return fieldReply("fqdn", detail, 404);
  return problemReply(result.outcome === "unavailable" ? 503 : 422, detail);
}
