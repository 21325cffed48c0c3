// SPDX-License-Identifier: Apache-2.0
/** Routes for policies and pools as they are served. */

import { jsonReply, problemReply } from "../../runtime/http/problem.ts";
import { rankedQuery, rankedReply } from "../../runtime/http/ranked.ts";
import { list, noQuery, one, type RouteRow, routeOf } from "../../runtime/http/route.ts";
import { scopeQuery, withCoverage } from "../../runtime/http/scope.ts";
import { type Scope, scopeField } from "../../state/documents/survey.ts";
import { policySummaryShape, poolSummaryShape } from "./schemas.ts";
import { type Steering, service } from "./service.ts";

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
      query:
        kind === "pools"
          ? rankedQuery
          : rankedQuery.extend({ scope: scopeField.unwrap().optional() }),
      replies: [list(summary, `The ${kind}. The header X-Total-Count has their number.`)],
      async handle(steering, query) {
        const { rows, coverage } = await listSummaries(steering, kind, query);
        return withCoverage(rankedReply<unknown>(rows, query, path), coverage);
      },
    }),
    route({
      id: `get${summary.name}`,
      method: "GET",
      role: "read",
      path: `${path}/:${word}`,
      params: { [word]: `Id of the ${word}.` },
      doc: `One ${word} as it is served, with ${has}.`,
      query: kind === "pools" ? noQuery : scopeQuery,
      replies: [one(summary, `The ${word}.`), one("Problem", `No such ${word} is in force.`, 404)],
      async handle(steering, query, { params: { [word]: id } }) {
        const { rows, coverage } = await listSummaries(steering, kind, query);
        const match = rows.find((row) => row.id === id);
        if (match === undefined) return problemReply(404, `There is no ${word} ${id} in force.`);
        return withCoverage(jsonReply(match.document(true)), coverage);
      },
    }),
  ];
});

async function listSummaries(steering: Steering, kind: "policies" | "pools", query: object) {
  if (kind === "pools") return { rows: await steering.pools(), coverage: undefined };
  const { traffic, coverage } = await steering.trafficIn(
    (query as { scope?: Scope }).scope ?? "server",
  );
  return { rows: await steering.policies(traffic), coverage };
}
