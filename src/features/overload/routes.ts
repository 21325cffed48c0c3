// SPDX-License-Identifier: Apache-2.0
/** The route for the busiest zones, names and networks. */
import * as z from "zod";
import { jsonReply } from "../../http/problem.ts";
import { one, type RouteRow, routeOf } from "../../http/route.ts";
import { service } from "./service.ts";

export const routes: readonly RouteRow[] = [
  routeOf(service)({
    id: "getBusiest",
    method: "GET",
    role: "read",
    path: "/api/v1/busiest",
    doc: "The zones, names and networks with the most queries at this server in the last minute, estimated from samples. The estimates improve while this route is polled.",
    query: z.strictObject({
      limit: z.coerce.number().int().min(1).max(100).default(10).describe("Entries of each list."),
    }),
    replies: [one("Busiest", "The largest first. Those with too few samples are left out.")],
    handle: (overload, { limit }) => jsonReply(overload.busiest(limit)),
  }),
];
