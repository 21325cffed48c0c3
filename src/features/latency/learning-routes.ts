// SPDX-License-Identifier: Apache-2.0
/** API routes that show what policies have learned from measured latencies, and discard it. */
import * as z from "zod";
import { jsonReply, problemReply } from "../../runtime/http/problem.ts";
import { noQuery, one, type RouteRow, routeOf } from "../../runtime/http/route.ts";
import {
  forgottenShape,
  learningShape,
  relearnShape,
} from "../../state/documents/schema-learning.ts";
import { service } from "./service.ts";

const route = routeOf(service);

export const policyQuery = z.strictObject({
  policy: z.string().describe("Id of the policy, or of a branch such as `www/own`."),
});

const learningDocument = {
  name: "Learning",
  shape: z.looseObject({
    policies: z.array(learningShape),
    omitted: z.number().int().describe("Less busy policies that are left out."),
  }),
};

export const NO_POLICY = "There is no such policy.";

export const learningRoutes: readonly RouteRow[] = [
  route({
    id: "getLearning",
    method: "GET",
    role: "read",
    path: "/api/v1/learning",
    doc: "The fastest POP of each measured region, the gain against the map, and the cost of trying. Without `policy`, for the 20 busiest policies that learn.",
    query: policyQuery.partial(),
    replies: [one(learningDocument, "The policies."), one("Problem", NO_POLICY, 404)],
    handle(latency, { policy }) {
      const gains = latency.gains(policy);
      return gains === null ? problemReply(404, NO_POLICY) : jsonReply(gains);
    },
  }),
  route({
    id: "relearn",
    needsMember: true,
    isPassedOn: true,
    method: "POST",
    role: "operate",
    path: "/api/v1/learning/relearn",
    doc: "Forgets what agents and browsers have measured of a policy, a region or a POP, on all servers of a cluster. It is then learned anew. Policies with the same map share these results.",
    query: noQuery,
    body: relearnShape.refine(
      ({ policy, region, pop }) => (policy ?? region ?? pop) !== undefined,
      "must have a policy, a region or a POP",
    ),
    replies: [
      one({ name: "Forgotten", shape: forgottenShape }, "The results are forgotten."),
      one("Problem", "There is no such policy, region or POP.", 404),
      one("Problem", "The server cannot store changes at the moment.", 503),
    ],
    async handle(latency, _query, _request, body) {
      const reply = await latency.relearn(body);
      return "forgotten" in reply
        ? jsonReply(reply.forgotten)
        : problemReply(reply.status, reply.detail);
    },
  }),
];
