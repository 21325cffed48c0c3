// SPDX-License-Identifier: Apache-2.0
/** The route for the busiest zones, names and networks. */

import * as z from "zod";
import { jsonReply } from "../../runtime/http/problem.ts";
import { one, type RouteRow, routeOf } from "../../runtime/http/route.ts";
import { scopeQuery } from "../../runtime/http/scope.ts";
import { service } from "./service.ts";

export const routes: readonly RouteRow[] = [
  routeOf(service)({
    id: "getBusiest",
    method: "GET",
    role: "read",
    path: "/api/v1/busiest",
    doc: "The zones, names and networks with the most queries at this server in the last minute, estimated from samples. The estimates improve while this route is polled. With `scope=cluster` each server adds its twenty largest.",
    query: scopeQuery.extend({
      limit: z.coerce
        .number()
        .int()
        .min(1)
        .max(100)
        .default(10)
        .describe("Number of entries in each list."),
    }),
    replies: [one("Busiest", "The largest first. Those with too few samples are left out.")],
    handle: async (overload, { scope, limit }) => jsonReply(await overload.busiestIn(scope, limit)),
  }),
];
