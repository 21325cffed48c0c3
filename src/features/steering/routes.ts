// SPDX-License-Identifier: Apache-2.0
/** Routes for policies and pools as they are served. */
import { jsonReply, problemReply } from "../../http/problem.ts";
import { rankedQuery, rankedReply } from "../../http/ranked.ts";
import { list, noQuery, one, type RouteRow, routeOf } from "../../http/route.ts";
import { policySummaryShape, poolSummaryShape } from "./schemas.ts";
import { service } from "./service.ts";

const route = routeOf(service);

const KINDS = [
  {
    kind: "policies",
    word: "policy",
    summary: { name: "PolicySummary", shape: policySummaryShape },
    has: "rules, health and traffic",
  },
  {
    kind: "pools",
    word: "pool",
    summary: { name: "PoolSummary", shape: poolSummaryShape },
    has: "health, load and policies",
  },
] as const;

export const routes: readonly RouteRow[] = KINDS.flatMap(({ kind, word, summary, has }) => {
  const path = `/api/v1/steering/${kind}`;
  return [
    route({
      id: `list${summary.name.replace(/y$/, "ies")}`,
      method: "GET",
      role: "read",
      path,
      doc: `The ${kind} as they are served, with ${has}.`,
      query: rankedQuery,
      replies: [list(summary, `The ${kind}. The header X-Total-Count has their number.`)],
      handle: async (steering, query) => rankedReply<unknown>(await steering[kind](), query, path),
    }),
    route({
      id: `get${summary.name}`,
      method: "GET",
      role: "read",
      path: `${path}/:${word}`,
      params: { [word]: `Id of the ${word}.` },
      doc: `One ${word} as it is served, with ${has}.`,
      query: noQuery,
      replies: [one(summary, `The ${word}.`), one("Problem", `No such ${word} is in force.`, 404)],
      async handle(steering, _, { params: { [word]: id } }) {
        const found = (await steering[kind]()).find((row) => row.id === id);
        if (found === undefined) return problemReply(404, `There is no ${word} ${id} in force.`);
        return jsonReply(found.document(true));
      },
    }),
  ];
});
