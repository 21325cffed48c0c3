// SPDX-License-Identifier: Apache-2.0
/** Routes for latencies between clients and POPs. */
import * as z from "zod";
import { deferLooseObject, deferStrictObject } from "../../base/common/deferred-object.ts";
import { pageQuery, pageReply } from "../../runtime/http/paging.ts";
import { jsonReply, problemReply } from "../../runtime/http/problem.ts";
import { list, one, type RouteRow, routeOf } from "../../runtime/http/route.ts";
import { parseAddress } from "../../steering/geo/prefix.ts";
import { learningRoutes, NO_POLICY, policyQuery } from "./learning-routes.ts";
import { service } from "./service.ts";

const route = routeOf(service);

export const PATH = "/api/v1/latencies";
const REACHABILITY_PATH = "/api/v1/reachability";

export const measuredQuery = deferStrictObject(() => ({
  client: z
    .string()
    .refine((text) => parseAddress(text) !== null, "is not an IP address")
    .describe("Address of the browser. Only its region is kept."),
}));

const reachabilityDocument = {
  name: "Reachability",
  shape: deferLooseObject(() => ({
    map: z.string(),
    region: z.string(),
    destination: z.string().describe("Id of the POP, or `pool/endpoint` of a CDN."),
    networks: z.number().int().describe("Client networks in the result, at most 64."),
    samples: z
      .number()
      .int()
      .describe("Measurements in the result, at most three from each network."),
    failureRatio: z.number().describe("Fraction of the networks that fail."),
    state: z
      .enum(["serves", "left out", "held back"])
      .describe(
        "left out: the region's clients are not sent there. held back: it should be left out, but still serves because `popsMax` or `regionsMaxRatio` is reached, or because it shares pool and POP with endpoints that are reached.",
      ),
  })),
};

const targetsDocument = {
  name: "LatencyTargets",
  shape: z.looseObject({ pops: z.array(z.string()).describe("Ids of at most four POPs.") }),
};

export const routes: readonly RouteRow[] = [
  ...learningRoutes,
  route({
    id: "getLatencyTargets",
    method: "GET",
    role: "report",
    path: `${PATH}/targets`,
    doc: "The POPs that a browser should measure.",
    query: policyQuery.extend(measuredQuery.shape),
    replies: [one(targetsDocument, "The POPs."), one("Problem", NO_POLICY, 404)],
    handle(latency, { client, policy }) {
      const pops = latency.targets(client, policy);
      return pops === null ? problemReply(404, NO_POLICY) : jsonReply({ pops });
    },
  }),
  route({
    id: "listLatencies",
    method: "GET",
    role: "read",
    path: PATH,
    doc: "Latencies between regions and POPs that browsers, agents and probes have measured.",
    query: pageQuery,
    replies: [list("Latency", "The latencies.")],
    handle: (latency, page) =>
      pageReply(
        latency.latencies(),
        ({ map, region, pop, source }) => `${map} ${region} ${pop} ${source}`,
        page,
        PATH,
      ),
  }),
  route({
    id: "listReachability",
    method: "GET",
    role: "read",
    path: REACHABILITY_PATH,
    doc: "How well the browsers of each region reach POPs and CDNs, and which of these are left out.",
    query: pageQuery,
    replies: [list(reachabilityDocument, "The pairs of region and POP or CDN.")],
    handle: (latency, page) =>
      pageReply(
        latency.reachability(),
        ({ map, region, destination }) => `${map} ${region} ${destination}`,
        page,
        REACHABILITY_PATH,
      ),
  }),
];
