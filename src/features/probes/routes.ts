// SPDX-License-Identifier: Apache-2.0
/** Routes for the health and load of endpoints. */

import * as z from "zod";
import { deferStrictObject } from "../../base/common/deferred-object.ts";
import { jsonReply, problemReply } from "../../runtime/http/problem.ts";
import { rankedQuery, rankedReply } from "../../runtime/http/ranked.ts";
import { list, one, type RouteRow, routeOf } from "../../runtime/http/route.ts";
import { RESOURCES_MAX, resourceName } from "../../steering/resource/schema/schema-load.ts";
import { service } from "./service.ts";

const route = routeOf(service);

const endpointQuery = rankedQuery.extend({
  pool: z.string().max(256).optional().describe("Only the endpoints of this pool."),
  pop: z.string().max(256).optional().describe("Only the endpoints at this POP."),
  status: z
    .enum(["up", "degraded", "down", "unknown", "draining"])
    .optional()
    .describe("Only endpoints with this status."),
  history: z.enum(["true", "false"]).optional().describe("Adds the last states of each endpoint."),
});

const figureQuery = z.coerce.number().nonnegative().max(1e15);

const loadQuery = deferStrictObject(() => ({
  endpoint: z
    .string()
    .max(320)
    .describe(
      "Endpoint that reports, such as `www/fra1`; its pool has a source with `format: push`.",
    ),
  load: figureQuery.describe("Its load, in the unit of `capacity`."),
  capacity: figureQuery.optional().describe("Its capacity; not needed if configured."),
  draining: z.enum(["true", "false"]).default("false").describe("Whether it wants no new clients."),
}));

const amount = z.number().nonnegative().max(1e15);

const loadBody = deferStrictObject(() => ({
  resources: z
    .array(
      z.strictObject({
        name: resourceName.describe("As in `resources` of the source, such as `bandwidth`."),
        load: amount.describe("Current use of the resource."),
        capacity: amount.optional().describe("Capacity of the resource; not needed if configured."),
      }),
    )
    .max(RESOURCES_MAX)
    .optional()
    .describe("Additional resources. Those that the source does not name are ignored."),
  latencies: z
    .strictObject({
      at: z.number().describe("When they were measured: UNIX time, milliseconds."),
      ms: z
        .record(z.string().max(64), z.number().positive().max(10_000))
        .describe("Round trip by client network, such as `192.0.2.0/24`."),
    })
    .optional()
    .describe("Latencies between the endpoint and its clients."),
  latencyProblem: z
    .strictObject({
      at: z.number().describe("When it was found: UNIX time, milliseconds."),
      reason: z.string().describe("For the list of troubles."),
      mayBeIdle: z.boolean().describe("An endpoint without clients would report the same."),
    })
    .optional()
    .describe("Why latencies are missing or empty."),
}));

export const routes: readonly RouteRow[] = [
  route({
    id: "listEndpoints",
    method: "GET",
    role: "read",
    path: "/api/v1/endpoints",
    doc: "All endpoints, with the probe result of each address.",
    query: endpointQuery,
    replies: [list("Endpoint", "The endpoints. The header X-Total-Count has their number.")],
    handle: (probes, query) => rankedReply(probes.listEndpoints(query), query, "/api/v1/endpoints"),
  }),
  route({
    id: "reportLoad",
    role: "operate",
    method: "POST",
    path: "/api/v1/load",
    doc: "Reports the load of an endpoint that cannot be asked for it, for example behind NAT.",
    query: loadQuery,
    body: loadBody,
    replies: [
      one("Condition", "The report has arrived. `azimuth endpoints` shows whether it is accepted."),
      one("Problem", "No endpoint with this name sends its load.", 404),
    ],
    handle: (
      probes,
      { endpoint, load, capacity = null, draining },
      _,
      { latencies, latencyProblem, resources },
    ) => {
      const resourceEntries = resources?.map(
        ({ name, load, capacity = null }) => [name, { load, capacity }] as const,
      );
      const figures = {
        load,
        capacity,
        ...(resourceEntries && { resources: Object.fromEntries(resourceEntries) }),
        ageMs: null,
        draining: draining === "true",
        ...(latencies === undefined
          ? {}
          : { latencies: { at: latencies.at, networks: Object.entries(latencies.ms) } }),
        ...(latencyProblem && { latencyProblem }),
      };

      if (probes.reportLoad(endpoint, figures)) return jsonReply({ ok: true, reasons: [] });
      const detail = `There is no endpoint ${endpoint} whose pool accepts pushed load reports (format: push).`;
      return problemReply(404, detail);
    },
  }),
];
