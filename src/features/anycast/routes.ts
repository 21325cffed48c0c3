// SPDX-License-Identifier: Apache-2.0
/** The route that `azimuth announce` uses to exchange its state with the server. */
import * as z from "zod";
import { deferStrictObject } from "../../base/common/deferred-object.ts";
import { jsonReply, problemReply } from "../../runtime/http/problem.ts";
import { noQuery, one, type RouteRow, routeOf } from "../../runtime/http/route.ts";
import { service } from "./service.ts";

const route = routeOf(service);

const reportBody = deferStrictObject(() => ({
  announced: z.boolean().describe("Whether the anycast prefixes are announced."),
  reason: z.string().max(1000).describe("The reason, if it is not obvious."),
  trouble: z
    .string()
    .max(1000)
    .describe("Why the BGP daemon does not accept commands; empty if it does."),
}));

export const routes: readonly RouteRow[] = [
  route({
    id: "reportAnycast",
    method: "POST",
    role: "operate",
    path: "/api/v1/anycast",
    doc: "Reports whether the anycast prefixes of the server are announced. `azimuth announce` sends it.",
    query: noQuery,
    body: reportBody,
    replies: [
      one("AnycastOrder", "The result of the server's own health check."),
      one("Problem", "The server was started without `node.anycast`.", 404),
    ],
    handle: (anycast, _, __, report) => {
      const order = anycast.report(report);
      if (order !== null) return jsonReply(order);
      return problemReply(404, "The server was started without node.anycast: restart it.");
    },
  }),
];
