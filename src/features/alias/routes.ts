// SPDX-License-Identifier: Apache-2.0
/** The route for the targets of ALIAS records. */

import { rankedQuery, rankedReply } from "../../runtime/http/ranked.ts";
import { list, type RouteRow, routeOf } from "../../runtime/http/route.ts";
import { aliasShape } from "../../state/documents/schema-aliases.ts";
import { service } from "./service.ts";

const PATH = "/api/v1/aliases";
const TARGET = { name: "AliasTarget", shape: aliasShape.extend({}) };

export const routes: readonly RouteRow[] = [
  routeOf(service)({
    id: "listAliasTargets",
    method: "GET",
    role: "read",
    path: PATH,
    doc: "The targets of ALIAS records that are outside this server, or broken, by address family.",
    query: rankedQuery,
    replies: [list(TARGET, "The targets. The header X-Total-Count has their number.")],
    handle: (alias, query) => rankedReply(alias.targets(), query, PATH),
  }),
];
