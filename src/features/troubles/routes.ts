// SPDX-License-Identifier: Apache-2.0
/** The API route that lists the current troubles. */

import { jsonReply } from "../../runtime/http/problem.ts";
import { mayRead } from "../../runtime/http/rights.ts";
import { one, type RouteRow, routeOf } from "../../runtime/http/route.ts";
import { scopeQuery } from "../../runtime/http/scope.ts";
import { troublesShape } from "./schemas.ts";
import { service } from "./service.ts";

const route = routeOf(service);

export const routes: readonly RouteRow[] = [
  route({
    id: "getTroubles",
    method: "GET",
    role: "read",
    rights: "own",
    path: "/api/v1/troubles",
    doc: "Lists what is broken now, since when, which clients are affected, and what to do. A token with `rights` gets the troubles of its zones on this server.",
    query: scopeQuery,
    replies: [one({ name: "Troubles", shape: troublesShape }, "The troubles, the worst first.")],
    async handle(troubles, { scope }, request) {
      const isLimited = request.rights !== undefined;
      if (scope === "cluster" && !isLimited) return jsonReply(await troubles.listCluster());
      return jsonReply(await troubles.list(isLimited ? (zone) => mayRead(request, zone) : null));
    },
  }),
];
