// SPDX-License-Identifier: Apache-2.0
/** Routes for an overview: POPs, policies, destinations of clients, and the query rate. */

import * as z from "zod";
import { jsonReply, problemReply } from "../../runtime/http/problem.ts";
import { list, one, type RouteRow, routeOf } from "../../runtime/http/route.ts";
import { MISSING_DOC, scopeQuery, withCoverage } from "../../runtime/http/scope.ts";
import { historySpans } from "../../state/documents/documents.ts";
import type { Counted } from "./scoped.ts";
import { service } from "./service.ts";

const route = routeOf(service);

const replyWithCoverage = ({ value, coverage }: Counted<unknown>) =>
  withCoverage(jsonReply(value), coverage);

const historyQuery = scopeQuery.extend({
  span: z.enum(historySpans).default("hour").describe("The period that the history covers."),
});

const trafficQuery = historyQuery.extend({
  pops: z.coerce
    .number()
    .int()
    .min(0)
    .max(64)
    .default(8)
    .describe("Number of POPs that get a series of their own."),
  pop: z.string().optional().describe("A POP that has a series of its own even if it is small."),
});

export const routes: readonly RouteRow[] = [
  route({
    id: "listPops",
    method: "GET",
    role: "read",
    path: "/api/v1/pops",
    doc: "All POPs, with place, health, load and answers per second.",
    query: scopeQuery,
    replies: [list("Pop", `The POPs. ${MISSING_DOC}`)],
    handle: async (overview, { scope }) => replyWithCoverage(await overview.pops(scope)),
  }),
  route({
    id: "listPolicies",
    method: "GET",
    role: "read",
    path: "/api/v1/policies",
    doc: "The policies in force.",
    query: scopeQuery,
    replies: [list("Policy", `The policies. ${MISSING_DOC}`)],
    handle: async (overview, { scope }) => replyWithCoverage(await overview.policies(scope)),
  }),
  route({
    id: "listDestinations",
    method: "GET",
    role: "read",
    path: "/api/v1/policies/:policy/destinations",
    doc: "Where the clients of each region go now, and why. Regions with the same POPs and reason are grouped.",
    params: { policy: "Id of the policy." },
    query: scopeQuery,
    replies: [
      list(
        "Destination",
        `The destinations, ordered by their number of regions, the largest first. ${MISSING_DOC}`,
      ),
      one("Problem", "No such policy is in force.", 404),
    ],
    handle: async (overview, { scope }, request) => {
      const policy = request.params["policy"] ?? "";
      const destinations = await overview.destinations(scope, policy);
      return destinations.value === null
        ? problemReply(404, `There is no policy ${policy} in force.`)
        : replyWithCoverage(destinations);
    },
  }),
  route({
    id: "getHistory",
    method: "GET",
    role: "read",
    path: "/api/v1/history",
    doc: "Query rate and time to answer of the last hour, day or week. Oldest first. With `scope=cluster` the times are means of all servers, weighted by their queries.",
    query: historyQuery,
    replies: [list("HistoryPoint", `Up to 360 points. ${MISSING_DOC}`)],
    handle: async (overview, { scope, span }) =>
      replyWithCoverage(await overview.history(scope, span)),
  }),
  route({
    id: "getTraffic",
    method: "GET",
    role: "read",
    path: "/api/v1/traffic",
    doc: "The history as columns for charts, also by POP, response code and type.",
    query: trafficQuery,
    replies: [one("Traffic", "Up to 360 steps, and the gaps between them. Oldest first.")],
    // The JSON is not indented: a line for each number would make it three times as large.
    handle: async (overview, query) =>
      jsonReply(await overview.columns(query.scope, query), 200, 0),
  }),
];
