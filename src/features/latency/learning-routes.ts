// SPDX-License-Identifier: Apache-2.0
/** Routes for what the policies have learned. */
import * as z from "zod";
import { learningShape } from "../../documents/schema-learning.ts";
import { jsonReply, problemReply } from "../../http/problem.ts";
import { one, type RouteRow, routeOf } from "../../http/route.ts";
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
];
